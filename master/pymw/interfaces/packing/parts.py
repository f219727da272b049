"""Puts together the parts that a job has delivered, and keeps their calls until the program takes them.

Several attempts at a job may deliver the same call, and its result repeats the last attempt's. The first
that arrives counts. Whatever is missing or damaged here is missed at the job's end, and computed again.
"""

from __future__ import annotations

import logging
import threading
from collections.abc import Iterable
from dataclasses import replace
from typing import NamedTuple

from pymw_worker.errors import FormatError
from pymw_worker.formats import parts

from pymw.boinc.protocol.abilities import Piece
from pymw.tasks import ending, log_facts
from pymw.tasks.ending import Ending

_STREAMS = ("stdout", "stderr")
_MOST_BYTES = 1 << 30  # of one job's pieces, as of a result: a server could send them without end
_PIECE_BYTES = 1024  # what each piece counts besides its data

log = logging.getLogger("pymw")


class DeliveredCall(NamedTuple):
    """A call's record, and what all calls of its part have in common."""

    record: parts.Record
    common: Ending


class Parts:
    """The parts of one job. Any thread may use it.

    Attributes:
        last_piece: The number of the last piece that was added.
        calls: The position after the last call that has arrived.
        nbytes: Of all pieces.
    """

    def __init__(self) -> None:
        self.last_piece = self.calls = self.nbytes = 0
        self._room = _MOST_BYTES
        self._lock = threading.Lock()
        self._unfinished: dict[str, list[bytes]] = {}  # pieces, by part
        self._untaken: dict[int, DeliveredCall] = {}  # by position
        self._unshown = dict.fromkeys(_STREAMS, "")
        self._printed: dict[tuple[str, str], int] = {}  # bytes, by series and stream

    @property
    def has_room(self) -> bool:
        """Whether further pieces should be fetched."""
        return self._room > 0

    def add(self, piece: Piece) -> None:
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

    def _add_part(self, part: parts.Part, piece: Piece) -> None:
        known = log_facts.of_computer(piece.host, piece.platform, piece.is_scripts)
        facts = log_facts.joined(part.log.facts, known)
        for stream in _STREAMS:
            self._unshown[stream] += self._new_output(facts, stream, getattr(part.log, stream))
        common = Ending(ending.VALUE, facts=share_of_facts(facts, len(part.records) or 1))
        for position, record in enumerate(part.records, part.first):
            if position >= self.calls:
                self._untaken[position] = DeliveredCall(record, common)
                self.calls = position + 1

    def take(self, positions: Iterable[int]) -> dict[int, DeliveredCall]:
        """Remove and return those of these calls that have arrived. A program may ask for others later."""
        with self._lock:
            arrived = sorted(self._untaken.keys() & positions) if self._untaken else []
            return {position: self._untaken.pop(position) for position in arrived}

    def add_final_output(self, end: Ending) -> None:
        """Add what the job's log has beyond the output of its parts."""
        with self._lock:
            for stream in _STREAMS:
                printed = getattr(end, stream).encode(errors="replace")
                self._unshown[stream] += self._new_output(end.facts, stream, printed)

    def with_output(self, end: Ending) -> Ending:
        """Return a call's ending with all output that no call has got yet: it is unknown which printed it."""
        with self._lock:
            unshown, self._unshown = self._unshown, dict.fromkeys(_STREAMS, "")
        return replace(end, stdout=unshown["stdout"], stderr=unshown["stderr"])

    def _new_output(self, facts: dict[str, str], stream: str, printed: bytes) -> str:
        """Return the output in a log without what earlier logs of the same process have had."""
        key = facts.get(parts.SERIES, ""), stream
        try:
            start = int(facts[f"{stream}-cut"])
        except (KeyError, ValueError):
            start = 0
        known = max(0, self._printed.get(key, 0) - start)
        self._printed[key] = start + len(printed)
        return printed[known:].decode(errors="replace")


def share_of_facts(facts: dict[str, str], calls: int) -> dict[str, str]:
    """Return the facts in the log of several calls for one of them: with its share of the seconds."""
    shared = {name: value for name, value in facts.items() if name != parts.SERIES}
    for name in ("elapsed", "cpu", "call"):
        try:
            shared[name] = f"{float(shared[name]) / calls:.3f}"
        except (KeyError, ValueError):
            shared.pop(name, None)
    return shared
