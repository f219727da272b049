"""Adds the app versions that pymw-package builds in the project's folder while the server runs."""

from __future__ import annotations

import logging
import sqlite3
import time
from pathlib import Path
from typing import NamedTuple

from pymw.errors import ProjectError
from pymw_packager import names
from pymw_packager.errors import PackagerError

from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project, app_versions_in

_KNOWN = "SELECT 1 FROM app_version WHERE platform = ? AND version_num = ?"

_RETRY_SECONDS = 60.0  # the disk may have been full for a moment

Files = tuple[tuple[str, int, int], ...]

log = logging.getLogger("pymw.server")


class _Refusal(NamedTuple):
    files: Files
    problem: str
    until: float  # of time.monotonic()


class NewVersions:
    """Finds and adds app versions. After a failure it retries later, or when the files change."""

    def __init__(self, layout: Layout) -> None:
        self._layout = layout
        self._refused: dict[Path, _Refusal] = {}

    def find(self, db: sqlite3.Connection) -> list[Path]:
        """Return the folders of those that the project does not have."""
        folders = []
        for folder in app_versions_in(self._layout):
            try:
                number = names.version_num(names.normal_version(folder.parent.name))
            except PackagerError:  # a folder of something else
                continue
            if db.execute(_KNOWN, (folder.name, number)).fetchone() is None:
                folders.append(folder)
        return folders

    def add(self, folders: list[Path]) -> str:
        """Add these app versions; return why one cannot be added, or ""."""
        problem = ""
        for folder in folders:
            try:
                files = _files(folder)
            except OSError:  # it is being moved: the next check tries again
                continue
            earlier = self._refused.get(folder)
            if earlier and earlier.files == files and time.monotonic() < earlier.until:
                problem = earlier.problem
                continue
            try:
                with Project.open(self._layout.folder) as project:
                    project.add_version(folder)
                log.info("added %s", folder)
            except ProjectError as error:
                problem = str(error)
                self._refused[folder] = _Refusal(files, problem, time.monotonic() + _RETRY_SECONDS)
                if earlier is None or earlier.problem != problem:
                    log.error("%s is not added: %s", folder, error)
        return problem


def _files(folder: Path) -> Files:
    """Return names, sizes and times, which change while files are still being copied there."""
    stats = [(path.name, path.stat()) for path in sorted(folder.iterdir())]
    return tuple((name, stat.st_size, stat.st_mtime_ns) for name, stat in stats)
