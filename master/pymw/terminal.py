"""Makes untrusted text safe for a terminal, which obeys some characters: they move its cursor, change what is
on the screen, set its title, or make it answer as if the user had typed.
"""

from __future__ import annotations

import importlib
import os
import re
import select
import shlex
import sys
from collections.abc import Callable
from contextlib import suppress
from typing import IO, Any

# Control characters except tabs and line ends, marks that change the direction of writing, and surrogates,
# which cannot be sent to a terminal at all.
_OBEYED = re.compile(
    "[\x00-\x08\x0b\x0c\x0e-\x1f\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069\ud800-\udfff]|\r(?!\n)"
)


def visible(text: str) -> str:
    """Return the text with each character that a terminal would obey in Python's notation: \\x1b."""
    return _OBEYED.sub(_written, text)


def _written(match: re.Match[str]) -> str:
    number = ord(match[0])
    return f"\\x{number:02x}" if number < 256 else f"\\u{number:04x}"


def in_a_line(text: str) -> str:
    """Return the same on one line, so that untrusted text can't pass for the next line."""
    return visible(" ".join(text.split()))


def typed(word: object) -> str:
    """Quote a word, such as a path, for a shell where necessary."""
    if os.name != "nt":
        return shlex.quote(str(word))
    import subprocess  # noqa: PLC0415  each worker process imports this module, and few need that one

    return subprocess.list2cmdline([str(word)])


def as_path(path: os.PathLike[str]) -> str:
    """Return a path with a separator in it: commands take any other word for the name of a run."""
    text = os.fspath(path)
    return text if os.sep in text else f"{os.curdir}{os.sep}{text}"


class Raw(str):
    """Unchanged text whose controls str(), print() and tracebacks show. It equals the plain text."""

    __slots__ = ()

    def __str__(self) -> str:
        return visible(str.__str__(self))

    def __reduce_ex__(self, protocol: Any) -> tuple[type[str], tuple[str]]:
        return str, (str.__str__(self),)  # for programs without pymw, such as workers

    def __copy__(self) -> Raw:
        return self

    def __deepcopy__(self, memo: Any) -> Raw:
        return self


def guarded(value: Any) -> Any:
    """Return the value; if it is text that a terminal would obey, as Raw."""
    return Raw(value) if type(value) is str and _OBEYED.search(value) else value


def is_terminal(stream: IO[str] | None) -> bool:
    """Return whether one of the program's standard streams, which may be anything, goes to a terminal."""
    with suppress(AttributeError, OSError, ValueError):
        return stream is not None and unwrapped(stream).isatty() is True
    return False


def is_paused(descriptor: int) -> bool:
    """Return whether a write would block, as after Ctrl-S."""
    with suppress(OSError, ValueError):  # Windows can ask that only of sockets
        _, writable, _ = select.select([], [descriptor], [], 0)
        return not writable
    return False


def unwrapped(stream: IO[str]) -> IO[str]:
    """Return the stream that rich has replaced while it shows a bar, or else the stream itself."""
    return getattr(stream, "rich_proxied_file", stream)


def notebook_display() -> Callable[..., Any] | None:
    """Return IPython's `display` if the program runs in a notebook."""
    if not hasattr(ipython_shell(), "kernel"):  # IPython in a terminal has none
        return None
    display: Callable[..., Any] = importlib.import_module("IPython.display").display
    return display


def ipython_shell() -> Any:
    """Return IPython's shell; None if the program does not run in one."""
    get_shell = getattr(sys.modules.get("IPython"), "get_ipython", None)
    return get_shell and get_shell()


def show(stream: IO[str] | None, text: str) -> None:
    """Write text to one of the program's standard streams, which may be closed or missing."""
    if stream is None or not text:
        return
    with suppress(OSError, ValueError):
        try:
            stream.write(text)
        except UnicodeEncodeError:
            encoding = getattr(stream, "encoding", None) or "ascii"
            stream.write(text.encode(encoding, "backslashreplace").decode(encoding))
        stream.flush()
