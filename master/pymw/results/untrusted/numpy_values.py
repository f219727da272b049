"""Builds numpy's dtypes, numbers and arrays from checked parts.

numpy trusts what pickles tell it: a size, a shape or a state that does not fit makes it read and write
beyond its memory. So numpy never gets a state here, and each size, shape, unit and offset is checked before
numpy sees it. Each byte of an array's memory comes from the pickle or is zero.
"""

from __future__ import annotations

import importlib
import math
import re
from collections.abc import Callable, Mapping
from functools import lru_cache
from typing import Any

from pymw_worker.pickling import arrays
from pymw_worker.pickling.added_attributes import are_all_added

from pymw.errors import UntrustedResult
from pymw.results.untrusted import accounting, libraries
from pymw.results.untrusted.classes import set_attributes
from pymw.results.untrusted.libraries import name_of
from pymw.results.untrusted.limits import OBJECT, Budget, too_much
from pymw.results.untrusted.nesting import ATOMS
from pymw.results.untrusted.placeholders import Key, Name, Unfinished, refusal
from pymw.results.untrusted.program_classes import loaded

# Any: this program works without numpy. It is imported because it is installed, never because of a pickle.
numpy: Any
try:
    numpy = importlib.import_module("numpy")
except ImportError:
    numpy = None

_CODE = r"(?:b1|[iu][1248]|f(?:2|4|8|12|16)|c(?:8|16|24|32)|[mM]8|[SV]\d{1,9}|U\d{1,9})"
_PLAIN_CODE = re.compile(_CODE, re.ASCII)
_UNITS = ("Y", "M", "W", "D", "h", "m", "s", "ms", "us", "ns", "ps", "fs", "as", "generic")
_DESCRIBED = re.compile(rf"([<>|=])({_CODE}|O)(?:\[([1-9]\d{{0,8}})?({'|'.join(_UNITS)})\])?", re.ASCII)
_ORDERS = "<>|="
_INT_MAX = (1 << 31) - 1
_LONGEST_TEXT = _INT_MAX // 4  # characters of a U dtype, which have four bytes each
_MAX_DIMENSIONS = 64
_MAX_FIELDS = 10_000  # of a dtype, with those of its fields
_MAX_DTYPE_DEPTH = 32  # structures in structures: numpy recurses in C
_MAX_ARRAY_DEPTH = 50  # arrays of objects in each other: each takes its part of the stack when it is freed
_MAX_EMPTY = 1 << 20  # rows of an array without elements: tolist() makes a list for each
_ARRAY, _DTYPE = 400, 400  # bytes of memory that an array, or a field of a dtype, takes besides its contents

Shape = tuple[int, ...]


def is_plain_array(value: Any) -> bool:
    """Return whether a value is numpy's array, and of no subclass."""
    return numpy is not None and type(value) is numpy.ndarray


