"""Gives a call the places of the files whose absolute paths it has as arguments, for compiled libraries.

    master.map(mean_temperature, Path("/scratch/study/data").glob("*.nc"))

HDF5 does not open files with Python's functions, which redirection.py replaces. So on a computer that lacks
these paths, the call gets the paths in the task's folder instead, and its value gets the program's paths
back.

The master sends this file with the function, so that app versions of any age can run it. It needs Python 3.
"""

import os
import pickle
import sys
import types

from pymw_worker import text

MISMATCH = "pymw: the value has a path of this computer\n"  # a line of stderr, which the master takes out


def moving(function, find, fixed):
    """Return a function that calls this one with the places of files.

    Args:
        find: Places.find.
        fixed: The absolute paths that the function itself has. It may compare its arguments with them, so
            these paths and those below them stay as they are.
    """

    def call(*args, **kwargs):
        originals = {}  # the program's paths, by their places

        def place_of(path):
            is_absolute = path[:1] == "/" or path[1:2] == ":"
            if not is_absolute or _is_below(path, fixed):
                return path
            place = find(path)
            if place == path or _can_be_read(path):
                return path
            place += path[len(path.rstrip("/")) :]  # the call may append a name to "folder/"
            originals[place.rstrip("/")] = path.rstrip("/")
            return place

        args = [_translated(argument, place_of) for argument in args]
        kwargs = dict([(name, _translated(argument, place_of)) for name, argument in kwargs.items()])
        value = function(*args, **kwargs)
        return _restored(value, originals)

    return call


def _is_below(path, folders):
    path = path.replace("\\", "/") + "/"
    return bool([folder for folder in folders if path.startswith(folder + "/")])


def _restored(value, originals):
    """Return a value with the program's paths, also those that the call has derived from its arguments."""
    if not originals:
        return value
    replacements = {}
    for place, path in originals.items():
        replacements[place] = path
        while os.path.basename(place) == os.path.basename(path) != "":  # as for `path.parent`
            place, path = os.path.dirname(place), os.path.dirname(path)
            replacements[place] = path
    longest_first = sorted(replacements, key=len, reverse=True)

    def original_of(string):
        for place in longest_first:
            string = string.replace(place, replacements[place])
        return string

    value = _translated(value, original_of)
    if _holds(value, longest_first[-1]):
        sys.stderr.write(MISMATCH)
    return value


def _unredirected(function):
    """Return one of Python's functions as it was before redirection.py replaced it."""
    return getattr(function, "original", function)


def _can_be_read(path):
    """Return whether a path works as it is, as on the program's own computer. A sandbox may refuse it."""
    try:
        if os.name == "nt":
            _unredirected(os.stat)(path)
        else:
            os.close(_unredirected(os.open)(path, os.O_RDONLY))
    except EnvironmentError:
        return False
    return True


def _holds(value, path):
    """Return whether a path is still in a value, such as in the bytes of a compiled library's table."""
    try:
        return text.to_bytes(path) in pickle.dumps(value, -1)
    except Exception:  # the worker reports a value that cannot be sent
        return False


def _translated(value, translate):
    """Return a value with translate(string) for its strings and paths; the same object if none changes."""
    stream = text.BytesIO()
    pickler = _Pickler(stream, -1)
    pickler.translate, pickler.kept, pickler.has_changed = translate, [], False
    try:
        pickler.dump(value)
        if not pickler.has_changed:
            return value
        unpickler = _Unpickler(text.BytesIO(stream.getvalue()))
        unpickler.kept = pickler.kept
        return unpickler.load()
    except MemoryError:
        raise
    except Exception:  # it cannot be copied, and keeps its paths
        return value


class _Pickler(pickle.Pickler):
    """Walks through any value. Changed strings, and objects that need no copy, go into the list `kept`."""

    def persistent_id(self, obj):
        replacement = obj
        if isinstance(obj, str) or hasattr(type(obj), "__fspath__"):
            path = obj if isinstance(obj, str) else str(obj)
            translated = self.translate(path)
            if translated == path:
                return None
            replacement = type(obj)(translated)
        elif type(obj).__module__ == "pyarrow.lib" and "string" in str(getattr(obj, "type", "")):
            replacement = self._translated_column(obj)  # pandas keeps strings in these
        elif not _is_kept(obj):
            return None
        self.has_changed = self.has_changed or replacement is not obj
        self.kept.append(replacement)
        return len(self.kept) - 1

    def _translated_column(self, column):
        strings = column.to_pylist()
        translated = _translated(strings, self.translate)
        if translated is strings:
            return column
        pyarrow = sys.modules["pyarrow"]
        array = pyarrow.array(translated, column.type)
        if isinstance(column, pyarrow.ChunkedArray):
            return pyarrow.chunked_array([array])
        return array


class _Unpickler(pickle.Unpickler):
    def persistent_load(self, number):
        return self.kept[number]


def _is_kept(obj):
    """Return whether an object has no strings of the program's: code, and arrays of numbers."""
    if isinstance(obj, (type, types.FunctionType, types.ModuleType)):
        return True
    is_array = type(obj).__module__ == "numpy" and type(obj).__name__ == "ndarray"
    return is_array and not obj.dtype.hasobject
