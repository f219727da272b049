"""Writes the worker's messages to stderr. Under a client that is a file, which is sent to the project."""

import os
import stat
import sys
import time

from pymw_worker.text import to_text


def say(text):
    """Write one message in the form that all BOINC applications use: `YYYY-mm-dd HH:MM:SS (pid): text`."""
    write("%s (%d): %s\n" % (time.strftime("%Y-%m-%d %H:%M:%S"), os.getpid(), text))


def say_unloadable(reason, kind):
    """Write why the job cannot run on this computer, and then the line that tells the master the kind.

    Write no other message afterwards, and end with exit status 206: a task may have printed such a line
    before, so the master reads the last one (docs/contributors/worker.md).

    Args:
        kind: as in Unloadable.
    """
    say(" ".join(reason.split()))
    write("pymw unloadable: %s\n" % (kind or "other"))


def write(text):
    """Write text to stderr. It never raises: a message that cannot be written must not end the task."""
    try:
        try:
            sys.stderr.write(text)
        except UnicodeError:  # stderr has another encoding, or this is Python 2
            sys.stderr.write(to_text(text).encode("ascii", "backslashreplace").decode("ascii"))
        sys.stderr.flush()
    except (AttributeError, EnvironmentError, ValueError):
        pass


def open_stderr(folder):
    """Under a client, open the slot's stderr.txt if this process has no stderr that goes to a file.

    The client on Windows starts applications without handles and expects them to append to that file. Windows
    replaces the handles with those of an invisible console.
    """
    if not _goes_somewhere(sys.stderr) and os.path.exists(os.path.join(folder, "init_data.xml")):
        try:
            sys.stderr = open(os.path.join(folder, "stderr.txt"), "a")
        except EnvironmentError:
            pass


def _goes_somewhere(stream):
    try:
        mode = os.fstat(stream.fileno()).st_mode
    except (AttributeError, EnvironmentError, ValueError):
        return False
    return os.name != "nt" or stat.S_ISREG(mode)
