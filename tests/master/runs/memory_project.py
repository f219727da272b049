"""An embedded project in memory, whose volunteers work only when a test says so.

It reads a job's calls from the file that volunteers would get. Each computation returns a unique Token.
"""

from __future__ import annotations

import hashlib
import itertools
import pickle
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

from pymw.boinc.protocol.abilities import StoredPiece
from pymw.boinc.protocol.backend import Backend, FinishedJob, Job, Unreachable
from pymw.boinc.protocol.job_names import batch_of
from pymw_worker.formats import arguments, container, log, outcome, parts
from pymw_worker.pickling import values

RAISING = 106  # the call with this argument raises ValueError
PARTS = ["plain", "repeated", "overlapping", "damaged", "after half of itself"]
_FAILURE = ("ValueError", "no sample", None)


class Token(NamedTuple):
    """The value of a call: its argument, and the number of the computation."""

    argument: int
    serial: int


class Killed(BaseException):
    """The program's process ends here."""


@dataclass(eq=False)
class Workunit:
    """A job, as the project has it.

    Attributes:
        calls: The argument of each.
        tokens: The values of its first calls, as far as they are computed.
        records: The same calls, as far as they were sent in parts.
    """

    job: Job
    calls: list[int]
    is_packed: bool
    is_of_joblib: bool
    is_taken: bool = False
    end: FinishedJob | None = None
    tokens: list[Token] = field(default_factory=list)
    records: list[parts.Record] = field(default_factory=list)
    pieces: list[StoredPiece] = field(default_factory=list)

    @property
    def open_calls(self) -> list[int]:
        return [] if self.end else self.calls[len(self.tokens) :]

    def __repr__(self) -> str:
        return f"<{self.job.name} {self.calls} priority={self.job.priority} taken={self.is_taken}>"


