"""Pickles numpy's arrays and numbers in one form for all versions of numpy.

A dtype is text such as "<f8", a pair of dtype and shape, or a tuple of names, dtypes, offsets, size and
whether it is aligned. Contents are written in C order. numpy is imported only if a value needs it.
"""

import sys

from pymw_worker import old_paths, text

__name__ = old_paths.name_in_pickles(__name__)

VIEWS = ("matrix", "recarray")


def reducer(kind):
    """Return the reducer that pickles a numpy class canonically; None if the class has none."""
    numpy = sys.modules.get("numpy")
    if numpy is None or not hasattr(numpy, "ndarray"):
        return None
    if kind in (numpy.ndarray, getattr(numpy, "matrix", None), getattr(numpy, "recarray", None)):
        return _array
    if kind is numpy.ma.MaskedArray:
        return _masked
    if issubclass(kind, numpy.dtype):
        return _dtype
    if issubclass(kind, numpy.generic) and kind.__module__ == "numpy":
        return _scalar
    return None


def _array(array):
    described = describe(array.dtype)
    if described is None:
        return array.__reduce__()
    if array.dtype.hasobject:
        data = list(array.flat)
    else:
        data = bytes_of(array)
    parts = (described, array.shape, data)
    view = type(array).__name__ if type(array).__name__ in VIEWS else None
    order = order_of(array)
    if order != "C":  # sums depend on the order, in their last digits
        parts += (view, order)
    elif view:
        parts += (view,)
    return make, parts


def order_of(array):
    """Return an array's order in memory: "C", "F" for Fortran's, or its axes from slowest to fastest.

    An array with gaps between its elements counts as "C", which is how pickle returns it.
    """
    if array.flags.fnc:
        return "F"
    if array.ndim < 3 or array.flags.c_contiguous:
        return "C"
    # An axis of length 1 may have any stride.
    axes = tuple(sorted(range(array.ndim), key=lambda n: -array.strides[n] if array.shape[n] > 1 else 0))
    return axes if axes and array.transpose(axes).flags.c_contiguous else "C"


def in_order(array, order):
    """Return an array that is stored in this order (see order_of); a copy if necessary."""
    if order in ("C", "F"):
        return import_numpy().asarray(array, order=order)
    return array.transpose(order).copy().transpose([order.index(n) for n in range(array.ndim)])


def _masked(array):
    numpy = import_numpy()
    mask = numpy.ma.getmask(array)
    if mask is numpy.ma.nomask:
        mask = None
    fill_value = array.fill_value
    if array.dtype.kind in "iufcSU" and numpy.asarray(fill_value).dtype != array.dtype:
        if fill_value == numpy.ma.default_fill_value(array):  # if it is given, 999999 is cut to the dtype
            fill_value = None
    return masked, (numpy.ma.getdata(array), mask, fill_value)


def _dtype(dtype):
    described = describe(dtype)
    if described is None:
        return dtype.__reduce__()
    return make_dtype, (described,)


def _scalar(scalar):
    described = describe(scalar.dtype)
    if described is None or scalar.dtype.hasobject:
        return scalar.__reduce__()
    numpy = sys.modules["numpy"]
    whole = numpy.empty((), scalar.dtype)
    whole[()] = scalar
    view = ("recarray",) if isinstance(scalar, numpy.record) else ()
    return make_scalar, (described, bytes_of(whole)) + view


def describe(dtype):
    """Return a dtype as plain data; None if that would lose a part of it, such as its metadata."""
    described = _describe(dtype)
    if described is None or dtype.isbuiltin == 1:
        return described
    try:
        if to_dtype(described).__reduce__()[2:] == dtype.__reduce__()[2:]:
            return described
    except (TypeError, ValueError):
        pass
    return None


def _describe(dtype):
    if dtype.subdtype is not None:
        inner = describe(dtype.subdtype[0])
        return inner and (inner, tuple(dtype.subdtype[1]))
    if dtype.names is None:
        known = dtype.kind in "biufcmMSUVO" and getattr(dtype, "isbuiltin", 1) != 2
        return str(dtype.str) if known else None
    fields = [dtype.fields[name] for name in dtype.names]
    formats = [describe(field[0]) for field in fields]
    if None in formats or dtype.hasobject:
        return None
    offsets = [int(field[1]) for field in fields]
    return list(dtype.names), formats, offsets, int(dtype.itemsize), bool(dtype.isalignedstruct)


def bytes_of(array):
    """Return the contents in C order."""
    clean = _without_gaps(array)
    return clean.tobytes() if hasattr(clean, "tobytes") else clean.tostring()


def _without_gaps(array):
    """Return the array with zeros in unused bytes, which would differ from run to run."""
    numpy, dtype = sys.modules["numpy"], array.dtype
    if dtype.names is not None:
        clean = numpy.zeros(array.shape, dtype)
        for name in dtype.names:
            clean[name] = _without_gaps(array[name])
        return clean
    if dtype.char in "gG" and numpy.finfo(dtype).nmant == 63:  # 80 bits in 12 or 16 bytes
        clean = numpy.array(array, order="C").reshape(-1)
        size = dtype.itemsize // (1 + (dtype.char == "G"))
        clean.view("u1").reshape(-1, size)[:, 10:] = 0
        return clean
    return array


CHANGEABLE = (_array, _masked)


def import_numpy():
    """Return the module numpy. Raises ImportError."""
    __import__("numpy")
    __import__("numpy.ma")
    return sys.modules["numpy"]


def to_dtype(described):
    """Return the dtype for a description."""
    numpy = import_numpy()
    if isinstance(described, (text.TEXT, str)):
        return numpy.dtype(str(described))
    if len(described) == 2:
        return numpy.dtype((to_dtype(described[0]), tuple(described[1])))
    names, formats, offsets, size, aligned = described
    return numpy.dtype(
        {
            "names": [str(name) for name in names],
            "formats": [to_dtype(each) for each in formats],
            "offsets": list(offsets),
            "itemsize": size,
        },
        align=aligned,
    )


# Pickles call these functions: their names and parameters are part of the format.


def make_dtype(described):
    """Return a dtype that is itself a value."""
    return to_dtype(described)


def make_scalar(described, data, view=None):
    """Return a number, text or record of numpy. With the view "recarray", its fields are attributes."""
    numpy = import_numpy()
    dtype = to_dtype(described)
    if not dtype.itemsize:
        return dtype.type()
    return numpy.frombuffer(_raw(data), dtype).view(numpy.recarray if view else numpy.ndarray)[0]


def make(described, shape, data, view=None, order="C"):
    """Rebuild an array from its bytes or the list of its objects. For `order`, see order_of."""
    numpy = import_numpy()
    dtype = to_dtype(described)
    if isinstance(data, list):
        array = numpy.empty(len(data), dtype)
        for place, value in enumerate(data):
            array[place] = value
        array = array.reshape(shape)
    elif data:
        array = numpy.frombuffer(_raw(data), dtype).reshape(shape).copy()
    else:
        array = numpy.zeros(shape, dtype)
    array = in_order(array, order)
    if view in VIEWS:
        return array.view(getattr(numpy, view))
    return array


def _raw(data):
    """Return bytes. Python 2 writes them as text, with one character for each byte."""
    if isinstance(data, text.TEXT):
        return data.encode("utf-8", "surrogateescape")
    return data


def masked(data, mask, fill_value):
    """Return a masked array."""
    numpy = import_numpy()
    if mask is None:
        mask = numpy.ma.nomask
    return numpy.ma.MaskedArray(data, mask=mask, fill_value=fill_value)
