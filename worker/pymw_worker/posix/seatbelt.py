"""macOS: a task can write only in its slot, can't read other files of the client or of users, has no network.

sandbox_init takes a profile in a language of Apple's, in which the last matching rule applies. This has never
run on a Mac: it is modelled on programs that use it. If the system refuses it, tasks run without a sandbox.
"""

import os

from pymw_worker import text

_DEVICES = (
    "/dev/null",
    "/dev/zero",
    "/dev/tty",
    "/dev/dtracehelper",
    "/dev/stdout",
    "/dev/stderr",
    "/dev/ptmx",
)
_DESCRIPTORS = "/dev/fd"  # /dev/stdout and /dev/stderr lead there
# Users' files, external disks and backups. Since macOS 10.15 they have a second path.
_PRIVATE = ["/Users", "/Volumes", "/System/Volumes/Data/Users", "/System/Volumes/Data/Volumes"]


def enter(slot, readable, network):
    """Restrict this process and its future children; return whether the system has accepted that.

    Args:
        slot: absolute path of the slot folder.
        readable: paths of files and folders that the task needs.
        network: whether it may use the network.
    """
    try:
        import ctypes

        start = ctypes.CDLL(None).sandbox_init
    except (ImportError, AttributeError, EnvironmentError):
        return False
    reason = ctypes.c_char_p()
    start.argtypes = [ctypes.c_char_p, ctypes.c_uint64, ctypes.POINTER(ctypes.c_char_p)]
    return start(text.to_bytes(profile(slot, readable, network)), 0, ctypes.byref(reason)) == 0


def profile(slot, readable, network):
    """Return the rules; the arguments are those of `enter`."""
    # If the volunteer has moved the slots to another disk, a link leads there.
    clients = [os.path.realpath(_client_of(slot)), _client_of(os.path.realpath(slot))]
    slot = os.path.realpath(slot)
    rules = ["(version 1)", "(allow default)"]
    if not network:  # multiprocessing uses sockets in the file system
        rules += [
            "(deny network*)",
            "(allow network* (remote unix-socket))",
            "(allow network* (local unix-socket))",
        ]
    rules += ["(deny file-write*)", "(allow file-write* %s)" % _below([slot, _DESCRIPTORS])]
    rules += ["(allow file-write* (literal %s))" % _quoted(path) for path in _DEVICES]
    # Names and times stay visible, because programs examine each folder above their own.
    rules.append("(deny file-read-data %s)" % _below(sorted(set(clients)) + _PRIVATE))
    rules.append("(allow file-read-data %s)" % _below([slot] + [os.path.realpath(path) for path in readable]))
    return "\n".join(rules) + "\n"


def _client_of(slot):
    """Return the client's directory, with its account keys and other projects. A guest's slot lies deeper."""
    client, separator, _ = slot.rpartition("/slots/")
    if not separator:
        return os.path.dirname(os.path.dirname(slot))
    return client or "/"


def _below(paths):
    return " ".join(["(subpath %s)" % _quoted(path) for path in paths])


def _quoted(path):
    return '"%s"' % path.replace("\\", "\\\\").replace('"', '\\"')
