"""Finds the layers of a job: those of one platform, which the server has chosen from the signed list."""

import os
import sys

from pymw_worker import names
from pymw_worker.errors import Unloadable
from pymw_worker.layers import folders, listing
from pymw_worker.supervisor import environment, process, workspace
from pymw_worker.system import platforms

_IN_SLOT = "pymw_layers"
_OLDEST = (3, 8)


class Layers(object):
    """The layers of one job.

    Args:
        entry: their listing.Entry.
        archives: the path of each, by its SHA-256.
        slot: the job's Slot.
        is_sealed: whether this computer can write seals.
        is_signed: whether the server must not be able to change code.
    """

    def __init__(self, entry, archives, slot, is_sealed, is_signed):
        self.packages = entry.packages
        self._has_client = slot.has_client
        home = None
        if is_signed and not is_sealed:  # then a folder from an earlier start may be the server's work
            home = slot.path(_IN_SLOT)
            workspace.remove(home)
            os.mkdir(home)
        self._all = [
            folders.Folder(
                digest, archives[digest], folders.path_of(archives[digest], entry.minor, home), is_sealed
            )
            for digest in entry.digests()
        ]
        self._python = self._all[0] if entry.python else None
        self._is_sealed = is_sealed

    def are_ready(self):
        """Return whether all layers are unpacked and unchanged."""
        return not [folder for folder in self._all if not folder.is_ready()]

    def were_verified(self):
        """Return whether all layers were unpacked, and no check of their bytes is due."""
        return not [folder for folder in self._all if not folder.was_verified()]

    def versions(self):
        """Return a value for `are_unchanged`."""
        return [folder.version() for folder in self._all]

    def are_unchanged(self, versions):
        """Return whether all layers are whole, and none was unpacked again since `versions` was called."""
        return all([folder.is_unchanged(version) for folder, version in zip(self._all, versions)])

    def paths(self):
        """Return the folders that the task must be able to read."""
        return [folder.path for folder in self._all]

    def variables(self):
        """Return the environment variables that the task needs in addition, after `are_ready`."""
        with_packages = [folder.path_for_imports() for folder in self._all if folder is not self._python]
        variables = {names.LAYERS_VARIABLE: os.pathsep.join(with_packages)}
        if self._python:
            variables["PYTHONNOUSERSITE"] = "1"
        return variables

    def command(self):
        """Return the command that starts the task's Python; None to use the worker's own, unchanged."""
        if self._python:
            return [self._program()]
        # On the scientist's computer, without site-packages: what the layers lack must be missing there too.
        return [sys.executable, "-S"] if not self._has_client else None

    def unpack(self, folder, variables):
        """Start the process that unpacks the layers, and return its Tree. Raises EnvironmentError."""
        words = [variables[names.SLOT_VARIABLE], self._program(), "sealed" if self._is_sealed else "plain"]
        for each in self._all:
            words += [each.digest, each.archive, each.path]
        start = [sys.executable, "-c", names.START % "layers.unpacking", environment.archive()]
        return process.spawn(start + words, folder, variables)

    def _program(self):
        if self._python:
            return os.path.join(self._python.path, "python.exe" if os.name == "nt" else "python")
        return sys.executable


def choose(fact, slot, options, is_sealed):
    """Return the Layers of a job; None if its platform needs none.

    Raises Unloadable, EnvironmentError.

    Args:
        fact: of the code bundle.
        options: of the command line.
    """
    entries, archives = listing.parse(fact), {}
    for entry in entries:
        for digest in entry.digests():
            name = listing.file_name(digest)
            # A server writes the command line, and must not choose where we write.
            path = slot.resolve(name if slot.has_client else os.path.join(options.layers, name))
            if os.path.isfile(path):
                archives[digest] = os.path.realpath(path)
    sent = [entry for entry in entries if sorted(entry.digests()) == sorted(archives)]
    if not sent:
        raise Unloadable("the job lacks layers that its code bundle lists")
    here = platforms.here(), "%d.%d" % sys.version_info[:2]
    for entry in sent:
        if sys.version_info >= _OLDEST and (entry.python or (entry.platform, entry.minor) == here):
            return Layers(entry, archives, slot, is_sealed, bool(options.trust) and slot.has_client)
    if not archives:
        return None
    raise Unloadable(
        "the task's packages are for Python %s on %s, and this is Python %s on %s"
        % (sent[0].minor, sent[0].platform, here[1], here[0]),
        Unloadable.PYTHON,
    )
