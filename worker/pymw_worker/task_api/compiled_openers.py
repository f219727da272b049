"""Shows repeated_imports.py the files that libraries open in compiled code, without Python's `open`.

    RESULTS = h5py.File("results.h5", "w")

Only a class that is written in Python can be watched in this way.
"""

import functools
import os
import sys

from pymw_worker.task_api import after_import

# By module: the class, and the names of its parameters for the path and the mode. Without a mode, it writes.
_OPENERS = {
    "h5py._hl.files": ("File", "name", "mode"),
    "pyarrow.parquet.core": ("ParquetWriter", "where", None),
}


class Diversion(object):
    """Lets a function choose the paths that these classes open, until `end`.

    Args:
        divert: takes the new instance, its path and flags as for `os.open`, and returns the path to use.
    """

    def __init__(self, divert):
        self._divert = divert
        self._replaced = []  # pairs of a class and its own __init__
        for module in _OPENERS:
            self.watch(module)
        sys.meta_path.insert(0, self)

    def end(self):
        """Restore the classes."""
        if self in sys.meta_path:
            sys.meta_path.remove(self)
        for cls, initialize in self._replaced[::-1]:
            cls.__init__ = initialize

    def find_spec(self, name, path=None, target=None):
        """As a finder on sys.meta_path, watch a module as soon as it is imported."""
        if name not in _OPENERS:
            return None
        return after_import.find_spec(self, name, path, target, self.watch)

    def watch(self, module):
        """Replace the constructor of a module's class, if the module is loaded."""
        class_name, path_name, mode_name = _OPENERS[module]
        cls = getattr(sys.modules.get(module), class_name, None)
        if cls is None:
            return
        initialize = cls.__init__

        def diverted(instance, *args, **kwargs):
            path = args[0] if args else kwargs.get(path_name)
            mode = args[1] if args[1:] else kwargs.get(mode_name)
            if isinstance(path, str) or hasattr(path, "__fspath__"):
                flags = os.O_CREAT | os.O_TRUNC if mode_name is None or mode == "w" else 0
                path = self._divert(instance, path, flags)
                if args:
                    args = (path,) + args[1:]
                else:
                    kwargs[path_name] = path
            return initialize(instance, *args, **kwargs)

        self._replaced.append((cls, initialize))
        cls.__init__ = functools.update_wrapper(diverted, initialize)