class Arrays:
    """Builds the numpy values in one pickle, within that pickle's budget.

    With `objects`, an array of objects may also come as numpy itself writes it, with a list as its state.
    Otherwise only the workers' form is accepted. `allowed` has the subclasses that the user allows.
    """

    def __init__(
        self, budget: Budget, objects: bool = False, allowed: Mapping[Key, type] | None = None
    ) -> None:
        self._budget = budget
        self._allowed = allowed or {}
        self._objects = objects
        self._array_depths: dict[int, int] = {}  # of arrays of objects, by id
        # Of structures, by id: the dtype, how deep it is, and how many fields are in it.
        self._structures: dict[int, tuple[Any, int, int]] = {}

    def builders(self) -> dict[Key, Callable[..., Any]]:
        """Return what builds each thing that pickles call by a name; nothing if numpy is not installed."""
        if numpy is None:
            return {}
        return {
            ("numpy", "dtype"): self._plain_dtype,
            ("numpy._core.multiarray", "scalar"): self._scalar,
            ("numpy._core.multiarray", "_reconstruct"): self._unfinished_array,
            ("numpy._core.numeric", "_frombuffer"): self._array_from_buffer,
            ("numpy._core._internal", "_convert_to_stringdtype_kwargs"): _dtype_of_texts,
            ("pymw_worker.arrays", "make"): self._array_of_worker,
            ("pymw_worker.arrays", "make_dtype"): self._described_dtype,
            ("pymw_worker.arrays", "make_scalar"): self._scalar_of_worker,
            ("pymw_worker.arrays", "masked"): self._masked_array,
        }

    def complete(self, made: Unfinished, state: Any) -> None:
        """Do what numpy's __setstate__ does. Raises UntrustedResult, ValueError, TypeError."""
        if made.code:
            self._complete_dtype(made, state)
            return
        if made.is_used:
            raise refusal(name_of(type(made.value)), "that is among its own parts", checked=True)
        if type(state) is tuple and len(state) in (2, 6, 7):
            of_array, own = split_state(state)
            self.complete(made, of_array)
            fill = libraries.state(type(made.value)) or set_attributes
            accounting.complete(fill, made.value, own, self._budget, lambda whole: split_state(whole)[1])
            return
        _version, shape, dtype, by_columns, data = state
        order: Any = "F" if by_columns else "C"
        if type(data) is list and type(dtype).__name__ == "StringDType":
            array = self._array_of_texts(data, shape, dtype).copy(order)  # lists are always in C's order
        elif type(data) is list and self._objects and isinstance(dtype, numpy.dtype) and dtype.hasobject:
            made.value = self._array_of_objects(data, shape, order)
            return
        else:
            array = self._array_from_buffer(data, dtype, shape, order)
        if not dtype.isnative:  # then numpy's __setstate__ turns the bytes round
            turned = numpy.zeros(array.shape, dtype.newbyteorder("="), order)
            turned[...] = array
            array = turned
        if type(made.value).__name__ == "chararray" and array.dtype.kind not in "SU":
            raise ValueError("invalid array of texts")
        made.value = array.view(type(made.value))

    # Dtypes.

    def _plain_dtype(self, code: Any, align: Any = False, copy: Any = True) -> Unfinished:
        """numpy.dtype, of a code such as f8, U5 or V16."""
        self._budget.take(_DTYPE)
        if code in ("O", "O8") and self._objects:
            return Unfinished(numpy.dtype("O"), "O")
        if type(code) is not str or not _PLAIN_CODE.fullmatch(code):
            raise refusal("numpy.dtype", f"of {str(code)[:40]!r}")
        return Unfinished(_dtype_of_text("=" + code), code)

    def _complete_dtype(self, made: Unfinished, state: Any) -> None:
        """Give a dtype its byte order, unit, fields or shape."""
        if type(state) is not tuple or len(state) not in (8, 9):
            raise ValueError("invalid state of a dtype")
        order, subarray, names, fields, size, alignment = state[1:7]
        if type(order) is not str or order not in _ORDERS or len(order) != 1:
            raise ValueError("invalid byte order")
        if names is not None:
            made.value = self._structure_of_state(names, fields, size, alignment)
        elif subarray is not None:
            inner, shape = subarray
            made.value = self._subarray(inner, shape)
        elif made.code[0] in "mM":
            made.value = numpy.dtype(f"{made.code}{_unit(state[8:])}").newbyteorder(order)
        elif made.code[0] not in "SVO":
            made.value = _dtype_of_text(order + made.code)
        if metadata := state[8:] and (state[8][0] if made.code[0] in "mM" else state[8]):
            if type(metadata) is not dict or not (ATOMS | {type}).issuperset(map(type, metadata.values())):
                raise refusal("numpy.dtype", "with metadata that is more than names and numbers")
            self._budget.take(_DTYPE + 10 * OBJECT * len(metadata))
            made.value = self._known(numpy.dtype(made.value, metadata=metadata), [made.value])

    def _structure_of_state(self, names: Any, fields: Any, size: Any, alignment: Any) -> Any:
        if type(names) is not tuple or type(fields) is not dict or type(alignment) is not int:
            raise ValueError("invalid fields")
        formats, offsets, titles = [], [], []
        for name in names[: _MAX_FIELDS + 1]:
            inner, offset, *title = fields[name]
            formats.append(inner)
            offsets.append(offset)
            titles.append(title[0] if title else None)
        return self._structure(list(names), formats, offsets, size, alignment > 1, titles)

    def _structure(
        self, names: Any, formats: Any, offsets: Any, size: Any, aligned: bool, titles: Any = ()
    ) -> Any:
        """Make a structured dtype from unchecked parts."""
        if not 0 < len(names) <= _MAX_FIELDS or not {str}.issuperset(map(type, names)):
            raise ValueError("invalid names of fields")
        if not {str, type(None)}.issuperset(map(type, titles)):
            raise ValueError("invalid titles of fields")
        if not {int}.issuperset(map(type, (size, *offsets))):
            raise ValueError("invalid offsets")
        if not all(0 <= number <= _INT_MAX for number in (size, *offsets)):
            raise ValueError("invalid offsets")
        self._budget.spend(50 * OBJECT * len(names))
        self._budget.take(_DTYPE * len(names))
        parts = {
            "names": names,
            "formats": [self.checked(each) for each in formats],
            "offsets": offsets,
            "itemsize": size,
        }
        if any(titles):
            parts["titles"] = list(titles)
        # numpy itself sees to it that each field ends within the size.
        return self._known(numpy.dtype(parts, align=aligned), formats)

    def _subarray(self, inner: Any, shape: Any) -> Any:
        """Make a dtype that is an array of a fixed shape."""
        inner, shape = self.checked(inner), checked_shape(shape)
        size = inner.itemsize * math.prod(shape)
        if size > _INT_MAX or (inner.itemsize == 0 and math.prod(shape) > 1):
            raise ValueError("invalid shape of a dtype")
        return self._known(numpy.dtype((inner, shape)), [inner]) if shape else inner

    def _known(self, dtype: Any, parts: list[Any]) -> Any:
        """Record a nested dtype's depth and number of fields. Raises UntrustedResult beyond the limits."""
        known = [self._structures.get(id(part), (None, 0, 1)) for part in parts]
        depth = 1 + max(depth for _, depth, _ in known)
        fields = sum(fields for _, _, fields in known)
        if depth > _MAX_DTYPE_DEPTH or fields > _MAX_FIELDS:
            raise too_much("a dtype with too many fields in each other")
        self._structures[id(dtype)] = dtype, depth, fields
        return dtype

    def _described_dtype(self, described: Any) -> Any:
        """The dtype of a worker's description (pymw_worker.pickling.arrays.describe)."""
        self._budget.spend(10 * OBJECT)
        if type(described) is str:
            return _dtype_of_text(described)
        if type(described) is not tuple:
            raise TypeError("invalid dtype")
        if len(described) == 2:
            return self._subarray(self._described_dtype(described[0]), described[1])
        names, formats, offsets, size, aligned = described
        if not type(names) is type(formats) is type(offsets) is list or not len(names) == len(formats):
            raise TypeError("invalid fields")
        inner = [self._described_dtype(each) for each in formats]
        return self._structure(names, inner, offsets, size, aligned is True)

    def checked(self, dtype: Any) -> Any:
        """Return the dtype. Raises UntrustedResult if it is something else, or has objects in it."""
        if not isinstance(dtype, numpy.dtype) or dtype.hasobject:
            raise refusal("numpy.dtype", "of something other than a dtype")
        return dtype

    # Numbers, which numpy calls scalars.

    def _scalar(self, dtype: Any, data: Any = b"") -> Any:
        """A number, a text or a record of numpy's."""
        if dtype is None or not isinstance(dtype, numpy.dtype):
            raise refusal("numpy scalar", "without a dtype")
        if dtype.subdtype is not None:
            raise ValueError("invalid scalar")
        if dtype.kind in "iufcmM" and type(data) is bytes and len(data) == dtype.itemsize:
            return numpy.frombuffer(data, dtype)[0]
        return self._array(data, dtype, (1,))[0] if dtype.itemsize else dtype.type()

    def _scalar_of_worker(self, described: Any, data: Any, view: Any = None) -> Any:
        if view is not None:
            return self._array_of_worker(described, (1,), data, "recarray")[0]
        return self._scalar(self.checked(self._described_dtype(described)), data)

    # Arrays.

    def _unfinished_array(self, kind: Any, *_: Any) -> Unfinished:
        """numpy's _reconstruct: an array that gets its contents later."""
        if not isinstance(kind, Name):
            raise refusal("an array of an unknown class")
        return Unfinished(self._empty(kind))

    def as_subclass(self, kind: Any, plain: Any) -> Any:
        """Return a plain array as an instance of the class of this name. Raises UntrustedResult."""
        if not isinstance(kind, Name) or plain.dtype.hasobject:
            raise refusal("a subclass of arrays", "with objects or without a name")
        cls = type(self._empty(kind))
        if cls.__name__ == "chararray" and plain.dtype.kind not in "SU":
            raise ValueError("invalid array of texts")
        return plain.view(cls)

    def _empty(self, kind: Name) -> Any:
        """Return an empty array of the class of this name. Raises UntrustedResult."""
        if kind.key == ("numpy.char", "chararray"):
            # Since numpy 2.5 the public name warns, and the program may have made warnings errors.
            texts = vars(numpy.char).get("chararray") or loaded("numpy._core.defchararray", "chararray")
            if texts is not None:
                return numpy.zeros(0, "S1").view(texts)
        if kind.key == ("numpy", "memmap"):  # without a file, as pickle itself returns it
            return numpy.zeros(0, "b1").view(numpy.memmap)
        if kind.key in self._allowed:  # its __array_finalize__ runs
            return numpy.zeros(0, "b1").view(self._allowed[kind.key])
        if kind.key != ("numpy", "ndarray"):
            libraries.import_described(kind.key[0])
            cls = loaded(*kind.key)
            if cls is None or not issubclass(cls, numpy.ndarray) or not libraries.is_kind_of_data(cls):
                # Without a word on how it is used, the message suggests allow=.
                is_simple = cls is not None and issubclass(cls, numpy.ndarray) and are_all_added(cls)
                raise refusal(kind.name, "" if is_simple else "as an array")
            return numpy.zeros(0, "b1").view(cls)
        return numpy.zeros(0, "b1")

    def _array_from_buffer(self, data: Any, dtype: Any, shape: Any, order: Any, axes: Any = None) -> Any:
        """Build an array of protocol 5, which has `axes` if its order is neither C's nor Fortran's."""
        if order == "K" and type(axes) is tuple and all(type(axis) is int for axis in axes):
            array = self._array(data, dtype, shape)
            if sorted(axes) == list(range(array.ndim)):
                return array.transpose(axes)
        if order not in ("C", "F") or axes is not None:
            raise ValueError("invalid order of axes")
        if order == "F":
            return self._array(data, dtype, checked_shape(shape)[::-1]).T
        return self._array(data, dtype, shape)

    def _array_of_worker(
        self, described: Any, shape: Any, data: Any, view: Any = None, order: Any = "C"
    ) -> Any:
        dtype = self._described_dtype(described)
        if order not in ("C", "F") and not (type(order) is tuple and {int}.issuperset(map(type, order))):
            raise ValueError("invalid order of axes")
        if dtype.hasobject:
            array = self._array_of_objects(data, shape, order)
        else:
            array = arrays.in_order(self._array(data, dtype, shape, "F" if order == "F" else "C"), order)
        if view is None:
            return array
        if view not in ("matrix", "recarray") or dtype.hasobject:
            raise refusal(f"numpy.{view}", "of objects")
        return array.view(getattr(numpy, view))

    def _array(self, data: Any, dtype: Any, shape: Any, order: Any = "C") -> Any:
        """Make an array of exactly these bytes. Raises UntrustedResult if they do not fit."""
        raw = data.encode("latin-1") if type(data) is str else data  # Python 2 has one type for both
        if type(raw) not in (bytes, bytearray):
            raise refusal("an array of objects")
        count = math.prod(checked_shape(shape))
        if count * self.checked(dtype).itemsize != len(raw) or (dtype.itemsize == 0 and count > 1):
            raise UntrustedResult(f"the result is damaged: {len(raw)} bytes for an array of {count} {dtype}")
        self._budget.take(_ARRAY + len(raw))
        array = numpy.zeros(shape, dtype, order)
        if raw:
            # As raw bytes: numpy need not copy the gaps between the fields of a structure.
            whole = f"V{array.itemsize}"
            array.view(whole)[...] = numpy.frombuffer(raw, whole).reshape(array.shape)
            self._check_contents(array)
        return array

    def _check_contents(self, array: Any) -> None:
        """Raise UntrustedResult for bytes that no text or truth value has. numpy fails on them, or worse."""
        if array.dtype.names is not None:
            for name in array.dtype.names:
                self._budget.spend(array[name].nbytes // 8)
                self._check_contents(array[name])
        elif array.dtype.kind == "U" and array.dtype.itemsize:
            characters = numpy.ascontiguousarray(array).reshape(-1).view(array.dtype.byteorder + "u4")
            if characters.max(initial=0) > 0x10FFFF:
                raise UntrustedResult("the result is damaged: an array has characters that do not exist")
        elif array.dtype.kind == "b" and numpy.ascontiguousarray(array).view("u1").max(initial=0) > 1:
            raise UntrustedResult("the result is damaged: an array has truth values that do not exist")

    def _array_of_objects(self, data: Any, shape: Any, order: Any) -> Any:
        count = math.prod(checked_shape(shape))
        if type(data) is not list or len(data) != count:
            raise ValueError(f"expected a list of {count} objects")
        self._budget.take(_ARRAY + OBJECT * count)
        array = numpy.empty(count, "O")  # numpy fills it with None
        depth = 0
        for index, value in enumerate(data):
            array[index] = value
            if type(value) is numpy.ndarray and value.dtype.hasobject:
                depth = max(depth, self._array_depths.get(id(value), _MAX_ARRAY_DEPTH))
        if depth >= _MAX_ARRAY_DEPTH:
            raise too_much(f"more than {_MAX_ARRAY_DEPTH} arrays of objects in each other")
        array = arrays.in_order(array.reshape(shape).copy(), order)
        self._array_depths[id(array)] = depth + 1
        return array

    def _array_of_texts(self, data: Any, shape: Any, dtype: Any) -> Any:
        count = math.prod(checked_shape(shape))
        missing = getattr(dtype, "na_object", None)
        if len(data) != count or not {str, type(missing)}.issuperset(map(type, data)):
            raise ValueError(f"expected a list of {count} texts")
        self._budget.take(_ARRAY + 2 * OBJECT * count + sum(len(each) for each in data if type(each) is str))
        return numpy.array(data, dtype).reshape(shape)

    def _masked_array(self, data: Any, mask: Any, fill_value: Any) -> Any:
        if mask is not None and type(mask) is not numpy.ndarray:
            raise TypeError("invalid masked array")
        if type(data) not in (numpy.ndarray, numpy.matrix, numpy.recarray):
            raise refusal("numpy.ma.MaskedArray", f"of {type(data).__name__}", checked=True)
        if data.dtype.hasobject and not ATOMS.issuperset(map(type, data.flat)):
            raise refusal("numpy.ma.MaskedArray", "of objects that are not plain", checked=True)
        if type(fill_value) not in ATOMS and not issubclass(type(fill_value), numpy.generic | numpy.ndarray):
            raise TypeError("a masked array that is filled with something else")
        if mask is not None and (mask.shape != data.shape or mask.dtype.hasobject):
            raise ValueError("a mask of another shape")
        self._budget.take(4 * _ARRAY)
        mask = numpy.ma.nomask if mask is None else mask
        return numpy.ma.MaskedArray(data, mask=mask, fill_value=fill_value)


def split_state(state: tuple[Any, ...]) -> tuple[Any, Any]:
    """Return the five parts of numpy's state, and what a subclass has put before or after them."""
    if len(state) == 2:
        return state[0], state[1]
    if type(state[0]) is tuple:
        return state[-5:], state[0]
    return state[:5], state[5] if len(state) == 6 else state[5:]


def _dtype_of_texts(coerce: Any, *missing: Any) -> Any:
    """Return numpy's dtype for texts of any length, with its marker for missing values if it has one."""
    if not {str, float, type(None)}.issuperset(map(type, missing)):
        raise refusal("numpy.dtypes.StringDType", "with such an na_object")
    options = dict(zip(["na_object"], missing, strict=False))
    return numpy.dtypes.StringDType(coerce=coerce is True or coerce == 1, **options)


@lru_cache(256)
def _dtype_of_text(text: str) -> Any:
    """Make the dtype of a text such as "<f8" or "<M8[25s]". Each number in a list brings its own."""
    match = _DESCRIBED.fullmatch(text)
    if not match or (match[4] and match[2][0] not in "mM"):
        raise ValueError("invalid dtype")
    if match[2][0] == "U" and int(match[2][1:]) > _LONGEST_TEXT:
        raise ValueError("invalid length of text")
    return numpy.dtype(text)


def _unit(metadata: Any) -> str:
    """Write the unit of a datetime64 or timedelta64 as numpy does, such as [25s]."""
    if not metadata:
        return ""
    _, (unit, count, numerator, denominator) = metadata[0]
    name = unit.decode("ascii") if type(unit) is bytes else unit
    if name not in _UNITS or (numerator, denominator) != (1, 1):
        raise ValueError("invalid unit of time")
    if type(count) is not int or not 0 < count <= _INT_MAX:
        raise ValueError("invalid unit of time")
    return "" if name == "generic" else f"[{count}{name}]"


def checked_shape(shape: Any) -> Shape:
    """Return the shape. Raises ValueError if it is invalid, or has millions of empty rows."""
    if type(shape) is not tuple or not {int}.issuperset(map(type, shape)) or len(shape) > _MAX_DIMENSIONS:
        raise ValueError("invalid shape")
    if not all(0 <= length < 1 << 62 for length in shape):
        raise ValueError("invalid shape")
    if 0 in shape and math.prod(shape[: shape.index(0)]) > _MAX_EMPTY:
        raise ValueError("invalid shape")
    return shape
