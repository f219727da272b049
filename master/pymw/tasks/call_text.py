"""Writes a call with its arguments in one short line, for messages."""

from __future__ import annotations

import reprlib
from collections.abc import Mapping, Sequence
from typing import Any

from pymw import terminal

_MAX_ARGUMENT = 80  # characters
_MAX_ARGUMENTS = 8


class _ShortRepr(reprlib.Repr):
    def __init__(self) -> None:
        super().__init__()
        self.maxstring = self.maxother = _MAX_ARGUMENT
        self.maxdict = _MAX_ARGUMENTS

    repr_bytes = repr_bytearray = reprlib.Repr.repr_str  # it slices them first


_short_repr = _ShortRepr().repr


def call_text(function_name: str, args: Sequence[Any], kwargs: Mapping[str, Any] | None = None) -> str:
    """Return a call as in a program's source. Ellipsis stands for arguments that are unknown."""
    labelled = [("", argument) for argument in args]
    labelled += [(f"{terminal.in_a_line(name)}=", argument) for name, argument in (kwargs or {}).items()]
    shown = [label + _shortened(argument) for label, argument in labelled[:_MAX_ARGUMENTS]]
    if len(labelled) > _MAX_ARGUMENTS:
        shown.append("...")
    return terminal.in_a_line(function_name) + f"({', '.join(shown)})"


def _shortened(argument: Any) -> str:
    if argument is ...:
        return "..."
    try:
        text = _short_repr(argument)
    except (Exception, SystemExit):  # the user's __repr__, or an int with too many digits
        text = f"<{type(argument).__name__}>"
    if "\n" in text:  # an array or a table; the spaces in a string stay as they are
        text = " ".join(text.split())
    if len(text) > _MAX_ARGUMENT:
        text = text[: _MAX_ARGUMENT - 3] + "..."
    return terminal.visible(text)
