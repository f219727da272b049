"""Reads the findings that hold only for some calls of a job; see pymw_worker/task_api/call_findings.py."""

from __future__ import annotations

import re
from collections import defaultdict

from pymw_worker.task_api.call_findings import IN_CALLS

from pymw.tasks.shared_texts import SharedTexts

_LINE = re.compile(rf"{re.escape(IN_CALLS)}([0-9]{{1,9}})-([0-9]{{0,9}}): (.*\n)")
_SHORT = 8  # calls of a range that is noted for each of them
_MOST_LONG = 2000  # each call looks at all of these, and a volunteer can send any number
_OPEN = 1 << 62


class CallRanges:
    """The findings of one job by their calls. One thread may add to them while others read them.

    Attributes:
        lines: All of them, without their ranges.
    """

    def __init__(self) -> None:
        self.lines: dict[str, None] = {}
        self._of_calls: defaultdict[int, list[str]] = defaultdict(list)
        self._long: dict[tuple[int, str], int] = {}  # the last position, by the first one and the line
        self._texts = SharedTexts("")
        self._whole = 0, ""  # the number of lines, and their text

    def add(self, line: str) -> str | None:
        """Add a line. Return it, without a range, if it must hold for all calls instead."""
        match = _LINE.fullmatch(line)
        if match is None:
            return line
        first, last, finding = int(match[1]), int(match[2] or _OPEN), match[3]
        if last - first < _SHORT:
            for position in range(first, last + 1):
                self._of_calls[position].append(finding)
            self._long.pop((first, finding), None)
        elif len(self._long) < _MOST_LONG or (first, finding) in self._long:
            self._long[first, finding] = last
        else:
            return finding
        self.lines[finding] = None
        return None

    def of_call(self, position: int) -> str:
        """Return the lines that hold for the call at a position; all if that would take too much memory."""
        if not self.lines:  # the quick way for most jobs
            return ""
        long = [line for (first, line), last in self._long.copy().items() if first <= position <= last]
        text = self._texts.of(tuple(dict.fromkeys([*self._of_calls.get(position, ()), *long])))
        return self.of_all_calls() if text is None else text

    def of_all_calls(self) -> str:
        """Return the lines that hold for any call."""
        count, text = self._whole
        if count != len(self.lines):
            lines = self.lines.copy()
            text = "".join(lines)
            self._whole = len(lines), text
        return text
