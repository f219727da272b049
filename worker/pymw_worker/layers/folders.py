"""The folder of an unpacked layer, beside its archive, and the note that vouches for it.

A server can make the client write files into that folder, but it can neither set their times nor forge a
seal (docs/contributors/launcher.md). So the note is a seal with a hash of all names, sizes and times, which
each start compares. Nothing is synced: after a restart of the computer, and once an hour, all bytes are read
instead.
"""

import os
import time
from operator import attrgetter

from pymw_worker.formats import digests
from pymw_worker.supervisor import tidying, workspace
from pymw_worker.system import durable, paths

NOTE, LOCK, TEMPORARY = ".note", ".lock", ".tmp"

_FRESH = 3600.0  # seconds for which a check of all bytes holds
_SAME_CLOCKS = 5.0  # seconds; after a restart the monotonic clock no longer agrees with the other
_PIECE = 1 << 20
_LONGEST_PATH = 259  # characters that Windows allows in an ordinary path


def path_of(archive, minor, home=None):
    """Return a layer's folder for a version of Python: in `home`, or beside the archive if that is None."""
    name = os.path.basename(archive) + tidying.LAYER + minor.replace(".", "")
    return os.path.join(home or os.path.dirname(archive), name)


class Folder(object):
    """The folder of one unpacked layer. A note describes its files, so that changes are noticed.

    Args:
        digest: SHA-256 of its archive.
        is_sealed: whether the note must be a seal, which no server can forge.
    """

    def __init__(self, digest, archive, path, is_sealed):
        self.digest = digest
        self.archive = archive
        self.path = path
        self._is_sealed = is_sealed
        self._longest = 0  # characters of its longest path, as far as its files were listed

    def is_ready(self):
        """Return whether a task can use the folder without verifying it again."""
        return self.was_verified() and self._valid_note() is not None

    def was_verified(self):
        """Return whether the last check of all bytes still holds. Unlike `is_ready`, it lists no files."""
        note = self._note()
        if note is None or not os.path.isdir(self.path):
            return False
        running = time.monotonic() - float(note[4])  # novm
        return 0 <= running < _FRESH and abs(time.time() - float(note[3]) - running) < _SAME_CLOCKS

    def version(self):
        """Return a value that changes when the layer is unpacked again; None if it is not unpacked."""
        note = self._note()
        return note and note[1]

    def is_unchanged(self, version):
        """Return whether the folder still has the very files of this `version`."""
        note = self._valid_note()
        return note is not None and note[1] == version

    def path_for_imports(self):
        """Return the path under which a task finds all files. Call `is_ready` first.

        Only where it is necessary is that Windows' form for long paths, in which "/" and ".." do not work.
        """
        if self._longest > _LONGEST_PATH:
            return paths.whole(self.path)
        return self.path

    def verify(self):
        """Read all files; if they are intact, renew the note and return True. Raises EnvironmentError."""
        note = self._valid_note()
        if note is None or note[2] != _contents(self.path):
            return False
        self.write_note(note[1:3])
        return True

    def write_note(self, description):
        """Record the folder as verified, with the result of `describe`. Raises EnvironmentError."""
        times = [repr(time.time()), repr(time.monotonic())]  # novm
        text = " ".join([self.digest] + description + times)
        if self._is_sealed:
            workspace.system_seals().write(self.path + NOTE, text)
        else:
            durable.write_bytes(self.path + NOTE, text.encode("ascii"))

    def _note(self):
        """Return the fields of this layer's note; None if it has none."""
        try:
            if self._is_sealed:
                note = (workspace.system_seals().read(self.path + NOTE) or "").split()
            else:
                note = durable.read_bytes(self.path + NOTE, 1000).decode("ascii").split()
        except (EnvironmentError, ValueError):
            return None
        return note if len(note) == 5 and note[0] == self.digest else None

    def _valid_note(self):
        """Return the note's fields if the files' names, sizes and times still match it; otherwise None."""
        note = self._note()
        if note is None:
            return None
        try:
            listing = _Listing(self.path)
        except (EnvironmentError, ValueError):
            return None
        self._longest = len(self.path) + listing.longest
        return note if note[1] == listing.digest else None


def describe(path):
    """Return the description of a folder's files for its note; renaming the folder does not change it."""
    return [_Listing(path).digest, _contents(path)]


def _folders(path):
    """Yield the os.DirEntry of everything below a folder, in a fixed order, as one list for each folder.

    Each entry keeps its status, so those of a whole layer would take a hundred megabytes.
    """
    entries = sorted(os.scandir(path), key=attrgetter("name"))  # novm
    yield entries
    for entry in entries:
        if entry.is_dir(follow_symlinks=False):
            for inner in _folders(entry.path):
                yield inner


class _Listing(object):
    """The names, sizes and times of all files below a folder. Raises EnvironmentError.

    Attributes:
        digest: their SHA-256.
        longest: characters of the longest path, without the folder's own.
    """

    def __init__(self, path):
        path = paths.whole(path)
        start = len(path)
        # No program can set st_ctime, but on Windows it is the time of creation.
        size_and_time = attrgetter("st_size", "st_mtime_ns" if os.name == "nt" else "st_ctime_ns")
        total = digests.sha256(0)
        self.longest = 0
        for entries in _folders(path):
            names = [entry.path[start:] for entry in entries]
            facts = []
            for entry in entries:
                if not entry.is_dir(follow_symlinks=False):
                    facts.append(size_and_time(entry.stat(follow_symlinks=False)))
                else:
                    facts.append(None)
            total.update(repr((names, facts)).encode("utf-8"))
            self.longest = max([self.longest] + list(map(len, names)))
        self.digest = total.hexdigest()


def _contents(path):
    """Return a checksum of the bytes of all files below a folder."""
    import zlib

    checksum = 0
    for entries in _folders(paths.whole(path)):
        for entry in entries:
            if not entry.is_file(follow_symlinks=False):
                continue
            stream = open(entry.path, "rb")
            try:
                for piece in iter(lambda: stream.read(_PIECE), "".encode("ascii")):
                    checksum = zlib.crc32(piece, checksum)
            finally:
                stream.close()
    return "%08x" % checksum
