"""Decides whether compiled code has read a folder among a call's arguments, such as a data set of Parquet.

    master.map(functools.partial(fit, data="trips", out="results"), seeds)

Nothing shows which files such code opens. So all files of a folder count if the call has read more bytes than
Python's files explain. A folder in which the call or the program writes is one for results, and never counts.
"""

import fnmatch
import os
import sys
import time

from pymw_worker.formats import file_times
from pymw_worker.formats.input_list import FILE, LISTED, UNKNOWN
from pymw_worker.reads import program_outputs, states
from pymw_worker.system import write_count

_MOST_NAMES = 2000  # in a folder: each call looks at all of them
_MOST_FOLDERS = 10000

_too_large = set()
_given = set()  # each with the key of a function that has got it
_of_data = set()  # the folders that calls have read: later ones may use a cache


def _bytes_read():
    """Return how much the process has read, apart from our own reading; None if that is unknown."""
    count = write_count.bytes_read()
    return None if count is None else count - states.hashed_bytes()


class Folders(object):
    """The folders among one call's arguments. With `is_program`, it runs in the program's own process.

    Attributes:
        paths: is_relative, by path.
    """

    def __init__(self, is_program):
        self.paths = {}
        self._stamps = {}  # of the files at the beginning, by folder and path
        self._program = os.getpid() if is_program else os.getppid()
        self._read = None if is_program else _bytes_read()  # the program's other threads read, too
        self._modules = len(sys.modules)
        self._began = time.time_ns()  # novm

    def add(self, folder, is_relative, key):
        """Note a folder, given the key of the function that gets it."""
        self.paths[folder] = is_relative
        # Times cannot tell the call's outputs from what was written just before. But most calls get a folder
        # that they never read, and must not pay for a look at it.
        if folder in _of_data or (folder, key) not in _given:
            files = _files_in(folder, _names_in(folder))
            self._stamps[folder] = dict([(path, stamp) for path, _, stamp in files])
        if len(_given) >= _MOST_FOLDERS:
            _given.clear()
        _given.add((folder, key))

    def entries(self, seen, explained, may_have_written):
        """Return the entries for those that count, now that the call has ended.

        Args:
            seen: The paths that Python has read or written.
            explained: The bytes of those that it has read.
        """
        now = None if self._read is None else _bytes_read()
        is_known = now is not None
        has_read = not is_known or now - self._read > explained
        is_certain = is_known and len(sys.modules) == self._modules  # an import reads, too
        entries = []
        for folder, is_relative in self.paths.items():
            prefix = os.path.join(folder, "")
            if not (has_read or folder in _of_data) or [path for path in seen if path.startswith(prefix)]:
                continue
            kinds = _names_in(folder)
            is_data_set = len(set(kinds.values()) - set([states.FOLDER, "*"])) == 1
            if not (is_known or is_data_set):
                continue
            of_folder = self._entries_of(folder, kinds, is_relative, may_have_written)
            if of_folder and (is_certain or is_data_set) and len(_of_data) < _MOST_FOLDERS:
                _of_data.add(folder)
            entries += of_folder
        return entries

    def _entries_of(self, folder, kinds, is_relative, may_have_written):
        files = _files_in(folder, kinds)
        changed = [path for path, status, stamp in files if self._has_changed(folder, path, status, stamp)]
        if changed and may_have_written:
            return []
        if [path for path, _, _ in files if program_outputs.has(path, self._program)]:
            return []
        is_large = sum([status.st_size for _, status, _ in files]) > states.LARGEST
        entries = [(UNKNOWN, path, "", "", is_relative) for path in changed[:1]]
        for path, status, stamp in files:
            digest = "" if is_large else states.digest_of(path, status, stamp)
            entries.append((FILE, path, digest, stamp, is_relative))
        # A file of another kind, such as a plot of the results, is no new part of the data.
        for kind in sorted(set(kinds.values()) - set([states.FOLDER])):
            names = [name for name in sorted(kinds) if fnmatch.fnmatch(name, kind)]
            pattern = os.path.join(states.escaped(folder), "**", kind)
            entries.append((LISTED, pattern, states.digest_of_names(names), "", is_relative))
        return entries

    def _has_changed(self, folder, path, status, stamp):
        if folder in self._stamps:
            return not states.is_same_stamp(stamp, self._stamps[folder].get(path, ""))
        return self._began <= status.st_ctime_ns or file_times.may_change_unnoticed(status, self._began)


def _files_in(folder, names):
    """Return the path, the status and the stamp of each regular file among these."""
    paths = [os.path.join(folder, name) for name in sorted(names)]
    statuses = zip(paths, map(states.status_of, paths))
    return [(path, status, states.stamp_of(status)) for path, status in statuses if states.is_file(status)]


def _names_in(folder):
    """Return what states.matches does for all that is in a folder; nothing if that is too much."""
    if folder in _too_large:
        return {}
    kinds = states.matches(os.path.join(states.escaped(folder), "**"), _MOST_NAMES)
    if len(kinds) <= _MOST_NAMES:
        return kinds
    _too_large.add(folder)
    return {}
