"""pyarrow: types, and arrays of buffers, which are checked in full: Arrow itself trusts places in them."""

import datetime
from collections.abc import Callable
from decimal import Decimal
from functools import partial
from typing import Any

import pyarrow

from pymw.results.untrusted.libraries import rebuilds
from pymw.results.untrusted.nesting import ATOMS

_MOST_LEVELS = 32  # of arrays in each other
_ARRAYS = (pyarrow.Array, pyarrow.ChunkedArray, pyarrow.Buffer)
_PARTS = (pyarrow.DataType, pyarrow.Field, pyarrow.Schema, *_ARRAYS)
_TIMES = (datetime.date, datetime.datetime, datetime.time, datetime.timedelta, Decimal)
_TYPES = """type_for_alias timestamp time32 time64 duration decimal32 decimal64 decimal128 decimal256 binary
    list_ large_list struct map_ dictionary field schema list_view large_list_view union uuid bool8 json_
    opaque fixed_shape_tensor""".split()  # noqa: SIM905


def _check(value: Any, level: int = 0) -> None:
    """Raise TypeError for something other than plain data and parts of arrays."""
    if level > _MOST_LEVELS:
        raise ValueError("arrays in each other too deeply")
    if type(value) is dict:
        value = [*value, *value.values()]
    if type(value) in (list, tuple):
        for each in value:
            _check(each, level + 1)
    elif type(value) not in (*ATOMS, *_TIMES) and not isinstance(value, _PARTS):
        raise TypeError(f"{type(value).__name__} in an array")


def _checked(build: Callable[..., Any]) -> Callable[..., Any]:
    def checked(*args: Any) -> Any:
        _check(args)
        return build(*args)

    return checked


@rebuilds(0)  # Arrow gets all of it, and drops the bitmap of missing values if none is missing
def _array(data: Any) -> Any:
    _check(data)
    for size in data[1:4]:  # length, how many are missing, where it begins
        if type(size) is not int or not -1 <= size < 1 << 40:
            raise ValueError("invalid size of an array")
    array = pyarrow.lib._restore_array(data)
    array.validate(full=True)
    return array


def _chunks(chunks: Any, kind: Any = None) -> Any:
    if not all(isinstance(each, pyarrow.Array) for each in chunks):
        raise TypeError("invalid arrays")
    return pyarrow.chunked_array(chunks, kind)


def _table(kind: Any, arrays: Any, schema: Any) -> Any:
    _check(arrays)
    table = kind.from_arrays(arrays, schema=schema)
    table.validate(full=True)
    return table


CALLS = {
    **{f"pyarrow.lib.{name}": _checked(getattr(pyarrow, name)) for name in _TYPES if hasattr(pyarrow, name)},
    "pyarrow.lib.py_buffer": _checked(pyarrow.py_buffer),
    "pyarrow.lib.scalar": _checked(pyarrow.scalar),
    "pyarrow.lib._restore_array": _array,
    "pyarrow.lib.chunked_array": _chunks,
    "pyarrow.lib._reconstruct_record_batch": partial(_table, pyarrow.RecordBatch),
    "pyarrow.lib._reconstruct_table": partial(_table, pyarrow.Table),
}
COSTS = {"pyarrow.lib.chunked_array": lambda chunks, *_: sum(each.nbytes for each in chunks)}
