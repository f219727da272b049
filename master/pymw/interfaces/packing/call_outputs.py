"""Divides the output of a job of submits among its calls. Only workers of PyMW 1.8.0 leave that to us."""

from __future__ import annotations

import re
import secrets
from dataclasses import dataclass

from pymw_worker.formats import log
from pymw_worker.task_process.call_ends import MARK


@dataclass(slots=True)
class _Unmarked:
    """The output after the last mark of a stream.

    Attributes:
        positions: Those of the calls whose whole output it may turn out to be.
    """

    positions: range
    text: str = ""


class CallOutputs:
    """The output of each call of one job. A log has only the end of a stream, so some may be unknown."""

    def __init__(self, calls: int) -> None:
        self.token = secrets.token_hex(8)
        self._positions = range(calls)
        self._mark = re.compile(MARK % (self.token, "([0-9]{1,9})") + "\r?\n")
        self._unmarked: dict[tuple[str | None, str], _Unmarked] = {}  # by series and stream
        self._printed: dict[tuple[int, str], str] = {}  # by position and stream

    def add(self, series: str | None, stream: str, start: int, text: str) -> None:
        """Add the next output of a series of parts, or with None that of the job's log, from an offset on."""
        at_first = _Unmarked(range(0) if start else self._positions)
        unmarked = self._unmarked.setdefault((series, stream), at_first)
        *pieces, rest = self._mark.split(unmarked.text + text)
        for printed, position in zip(pieces[::2], map(int, pieces[1::2]), strict=True):
            if position in unmarked.positions:
                self._printed.setdefault((position, stream), printed[-log.KEPT :])
            unmarked.positions = self._positions[position + 1 : position + 2]
        unmarked.text = rest[-log.KEPT :]

    def of(self, position: int) -> tuple[str, str] | None:
        """Return the stdout and stderr of a call; None unless both are known."""
        try:
            return self._printed[position, "stdout"], self._printed[position, "stderr"]
        except KeyError:
            return None
