"""The present state of a stock project, which pymw_assimilator publishes beside pymw.json.

BOINC's web RPCs tell a program neither which computers a project has, nor why its jobs are not sent. An
embedded project has other calls for these reasons, and publishes only its platforms here.
"""

from __future__ import annotations

import json
import time
from collections.abc import Mapping
from dataclasses import asdict, dataclass, field, replace

from pymw_packager import releases

from pymw.boinc.protocol.job_names import batch_of
from pymw.boinc.protocol.project_releases import parse_app_releases
from pymw.boinc.protocol.waiting_reasons import SENT, Reason
from pymw.terminal import in_a_line

FILE = "pymw_status.json"
FORMAT = 1
_STALE = 600.0  # seconds; generous, because the clocks of the program and the server may differ
_LONGEST = 500  # characters of a sentence
_NO_DAEMON = (
    "the project's pymw_assimilator is not running: run `pymw_setup --restart` in the project's "
    "directory on its server"
)


@dataclass(frozen=True)
class Status:
    """The state of a project.

    Attributes:
        time: unix time at which it was written; 0 if the project has published none.
        platforms: those that have computers.
        problem: why the scheduler sends no jobs at all, in a sentence; "" if it does.
        stuck: why no computer gets a job, by the job's name; only for the oldest jobs.
        note: a fault of the project that harms other applications, in a sentence; "" if there is none.
        idle: how many computers have asked lately, and have no job.
        processors: of all computers that have asked in the last day; 0 if unknown.
        confirmed: how many computers of the last day are sure to run a platform; `platforms` has guesses.
        stopped: why no job can end, not even one that a computer has had, in a sentence; "" if jobs can.
        release: that of the assimilator, which stays old after an upgrade until it is restarted.
        app_releases: as in pymw.json, but with the versions that the owner has added since.
    """

    time: float = 0.0
    platforms: tuple[str, ...] = ()
    problem: str = ""
    stuck: Mapping[str, str] = field(default_factory=dict)
    note: str = ""
    idle: int = 0
    processors: int = 0
    confirmed: Mapping[str, int] = field(default_factory=dict)
    stopped: str = ""
    release: releases.Release = releases.CURRENT
    app_releases: Mapping[str, releases.Release] = field(default_factory=dict)

    def is_stale(self) -> bool:
        """Return whether the assimilator has stopped renewing it."""
        return self.time < time.time() - _STALE

    def data(self) -> bytes:
        """Return the content of the file."""
        content = {"format": FORMAT, **asdict(self), "release": str(self.release)}
        content["app_releases"] = {folder: str(release) for folder, release in self.app_releases.items()}
        return json.dumps(content).encode("ascii")

    def explain(self, job: str, reason: Reason, is_expected: bool) -> Reason:
        """Return a better reason for a job that seems only to be in the queue.

        Args:
            job, reason: its name, and the reason so far.
            is_expected: whether the project's setup includes an assimilator that publishes its status.
        """
        is_stale = self.is_stale()
        if self.stopped and not is_stale and reason.kind != "stopped":
            return Reason("stopped", self.stopped, True, is_running=False)
        is_queued = reason.kind.endswith("queue")
        # The web RPCs report a job as in progress from its first result to its end, also between results.
        may_be_queued = is_queued or reason == SENT
        if job in self.stuck and may_be_queued and not is_stale:
            return Reason("rejected", f"no computer gets it: {self.stuck[job]}", True)
        if not is_queued:
            return reason
        if is_stale:
            return Reason("stopped", _NO_DAEMON, True) if is_expected else reason
        if self.problem:
            return Reason("scheduler", self.problem, True)
        notes = [note for note in (self._note_on_program(job), self.note) if note]
        return replace(reason, text="; besides, ".join([reason.text, *notes]))

    def _note_on_program(self, job: str) -> str:
        """Return why no computer gets other jobs of a job's program; "" if none is stuck.

        Only the few jobs in the feeder have a cause, and `why()` looks at a sample that may miss them all.
        """
        batch_prefix = batch_of(job) + "_"
        for name, cause in self.stuck.items():
            if name.startswith(batch_prefix):
                return f"no computer gets an earlier task of this program: {cause}"
        return ""


def parse(data: bytes) -> Status:
    """Read the file's content. Anything else, such as an error page, means that there is no status."""
    try:
        content = json.loads(data)
        if content["format"] != FORMAT:
            return Status()
        if "release" not in content:
            return Status(float(content["time"]), release=releases.UNNAMED)
        return Status(
            float(content["time"]),
            tuple(map(_line, content["platforms"])),
            _line(content["problem"]),
            {job: _line(text) for job, text in content["stuck"].items()},
            _line(content["note"]),
            int(content["idle"]),
            int(content["processors"]),
            {_line(platform): int(count) for platform, count in content["confirmed"].items()},
            _line(content["stopped"]),
            releases.parse(content["release"]),
            parse_app_releases(content["app_releases"]),
        )
    except (ValueError, TypeError, KeyError, AttributeError, RecursionError, OverflowError):
        return Status()


def _line(text: object) -> str:
    return in_a_line(str(text)[:_LONGEST])
