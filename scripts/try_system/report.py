"""Runs steps, and records the outcome of each as a row for docs/contributors/reach.md."""

import json
import os
import sys
import traceback
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass

WORKS, FAILS, SKIPPED = "works", "fails", "skipped"
TABLE = "systems"  # of tests/reach/page.py
COLUMNS = ("system", "client", "tried", "result")


class StepFailed(Exception):
    """PyMW has not done what it promises. The message says what has happened."""


class StepSkipped(Exception):
    """This computer cannot try a step. The message says why."""


@dataclass
class Row:
    """The outcome of one step. It counts as skipped until the step has ended.

    Attributes:
        tried: what the step tries.
        client: the version of the BOINC client that took part.
        finding: what the table says after the result, such as "stops writing".
        reason: why it has failed or was skipped. The table lacks this, because it may name paths.
        details: the traceback of an error in this script.
    """

    tried: str
    result: str = SKIPPED
    client: str = "none"
    finding: str = ""
    reason: str = "the trial was interrupted"
    details: str = ""


Step = Callable[[Row], object]


class Report:
    """The rows of a trial.

    Args:
        system: this computer's name in the table.
        hide_keys: returns a text without the keys in it.
    """

    def __init__(self, system: str, hide_keys: Callable[[str], str]) -> None:
        self._system = system
        self._hide_keys = hide_keys
        self.rows: list[Row] = []
        self.is_interrupted = False

    def run_all(self, steps: dict[str, Step]) -> None:
        """Run steps in order, also after a failure. After Ctrl-C, the remaining ones count as skipped."""
        rows = [Row(tried) for tried in steps]
        self.rows += rows
        for row, step in zip(rows, steps.values(), strict=True):
            say(f"{row.tried} ...")
            _run(step, row)
            say(self._hide_keys(f"    {_outcome(row)}"))

    def summary(self) -> str:
        """Return a sentence with the number of steps of each outcome."""
        counts = Counter(row.result for row in self.rows)
        return f"Steps: {counts[WORKS]} worked, {counts[FAILS]} failed, and {counts[SKIPPED]} skipped."

    def exit_status(self) -> int:
        """Return 0 only if every step has run, and works."""
        results = {row.result for row in self.rows}
        if self.is_interrupted:
            return 130
        if FAILS in results:
            return 1
        return 0 if results == {WORKS} else 3

    def as_json(self) -> str:
        """Return the rows in the format of tests/reach/seen.json."""
        rows = {f"{self._system}: {row.tried}": {"table": TABLE, **self._cells(row)} for row in self.rows}
        return json.dumps(rows, indent=1) + "\n"

    def as_markdown(self) -> str:
        """Return the table, and below it the reason for each row that does not work."""
        table = [COLUMNS, ["---"] * len(COLUMNS), *(self._cells(row).values() for row in self.rows)]
        lines = [f"| {' | '.join(cells)} |" for cells in table]
        for row in self.rows:
            if row.result != WORKS:
                lines += ["", f"* {row.tried}: {_outcome(row)}", *row.details.splitlines()]
        return "\n".join(lines) + "\n"

    def _cells(self, row: Row) -> dict[str, str]:
        result = ": ".join(filter(None, [row.result, row.finding]))
        return dict(zip(COLUMNS, (self._system, row.client, row.tried, result), strict=True))


def _run(step: Step, row: Row) -> None:
    try:
        step(row)
    except StepSkipped as error:
        row.result, row.reason = SKIPPED, str(error)
    except StepFailed as error:
        row.result, row.reason = FAILS, str(error)
    except Exception as error:  # on a system that we have never seen, this script may be wrong, too
        row.result, row.reason = FAILS, f"{type(error).__name__}: {error}"
        row.details = traceback.format_exc()
    else:
        row.result, row.reason = WORKS, ""


def _outcome(row: Row) -> str:
    return ": ".join(filter(None, [row.result, row.finding, row.reason]))


def say(text: str) -> None:
    """Print a line. The terminal may be closed, and the cleanup must still run."""
    try:
        print(text, flush=True)
    except OSError:  # Python would flush again at its exit, and change the status
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
