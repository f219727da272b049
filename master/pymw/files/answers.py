"""Asks the user a question at a terminal or in a notebook, and waits only until a deadline."""

from __future__ import annotations

import _thread
import builtins
import os
import select
import sys
import threading
import time
from types import BuiltinFunctionType

_KERNELS = ("ipykernel", "marimo")


def can_ask() -> bool:
    """Return whether this thread may get an answer."""
    return _is_in_notebook() or _has_terminal()


def ask(question: str, deadline: float) -> str:
    """Return the user's next line with its end; "" if none comes before a time of `time.monotonic`."""
    if _is_in_notebook():
        return _line_from_notebook(question, deadline)
    print(question, end="", file=sys.stderr, flush=True)
    return _typed_line(deadline)


def _is_in_notebook() -> bool:
    """Return whether a kernel has replaced `input`. Only the main thread's wait can be interrupted."""
    has_kernel = any(name in sys.modules for name in _KERNELS)
    is_main = threading.current_thread() is threading.main_thread()
    return has_kernel and is_main and not isinstance(builtins.input, BuiltinFunctionType)


def _line_from_notebook(question: str, deadline: float) -> str:
    """Call `input`, which has no time limit, and end it as the notebook's stop button does."""
    is_late = threading.Event()

    def interrupt() -> None:
        is_late.set()
        _thread.interrupt_main()

    timer = threading.Timer(deadline - time.monotonic(), interrupt)
    try:
        try:
            timer.start()
            return input(question) + "\n"
        finally:
            timer.cancel()
            timer.join()  # so that its interrupt cannot arrive later
    except KeyboardInterrupt:
        if not is_late.is_set():
            raise
    except (EOFError, NotImplementedError):  # nbconvert and papermill run cells without a user
        pass
    return ""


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
