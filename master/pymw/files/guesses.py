"""Lets files that PyMW has only guessed leave only after the user's yes.

A refusal is written to `.pymwignore`, where the gate finds it. Consent is kept in the user's cache: if that
is lost, PyMW only asks again.
"""

from __future__ import annotations

import hashlib
import os
import threading
import time
from collections.abc import Iterable, Mapping, Set
from contextlib import suppress
from pathlib import Path

from pymw_packager import cache
from pymw_packager.files import decoded
from pymw_packager.private_files import ignore_files
from pymw_worker.files import withheld

from pymw import terminal
from pymw.errors import ArgumentError
from pymw.files import answers, public_list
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
        self._verdicts: dict[Path, bool] = {}  # whether each guess may leave
        self._keeps_asking = True
        self._allows_all = False

    def refused(self, guesses: Mapping[str, Outgoing]) -> set[str]:
        """Ask about new guesses, and return the names of all without a yes. Raises ArgumentError."""
        with self._lock:
            undecided = {name: guess for name, guess in guesses.items() if guess.path not in self._verdicts}
            allowed = _allowed() if undecided else set()
            new = {name: guess for name, guess in undecided.items() if _digest(guess.path) not in allowed}
            has_yes = bool(new) and self._ask(new)
            for name, guess in undecided.items():
                self._verdicts[guess.path] = has_yes or name not in new
            return {name for name, guess in guesses.items() if not self._verdicts[guess.path]}

    def _ask(self, guesses: Mapping[str, Outgoing]) -> bool:
        """Return whether the user lets these leave, and remember the answer. Raises ArgumentError."""
        answer = "a" if self._allows_all else ""
        if not answer and self._keeps_asking and answers.can_ask():
            _show(guesses)
            answer = _answer()
            self._keeps_asking, self._allows_all = bool(answer), answer == "a"
        paths = [guess.path for guess in guesses.values()]
        if answer == "n":
            _keep_at_home(paths)
        elif answer:
            _allow(paths)
        return answer in ("y", "a")


def list_for_tasks(names: Set[str], strings: Iterable[str]) -> dict[str, Path]:
    """Return the file that fails a task which looks for these guesses, by its name there.

    `strings` are those of the task's code. Raises ArgumentError.
    """
    listing = withheld.pack(withheld.GUESSES, names, strings)
    name = hashlib.sha256(listing).hexdigest()[:32]
    try:
        path = cache.folder(public_list.KIND) / f"{name}.withheld"
        if not path.exists() or path.stat().st_mtime < time.time() - 86_400:  # old lists are removed
            files.write(path, [listing], sync=False)
    except OSError as error:
        raise ArgumentError(f"the list of the files that are not sent cannot be written: {error}") from error
    return {f"{withheld.FOLDER}/{name}": path}


def _show(guesses: Mapping[str, Outgoing]) -> None:
    lines = [f"  {name}: {guess.reason}" for name, guess in sorted(guesses.items())]
    if len(lines) > _SHOWN:
        whole = public_list.ListFile()
        whole.add(lines)
        lines[_SHOWN:] = [f"  and {len(lines) - _SHOWN:,} more; {whole.whereabouts}"]
    public_list.say(
        "pymw: tasks may need these files, but PyMW cannot be sure. A yes also holds for volunteers:", *lines
    )


def _answer() -> str:
    """Return "y", "a" or "n"; "" if the user gives none in time."""
    deadline = time.monotonic() + _PATIENCE
    while True:
        line = answers.ask(_QUESTION, deadline)
        if not line:
            public_list.say("", "pymw: there was no answer, so they are not sent")
            return ""
        if line.strip().lower() in ("y", "yes", "a", "all", "n", "no"):
            return line.strip().lower()[0]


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
