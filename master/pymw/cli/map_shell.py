"""Notices a command of `pymw map` that was written for a shell, but lacks `--shell`."""

from __future__ import annotations

import os
import re
import shutil
from collections.abc import Sequence

from pymw.errors import ArgumentError
from pymw.programs.command import is_file, is_folder

_SYNTAX = re.compile(r"[\s|<>;&]")
_OPERATOR = re.compile(r"\|\|?|&&|;|<|[12&]?>>?|2>&1")


def check_program(word: str) -> None:
    """Raise ArgumentError if the command's first word is a whole command line."""
    folder = os.path.dirname(word.partition("{")[0])  # noqa: PTH120  it may have a space, as in "my bin/{}"
    name = word.removeprefix(folder) if is_folder(folder) else word
    if _SYNTAX.search(name) and not (is_file(word) or shutil.which(word)):
        raise ArgumentError(f"no program is named {word!r}: to run this as a command line, add --shell")


def note(words: Sequence[str], has_failed: bool) -> str:
    """Return the note that the program has got a shell's operator as an argument; "" if that seems intended.

    It cannot be an error, because `grep '>'` and `cut -d '|'` are usual.
    """
    for word, following in zip(words, [*words[1:], ""], strict=True):
        is_pipeline = word in ("|", "||", "&&") and shutil.which(following)
        if is_pipeline or (has_failed and _OPERATOR.fullmatch(word)):
            return f"{words[0]} has got {word} as an argument: for pipes and redirections, add --shell"
    return ""
