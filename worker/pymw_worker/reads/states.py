"""Describes files and listings, so that a later look can tell whether they have changed."""

import fnmatch
import hashlib
import operator
import os
import re
import stat
import sys
import time

from pymw_worker.formats import file_times
from pymw_worker.task_api import watched_functions

LARGEST = 1000 * 1000 * 1000  # bytes of a file whose contents are compared; above, its stamp decides
RECENT = "?"  # ends the stamp of a file that could change again without getting another one
FOLDER = "/"  # the kind of a folder's name

_PIECE = 1 << 20
_MOST_DIGESTS = 100000
_MOST_DATABASES = 64
_SQLITE = "SQLite format 3\0".encode("ascii")
_READING = os.O_RDONLY | getattr(os, "O_BINARY", 0) | getattr(os, "O_NONBLOCK", 0)
_WILDCARD = re.compile(r"[*?[]")
_SUFFIX = re.compile(r"\.[A-Za-z]\w*\Z")
_OUR_FOLDERS = ("__pycache__", "pymw_files", "pymw_runs")

_stamped_fields = operator.attrgetter("st_ino", "st_size", "st_mtime_ns", "st_ctime_ns")
_stat = watched_functions.STAT.unwatched
_open = watched_functions.OS_OPEN.unwatched
_scandir = watched_functions.SCANDIR.unwatched
_digests = {}  # by stamp
# Closing any descriptor of a file drops all of the process's locks on it, which corrupts a database that
# the program has open (https://sqlite.org/howtocorrupt.html, 2.2). So these stay open, by device and inode.
_databases = {}
_hashed_bytes = [0]


def status_of(path):
    """Return what os.stat does; None if nothing is there."""
    try:
        return _stat(path)
    except (EnvironmentError, ValueError):
        return None


def is_file(status):
    """Return whether a result of `status_of` is that of a regular file."""
    return status is not None and stat.S_ISREG(status.st_mode)


def is_folder(status):
    """Return the same for a folder."""
    return status is not None and stat.S_ISDIR(status.st_mode)


def stamp_of(status):
    """Return the string for pymw.files.data_files.stamp, given a status that has just been taken."""
    stamp = "%d %d %d %d" % _stamped_fields(status)
    return stamp + RECENT if file_times.may_change_unnoticed(status, time.time_ns()) else stamp  # novm


def is_same_stamp(first, second):
    """Return whether two stamps are equal, however recent they were."""
    return first.rstrip(RECENT) == second.rstrip(RECENT)


def digest_of(path, status, stamp):
    """Return the digest of a file's contents; "" if it is too large. Raises EnvironmentError."""
    if status.st_size > LARGEST:
        return ""
    digest = _digests.get((path, stamp))
    if digest is None:
        digest = _read_digest(path, status)
        if len(_digests) >= _MOST_DIGESTS:
            _digests.clear()
        if not stamp.endswith(RECENT):
            _digests[path, stamp] = digest
    return digest


def hashed_bytes():
    """Return how many bytes `digest_of` has read in this process."""
    return _hashed_bytes[0]


def _read_digest(path, status):
    identity = status.st_dev, status.st_ino
    descriptor = _databases.get(identity)
    if descriptor is not None and _is_open(descriptor, identity):
        return _hashed(descriptor, status.st_size)[0]
    descriptor, is_database = _open(path, _READING), False
    try:
        digest, is_database = _hashed(descriptor, status.st_size)
        return digest
    finally:
        if is_database and os.name == "posix":
            _keep_open(identity, descriptor)
        else:
            os.close(descriptor)


def _is_open(descriptor, identity):
    """Return whether a descriptor still leads to a file: a call may close all, and open others."""
    try:
        status = os.fstat(descriptor)
    except EnvironmentError:
        return False
    return (status.st_dev, status.st_ino) == identity


def _keep_open(identity, descriptor):
    _databases[identity] = descriptor
    if len(_databases) > _MOST_DATABASES:
        oldest = list(_databases)[0]
        old_descriptor = _databases.pop(oldest)
        if _is_open(old_descriptor, oldest):
            os.close(old_descriptor)


def _hashed(descriptor, expected_size):
    """Return the digest of an open file, and whether it is a database of SQLite."""
    digest, offset, is_database = hashlib.sha256(), 0, False
    size = min(expected_size + 1, _PIECE)  # the extra byte shows whether the file has grown
    while True:
        piece = _read_at(descriptor, size, offset)
        is_database = is_database or (not offset and piece.startswith(_SQLITE))
        digest.update(piece)
        offset += len(piece)
        if not piece or (len(piece) < size and offset == expected_size):
            _hashed_bytes[0] += offset
            return digest.hexdigest()[:32], is_database
        size = _PIECE


def _read_at(descriptor, size, offset):
    if os.name == "posix":  # threads may share the descriptor of a database
        return os.pread(descriptor, size, offset)  # novm
    return os.read(descriptor, size)


def escaped(path):
    """Return the pattern that matches only this path."""
    return _WILDCARD.sub(r"[\g<0>]", path)


def split_pattern(pattern):
    """Return the last folder of an absolute pattern that has no wildcards, and the parts after it."""
    parts = pattern.split(os.sep)
    fixed = []
    while len(parts) > 1 and not _WILDCARD.search(re.sub(r"\[[*?[]\]", "", parts[0])):
        fixed.append(re.sub(r"\[([*?[])\]", r"\1", parts.pop(0)))
    return os.sep.join(fixed) + os.sep, parts


def matches(pattern, enough=sys.maxsize):  # novm
    """Return the kind of each name that matches a pattern, by its path from the pattern's fixed folder.

    A file's kind is its suffix. As in glob, a wildcard matches no hidden name. The search ends with the
    folder in which it has found more than `enough`.
    """
    folder, parts = split_pattern(pattern)
    kinds = {}
    waiting = [("", parts)]
    while waiting and len(kinds) <= enough:
        prefix, parts = waiting.pop()
        part, rest = parts[0], parts[1:]
        if part == "**" and rest:
            waiting.append((prefix, rest))
        for entry in _entries(folder + prefix, part):
            is_folder = entry.is_dir()
            if not rest:
                kinds[prefix + entry.name] = FOLDER if is_folder else kind_of(entry.name)
            if is_folder and part == "**" and not entry.is_symlink():
                waiting.append((prefix + entry.name + os.sep, [part] + rest))
            elif is_folder and rest:
                waiting.append((prefix + entry.name + os.sep, rest))
    return kinds


def _entries(folder, part):
    try:
        entries = list(_scandir(folder))
    except (EnvironmentError, ValueError):
        return []
    hidden = () if part.startswith(".") else "."
    visible = [each for each in entries if not (each.name.startswith(hidden) or each.name in _OUR_FOLDERS)]
    return visible if part in ("*", "**") else [each for each in visible if fnmatch.fnmatch(each.name, part)]


def kind_of(name):
    """Return "*" and the suffix of a file's name."""
    suffix = _SUFFIX.search(name)
    return "*" + (suffix.group() if suffix else "")


def counted_names(kinds, ignored):
    """Return the names in a result of `matches`, except those that `ignored` has, or has the kind of."""
    return sorted([name for name in kinds if name not in ignored and kinds[name] not in ignored])


def digest_of_names(names):
    """Return the digest of a result of `counted_names`; "" for no names."""
    joined = os.fsencode("\0".join(names).replace(os.sep, "/"))  # novm
    return hashlib.sha256(joined).hexdigest()[:32] if names else ""
