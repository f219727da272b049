"""Makes the decoys on which a task's process tries its sandbox (task_process/self_check.py).

The decoys are a file outside the slot and a port on the loopback. The file is empty, and stays in the
project's folder, where all slots share it and the client deletes it with the project. The port is only
reserved: nothing listens there, and so no other program can be reached by mistake. On Linux this
process is a decoy, too: a task must not read its environment variables. Nor must it make a link in the
client's slot.
"""

import os
import re

from pymw_worker import names
from pymw_worker.system import durable
from pymw_worker.task_process import self_check

FILE = "pymw_decoy"
DEMAND = "--full-sandbox"  # in the volunteer's app_config.xml
_APP_CONFIG = "app_config.xml"
_MAX_APP_CONFIG = 1 << 20  # bytes
_COMMENT = re.compile("<!--.*?-->", re.DOTALL)

_of_job = []  # the Decoys of this process, which all tasks of its job share


class Decoys(object):
    """A file and a port that this process can use, and a confined task should not.

    Args:
        folder: for the file; None if there is no folder outside the slot.
        slot: the folder in which the client opens files.

    Attributes:
        path: of the file; "" if it cannot be made.
        port: 0 if there is none.
    """

    def __init__(self, folder, slot):
        self.folder = folder
        self.slot = slot
        self.path = (_make_file(os.path.join(folder, FILE)) or "") if folder else ""
        self._socket = _reserve_port()
        self.port = self._socket.getsockname()[1] if self._socket else 0

    def variables(self, is_demanded=False):
        """Return the environment variables that lead a task's process to the decoys."""
        paths = self.slot + self_check.BETWEEN_PATHS + self.path
        return {names.DECOYS_VARIABLE: "%d %d %d %s" % (is_demanded, os.getpid(), self.port, paths)}

    def close(self):
        """Free the port."""
        if self._socket:
            self._socket.close()


def of_job(slot, bundle):
    """Return the Decoys of this process's job. The first call makes them.

    Args:
        bundle: its path, which shows where the project's folder is. That of a guest does not.
    """
    if not _of_job:
        folder = os.path.dirname(bundle)
        is_in_slot = os.path.join(folder, "").startswith(os.path.join(slot.folder, ""))
        _of_job.append(Decoys(folder if folder and not is_in_slot else None, slot.folder))
    return _of_job[0]


def variables(slot, bundle, options):
    """Return the environment variables with which a task under a client checks its sandbox."""
    decoys = of_job(slot, bundle)
    return decoys.variables(options.full_sandbox or is_demanded(decoys.folder))


def is_demanded(project_folder):
    """Return whether the volunteer's app_config.xml asks for a full sandbox.

    The client passes the option only to the app version of one plan class. But it must hold for all of them,
    and above all for those with the mark (network).
    """
    path = project_folder and os.path.join(project_folder, _APP_CONFIG)
    if not path or not os.path.isfile(path):
        return False
    # An editor on Windows may have saved it as UTF-16.
    settings = durable.read_bytes(path, _MAX_APP_CONFIG).decode("latin-1").replace("\0", "")
    return DEMAND in _COMMENT.sub("", settings).lower()


def _make_file(path):
    """Return the path if this process can read and write the file, which it makes; otherwise ""."""
    try:
        os.close(os.open(path, os.O_RDWR | os.O_CREAT, 436))  # 0664
    except EnvironmentError:
        return ""
    return path


def _reserve_port():
    """Return a socket that is bound to a free port of the loopback; None if that is not possible."""
    try:
        import _socket  # `socket` takes several milliseconds to import
    except ImportError:
        return None
    try:
        reserved = _socket.socket(_socket.AF_INET, _socket.SOCK_STREAM)
        reserved.bind(("127.0.0.1", 0))
    except _socket.error:
        return None
    return reserved
