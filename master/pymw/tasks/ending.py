"""How an attempt at a task ended: all interfaces report this, wherever the task ran."""

from __future__ import annotations

import re
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from pymw_worker.formats import outcome
from pymw_worker.formats.details import FACT, FUNCTION

from pymw.tasks import earlier_messages
from pymw.tasks.findings import Findings

VALUE: str = outcome.VALUE
EXCEPTION: str = outcome.EXCEPTION
UNLOADABLE: str = outcome.UNLOADABLE
UNRETURNABLE: str = outcome.UNRETURNABLE
MEMORY: str = outcome.MEMORY
DIED: str = outcome.DIED
LOST = "lost"  # the result is missing or damaged
UNREAD = "unread"  # there is a value, but this program cannot read it, or is not allowed to
LATE = "late"  # the time limit was reached
REFUSED = "refused"  # the interface could not run it; `error` says why
STATUSES = (*outcome.STATUSES, LOST, UNREAD, LATE, REFUSED)

# The origins of an ending. Runs save these strings.
OWN = "own"  # one of the user's own workers
VOLUNTEER = "volunteer"  # a computer that may be hostile, even if this program trusts it

# The first line of a project's report on a job without a result (boinc/protocol/endings.py, `describe`).
_REPORT_OF_PROJECT = re.compile(r"\S+ on computer \d+: [\w ]+, exit status ")


@dataclass(slots=True)
class Ending:
    """How an attempt at a task ended.

    Attributes:
        status: one of STATUSES.
        data: pickle of the value (VALUE) or of the exception (EXCEPTION, None if it could not be pickled).
        type, message: name and text of the exception, or the reason in one sentence.
        traceback: the worker's.
        stdout, stderr: the end of the task's output.
        facts: everything else in the worker's log (docs/contributors/formats.md).
        started, finished: unix times, None if the worker did not report them.
        value, error: the value (with data None) or the exception itself, where an interface in this process
            has it.
        elapsed: the task's run time in seconds, if `facts` lacks it or has a client's.
        records: the task's reports (pymw_worker/task_api/reports.py).
        files: paths of the output files by their names in the task's folder.
        unsynced: paths of other files that it has written, which a run must sync before it saves this.
        advice: the note for its exception, if this computer has a module or program that it lacked.
        is_repaired: whether the next attempt gets what this one lacked: a package, or 64 bits.
        is_provisional: whether it has lacked a module in a shared job, so that no other computer was tried.
        origin: OWN or VOLUNTEER, which decides how its pickles are read; "" for whatever its interface has.
            The program sets it, and nothing that a worker sends.
        is_saved: whether it was read from a run.
        is_local: whether it has failed for a reason on this computer, although its result may be whole.
        attempt: the attempt's number (Attempt.report sets it); 0 for the task's present attempt.
        doubts: why its value or files may be wrong. The calls of a job share this list, as they do the log.
        findings: those of its job, until the dispatcher has taken them.
        own_findings: if it is one of a job's several calls, the lines that hold for it, but not for all.
        calls: the records of a group's calls (pymw_worker/formats/call_logs.py).
        duration: the seconds of a call in a group, from which the dispatcher sets `started`.
    """

    status: str
    data: bytes | None = None
    type: str = ""
    message: str = ""
    traceback: str = ""
    stdout: str = ""
    stderr: str = ""
    facts: dict[str, str] = field(default_factory=dict)
    started: float | None = None
    finished: float | None = None
    error: BaseException | None = None
    value: Any = None
    elapsed: float | None = None
    records: bytes = b""
    files: dict[str, Path] | None = None
    advice: str = ""
    is_repaired: bool = False
    is_local: bool = False
    attempt: int = 0
    doubts: list[str] = field(default_factory=list)
    findings: Findings | None = None
    is_provisional: bool = False
    is_saved: bool = False
    calls: bytes = b""
    duration: float | None = None
    unsynced: Sequence[str] = ()
    origin: str = ""
    own_findings: str | None = None

    @property
    def details(self) -> str:
        """The codes of its failure (pymw_worker/formats/details.py)."""
        return self.facts.get(FACT) or earlier_messages.details_of(self.message or "")

    @property
    def is_killed(self) -> bool:
        """Whether one of a job's several calls has died by SIGKILL."""
        return self.status == DIED and (self.type == outcome.KILLED or earlier_messages.is_kill(self.message))

    @property
    def is_too_large(self) -> bool:
        """Whether its result was larger than allowed."""
        if self.status != UNRETURNABLE:
            return False
        return self.type == outcome.TOO_LARGE or earlier_messages.is_too_large(self.message)

    @property
    def is_function_unloadable(self) -> bool:
        """Whether the function itself could not be loaded, so that other arguments would not help."""
        return self.status == UNLOADABLE and FUNCTION in self.details.split()

    @property
    def printed_stderr(self) -> str:
        """What to show as the task's own stderr. A failed job has a long report there, and one error."""
        return "" if _REPORT_OF_PROJECT.match(self.stderr) else self.stderr

    @property
    def log(self) -> dict[str, str]:
        """Return the facts, with `elapsed` for every task that a worker has started."""
        if "elapsed" in self.facts:
            return self.facts
        elapsed = self.elapsed
        if elapsed is None and self.started is not None and self.finished is not None:
            elapsed = self.finished - self.started
        return self.facts if elapsed is None else {**self.facts, "elapsed": f"{max(0.0, elapsed):.3f}"}

    def advise(self, error: BaseException | None) -> None:
        """Add `advice` to the task's exception, as a note."""
        if error is None or not self.advice:
            return
        with suppress(Exception, SystemExit):  # an exception's own methods may raise anything
            BaseException.add_note(error, self.advice)
