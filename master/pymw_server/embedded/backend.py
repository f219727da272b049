"""The embedded project as a backend: another process serves it, and this one shares its folder.

Project cannot be the backend itself: its public `stage`, `submit`, `cancel` and `forget` take other
arguments.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import asdict, replace
from pathlib import Path
from typing import Any

from pymw.boinc.protocol import endings
from pymw.boinc.protocol.abilities import (
    Advice,
    Comparison,
    Computer,
    FailedCalls,
    Overview,
    PlatformOffer,
    Receipt,
    StoredPiece,
)
from pymw.boinc.protocol.backend import Backend, FinishedJob, Job
from pymw.boinc.protocol.project_facts import Pythons
from pymw.boinc.protocol.project_releases import ProjectReleases
from pymw.boinc.protocol.task_messages import TaskMessages
from pymw.boinc.protocol.waiting_reasons import Reason
from pymw.errors import ProjectError, PyMWError
from pymw.system import full_disks
from pymw.system.files import free_bytes
from pymw.tasks import task_keys
from pymw.tasks.counts import FunctionCounts
from pymw.terminal import typed
from pymw_packager.layers.targets import Target
from pymw_packager.private_files import own_keys
from pymw_packager.warn_once import WarnOnce
from pymw_worker import names
from pymw_worker.gpu.cards import TITLES

from pymw_server.embedded import task_key_files
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Finished, Project, Success
from pymw_server.embedded.records import input_files

log = logging.getLogger("pymw.server")
_LOOK_SECONDS = 60.0  # between checks for lost jobs
_LISTED_COMPUTERS = 20


class EmbeddedBackend(Backend):
    """A project that `pymw project create` made."""

    is_embedded = True
    takes_messages = True

    def __init__(self, folder: Path) -> None:
        """Open it. Raises ProjectError."""
        self._project = Project.open(folder)
        own_keys.remember_project(folder)
        self._sequence = self._project.newest()  # `finished_jobs` reports the earlier ones
        self._warnings = WarnOnce()
        self._next_look, self._restored = time.monotonic() + _LOOK_SECONDS, 0
        self._last_messages: dict[str, int] = {}  # by batch

    def task_keys(self) -> tuple[tuple[bytes, ...], Path | None]:
        layout = Layout(self._project.folder)
        secret = layout.task_key
        if self._project.settings.unsigned or not secret.with_suffix(".pub").exists():
            return (), None
        return (task_keys.read_public(secret).public,), task_key_files.secret_half(layout)

    def releases(self) -> ProjectReleases:
        return self._project.releases()

    def server_remedy(self) -> str:
        return f"stop the server, and start it again with `pymw project serve {typed(self._project.folder)}`"

    def app_version_remedy(self, folders: Sequence[str]) -> str:
        return self._project.app_version_remedy(folders)

    def cards(self) -> tuple[Sequence[str], int | None]:
        return ("", *TITLES), None

    def pythons(self) -> Sequence[Pythons]:
        return self._project.pythons()

    def targets(self) -> Sequence[Target]:
        return self._project.targets()

    def platform_offer(self, has_card: bool) -> PlatformOffer:
        return PlatformOffer.of_embedded_project()

    def attended_platforms(self) -> Mapping[str, int]:
        return self._project.attended_platforms()

    def packaging_command(self) -> str:
        return self._project.replacing_command()

    def stage(self, data: bytes | Path, batch: str) -> str:
        return self._project.stage(data, "large" if isinstance(data, Path) else "bundle")

    def has_staged(self, path: Path) -> bool:
        return input_files.is_stored(Layout(self._project.folder), path, "large")

    def stage_temporary(self, path: Path, batch: str, is_shared: bool) -> str:
        return self._project.stage(path, "bundle")  # unlike a large file, it is not kept for other programs

    def stage_blobs(self, data: bytes, batch: str) -> str:
        return self._project.stage(data, input_files.BLOBS)

    def release_blobs(self, names: Sequence[str], batch: str) -> Sequence[str]:
        return self._project.release(names)

    def release_jobs(self, names: Sequence[str]) -> Sequence[str]:
        return self._project.release_collected(names)

    def submit(self, jobs: Sequence[Job], batch: str) -> None:
        staged = self._project.stage_all([job.arguments for job in jobs], "arguments")
        self._project.submit(
            job.workunit(arguments, batch) for job, arguments in zip(jobs, staged, strict=True)
        )

    def processors(self) -> int:
        return self._project.processors()

    def overview(self) -> Overview:
        project = self._project
        computers = [
            Computer(host.id, host.domain_name, host.platform, host.ncpus, host.last_rpc)
            for host in project.hosts(_LISTED_COMPUTERS)
        ]
        unlisted = project.counts().hosts - len(computers)
        return Overview(project.settings.url, self.processors(), computers, unlisted, project.delay())

    def free_bytes(self) -> int:
        return free_bytes(self._project.folder, self._project.settings.disk_reserve * 1e6)

    def is_full(self) -> bool:
        """Return whether the project's disk is full. Warn only once: it may be so again and again."""
        try:
            self._project.require_room()
        except ProjectError as error:
            self._warnings.warn(f"{error}; until then no more tasks are submitted", "full", log.warning)
            return True
        return False

    def may_recover(self, error: PyMWError) -> bool:
        return full_disks.is_cause(error)

    def poll(self, seconds: float) -> list[FinishedJob]:
        """Return all jobs that have ended since the last call, also those of other programs."""
        if not self._project.is_there():  # its files are elsewhere, or on a disk that is not mounted
            time.sleep(seconds)
            return []
        if not self._project.wait_for_news(self._sequence, seconds):
            return []
        finished = self._project.finished_since(self._sequence)
        try:
            _require_readable(finished)
        except OSError as error:  # too many open files, for example: that is not the results' fault
            log.warning("results are read later: %s", error)
            time.sleep(seconds)
            return []
        if finished:
            self._sequence = finished[-1].sequence
        return [_ended(workunit) for workunit in finished]

    def messages(self, batch: str) -> Iterator[tuple[str, TaskMessages]]:
        has_more = True
        while has_more:
            last = self._last_messages.get(batch, 0)
            self._last_messages[batch], messages = self._project.messages(last, f"{batch}_")
            yield from messages
            has_more = bool(messages)

    def delivered_calls(self, batch: str) -> Mapping[str, int]:
        return self._project.delivered_calls(f"{batch}_")

    def failed_calls(self, names: Sequence[str]) -> Mapping[str, FailedCalls]:
        return self._project.failed_calls(names)

    def pieces(self, after: Mapping[str, int]) -> Sequence[StoredPiece]:
        return self._project.pieces(after)

    def note_calls(
        self, batch: str, functions: Mapping[str, FunctionCounts], earlier: Sequence[str]
    ) -> Receipt:
        with suppress(ProjectError):  # a page is not worth a program's tasks
            return self._project.note_calls(batch, functions, earlier)
        return Receipt()

    def advice(self, batch: str) -> Advice | None:
        with suppress(ProjectError):
            return self._project.advice(batch)
        return None

    def comparisons(self, batch: str) -> list[Comparison]:
        file = self._project.returned
        return [
            Comparison(
                each.job,
                each.result.name,
                file(each.result),
                {other.name: file(other) for other in each.earlier},
            )
            for each in self._project.comparisons(batch)
        ]

    def end_comparison(self, result: str, agrees_with: str) -> None:
        self._project.end_comparison(result, agrees_with)

    def working(self, names: Sequence[str]) -> dict[str, str]:
        states = self._project.state_of(names)
        hosts = {name: ", ".join(map(str, state.hosts)) for name, state in states.items()}
        return {name: f"computer {numbers}" for name, numbers in hosts.items() if numbers}

    def reported_jobs(self, names: Sequence[str]) -> set[str]:
        return self._project.reported(names)

    def reasons(self, names: Sequence[str]) -> dict[str, Reason]:
        return self._project.reasons(names)

    def lost(self, names: Sequence[str]) -> set[str]:
        """Return the lost jobs. It checks after the project was restored, and otherwise once a minute."""
        now, restored = time.monotonic(), self._project.restored
        if not names or (now < self._next_look and restored == self._restored):
            return set()
        self._next_look, self._restored = now + _LOOK_SECONDS, restored
        return self._project.unknown(names)

    def existing_jobs(self, names: Sequence[str]) -> set[str]:
        cancelled = {workunit.name for workunit in self.finished_jobs(names) if workunit.cancelled}
        return set(self._project.state_of(names)) - cancelled

    def finished_jobs(self, names: Sequence[str]) -> list[FinishedJob]:
        return [_ended(workunit) for workunit in self._project.finished(names)]

    def cancel(self, names: Sequence[str]) -> None:
        self._project.cancel(names)

    def recall(self, names: Sequence[str]) -> set[str]:
        return set(self._project.recall(names))

    def postpone(self, names: Sequence[str]) -> None:
        self._project.postpone(names)

    def forget(self, batch: str) -> None:
        self._project.cancel(batch=batch)
        self._project.forget(batch)

    def status(self) -> dict[str, Any]:
        return asdict(self._project.counts())

    def close(self) -> None:
        self._project.close()


def _require_readable(finished: Iterable[Finished]) -> None:
    """Raise OSError if an existing result cannot be opened now."""
    for workunit in finished:
        if isinstance(workunit.outcome, Success):
            for path in workunit.outcome.files.values():
                with suppress(FileNotFoundError), path.open("rb"):
                    pass


def _ended(finished: Finished) -> FinishedJob:
    outcome = finished.outcome
    if isinstance(outcome, Success):
        files = outcome.files
        return FinishedJob(
            finished.name,
            files.get(names.RESULT),
            files.get(names.LOG),
            reason="" if names.RESULT in files else f"the file with the result of {finished.name} is gone",
            by=endings.facts(outcome.by, outcome.quorum),
            files=files.get(names.FILES),
            is_removed=names.RESULT not in files,
            has_parts=finished.has_parts,
        )
    failed = endings.failed(finished.name, outcome.mask, outcome.attempts)
    return replace(failed, has_parts=finished.has_parts)
