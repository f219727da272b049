"""Records what one call does to files, and decides at its end which of that counts.

A file does not count for the call that has written it. Compiled code and child processes write unseen. So a
file that Python has not read, and that has appeared or changed by the call's end, is taken for its output,
unless the system's counters show that the call has written nothing.
"""

import os
import re
import sys
import time

from pymw_worker.formats.input_list import ABSENT, CONSUMED, FILE, FOUND, LISTED, UNKNOWN, VARIABLE, WROTE
from pymw_worker.reads import folders, states
from pymw_worker.system import write_count

try:
    from resource import RUSAGE_CHILDREN, getrusage
except ImportError:  # Windows; or the program has its own module `resource`
    getrusage = None

# How certain it is that a call has read a file.
TESTED = 0  # it has not
POSSIBLE = 1  # compiled code may have got the path
UPDATED = 2  # it was opened for reading and writing
CERTAIN = 3

_SMALL = 1 << 20  # bytes of a file that is hashed although the call may be about to write it
_LARGEST_OUTPUT = 1 << 24  # bytes of a written file that is hashed
_MOST_OUTPUTS = 100  # of one call that are reported
_ROUNDING = 2  # seconds by which a file system may round a time up
_DIGIT = re.compile("[0-9]")


def _work_of_children():
    """Return a value that differs after a child process has ended."""
    if getrusage is None:
        return object() if "subprocess" in sys.modules else None
    return getrusage(RUSAGE_CHILDREN).ru_minflt


def start():
    """Return what Uses must know of the moment at which a call begins."""
    return time.time(), _work_of_children()


class _File(object):
    """A file as it was when the call first used it."""

    __slots__ = ("certainty", "digest", "is_relative", "stamp")

    def __init__(self, stamp, is_relative):
        self.stamp, self.is_relative = stamp, is_relative
        self.certainty, self.digest = TESTED, None


