"""Fails a task that looks for a file which its program has, but has not sent.

    if (HERE / name).exists():      # raises, because "no" would give another value than the program gets

The master puts lists of such files into the task's folder. A name may be private, too, so a list has only
hashes. Its first word is its kind, and the others are hashes of:

    lab/data/a.json                     each file, and each folder above it
    lab/data/*.json, lab/**.json        its suffix in its folder, and in all folders above
    run_*.json, after a slash           each pattern of the code that matches none of the files
    //modules                           if the code lists directories only to find modules
"""

import fnmatch
import os
import posixpath
import re

from pymw_worker import text
from pymw_worker.errors import Withheld
from pymw_worker.formats import digests

FOLDER = "__pycache__/pymw_withheld"
KINDS = PACKAGE_DATA, GUESSES = "package-data", "guesses"

_MESSAGES = {
    PACKAGE_DATA: (
        "the task looks for %(name)s, but gets only those files of the package %(top)s that its code names. "
        "If workers may read the others, add their paths to files=, or send all with modules=['%(top)s']"
    ),
    GUESSES: (
        "the task looks for %(name)s, which PyMW has only guessed and has not sent. "
        "If workers may read it, send it with files=[True, '%(name)s']"
    ),
}
_ONLY_MODULES = "//modules"
_WILDCARD = re.compile(r"[*?[]")
_SUFFIX = re.compile(r"\.[A-Za-z0-9]+\Z")

refusals = []  # the kind and the name of each: the task may have caught the exceptions


def pack(kind, names, strings, lists_only_modules=False):
    """Return the bytes of a list, given the names of the files and the strings of the task's code."""
    entries = set()
    if lists_only_modules:
        entries.add(_ONLY_MODULES)
    for name in names:
        suffix = _suffix_of(name)
        folder = posixpath.dirname(name) or "."
        entries.update([name, folder + "/*" + suffix, folder + "/*"])
        for folder in _folders_above(name):
            entries.update([folder, folder + "/**" + suffix, folder + "/**"])
    file_names = set("/".join(names).split("/"))  # also of folders
    for pattern in set(map(posixpath.basename, filter(_WILDCARD.search, strings))):
        if _WILDCARD.search(pattern) and not fnmatch.filter(file_names, pattern):
            entries.add("/" + pattern)
    return text.to_bytes(" ".join([kind] + sorted(map(_hash, entries))))


def _folders_above(name):
    parts = name.split("/")
    return ["/".join(parts[:count]) or "." for count in range(len(parts))]


def _suffix_of(name):
    match = _SUFFIX.search(name)
    return match and match.group() or ""


def _hash(entry):
    if isinstance(entry, text.TEXT):
        entry = entry.encode("utf-8", "replace")
    return digests.sha256_of(entry)[:16]


class Lists(object):
    """The lists in a task's folder. Create it before Python's functions are replaced."""

    def __init__(self, folder):
        self._folder = os.path.join(folder, *FOLDER.split("/"))
        self._listdir, self._open = os.listdir, open
        self._by_name = {}

    def is_empty(self):
        """Return whether the task has no list."""
        return not self._read()

    def check_name(self, name, kinds, is_own_listing=False):
        """Raise Withheld if a list of these kinds has a file that is missing, or a listed folder.

        `is_own_listing` says that the program's own code lists that folder, and not a library.
        """
        for kind, hashes in self._read():
            if is_own_listing and _hash(_ONLY_MODULES) in hashes:
                continue
            if kind in kinds and _hash(name) in hashes and (name != "." or kind == GUESSES):
                _refuse(kind, name)

    def check_pattern(self, pattern, kinds):
        """Raise Withheld if a pattern may match a file in a list of these kinds."""
        folder, last = posixpath.split(pattern)
        if not _WILDCARD.search(last):  # the search tests for each such path
            return
        stars = "/*"
        while _WILDCARD.search(folder):
            folder, stars = posixpath.dirname(folder), "/**"
        if last == "**" or not _suffix_of(last):  # it may match folders, too
            stars = "/**"
        entry = (folder or ".") + stars + _suffix_of(last)
        for kind, hashes in self._read():
            if kind in kinds and _hash(entry) in hashes and _hash("/" + last) not in hashes:
                _refuse(kind, pattern)

    def _read(self):
        """Return the kind and the hashes of each list. A call's parcels may bring further ones."""
        try:
            names = self._listdir(self._folder)
        except EnvironmentError:  # the usual case
            return []
        for name in names:
            if name not in self._by_name:  # a list is named by its contents
                stream = self._open(os.path.join(self._folder, name), "rb")
                try:
                    words = str(stream.read().decode("ascii")).split()
                finally:
                    stream.close()
                self._by_name[name] = words[0], frozenset(words[1:])
        return [self._by_name[name] for name in names]


def _refuse(kind, name):
    refusals.append((kind, name))
    raise Withheld(message_for(kind, name))


def message_for(kind, name):
    """Return the sentences about a file or a pattern that a list of this kind has."""
    return _MESSAGES[kind] % {"name": name, "top": name.split("/")[0]}
