"""Finds out what the sandbox really stops, by trying the supervisor's decoys (supervisor/decoys.py).

Only a refusal counts. What could not be tried, or has failed for another reason, is not known to be stopped.
"""

import errno
import os
import sys

from pymw_worker import names, text
from pymw_worker.errors import Unloadable
from pymw_worker.system import durable

READING, WRITING, NETWORK = "reading", "writing", "network"
EVERYTHING = [READING, WRITING, NETWORK]
NOTHING = "nothing"

FACT = "sandbox-stopped"  # of the log
LINE = "pymw sandbox stopped: "  # of stderr, for the project
BETWEEN_PATHS = " // "  # in names.DECOYS_VARIABLE; no normalized path has it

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
    is_demanded, pid, port, paths = decoys.split(" ", 3)
    slot_of_client, path = paths.split(BETWEEN_PATHS)
    stopped = what_is_stopped(path, slot_of_client, int(port), int(pid))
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


def what_is_stopped(path, slot, port, pid):
    """Return the members of EVERYTHING that are refused to this process. The arguments are the decoys.

    Modes and times are not tried: they stay open wherever there are no namespaces, and refuse no task.
    """
    stopped = []
    if path and _is_refused(_read, path) and not _can_read_processes(pid):
        stopped.append(READING)
    if path and _is_writing_refused(path, slot):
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


def _is_writing_refused(path, slot):
    attempts = [(_write, path)]
    if (
        os.name != "nt"
    ):  # there, truncating needs a file that is open for writing, and a link needs a privilege
        link = os.path.join(slot, "pymw_decoy_%d" % os.getpid())
        attempts += [(_truncate, path), (_plant_link, link)]
    return all(_is_refused(use, decoy) for use, decoy in attempts)


def _is_refused(use, path):
    """Return whether the sandbox refuses use(path), or hides the file."""
    try:
        use(path)
    except EnvironmentError:
        number, folder = sys.exc_info()[1].errno, os.path.dirname(path)
        if number == errno.ENOENT and folder != path:  # it proves nothing if it was only removed
            return _is_refused(os.listdir, folder)
        return number in _FILE_REFUSALS
    return False


def _read(path):
    os.close(os.open(path, os.O_RDONLY))


def _write(path):
    os.close(os.open(path, os.O_WRONLY))


def _truncate(path):
    if hasattr(os, "truncate"):
        os.truncate(path, 0)  # novm
        return
    try:
        import ctypes
    except ImportError:  # so nothing has confined this Python
        return
    name = getattr(os, "fsencode", text.to_bytes)(path)
    if ctypes.CDLL(None).truncate(name, ctypes.c_long(0)) != 0:
        raise OSError(errno.EACCES, "refused")  # Python 2.5 cannot read errno


def _plant_link(path):
    os.symlink("nowhere", path)
    os.remove(path)


def _can_read_processes(pid):
    """Return whether another process's variables can be read, or this one has any of root's capabilities."""
    variables = "/proc/%d/environ" % pid
    if not sys.platform.startswith("linux") or not os.path.exists(variables):
        return False
    from pymw_worker.posix import capabilities

    return bool(capabilities.held()) or not _is_refused(_read, variables)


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