class MemoryProject(Backend):
    """Serves one program after the other.

    Attributes:
        computed: Each token, with the job that has made it.
        begun: The jobs that a computer has had at some time.
        mishap: What the next submission raises, and whether its jobs arrive all the same.
        fetched: The jobs whose results a start has asked for, once for each time.
    """

    is_embedded = True

    def __init__(self, folder: Path) -> None:
        self.workunits: dict[str, Workunit] = {}
        self.computed: dict[Token, Workunit] = {}
        self.mishap: tuple[type[Unreachable | Killed], bool] | None = None
        self.fetched: list[str] = []
        self.begun: set[Workunit] = set()
        self.call_seconds = 0.1
        self._folder = folder
        self._news: list[FinishedJob] = []
        self._serials = itertools.count(1)

    # Volunteers.

    def open_jobs(self) -> list[Workunit]:
        """Return the unfinished jobs in the order in which they are computed."""
        unfinished = [each for each in self.workunits.values() if each.end is None]
        return sorted(unfinished, key=lambda each: (not each.is_taken, -each.job.priority))

    def open_calls(self) -> list[int]:
        return sorted(x for each in self.open_jobs() for x in each.open_calls)

    def unsent(self) -> list[Workunit]:
        return [each for each in self.open_jobs() if not each.is_taken]

    def deliver_call(self, workunit: Workunit, part: str = "plain") -> list[int]:
        """Compute a job's next call, and send it as one of the PARTS, if the job allows that.

        Returns the arguments of the calls whose values are lost.
        """
        workunit.is_taken = True
        self.begun.add(workunit)
        if not workunit.job.in_parts or len(workunit.open_calls) < 2:
            return []
        first, x = len(workunit.tokens), workunit.open_calls[0]
        record = parts.Record(parts.VALUE, values.dumps(self._compute(workunit, x)))
        if x == RAISING:
            record = parts.Record(parts.FAILURE, values.dumps((*_FAILURE, "")))
        workunit.records.append(record)
        if part == "overlapping":
            first = max(0, first - 2)
        data = parts.Part(first, workunit.records[first:], log.read(log.pack({}, b"", b""))).pack()
        if part == "damaged":
            self._send(workunit, data[:-1] + bytes([data[-1] ^ 1]))
            return [x]
        if part == "after half of itself":
            self._send(workunit, data, is_cut_off=True)
        if part == "repeated":
            self._send(workunit, data)
        self._send(workunit, data)
        return []

    def _send(self, workunit: Workunit, data: bytes, is_cut_off: bool = False) -> None:
        job, name, half = workunit.job.name, f"part{next(self._serials)}", len(data) // 2
        workunit.pieces.append(StoredPiece(job, next(self._serials), name, False, 1, data[:half]))
        if not is_cut_off:
            workunit.pieces.append(StoredPiece(job, next(self._serials), name, True, 1, data[half:]))

    def finish(self, workunit: Workunit) -> None:
        first, calls = len(workunit.tokens), workunit.open_calls
        returned = [self._compute(workunit, x) for x in calls]
        failures = {position: _FAILURE for position, x in enumerate(calls, first) if x == RAISING}
        if workunit.is_packed or not failures:
            value = (first, returned, failures) if workunit.is_packed else returned[0]
            facts, members = {"status": outcome.VALUE}, {"value": values.dumps(value)}
        else:
            facts, members = {"status": outcome.EXCEPTION, "type": "ValueError", "message": "no sample"}, {}
        path = self._folder / workunit.job.name
        path.write_bytes(container.pack(outcome.KIND, facts, members))
        seconds = self.call_seconds * len(calls)
        by = {"host": "1", "elapsed": str(1 + seconds), "call": str(seconds)}
        self._end(workunit, FinishedJob(workunit.job.name, path, by=by, has_parts=bool(first)))

    def finish_next(self, jobs: int | None = 1) -> None:
        for workunit in self.open_jobs()[:jobs]:
            self.finish(workunit)

    def _compute(self, workunit: Workunit, x: int) -> object:
        token = Token(x, next(self._serials))
        workunit.tokens.append(token)
        self.computed[token] = workunit
        return [tuple(token)] if workunit.is_of_joblib else tuple(token)

    def _end(self, workunit: Workunit, end: FinishedJob) -> None:
        workunit.end = end
        self._news.append(end)

    def restore(self) -> None:
        """Go back to a backup without any jobs."""
        self.workunits.clear()
        self._news.clear()

    # Programs.

    def connect(self, *_):
        self._news.clear()
        return self

    def submit(self, jobs, batch):
        error, arrives = self.mishap or (None, True)
        self.mishap = None
        for job in jobs if arrives else ():
            self.workunits.setdefault(job.name, _workunit_of(job))
        if error is not None:
            raise error("the connection has ended")

    def poll(self, seconds):
        news, self._news = self._news, []
        return news

    def _named(self, names):
        return [self.workunits[name] for name in names if name in self.workunits]

    def working(self, names):
        return {each.job.name: "computer 1" for each in self._named(names) if each.is_taken and not each.end}

    def existing_jobs(self, names):
        return {each.job.name for each in self._named(names) if not (each.end and each.end.cancelled)}

    def finished_jobs(self, names):
        ends = [each.end for each in self._named(names) if each.end]
        self.fetched += [end.name for end in ends]
        return ends

    def delivered_calls(self, batch):
        return {
            each.job.name: len(each.tokens) for each in self.open_jobs() if batch_of(each.job.name) == batch
        }

    def pieces(self, after):
        return [
            piece for each in self._named(after) for piece in each.pieces if piece.number > after[piece.job]
        ]

    def lost(self, names):
        return set(names) - self.workunits.keys()

    def cancel(self, names):
        for each in self._named(names):
            if each.end is None:
                self._end(each, FinishedJob(each.job.name, reason="it was cancelled", cancelled=True))

    def forget(self, batch):
        self.workunits = {name: each for name, each in self.workunits.items() if batch_of(name) != batch}

    def stage(self, data, batch):
        return hashlib.sha256(data).hexdigest()

    def task_keys(self):
        return (), None

    def processors(self):
        return 1

    def may_recover(self, error):
        return isinstance(error, Unreachable)

    def status(self):
        return {}

    def close(self):
        pass


def _workunit_of(job: Job) -> Workunit:
    args, kwargs = pickle.loads(arguments.read(job.arguments).pickle)
    calls = [pickle.loads(call)[0][0] for call in args[0]] if kwargs else [args[0]]
    is_of_joblib = not isinstance(calls[0], int)
    if is_of_joblib:
        calls = [batch.items[0][1][0] for batch in calls]
    return Workunit(job, calls, bool(kwargs), is_of_joblib)
