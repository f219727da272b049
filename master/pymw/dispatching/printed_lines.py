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
    | \x1b\[(?P<clear>[23])J
    | \x1b\[(?P<row>[0-9]{0,9})(?:;(?P<column>[0-9]{0,9}))?[Hf]
    | (?P<save>\x1b7|\x1b\[s) | (?P<restore>\x1b8|\x1b\[u)  # the cursor's place
    | \x1b\[[0-9;:]*m | \x1b\(B | \x1b\[\?[0-9;]*[hl]  # colours, the usual font, and modes
    | \x1b\][^\x07\x1b\n]*(?:\x07|\x1b\\)  # titles and links
    """,
    re.VERBOSE,
)
_SCREEN_ROWS = 50  # to which a task can move the cursor without having printed them


def of(printed: str, longest: int) -> list[str]:
    """Return the lines, each cut to `longest` characters. Codes that mean nothing for lines stay in them."""
    page = _Page(longest)
    position = 0
    for code in _CODE.finditer(printed):
        page.write(printed[position : code.start()])
        position = code.end()
        if action := code["control"] or code["command"] or code["erase_below"]:
            page.obey(action, int(code["number"] or 0))
        elif code["row"] is not None:
            page.move_on_screen(int(code["row"] or 1), int(code["column"] or 1))
        elif code["clear"]:
            page.clear_screen()
        elif code["save"]:
            page.save_cursor()
        elif code["restore"]:
            page.restore_cursor()
    page.write(printed[position:])
    lines = [line.rstrip(" ") for line in page.lines]
    while lines and not lines[-1]:
        lines.pop()
    return lines


class _Page:
    """Lines of text, and a cursor that cannot leave them.

    A task that draws on the whole screen gets one below its earlier lines, which may have a warning.
    """

    def __init__(self, longest: int) -> None:
        self.lines = [""]
        self._longest = longest
        self._row = self._column = 0
        self._top: int | None = None  # the screen's first row
        self._saved = (0, 0)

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
            self._row = max(self._top or 0, self._row - steps)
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

    def move_on_screen(self, row: int, column: int) -> None:
        """Move the cursor to a row and a column, which count from 1."""
        self._row = self._screen_top() + min(max(row, 1), _SCREEN_ROWS) - 1
        self._column = min(max(column - 1, 0), self._longest)
        self.lines += [""] * (self._row + 1 - len(self.lines))

    def clear_screen(self) -> None:
        """Erase the screen, and begin at its top."""
        del self.lines[self._screen_top() :]
        self.move_on_screen(1, 1)

    def save_cursor(self) -> None:
        """Remember where the cursor is."""
        self._saved = (self._row, self._column)

    def restore_cursor(self) -> None:
        """Move the cursor back to where it was saved, as far as that row is still there."""
        row, self._column = self._saved
        self._row = min(max(row, self._top or 0), len(self.lines) - 1)

    def _screen_top(self) -> int:
        if self._top is None:
            self._top = len(self.lines) if self.lines[-1] else len(self.lines) - 1
        return self._top

    def _erase(self, part: int) -> None:
        """Erase the cursor's row: to the right (0), to the left (1), or all of it."""
        line, column = self.lines[self._row], self._column
        if part == 0:
            self.lines[self._row] = line[:column]
        elif part == 1:
            self.lines[self._row] = " " * (column + 1) + line[column + 1 :]
        else:
            self.lines[self._row] = ""
