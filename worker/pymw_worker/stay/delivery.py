"""Brings a finished job's result to the project. That of a guest is kept until the project has it."""

import copy
import os

from pymw_worker.stay import messages, uploads
from pymw_worker.system import durable

_SHORT_ASK = 64 << 10  # bytes of its outputs


class Delivery(object):
    """The result of one job.

    Args:
        ask: that says how the job has ended.
        files: the paths of its outputs, by logical name.
        spares: the Spares, for a guest. The job's own outputs are with the client anyway.
    """

    def __init__(self, ask, files, spares=None):
        self.ask = ask
        self._files = files
        self._spares = spares
        self._is_kept = False
        self._outputs = {}

    def is_large(self):
        """Return whether some of the outputs must be uploaded before the ask. Raises EnvironmentError."""
        return sum([os.path.getsize(path) for path in self._files.values()]) > messages.MOST_INLINE

    def prepare(self, outputs, contact, patience, attend):
        """Put the outputs into the ask, and upload those that don't fit.

        Raises EnvironmentError, and what Contact.insist does, which explains the other arguments.

        Args:
            outputs: a messages.Output for each logical name, if it `is_large`.
        """
        if self.is_large():
            self.keep()  # first, because Windows moves no file that is being read
        self._outputs = outputs
        self._fill_ask(self._files, messages.MOST_INLINE, contact, patience, attend)

    def has_long_ask(self):
        """Return whether `shorten` would take outputs out of the ask."""
        return sum(map(len, self.ask.outputs.values())) > _SHORT_ASK

    def shorten(self, contact, patience, attend):
        """Upload all but the small outputs of the ask; otherwise it is like `prepare`.

        An upload resumes where its line has dropped, but an ask begins again. So a repeated ask is short.
        """
        self.keep()
        self._fill_ask(self.ask.outputs, _SHORT_ASK, contact, patience, attend)

    def _fill_ask(self, names, room, contact, patience, attend):
        outputs, contents = self._outputs, {}
        by_size = sorted([(os.path.getsize(self._files[name]), name) for name in names])
        for size, name in by_size:
            path = self._files[name]
            if size <= room:
                contents[name] = durable.read_bytes(path)
                room -= size
            elif name in outputs and size <= outputs[name].max_nbytes:  # otherwise the project misses it
                uploads.send(contact, path, outputs[name], patience, attend)
        self.ask.outputs = contents

    def keep(self):
        """Make sure that the client delivers the result if this worker does not. Raises EnvironmentError."""
        if self._spares is None or self._is_kept:
            return
        last = copy.copy(self.ask)
        last.outputs, last.has, last.wait, last.left = {}, [], 0.0, 0.0
        durable.resume_sync()
        left = dict([(name, path) for name, path in self._files.items() if os.path.exists(path)])
        self._files = self._spares.keep(last, left)
        self._is_kept = True

    def forget(self):
        """Undo `keep`, because the project has the result. Raises EnvironmentError."""
        if self._is_kept:
            self._spares.clear()
