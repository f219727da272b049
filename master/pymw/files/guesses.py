"""Asks the user before files leave that PyMW has only guessed.

A refusal is written to `.pymwignore`, where the gate finds it. Consent is kept in the user's cache: if that
is lost, PyMW only asks again.
"""

from __future__ import annotations

import hashlib
import os
import select
import sys
import threading
import time
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path

from pymw_packager import cache
from pymw_packager.files import decoded
from pymw_packager.private_files import ignore_files

from pymw import terminal
from pymw.errors import ArgumentError
from pymw.files import public_list
from pymw.files.publishing import Outgoing
from pymw.system import files

_PATIENCE = 60.0  # seconds
_SHOWN = 20  # guesses on the screen
_QUESTION = "Send them? [y]es, [a]ll that this program guesses, [n]o and add them to .pymwignore: "
_ESCAPES = str.maketrans({"*": "[*]", "?": "[?]", "[": "\\[", "#": "\\#"})
# The ignore file would take these for a list, quotes or a mistake, at least once the file is removed.
_ESCAPES |= str.maketrans(dict.fromkeys(",; \t\\\"'`\u2018\u201c\ufeff\u200b\u202a", "?"))


class Consent:
    """Asks once about each guess of one master. Any thread may use it."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._asked: set[Path] = set()
        self._keeps_asking = True

    def ask(self, guesses: Mapping[str, Outgoing]) -> None:
        """Ask about the new ones among guesses, given by their names in the task. Raises ArgumentError."""
        with self._lock:
            if not (guesses and self._keeps_asking and _has_terminal()):
                return
            undecided = {name: guess for name, guess in guesses.items() if guess.path not in self._asked}
            allowed = _allowed() if undecided else set()
            new = {name: guess for name, guess in undecided.items() if _digest(guess.path) not in allowed}
            if not new:
                return
            _show(new)
            answer = _answer()
            self._keeps_asking = answer in ("y", "n")
            paths = [guess.path for guess in new.values()]
            if answer == "n":
                _keep_at_home(paths)
            elif answer:
                _allow(paths)
            self._asked.update(paths)


def _show(guesses: Mapping[str, Outgoing]) -> None:
    lines = [f"  {name}: {guess.reason}" for name, guess in sorted(guesses.items())]
    if len(lines) > _SHOWN:
        whole = public_list.ListFile()
        whole.add(lines)
        lines[_SHOWN:] = [f"  and {len(lines) - _SHOWN:,} more; {whole.whereabouts}"]
    public_list.say("pymw: tasks may need these files, but PyMW cannot be sure:", *lines)


def _answer() -> str:
    """Return "y", "a" or "n"; "" if the user gives none in time."""
    deadline = time.monotonic() + _PATIENCE
    while True:
        print(_QUESTION, end="", file=sys.stderr, flush=True)
        line = _typed_line(deadline)
        if not line:
            public_list.say("", "pymw: there was no answer, so they are sent")
            return ""
        if line.strip().lower() in ("y", "yes", "a", "all", "n", "no"):
            return line.strip().lower()[0]


def _has_terminal() -> bool:
    try:
        if not (sys.stdin.isatty() and sys.stderr.isatty()):
            return False
        # A job in the background would be stopped if it read.
        return sys.platform == "win32" or os.tcgetpgrp(sys.stdin.fileno()) == os.getpgrp()
    except (AttributeError, OSError, ValueError):  # a stream is None or closed
        return False


def _typed_line(deadline: float) -> str:
    """Return the next line; "" at the end of the input, or at the deadline."""
    if sys.platform == "win32":
        import msvcrt  # noqa: PLC0415

        line = ""
        while not line.endswith("\r"):
            if time.monotonic() >= deadline:
                return ""
            if msvcrt.kbhit():
                line += msvcrt.getwche()
            else:
                time.sleep(0.05)
        print(file=sys.stderr)
        return line
    else:
        is_ready = select.select([sys.stdin], [], [], max(0.0, deadline - time.monotonic()))[0]
        return sys.stdin.readline() if is_ready else ""


def _digest(path: Path) -> str:
    return hashlib.sha256(os.fsencode(path)).hexdigest()[:32]


def _answers() -> Path:
    return cache.folder(public_list.KIND) / "allowed"


def _allowed() -> set[str]:
    try:
        return set(_answers().read_text(encoding="ascii", errors="replace").split())
    except OSError:
        return set()


def _allow(paths: list[Path]) -> None:
    with suppress(OSError), _answers().open("a", encoding="ascii") as stream:
        stream.writelines(f"{_digest(path)}\n" for path in paths)


def _keep_at_home(paths: list[Path]) -> None:
    """Add files to the ignore file of their own folder, which overrules all others. Raises ArgumentError."""
    for folder in {path.parent for path in paths}:
        ignore_file = folder / ignore_files.NAME
        lines = [f"/{path.name.translate(_ESCAPES)}" for path in paths if path.parent == folder]
        try:
            old_lines = decoded(ignore_file.read_bytes()).splitlines() if ignore_file.exists() else []
            files.write(ignore_file, [f"{line}\n".encode() for line in old_lines + lines])
        except (OSError, ValueError) as error:
            message = f"{ignore_file} cannot be written ({error}), so this task is not sent"
            raise ArgumentError(terminal.visible(message)) from error
    if missed := [path for path in paths if not ignore_files.reason(path.name, path)]:
        raise ArgumentError(
            terminal.visible(f"no line of {ignore_files.NAME} matches {missed[0]}: rename it")
        )
