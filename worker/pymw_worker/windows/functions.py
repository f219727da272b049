"""Windows: helpers for calls of the system's functions, and for threads that read pipes."""

import ctypes
import threading

HANDLE = ctypes.c_void_p
DWORD = ctypes.c_ulong
BOOL = ctypes.c_int


def declare(library, name, result, *arguments):
    """Return a function of a DLL that checks and converts its arguments."""
    function = getattr(library, name)
    function.restype = result
    function.argtypes = arguments
    return function


def wide(text):
    """Return text for Windows' wide functions. On Python 2, str holds bytes of the ANSI code page."""
    if hasattr(text, "decode"):
        return text.decode("mbcs")
    return text


def start_thread(work):
    """Start a thread that calls `work`; return it."""
    thread = threading.Thread(target=work)
    if hasattr(thread, "daemon"):
        thread.daemon = True  # novm: Python 2.5 takes the other branch
    else:
        thread.setDaemon(True)
    thread.start()
    return thread
