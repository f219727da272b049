"""Makes sure that a message reaches stderr once, however the program has set up warnings and logging.

Filters, levels, handlers, `captureWarnings`, `showwarning` and other libraries for logging all decide where a
message goes. So we don't predict that: we give it in the usual way, and watch whether stderr gets it.
"""

from __future__ import annotations

import os
import sys
import threading
import traceback
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from typing import Any

from pymw import terminal

SWITCH = "PYMW_DOUBTS"
_OFF = ("off", "0", "no", "false")

_lock = threading.RLock()  # only one thread at a time can watch a stream
_shown: set[str] = set()


def show(message: str, usual_way: Callable[[], object], cause: BaseException | None = None) -> None:
    """Call a function that warns of a message or logs it; write it to stderr unless it has been there."""
    if message in _shown:
        usual_way()
        return
    written: list[str] = []
    with _lock:
        with ExitStack() as stack:
            for stream in (sys.stderr, sys.__stderr__):  # a handler may be older than a wrapper of stderr
                with suppress(AttributeError, TypeError):  # then the message may appear twice
                    stack.enter_context(_watching(stream, written))
            usual_way()
        if message in _shown or message in "".join(written) or write(_with_cause(message, cause)):
            _shown.add(message)


def write(message: str) -> bool:
    """Write a message to stderr; return False if the user has turned that off."""
    if os.environ.get(SWITCH, "").strip().lower() in _OFF:
        return False
    terminal.show(sys.stderr, f"pymw: {terminal.visible(message)}\n")
    return True


def _with_cause(message: str, cause: BaseException | None) -> str:
    if cause is None:
        return message
    return f"{message}\n{''.join(traceback.format_exception(cause)).rstrip()}"


@contextmanager
def _watching(stream: Any, written: list[str]) -> Iterator[None]:
    """Note what this thread writes to a stream. Handlers hold the stream itself, so it cannot be replaced."""
    attributes = vars(stream)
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
        yield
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
