"""Makes sure that a message reaches stderr once, however the program has set up warnings and logging.

Filters, levels, handlers, `captureWarnings`, `showwarning` and other libraries for logging all decide where a
message goes. So we don't predict that: we give it in the usual way, and watch whether stderr gets it.

A program may also replace sys.stderr, to silence a library or to fill a log. Then the process's own stderr
gets the message, too.
"""

from __future__ import annotations

import os
import sys
import threading
import traceback
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from typing import IO, Any

from pymw import terminal

SWITCH = "PYMW_DOUBTS"
_STDERR = 2
_OFF = ("off", "0", "no", "false")

_lock = threading.RLock()  # only one thread at a time can watch a stream
_shown: set[str] = set()


def show(message: str, usual_way: Callable[[], object], cause: BaseException | None = None) -> None:
    """Call a function that warns of a message or logs it; write it to stderr unless it has been there."""
    if message in _shown:
        usual_way()
        return
    with _lock:
        # A handler may be older than a wrapper of stderr, so both streams count.
        with _watching(sys.stderr) as to_current, _watching(sys.__stderr__) as to_process:
            usual_way()
        written = to_process if _is_diverted() else [*to_current, *to_process]
        if message in _shown or message in "".join(written):
            _shown.add(message)
            return
        stream = sys.__stderr__ if message in "".join(to_current) else sys.stderr
        if _write_to(stream, _with_cause(message, cause)):
            _shown.add(message)


def write(message: str) -> None:
    """Write a message to stderr, unless the user has turned that off."""
    with _lock:
        _write_to(sys.stderr, message)


def _write_to(stream: IO[str] | None, message: str) -> bool:
    """Return False if the user has turned these messages off."""
    if os.environ.get(SWITCH, "").strip().lower() in _OFF:
        return False
    line = f"pymw: {terminal.visible(message)}\n"
    with _watching(sys.__stderr__) as to_process, suppress(Exception):  # the program's class may lack `flush`
        terminal.show(stream, line)
    if _is_diverted() and not to_process:
        terminal.show(sys.__stderr__, line)
    return True


def _is_diverted() -> bool:
    """Return whether sys.stderr may lead elsewhere than to the process's stderr or a notebook's cell."""
    if sys.stderr is sys.__stderr__:
        return False
    if any(cls.__module__.startswith("ipykernel.") for cls in type(sys.stderr).__mro__):
        return False
    try:
        return not os.path.sameopenfile(sys.stderr.fileno(), _STDERR)
    except Exception:  # it is not a file
        return True


def _with_cause(message: str, cause: BaseException | None) -> str:
    if cause is None:
        return message
    return f"{message}\n{''.join(traceback.format_exception(cause)).rstrip()}"


@contextmanager
def _watching(stream: Any) -> Iterator[list[str]]:
    """Note what this thread writes to a stream. Handlers hold the stream itself, so it cannot be replaced."""
    written: list[str] = []
    attributes = getattr(stream, "__dict__", None)
    if type(attributes) is not dict or not hasattr(stream, "write"):  # then the message may appear twice
        yield written
        return
    had_attribute = "write" in attributes
    original = stream.write
    thread = threading.get_ident()

    def write_and_note(text: str) -> Any:
        count = original(text)
        if threading.get_ident() == thread:
            written.append(str(text))
        return count

    try:
        attributes["write"] = write_and_note
        yield written
    finally:
        if had_attribute:
            attributes["write"] = original
        else:
            attributes.pop("write", None)


def _renew_lock() -> None:
    """Replace the lock in a fork: another thread of the parent may have held it."""
    global _lock  # noqa: PLW0603
    _lock = threading.RLock()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_renew_lock)
