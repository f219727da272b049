"""Keeps the rest of a sliced array or table from strangers.

    table = pandas.read_csv("patients.csv").set_index(["name", "visit"])
    master.submit(fit, table.iloc[:10])  # its index still has the names of all patients

Most slices pickle only what they cover. For the others, strangers get an equal copy that has nothing else.

A categorical column keeps all its categories, and so does pyarrow's dictionary. They belong to its type:
without them, the same call would give other codes, counts and dummy columns.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterable, Set
from datetime import date, timedelta
from functools import partial
from typing import Any

from pymw.programs.pickles.references import References

# The attributes of a MultiIndex that show or count its unused labels. Code that names one gets them.
_OF_LEVELS = ("levels", "levshape", "codes", "set_levels", "set_codes")
_ARROW_VIEWS = {"string_view": "large_string", "binary_view": "large_binary"}


def trimmer(objects: Iterable[Any], references: References, names: Set[str]) -> Callable[[Any], Any] | None:
    """Return a GraphPickler's `trim` if any of a pickle's objects has more than it shows; otherwise None.

    `names` are those in the task's code.
    """
    trim = partial(_trimmed, keeps_levels=not names.isdisjoint(_OF_LEVELS))
    # Usually the types tell that millions of objects need not be looked at.
    kinds = {id(kind) for kind in references.types if _may_have_rest(kind, references)}
    if kinds and any(id(type(obj)) in kinds and trim(obj) is not obj for obj in objects):
        return trim
    return None


def _may_have_rest(kind: type, references: References) -> bool:
    if issubclass(kind, _classes("numpy", "ndarray", "void")):
        return any(other.__name__ in ("VoidDType", "dtype[void]") for other in references.types)
    return issubclass(kind, _classes("pandas", "MultiIndex") + _classes("pyarrow", "Array"))


def _classes(package: str, *names: str) -> tuple[Any, ...]:
    """Return a library's classes, for `issubclass`, without importing it."""
    return tuple(getattr(sys.modules.get(package), name, ()) for name in names)


def _trimmed(obj: Any, keeps_levels: bool) -> Any:
    """Return an object itself, or its copy if it has more than it shows."""
    kind = type(obj)
    if issubclass(kind, _classes("numpy", "ndarray", "void")):
        return _trimmed_records(obj)
    if issubclass(kind, _classes("pyarrow", "Array")):  # its tables consist of these
        return _trimmed_arrow(obj)
    if issubclass(kind, _classes("pandas", "MultiIndex")) and not keeps_levels:
        return _trimmed_index(obj)
    return obj


def _trimmed_index(index: Any) -> Any:
    """Return a MultiIndex without unused labels. Its own method for that also reorders the others."""
    pairs = list(map(_trimmed_level, index.levels, index.codes))
    if all(new is old for (new, _), old in zip(pairs, index.levels, strict=True)):
        return index
    levels, codes = zip(*pairs, strict=True)
    return type(index)(levels, codes, index.sortorder, index.names, verify_integrity=False)


def _trimmed_level(level: Any, codes: Any) -> tuple[Any, Any]:
    numpy = sys.modules["numpy"]
    is_used = numpy.zeros(len(level) + 1, bool)  # the last entry is for the code -1, a missing label
    is_used[codes] = True
    if is_used[:-1].all():
        return level, codes
    new_codes = numpy.cumsum(is_used) - 1
    new_codes[-1] = -1
    used = level[is_used[:-1]]
    if used.empty:
        return used, new_codes[codes]
    # `unstack` orders its rows differently if a level has any unused label, so one is made up.
    try:
        padded = used.insert(len(used), _label_after(used))
    except (TypeError, ValueError, OverflowError):  # such as categories
        return level, codes
    is_valid = padded.dtype == level.dtype and padded.is_unique
    return (padded, new_codes[codes]) if is_valid else (level, codes)


def _label_after(labels: Any) -> Any:
    texts = [label for label in labels if isinstance(label, str)] if labels.dtype == object else []
    last = max(texts) if texts else labels.max()  # strings among numbers have no common order with them
    if isinstance(last, str):
        return last + "~"
    if isinstance(last, bytes):
        return last + b"~"
    if isinstance(last, date | timedelta):
        return last + (getattr(labels, "freq", None) or timedelta(days=1))
    return last + 1


def _trimmed_records(records: Any) -> Any:
    """Return records with zeros between their fields. `records[["age"]]` has the other fields there."""
    numpy = sys.modules["numpy"]
    if not _has_gaps(records.dtype) or records.dtype.hasobject:  # objects are pickled field by field
        return records
    source = numpy.asarray(records)
    copy = numpy.zeros(source.shape, source.dtype, "F" if source.flags.fnc else "C")
    _copy_fields(source, copy)
    if isinstance(records, numpy.void):
        return copy[()]
    if isinstance(records, numpy.ma.MaskedArray):
        return numpy.ma.MaskedArray(copy, records.mask, fill_value=records.fill_value)
    copy = copy.view(type(records))
    getattr(copy, "__dict__", {}).update(getattr(records, "__dict__", {}))
    return copy


def _has_gaps(dtype: Any) -> bool:
    fields = [dtype.base[name] for name in dtype.base.names or ()]
    if not fields:
        return False
    return sum(field.itemsize for field in fields) < dtype.base.itemsize or any(map(_has_gaps, fields))


def _copy_fields(source: Any, copy: Any) -> None:
    if source.dtype.names is None:
        copy[...] = source
        return
    for name in source.dtype.names:
        _copy_fields(source[name], copy[name])


def _trimmed_arrow(array: Any) -> Any:
    """Return an array of pyarrow with buffers of its own. A slice shares those of the whole."""
    if plain_type := _ARROW_VIEWS.get(str(array.type)):  # even a filtered copy shares their strings
        return array.cast(plain_type).cast(array.type)
    size = array.get_total_buffer_size()
    if not array.offset and array.nbytes >= size:
        return array
    copy = sys.modules["pyarrow"].concat_arrays([array])
    return copy if array.offset or copy.get_total_buffer_size() < size else array
