"""Starts the task's process, captures its output, and explains how it ended.

The process and all that it starts are one tree, which is suspended, resumed and killed as a whole.
"""

import os
import signal
import sys

if os.name == "nt":
    from pymw_worker.windows.process import Capture, spawn, wait
elif sys.platform == "wasi":
    from pymw_worker.browser.process import Capture, spawn, wait
else:
    from pymw_worker.posix.process import Capture, spawn, wait

# Statuses after which the client, too, starts an application again (client/app_control.cpp): the process was
# killed from outside, perhaps because the memory was full; or it was asked to end, perhaps because the system
# shut down.
KILLED = -getattr(signal, "SIGKILL", 9)
ENDED_FROM_OUTSIDE = [
    -getattr(signal, name) for name in ("SIGHUP", "SIGINT", "SIGQUIT", "SIGTERM") if hasattr(signal, name)
] + [0x40010004, 0xC000013A, 0xC0000142, 0xC000026B]

# Statuses that mean that this Python, or one of its libraries, was not built for this computer, or makes
# system calls that it forbids.
UNFIT = [-getattr(signal, "SIGILL", 4), -getattr(signal, "SIGSYS", 31), 0xC000001D, 0xC0000135, 0xC0000139]

_CRASH = "probably a bug in compiled code, or recursion that is too deep"
_MEMORY = "probably the computer ran out of memory, or a user killed it"

# By the signal's name, because numbers differ between systems.
_SIGNAL_CAUSES = {
    "SIGKILL": _MEMORY,
    "SIGSEGV": _CRASH,
    "SIGBUS": _CRASH,
    "SIGILL": "probably compiled code for another kind of processor",
    "SIGFPE": "probably a division by zero in compiled code",
    "SIGABRT": "compiled code gave up; it may have written why to stderr",
    "SIGXCPU": "a limit on CPU time was reached",
    "SIGXFSZ": "a limit on the size of files was reached, such as the option disk=",
    "SIGTERM": "another program asked it to end; perhaps the computer was shutting down",
    "SIGSYS": "probably a system call that this computer forbids",
}

# On Windows the exit status is the cause of death (ntstatus.h).
_WINDOWS_CAUSES = {
    0xC0000005: "an access violation: " + _CRASH,
    0xC000001D: "an illegal instruction: probably compiled code for another kind of processor",
    0xC0000017: "Windows had no memory left",
    0xC0000094: "a division by zero in compiled code",
    0xC00000FD: "a stack overflow: probably recursion that is too deep",
    0xC0000135: "a DLL that it needs is missing",
    0xC0000139: "a DLL that it needs has another version",
    0xC0000142: "a DLL could not be initialised; perhaps Windows was shutting down",
    0xC000013A: "it was ended by Ctrl-C, or its console was closed",
    0xC0000374: "the heap was damaged: " + _CRASH,
    0xC0000409: "a damaged stack, or compiled code that gave up; it may have written why to stderr",
    0x40010004: "it was ended by a debugger or because Windows was shutting down",
}


def describe(status):
    """Return a description of how a process ended, with the likely cause.

    Args:
        status: as subprocess has it, negative for a signal.
    """
    if status < 0:
        name = _signal_name(-status)
        cause = _SIGNAL_CAUSES.get(name)
        description = "was killed by signal %d (%s)" % (-status, name)
    elif status >= 0xC0000000 or status in _WINDOWS_CAUSES:
        cause = _WINDOWS_CAUSES.get(status)
        description = "ended with the Windows status 0x%08X" % status
    else:
        cause = None
        description = "ended with exit status %d" % status
    if cause:
        description = "%s: %s" % (description, cause)
    return description


def _signal_name(number):
    for name in sorted(dir(signal)):
        if name.startswith("SIG") and not name.startswith("SIG_") and getattr(signal, name) == number:
            if name not in ("SIGIOT", "SIGCLD", "SIGPOLL"):  # second names
                return name
    return "unknown"


__all__ = ["ENDED_FROM_OUTSIDE", "KILLED", "UNFIT", "Capture", "describe", "spawn", "wait"]
