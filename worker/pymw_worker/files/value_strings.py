"""Searches and replaces the strings and paths inside any value, by pickling it. It needs Python 3."""

import pickle
import sys
import types

from pymw_worker import text

_CODE = (type, types.FunctionType, types.ModuleType)
_LONG = 1000  # elements of a container that is searched before it is walked through, which is slower
_MAX_SEARCHES = 200  # of parts of one value; each may lead to all the others


class _Found(Exception):
    """Ends a search."""


def holds(value, words):
    """Return whether one of these strings is anywhere in a value, also in its bytes and arrays."""
    if type(value) is str:
        return any([word in value for word in words])
    try:
        _Searcher(words).dump(value)
    except _Found:
        return True
    except Exception:  # the worker reports a value that cannot be sent
        pass
    return False


class _Searcher(pickle.Pickler):
    """Raises _Found if a pickle has one of some words. It reads no array of numbers."""

    def __init__(self, words):
        if sys.version_info < (3, 8):  # without `reducer_override`, only the parts of a path are seen
            words = [word.replace("\\", "/").rstrip("/").rpartition("/")[2] for word in words]
        # numpy has its strings in UTF-32.
        encodings = ("utf-8", "utf-32-le")
        self._words = [word.encode(encoding, "surrogatepass") for word in words for encoding in encodings]
        sink = types.SimpleNamespace(write=self._search)  # novm
        if pickle.HIGHEST_PROTOCOL < 5:
            pickle.Pickler.__init__(self, sink, -1)
        else:
            pickle.Pickler.__init__(self, sink, -1, buffer_callback=self._search_buffer)  # novm

    def _search(self, data):
        for word in self._words:
            if word in data:
                raise _Found()

    def _search_buffer(self, buffer):
        view = memoryview(buffer)  # novm
        if view.format[-1:] in "wsbB}":
            self._search(view.tobytes())

    def reducer_override(self, obj):
        """Skip code, which may have no name to pickle. Join a path, whose pickle may have its parts."""
        if hasattr(type(obj), "__fspath__"):
            return int, (str(obj),)
        if obj is not int and isinstance(obj, _CODE):
            return int, ()
        return NotImplemented


def replaced(value, translate, words=None):
    """Return a copy of a value with translate(string) for its strings and paths; itself if none changes.

    Closures are changed in place. With `words`, an object that holds none of them is not copied.
    """
    return _Replacement(translate, words).of(value)


class _Replacement(object):
    """The work of one call of `replaced`."""

    def __init__(self, translate, words):
        self._translate, self._words = translate, words
        self._searches = 0
        self._functions = set()  # the ids of those that have been entered

    def of(self, value):
        """Walk through a value. Changed strings, and objects that need no copy, go into the list `kept`."""
        kept, changed = [], []

        def persistent_id(obj):
            replacement = self._in_place_of(obj)
            if replacement is None:
                return None
            if replacement is not obj:
                changed.append(None)
            kept.append(replacement)
            return len(kept) - 1

        stream = text.BytesIO()
        try:
            _Pickler(stream, persistent_id).dump(value)
            if not changed:
                return value
            return _Unpickler(stream.getvalue(), kept).load()
        except MemoryError:
            raise
        except Exception:  # it cannot be copied, and keeps its paths
            return value

    def _in_place_of(self, obj):
        """Return what the copy has instead of an object; None if pickle should copy it."""
        kind = type(obj)
        if isinstance(obj, str) or hasattr(kind, "__fspath__"):
            string = obj if isinstance(obj, str) else str(obj)
            translated = self._translate(string)
            return obj if translated == string else kind(translated)
        if kind is types.FunctionType:
            self._enter(obj)
        if isinstance(obj, _CODE):
            return obj
        if kind.__module__ == "builtins" and not (kind in (list, tuple, dict) and len(obj) > _LONG):
            return None
        if kind.__module__ == "pyarrow.lib" and "string" in str(getattr(obj, "type", "")):
            return self._of_column(obj)  # pandas keeps strings in these
        if kind.__module__ == "numpy" and kind.__name__ == "ndarray" and not obj.dtype.hasobject:
            return self._of_array(obj)
        return obj if self._is_without_words(obj) else None

    def _is_without_words(self, obj):
        may_have_closures = hasattr(obj, "__call__") or type(obj).__module__ == "__main__"
        if self._words is None or may_have_closures or self._searches >= _MAX_SEARCHES:
            return False
        self._searches += 1
        return not holds(obj, self._words)

    def _enter(self, function):
        """Replace in the closure and the defaults of a lambda or a nested function."""
        if "<" not in function.__qualname__ or id(function) in self._functions:  # novm
            return
        self._functions.add(id(function))
        function.__defaults__ = self.of(function.__defaults__)
        for cell in function.__closure__ or ():
            try:
                cell.cell_contents = self.of(cell.cell_contents)
            except (ValueError, AttributeError):  # it is empty, or this is Python 3.6
                pass

    def _of_array(self, array):
        strings = array.tolist() if array.dtype.kind == "U" else None
        translated = self.of(strings) if strings else strings
        return array if translated is strings else sys.modules["numpy"].array(translated)

    def _of_column(self, column):
        strings = column.to_pylist()
        translated = self.of(strings)
        if translated is strings:
            return column
        pyarrow = sys.modules["pyarrow"]
        array = pyarrow.array(translated, column.type)
        if isinstance(column, pyarrow.ChunkedArray):
            return pyarrow.chunked_array([array])
        return array


class _Pickler(pickle.Pickler):
    def __init__(self, stream, id_of):
        pickle.Pickler.__init__(self, stream, -1)
        self._id_of = id_of

    def persistent_id(self, obj):
        return self._id_of(obj)


class _Unpickler(pickle.Unpickler):
    def __init__(self, data, kept):
        pickle.Unpickler.__init__(self, text.BytesIO(data))
        self._kept = kept

    def persistent_load(self, number):
        return self._kept[number]
