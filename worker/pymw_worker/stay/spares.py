"""Keeps a guest's result in the carrier's spare outputs, which the client uploads if the stay cannot.

The first spare has the ask that says how the guest has ended, and the others have its output files. The ask
is written first: a worker that finds it after a crash moves the files that are left, and runs nothing again.
"""

import os

from pymw_worker import outputs
from pymw_worker.errors import FormatError
from pymw_worker.stay import messages
from pymw_worker.system import durable


class Spares(object):
    """The spare outputs of a job. The methods raise EnvironmentError.

    Args:
        paths: of the spares, by their logical names.
    """

    def __init__(self, paths):
        self._paths = paths

    def hold(self, job):
        """Return whether they have the ask about the guest of this name."""
        path = self._paths[messages.SPARE]
        if not os.path.exists(path):
            return False
        try:
            return messages.read_ask(durable.read_bytes(path, messages.MOST_BYTES)).job == job
        except FormatError:
            return False

    def keep(self, ask, files):
        """Put a guest's result on the disk; return the new paths of its files.

        Args:
            ask: without outputs.
            files: the paths of its outputs that are still in its slot, by logical name.
        """
        for path in files.values():
            durable.sync(path)
        if not self.hold(ask.job):
            self.clear()
            durable.write_bytes(self._paths[messages.SPARE], ask.pack())
        return self.take(files)

    def take(self, files):
        """Move a guest's outputs into the spares, which hold its ask; return their new paths."""
        moved = {}
        for name, path in files.items():
            moved[name] = self._paths[messages.SPARE_OF[name]]
            outputs.move(path, moved[name])
        return moved

    def clear(self):
        """Remove them, the ask first."""
        for name in messages.SPARES:
            if os.path.lexists(self._paths[name]):
                os.remove(self._paths[name])