class Uses(object):
    """The uses of one call. Paths are absolute, and `is_relative` says how the call has given them."""

    _folders = None

    def __init__(self, beginning):
        self._began, self._children = beginning
        self._writes = ()  # the system's count, from when it first matters
        self._files = {}
        self._absent = {}  # is_relative, by path
        self._listings = {}  # the matches and is_relative, by pattern
        self.written = {}  # is_relative, by path
        self._appended = set()
        self.variables = set()

    def find(self, path, is_relative, certainty):
        """Note that the call has found a path. Return its status if it is no regular file."""
        file = self._files.get(path)
        if path in self.written or (file is not None and file.certainty >= certainty):
            return None
        status = states.status_of(path)
        if not states.is_file(status):
            return status
        self._find_file(path, status, is_relative, certainty)
        return None

    def _find_file(self, path, status, is_relative, certainty):
        file = self._files.get(path)
        # A time in the future comes from another clock, and says nothing about who has written the file.
        if self._began <= status.st_mtime <= time.time() + _ROUNDING and self._has_had_children():
            self.write(path, is_relative, False)
            return
        stamp = states.stamp_of(status)
        if file is None or file.certainty == TESTED:
            file = self._files[path] = _File(stamp, is_relative)
        file.certainty = certainty
        is_doubtful = certainty > TESTED and stamp.endswith(states.RECENT) and status.st_size <= _SMALL
        if file.digest is None and (certainty == CERTAIN or is_doubtful):
            file.digest = states.digest_of(path, status, stamp)
        if certainty == POSSIBLE:
            self._count_writes()

    def receive_folder(self, path, is_relative, key, is_program):
        """Note that a folder is among the call's arguments; folders.py explains the last two."""
        self._count_writes()
        self._folders = self._folders or folders.Folders(is_program)
        self._folders.add(path, is_relative, key)

    def forget(self, paths):
        """Undo `find`."""
        for path in paths:
            self._files.pop(path, None)
            if self._folders:
                self._folders.paths.pop(path, None)

    def miss(self, path, is_relative):
        """Note that the call has looked for a path in vain."""
        self._absent.setdefault(path, is_relative)
        self._count_writes()

    def search(self, pattern, is_relative):
        """Note that the call lists the matches of a pattern."""
        if pattern not in self._listings:
            self._listings[pattern] = states.matches(pattern), is_relative
            self._count_writes()

    def write(self, path, is_relative, is_appending):
        """Note that the call writes a file."""
        if is_appending and path not in self.written:
            self._appended.add(path)
        self.written[path] = is_relative

    def _count_writes(self):
        if self._writes == ():
            self._writes = write_count.read()

    def _may_have_written(self):
        return self._writes is None or write_count.read() != self._writes or self._has_had_children()

    def _has_had_children(self):
        return _work_of_children() != self._children

    def entries(self):
        """Return the entries of formats/input_list.py, now that the call has ended."""
        entries = [(VARIABLE, name, "", "", 0) for name in sorted(self.variables)]
        for path, file in list(self._files.items()):
            if path not in self.written:
                entries += self._entries_of_file(path, file)
        for path, is_relative in list(self._absent.items()):
            if path in self.written or path in self._files:  # the call may have waited for it
                continue
            if states.status_of(path) is None or self._is_of_others(path):
                entries.append((ABSENT, path, "", "", is_relative))
        for pattern, (matches, is_relative) in list(self._listings.items()):
            ignored = self._own_names(pattern, matches)
            digest = states.digest_of_names(states.counted_names(matches, ignored))
            entries.append((LISTED, pattern, digest, "\n".join(sorted(ignored)), is_relative))
        return entries + self._entries_of_folders() if self._folders else entries

    def _entries_of_folders(self):
        read = [path for path, file in list(self._files.items()) if file.certainty == CERTAIN]
        explained = sum([status.st_size for status in map(states.status_of, read) if status])
        return self._folders.entries(read + list(self.written), explained, self._may_have_written())

    def _is_of_others(self, path):
        """Return whether a path that has appeared is a file that the call cannot have written."""
        return states.is_file(states.status_of(path)) and not self._may_have_written()

    def _entries_of_file(self, path, file):
        status = states.status_of(path)
        if not states.is_file(status):
            is_read = file.certainty == CERTAIN
            return [(CONSUMED, path, file.digest, file.stamp, file.is_relative)] if is_read else []
        if file.certainty == TESTED:
            return [(FOUND, path, "", "", file.is_relative)]
        stamp = states.stamp_of(status)
        digest = file.digest
        is_same = states.is_same_stamp(stamp, file.stamp)
        if is_same and (digest is None or file.stamp.endswith(states.RECENT)):
            digest = states.digest_of(path, status, stamp)
            is_same = file.digest in (None, digest)
        if is_same:
            return [(FILE, path, digest, stamp, file.is_relative)]
        if file.certainty == UPDATED or (file.certainty == POSSIBLE and self._may_have_written()):
            self.write(path, file.is_relative, True)
            return []
        return [(UNKNOWN, path, "", "", file.is_relative)]

    def _own_names(self, pattern, matches):
        """Return the names and the kinds of names that the call, and so its siblings, add to a listing."""
        folder = states.split_pattern(pattern)[0]
        written = [path for path in self.written if path.startswith(folder)]
        has_hidden_outputs = self._may_have_written() if not self.written else self._has_had_children()
        if not (written or has_hidden_outputs):
            return ()
        now = states.matches(pattern)
        own = set([now[name] for name in now if name not in matches and has_hidden_outputs])
        for path in written:
            name = path[len(folder) :]
            is_log = path in self._appended and not _DIGIT.search(name)  # all calls have the same
            if is_log and name in now:
                own.add(name)
            elif name in now or (not is_log and states.status_of(path) is None):
                own.add(states.kind_of(name))
            if [parent for parent in _parents(name) if parent in now and parent not in matches]:
                own.add(states.FOLDER)
        return own

    def outputs(self):
        """Return the entries for the files that the call has written anew."""
        entries = []
        anew = [path for path in self.written if path not in self._appended]
        for path in anew[:_MOST_OUTPUTS]:
            status = states.status_of(path)
            if states.is_file(status):
                stamp = states.stamp_of(status)
                digest = states.digest_of(path, status, stamp) if status.st_size <= _LARGEST_OUTPUT else ""
                entries.append((WROTE, path, digest, stamp, self.written[path]))
        return entries


def _parents(name):
    parts = name.split(os.sep)
    return [os.sep.join(parts[:count]) for count in range(1, len(parts))]
