"""Tells a program's user when the project is too old for the program's tasks, and how to cure that.

The servers keep jobs from older app versions themselves (boinc/protocol/project_releases.py).
"""

from __future__ import annotations

import time
from collections.abc import Sequence
from contextlib import suppress

from pymw_packager import names, releases
from pymw_packager.warn_once import WarnOnce

from pymw.boinc.protocol import job_names
from pymw.boinc.protocol.backend import Backend
from pymw.boinc.protocol.waiting_reasons import BUILDING, Reason
from pymw.errors import PyMWError
from pymw.tasks.options import Options

_LOOK_SECONDS = 1.0  # the least time between two looks at a project
_OUTDATED = "outdated"  # a kind of Reason


class ReleaseCheck:
    """Compares one project's releases with this program's. Any thread may use it.

    In its methods, `platforms` are the only ones that may run a task; none if all may.
    """

    def __init__(self, backend: Backend) -> None:
        """Look at the project. Raises PyMWError."""
        self._backend = backend
        self._project = backend.releases()
        self._next_look = 0.0
        self._remedies: dict[tuple[str, ...], str] = {}  # by the folders' names, since the last look
        self._warnings = WarnOnce()

    @property
    def is_current(self) -> bool:
        """Whether neither the server nor any app version was too old at the last look."""
        return min([self._project.server, *self._project.app_versions.values()]) >= releases.CURRENT

    def look_again(self) -> None:
        """Ask the project whether it has been cured meanwhile. This may wait for the network."""
        if self.is_current or time.monotonic() < self._next_look:
            return
        with suppress(PyMWError):  # the submission waits for the project, or reports the cause
            self._project = self._backend.releases()
        self._remedies = {}
        self._next_look = time.monotonic() + _LOOK_SECONDS

    def of_server(self) -> Reason | None:
        """Return that the server is older than the program; None if it is not."""
        server = self._project.server
        if server >= releases.CURRENT:
            return None
        text = (
            f"the project's server runs {server.title}, which is older than this program's "
            f"{releases.CURRENT.title}: upgrade PyMW on the server, and then {self._backend.server_remedy()}"
        )
        return Reason(_OUTDATED, text, is_fixable=True)

    def obstacle(self, options: Options, platforms: Sequence[str]) -> Reason | None:
        """Return why the project is too old for a task; None if it is not."""
        if old_server := self.of_server():
            return old_server
        folders = self._folders(options, platforms)
        if not folders or not all(map(self._is_outdated, folders)):
            return None
        if renewing := [folder for folder in folders if folder in self._project.renewing]:
            wanted = f"{releases.CURRENT.title} for {', '.join(renewing)}"
            return Reason(BUILDING, f"the server is building app versions of {wanted}")
        text = f"{self._too_old(folders)}, so no volunteer can run the task: {self._remedy(folders)}"
        return Reason(_OUTDATED, text, is_fixable=True)

    def excluded_platforms(self, options: Options) -> set[str]:
        """Return the platforms whose app versions for a task are all too old."""
        folders = self._folders(options, ())
        usable = {names.platform_of(folder) for folder in folders if not self._is_outdated(folder)}
        return {names.platform_of(folder) for folder in folders} - usable

    def warn_of_excluded(self, options: Options, platforms: Sequence[str]) -> None:
        """Name the app versions that are too old for a task, each set of them once."""
        outdated = list(filter(self._is_outdated, self._folders(options, platforms)))
        renewing = [folder for folder in outdated if folder in self._project.renewing]
        left = tuple(folder for folder in outdated if folder not in renewing)
        consequence = "so they get none of its tasks"
        if renewing:
            text = f"{self._too_old(renewing)}, {consequence} until the server has built new ones"
            self._warnings.warn(text, topic=BUILDING)
        if left and not self._warnings.has_warned(left):
            self._warnings.warn(f"{self._too_old(left)}, {consequence}: {self._remedy(left)}", topic=left)

    def _folders(self, options: Options, platforms: Sequence[str]) -> list[str]:
        """Return the folders' names of the app versions that could run a task if they were new enough."""
        # An embedded project has no separate app versions for GPUs.
        is_for_gpu = bool(options.gpu) and not self._backend.is_embedded
        return [
            folder
            for folder in sorted(self._project.app_versions)
            if names.runtime_of(folder) == options.runtime
            and names.plan_class_of(folder).startswith(job_names.GRAPHICS) == is_for_gpu
            and (not platforms or names.platform_of(folder) in platforms)
        ]

    def _release_of(self, folder: str) -> releases.Release:
        return self._project.app_versions.get(folder, releases.CURRENT)

    def _is_outdated(self, folder: str) -> bool:
        return self._release_of(folder) < releases.CURRENT

    def _too_old(self, folders: Sequence[str]) -> str:
        newest = max(map(self._release_of, folders))
        return (
            f"the project's app versions for {', '.join(folders)} are from {newest.title}, which is older "
            f"than this program's {releases.CURRENT.title}"
        )

    def _remedy(self, folders: Sequence[str]) -> str:
        remedies, key = self._remedies, tuple(folders)
        if key not in remedies:  # many tasks may wait, and the project is asked only once for all
            remedies[key] = self._backend.app_version_remedy(folders)
        return remedies[key]
