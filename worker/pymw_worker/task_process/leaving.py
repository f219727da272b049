"""Ends a task's process at once, whatever threads or streams the task has left."""

import os
import sys

_C_LIBRARIES = ("ucrtbase", "msvcrt") if os.name == "nt" else (None,)


def end(status):
    """End this process at once, without waiting for threads that the function has left."""
    flush_streams()
    os._exit(status)


def flush_streams():
    """Write what Python's stdout and stderr have buffered."""
    for stream in (sys.stdout, sys.stderr):
        try:
            stream.flush()
        except:  # the function may have replaced the stream with any object
            pass


def c_libraries():
    """Return the C libraries that compiled code may use; none if this Python cannot call them."""
    libraries = []
    for name in _C_LIBRARIES:
        try:
            import ctypes

            library = ctypes.PyDLL(name)
            if hasattr(library, "fflush"):
                libraries.append(library)
        except Exception:
            pass
    return libraries


def end_fork(error):
    """End a process that the function has forked, as Python would.

    It never returns, whatever the error or the streams do, because the task would then have two outcomes.

    Args:
        error: what it raised, or None.
    """
    status = 1
    try:
        status = _status_after(error)
    finally:
        end(status)


def _status_after(error):
    """Print what Python would print for the error, and return its exit status."""
    if error is None:
        return 0
    if not issubclass(type(error), SystemExit):  # isinstance would call the error's own code
        sys.excepthook(*sys.exc_info())
        return 1
    if error.code is None or isinstance(error.code, int):
        return (error.code or 0) & 0xFF
    sys.stderr.write("%s\n" % (error.code,))
    return 1
