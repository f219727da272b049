"""Compares results that may agree without being equal, while the project is running."""

from __future__ import annotations

import asyncio
import sqlite3
import time
from collections.abc import Sequence
from functools import partial

from pymw_server.comparison.process import Comparer
from pymw_server.embedded.http import rounds
from pymw_server.embedded.http.writer import Writer
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.validation import comparisons
from pymw_server.embedded.validation.comparisons import PendingComparison

_PAUSE = 10.0  # seconds after an error

Verdicts = Sequence[tuple[str, str]]  # names of a result and of the earlier one with which it agrees, or ""


class Validator:
    """Compares the queued results in a thread, so that no transaction waits for a comparison."""

    def __init__(self, layout: Layout, writer: Writer) -> None:
        self._layout = layout
        self._writer = writer
        self._comparer = Comparer()
        self._wakeup = asyncio.Event()

    def wake(self) -> None:
        """Look for new results."""
        self._wakeup.set()

    async def run(self) -> None:
        """Compare until this is cancelled, first what an earlier server has left."""
        while True:
            try:
                verdicts: Verdicts = ()
                while waiting := await self._writer.run(partial(_record, verdicts=verdicts, now=time.time())):
                    verdicts = await asyncio.to_thread(self._compare, waiting)
            except Exception as error:
                rounds.log_error("results cannot be compared", error)
                await asyncio.sleep(_PAUSE)
                continue
            await self._wakeup.wait()
            self._wakeup.clear()

    def close(self) -> None:
        """Stop comparing."""
        self._comparer.close()

    def _compare(self, waiting: Sequence[PendingComparison]) -> Verdicts:
        return [(comparison.result.name, self._agreeing(comparison)) for comparison in waiting]

    def _agreeing(self, comparison: PendingComparison) -> str:
        """Return the name of the first result with which this one agrees; "" if there is none."""
        path = self._layout.upload(comparison.result.file)
        for earlier in comparison.earlier:
            if self._comparer.agree(path, self._layout.upload(earlier.file)):
                return earlier.name
        return ""


def _record(db: sqlite3.Connection, verdicts: Verdicts, now: float) -> list[PendingComparison]:
    """Record the verdicts, and return the next comparisons."""
    for result, agrees_with in verdicts:
        comparisons.end(db, result, agrees_with, now)
    return comparisons.waiting(db)
