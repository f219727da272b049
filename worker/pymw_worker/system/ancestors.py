"""The processes above a worker, also if it runs behind a stand-in (boinc/stand_in.py)."""

import os
import signal

_noted = {}


def note(starter, line, holder):
    """Record that this process runs behind a stand-in.

    Args:
        starter: the id of the stand-in's parent.
        line: a pipe's reading end that does not block. It ends when that parent has.
        holder: the id of this process's parent.
    """
    _noted.update({"starter": starter, "line": line, "holder": holder})


def starter():
    """Unix: return the id of the process that has started the job. It changes when that process has ended."""
    if not _noted:
        return os.getppid()
    try:
        os.read(_noted["line"], 1)
    except OSError:  # nothing is ever written, so the pipe is still open
        return _noted["starter"]
    return 0


def holder():
    """Return the id of the process that the client should count; None without a stand-in."""
    if os.name == "nt":  # the launcher is the stand-in, and its handle keeps this id in use
        return os.getpid()
    return _noted.get("holder")


def follow_holder():
    """Kill this process if its holder has been killed: the client takes the job for ended."""
    if _noted and os.getppid() != _noted["holder"]:
        os.kill(os.getpid(), signal.SIGKILL)
