"""Decides which files count: not those of the system, of packages, or of temporary folders and caches."""

import os
import re
import sys

from pymw_worker import names

_OF_KERNEL = ("/dev", "/proc", "/sys")
_PREFIXES = ("/", "/usr", "/usr/local")
_INSTALLED = ("bin", "sbin", "lib", "lib64", "share", "include", "conda-meta", "Lib", "Library", "Scripts")
_TEMPORARY = ("/tmp", "/var/tmp", "/var/folders", "/var/cache", "/var/run", "/run/user", "/run/lock")
_OF_SYSTEM = ("/etc", "/System", "C:\\Windows")
_PLACE_VARIABLES = ("TMPDIR", "TEMP", "TMP", "XDG_CACHE_HOME", "XDG_RUNTIME_DIR")
_PACKAGES = re.compile(r"[\\/](__pycache__|site-packages|dist-packages)[\\/]|\.(dist|egg)-info[\\/]")
_CACHES = re.compile(r"[\\/](\.cache|Library[\\/]Caches|AppData[\\/]Local[\\/](\w+[\\/])*Cache)[\\/]")
_MOST_FOLDERS = 10000

# Whose reading counts in a folder.
NOBODY, PROGRAM, ANYBODY = range(3)


class Scope(object):
    """The folders of one process. Paths are absolute and normalized.

    Args:
        homes: The program's folders. They count, even inside of a temporary folder.
        ours: The folders of PyMW, in which tasks have the files that were sent with them.
    """

    def __init__(self, homes, ours):
        self._homes = ()
        self._readers = {}  # by folder
        self._given_homes = set()
        self._ours = _prefixes(ours)
        layers = os.environ.get(names.LAYERS_VARIABLE, "").split(os.pathsep)
        prefixes = _PREFIXES + (sys.prefix, sys.base_prefix)  # novm
        installed = [os.path.join(prefix, name) for prefix in prefixes for name in _INSTALLED]
        self._installed = _prefixes(installed + layers + list(_OF_KERNEL))
        self._temporary = _prefixes(list(_TEMPORARY) + list(map(os.environ.get, _PLACE_VARIABLES)))
        self._settings = _prefixes(_OF_SYSTEM) + (os.path.join(os.path.expanduser("~"), "."),)
        for home in homes:
            self.add_home(home)

    def add_home(self, folder):
        """Take note that the program has this current folder."""
        if folder not in self._given_homes:
            if len(self._given_homes) >= _MOST_FOLDERS:
                self._given_homes, self._homes = set(), self._homes[:4]
            self._given_homes.add(folder)
            self._homes += _prefixes([folder])
            self._readers = {}

    def is_at_home(self, path):
        """Return whether a path is in one of the program's folders."""
        return path.startswith(self._homes)

    def contains_home(self, folder):
        """Return whether a folder is one of the program's, or is above one."""
        prefix = os.path.join(folder, "")
        return bool([home for home in self._homes if home.startswith(prefix)])

    def counts(self, path, is_own_code):
        """Return whether a file counts, if the program's own code asks for it, or if a library does."""
        folder = path[: path.rfind(os.sep) + 1]
        readers = self._readers.get(folder)
        if readers is None:
            if len(self._readers) >= _MOST_FOLDERS:
                self._readers = {}
            readers = self._readers[folder] = self._readers_of(folder)
        return readers == ANYBODY or (readers == PROGRAM and is_own_code)

    def _readers_of(self, folder):
        home = _longest(self._homes, folder)
        if _PACKAGES.search(folder) or folder.startswith(self._ours):
            return NOBODY
        if len(_longest(self._installed, folder)) > len(home):
            # After `python -m venv .`, the program's own folder is a prefix, and may have a share/ or lib/.
            return PROGRAM if home else NOBODY
        if home:
            return ANYBODY
        if folder.startswith(self._temporary) or _CACHES.search(folder):
            return NOBODY
        return PROGRAM if folder.startswith(self._settings) else ANYBODY


def _prefixes(folders):
    """Return how the paths in these folders begin, with and without links. The root is no such folder."""
    spellings = [
        spell(folder) for folder in folders if folder for spell in (os.path.abspath, os.path.realpath)
    ]
    return tuple([os.path.join(each, "") for each in set(spellings) if os.path.dirname(each) != each])


def _longest(prefixes, path):
    return max([prefix for prefix in prefixes if path.startswith(prefix)] + [""], key=len)
