"""The supervisor's view of a job's layers. Jobs without any import nothing of `pymw_worker.layers`."""

import os
import sys

from pymw_worker.errors import FormatError, Unloadable
from pymw_worker.formats import container
from pymw_worker.supervisor import tidying


class JobLayers(object):
    """The layers of the job in a slot.

    Attributes:
        chosen: its layers.choice.Layers; None if it has none.
        is_unpacking: whether the present process unpacks them, before the task's own.
    """

    def __init__(self, slot, options, is_sealed):
        self._arguments = slot, options, is_sealed
        self._has_client = slot.has_client
        self.chosen = None
        self.is_unpacking = False
        self._versions = []  # of the layers in which the task has begun

    def refusal(self, bundle):
        """Find the layers of a trusted bundle; return an Unloadable if they don't fit here, else None.

        Raises EnvironmentError.
        """
        if self.chosen:
            return None
        if self._has_client:
            tidying.sweep(os.path.dirname(os.path.realpath(bundle)))
        try:
            fact = container.read(bundle, "bundle").facts.get("layers")
        except FormatError:
            return None  # the task's process reports it
        if fact:
            from pymw_worker.layers import choice

            try:
                self.chosen = choice.choose(fact, *self._arguments)
            except Unloadable:
                return sys.exc_info()[1]
        return None

    def recall(self, bundle):
        """Find the layers of a task that has ended in an earlier run, for the packages in its log."""
        try:
            self.refusal(bundle)
        except EnvironmentError:
            pass  # the outcome matters more than that line of the log

    def prepare(self, is_kept=False):
        """Decide whether the next process must unpack the layers: only once, so that the task starts.

        Args:
            is_kept: whether the task goes to a kept process. The layers' files, which may be ten thousand,
                were compared when that began, and `were_damaged` compares them after a failure.
        """
        if self.chosen:
            if not self._versions or None in self._versions:
                self._versions = self.chosen.versions()
            # Also after unpacking, because `are_ready` finds the longest paths.
            are_ready = self.chosen.were_verified() if is_kept else self.chosen.are_ready()
            self.is_unpacking = not self.is_unpacking and not are_ready

    def begin_anew(self):
        """Note that the task starts from its beginning: no checkpoint has failures of earlier layers."""
        self._versions = []

    def were_damaged(self):
        """Return whether the task that has ended may have missed a file of its layers, or read a changed one.

        Another job's worker may have repaired the layer meanwhile, so that counts too.
        """
        if not (self._has_client and self.chosen) or self.is_unpacking:
            return False
        return not self.chosen.are_unchanged(self._versions)
