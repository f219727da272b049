"""Finds out what the sandbox really stops, by trying the supervisor's decoys (supervisor/decoys.py).

Only a refusal counts. What could not be tried, or has failed for another reason, is not known to be stopped.
"""

import errno
import os
import sys

from pymw_worker import names
from pymw_worker.errors import Unloadable
from pymw_worker.system import durable

READING, WRITING, NETWORK = "reading", "writing", "network"
EVERYTHING = [READING, WRITING, NETWORK]
NOTHING = "nothing"

FACT = "sandbox-stopped"  # of the log
LINE = "pymw sandbox stopped: "  # of stderr, for the project

_FILE_REFUSALS = (errno.EACCES, errno.EPERM, errno.EROFS)
_WSAEACCES = 10013
_SOCKET_REFUSALS = (errno.EACCES, errno.EPERM, errno.ENETUNREACH, _WSAEACCES)
_ABILITIES = {READING: "read files", WRITING: "change files", NETWORK: "use the network"}


def run(slot):
    """Try the decoys, if there are any, and write what was stopped into the slot.

    Returns an Unloadable if the volunteer demands more, otherwise None.
    """
    decoys = os.environ.pop(names.DECOYS_VARIABLE, None)
    if decoys is None:
        return None
    is_demanded, pid, port, path = decoys.split(" ", 3)
    stopped = what_is_stopped(path, int(port), int(pid))
    try:
        durable.write_in_place(os.path.join(slot, names.STOPPED), in_words(stopped).encode("ascii"))
    except EnvironmentError:
        pass  # the disk is full, but the task may not need it
    if stopped == EVERYTHING or not int(is_demanded):
        return None
    return Unloadable(
        "this computer's volunteer demands a full sandbox (--full-sandbox in app_config.xml), but here "
        "the task could %s" % abilities(stopped)
    )


def what_is_stopped(path, port, pid):
    """Return the members of EVERYTHING that are refused to this process."""
    stopped = []
    if path and _is_file_refused(path, os.O_RDONLY) and not _can_read_processes(pid):
        stopped.append(READING)
    if path and _is_file_refused(path, os.O_WRONLY):
        stopped.append(WRITING)
    if port and _is_network_refused(port):
        stopped.append(NETWORK)
    return stopped


def in_words(stopped):
    """Return the result of `what_is_stopped` as the log has it."""
    return ", ".join(stopped) or NOTHING


def from_words(words):
    """Return the list that `in_words` has described. Any other text is ignored."""
    return [name for name in EVERYTHING if name in words.split(", ")]


def abilities(stopped):
    """Return what a task can do although these are stopped, such as "read files and use the network"."""
    possible = [_ABILITIES[name] for name in EVERYTHING if name not in stopped]
    return ", ".join(possible[:-2] + [" and ".join(possible[-2:])])


def _is_file_refused(path, flags):
    try:
        os.close(os.open(path, flags))
    except EnvironmentError:
        return sys.exc_info()[1].errno in _FILE_REFUSALS
    return False


def _can_read_processes(pid):
    """Return whether another process's variables can be read, or this one has any of root's capabilities."""
    variables = "/proc/%d/environ" % pid
    if not sys.platform.startswith("linux") or not os.path.exists(variables):
        return False
    from pymw_worker.posix import capabilities

    return bool(capabilities.held()) or not _is_file_refused(variables, os.O_RDONLY)


def _is_network_refused(port):
    """Return whether both TCP and UDP are refused: some sandboxes stop only TCP."""
    import _socket

    for kind in (_socket.SOCK_STREAM, _socket.SOCK_DGRAM):
        if _connection_error(_socket, kind, port) not in _SOCKET_REFUSALS:
            return False
    return True


def _connection_error(module, kind, port):
    """Return the error number of a connection, without waiting for it: a sandbox refuses at once."""
    try:
        attempt = module.socket(module.AF_INET, kind)
    except module.error:
        return sys.exc_info()[1].args[0]
    try:
        attempt.setblocking(False)
        return attempt.connect_ex(("127.0.0.1", port))
    finally:
        attempt.close()
