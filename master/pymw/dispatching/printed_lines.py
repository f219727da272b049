"""Turns a task's output into the lines that a terminal would show at its end, without involving one.

Progress bars redraw themselves by moving the cursor, and only their last state is worth a line. The output
may be hostile, so the work and the memory are proportional to its length.
"""

from __future__ import annotations

import re

_CODE = re.compile(
    r"""(?P<control>[\n\r\x08])
    | \x1b\[(?P<number>[0-9]{0,9})(?P<command>[A-GK])  # moves the cursor, or erases in its row
    | \x1b\[0?(?P<erase_below>J)
    | \x1b\[[0-9;:]*m | \x1b\[\?[0-9;]*[hl]  # colours and modes
    | \x1b\][^\x07\x1b\n]*(?:\x07|\x1b\\)  # titles and links
    """,
    re.VERBOSE,
)


def of(printed: str, longest: int) -> list[str]:
    """Return the lines, each cut to `longest` characters. Codes that mean nothing for lines stay in them."""
    page = _Page(longest)
    position = 0
    for code in _CODE.finditer(printed):
        page.write(printed[position : code.start()])
        position = code.end()
        if action := code["control"] or code["command"] or code["erase_below"]:
            page.obey(action, int(code["number"] or 0))
    page.write(printed[position:])
    lines = [line.rstrip(" ") for line in page.lines]
    while lines and not lines[-1]:
        lines.pop()
    return lines


class _Page:
    """Lines of text, and a cursor that cannot leave them."""

    def __init__(self, longest: int) -> None:
        self.lines = [""]
        self._longest = longest
        self._row = self._column = 0

    def write(self, text: str) -> None:
        """Write over what is at the cursor."""
        if text:
            line, start = self.lines[self._row], self._column
            self._column = min(start + len(text), self._longest)
            kept = text[: self._column - start]
            self.lines[self._row] = line[:start].ljust(start) + kept + line[self._column :]

    def obey(self, action: str, number: int) -> None:
        """Obey a control character, or the last letter of an escape sequence with its number."""
        steps = number or 1
        if action == "\n":
            self._row += 1
            if self._row == len(self.lines):
                self.lines.append("")
        elif action in "AF":
            self._row = max(0, self._row - steps)
        elif action in "BE":
            self._row = min(len(self.lines) - 1, self._row + steps)
        elif action in "\x08D":
            self._column = max(0, self._column - steps)
        elif action == "C":
            self._column = min(self._longest, self._column + steps)
        elif action == "G":
            self._column = min(self._longest, steps - 1)
        elif action in "JK":
            self._erase(number)
            if action == "J":
                del self.lines[self._row + 1 :]
        if action in "\n\rEF":
            self._column = 0

    def _erase(self, part: int) -> None:
        """Erase the cursor's row: to the right (0), to the left (1), or all of it."""
        line, column = self.lines[self._row], self._column
        if part == 0:
            self.lines[self._row] = line[:column]
        elif part == 1:
            self.lines[self._row] = " " * (column + 1) + line[column + 1 :]
        else:
            self.lines[self._row] = ""
