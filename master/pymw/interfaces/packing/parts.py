"""Puts together the parts that a job has delivered, and keeps their calls until the program takes them.

Several attempts at a job may deliver the same call, and its result repeats the last attempt's. The first
that arrives counts. Whatever is missing or damaged here is missed at the job's end, and computed again.

A worker sends each call's times, traceback and output in its own record. A call without one, as in the wasi
runtime or in a stored job of PyMW 1.8.0, gets a share of the job's log.
"""

from __future__ import annotations

import logging
import threading
from collections.abc import Iterable
from typing import NamedTuple

from pymw_worker.errors import FormatError
from pymw_worker.formats import call_logs, parts
from pymw_worker.formats.call_logs import LoggedCall

from pymw.boinc.protocol.abilities import StoredPiece
from pymw.results.call_record import CallLog
from pymw.tasks import log_facts
from pymw.tasks.ending import Ending
from pymw.tasks.findings import Findings, separate

_STREAMS = ("stdout", "stderr")
_MOST_BYTES = 1 << 30  # of one job's pieces, as of a result: a server could send them without end
_PIECE_BYTES = 1024  # what each piece counts besides its data

log = logging.getLogger("pymw")


class DeliveredCall(NamedTuple):
    """A call's outcome, its share of its part's facts, and what the part's log says about it."""

    record: parts.Record
    facts: dict[str, str]
    logged: LoggedCall | None


class Parts:
    """The parts of one job. Any thread may use it.

    Attributes:
        last_piece: The number of the last piece that was added.
        calls: The position after the last call that has arrived.
        nbytes: Of all pieces.
        findings: Of all the job's logs.
        has_submits: Whether its calls are submits, each of which needs its own output.
    """

    def __init__(self, has_submits: bool = False) -> None:
        self.has_submits = has_submits
        self.last_piece = self.calls = self.nbytes = 0
        self.findings = Findings()
        self._room = _MOST_BYTES
        self._lock = threading.Lock()
        self._unfinished: dict[str, list[bytes]] = {}  # pieces, by part
        self._untaken: dict[int, DeliveredCall] = {}  # by position
        self._unshown = dict.fromkeys(_STREAMS, "")
        self._printed: dict[tuple[str, str], _Printed] = {}  # by series and stream

    @property
    def has_room(self) -> bool:
        """Whether further pieces should be fetched."""
        return self._room > 0

    def add(self, piece: StoredPiece) -> None:
        """Add a piece, unless it was added before."""
        with self._lock:
            if piece.number <= self.last_piece:
                return
            self.last_piece = piece.number
            self.nbytes += len(piece.data)
            self._room -= len(piece.data) + _PIECE_BYTES
            self._unfinished.setdefault(piece.part, []).append(piece.data)
            if not piece.is_last:
                return
            try:
                self._add_part(parts.read(b"".join(self._unfinished.pop(piece.part))), piece)
            except FormatError as error:
                log.info("computer %d has sent a damaged part of %s: %s", piece.host, piece.job, error)

    def _add_part(self, part: parts.Part, piece: StoredPiece) -> None:
        known = log_facts.of_computer(piece.host, piece.platform, piece.is_scripts)
        facts = log_facts.joined(part.log.facts, known)
        self._add_log(CallLog.of_file(part.log), is_final=False)
        shared = share_of_facts(facts, len(part.records) or 1)
        logged = logged_calls(part.log.calls)
        for position, record in enumerate(part.records, part.first):
            if position >= self.calls:
                self._untaken[position] = DeliveredCall(record, shared, logged.get(position))
                self.calls = position + 1

    def take(self, positions: Iterable[int]) -> dict[int, DeliveredCall]:
        """Remove and return those of these calls that have arrived. A program may ask for others later."""
        with self._lock:
            arrived = sorted(self._untaken.keys() & positions) if self._untaken else []
            complete = [each for each in arrived if not self.lacks_output(self._untaken[each].logged)]
            return {position: self._untaken.pop(position) for position in complete}

    def add_final_log(self, end: Ending) -> None:
        """Add what the job's log has beyond the logs of its parts."""
        with self._lock:
            self._add_log(CallLog(end.facts, end.stdout, end.stderr, end.findings), is_final=True)

    def lacks_output(self, logged: LoggedCall | None) -> bool:
        """Return whether a call is a submit, and its whole output has not arrived."""
        if not self.has_submits:
            return False
        return logged is None or any(cut for _, cut in (logged.stdout, logged.stderr))

    def own_log(self, logged: LoggedCall | None) -> CallLog | None:
        """Return a log with only this call's output; None if that is unknown."""
        if logged is None:
            return None
        stdout = logged.stdout[0].decode(errors="replace")
        stderr, printed_findings = separate(logged.stderr[0].decode(errors="replace"))
        if printed_findings is not None:  # the task could not write its file of findings
            with self._lock:
                self.findings.add(printed_findings.lines)
        return CallLog({}, stdout, stderr, self.findings)

    def with_unshown(self, own: CallLog) -> CallLog:
        """Return a call's log with the output that is in no record, and that no call has got yet."""
        with self._lock:
            unshown, self._unshown = self._unshown, dict.fromkeys(_STREAMS, "")
        return own._replace(stdout=own.stdout + unshown["stdout"], stderr=own.stderr + unshown["stderr"])

    def _add_log(self, logged: CallLog, is_final: bool) -> None:
        """Add findings and output, without what earlier logs of the same series have had."""
        if logged.findings is not None:
            self.findings.add(logged.findings.lines)
        for stream in _STREAMS:
            try:
                start = int(logged.facts[f"{stream}-cut"])
            except (KeyError, ValueError):
                start = 0
            series, text = logged.facts.get(parts.SERIES, ""), getattr(logged, stream)
            earlier = self._printed.setdefault((series, stream), _Printed())
            if not self.has_submits:
                new_in = earlier.rest_of if is_final else earlier.add
                self._unshown[stream] += new_in(start, text)


class _Printed:
    """How much of a stream the parts of one series have had.

    One offset is not enough: stored jobs of PyMW 1.7.0 also count their findings, which are taken out here.
    """

    def __init__(self) -> None:
        self._sizes: dict[int, int] = {}  # the bytes of each part's output, by its offset

    def add(self, start: int, text: str) -> str:
        """Add the output of a part, which begins at this offset; return it, unless it has come before."""
        if not text or start in self._sizes:
            return ""
        self._sizes[start] = len(text.encode())
        return text

    def rest_of(self, start: int, text: str) -> str:
        """Return what the parts lack of the output in the job's log, which begins at this offset."""
        known = 0
        for offset, size in self._sizes.items():
            cut = max(0, start - offset)
            known += max(0, size - cut)
        return text.encode(errors="replace")[known:].decode(errors="replace")


def logged_calls(packed: bytes) -> dict[int, LoggedCall]:
    """Return the records in a log by their positions; none if they are damaged."""
    try:
        return dict(call_logs.read(packed))
    except FormatError as error:
        log.info("a computer has sent a damaged log: %s", error)
        return {}


def share_of_facts(facts: dict[str, str], calls: int) -> dict[str, str]:
    """Return the facts in the log of several calls for one of them: with its share of the seconds."""
    shared = {name: value for name, value in facts.items() if name not in (parts.SERIES, log_facts.READS)}
    for name in ("elapsed", "cpu", "call"):
        try:
            shared[name] = f"{float(shared[name]) / calls:.3f}"
        except (KeyError, ValueError):
            shared.pop(name, None)
    return shared
