"""Under Python 2, writes a plain value with the bytes that Python 3 writes for it.

A quorum compares bytes, and on a stock server BOINC's own validator does so. Python 2's pickle of [1, "a"]
has another protocol, other opcodes for `long` and `str`, and other batches.

Plain values are None, bools, numbers, strings, and tuples, lists and dictionaries of these. A `str` must be
ASCII: only that does every reader take for text. Python 2 itself cannot load the result.
"""

import pickle
import struct

from pymw_worker import text
from pymw_worker.pickling import batches

_GROWTH = 4  # a short `str` grows most: from two bytes to five
_SHORT_TUPLES = (pickle.EMPTY_TUPLE, pickle.TUPLE1, pickle.TUPLE2, pickle.TUPLE3)


class _NotPlain(Exception):
    """The value has another type, or shares a part."""


def dumps(value, own):
    """Return Python 3's canonical pickle of a plain value; for any other, `own`, which is Python 2's."""
    writer = _Writer(_GROWTH * len(own))
    try:
        writer.save(value)
    except (_NotPlain, UnicodeError, RuntimeError, MemoryError):  # RuntimeError: it is nested too deeply
        return own
    return pickle.PROTO + chr(3) + writer.stream.getvalue() + pickle.STOP


class _Writer(object):
    """Writes opcodes. More than `limit` bytes mean that it repeats tuples which Python 2's pickle shares."""

    def __init__(self, limit):
        self.stream = text.BytesIO()
        self._write = self.stream.write
        self._limit = limit
        self._mutable = set()  # ids

    def save(self, value):
        kind = type(value)
        if self.stream.tell() > self._limit:
            raise _NotPlain()
        if kind in (tuple, list, dict):
            self._save_container(value)
        else:
            self._write(_atom(value))

    def _save_container(self, value):
        if type(value) is tuple:
            is_short = len(value) < len(_SHORT_TUPLES)
            self._write("" if is_short else pickle.MARK)
            self._save_all(value)
            self._write(_SHORT_TUPLES[len(value)] if is_short else pickle.TUPLE)
            return
        if id(value) in self._mutable:
            raise _NotPlain()
        self._mutable.add(id(value))
        self._write(pickle.EMPTY_LIST if type(value) is list else pickle.EMPTY_DICT)
        batches.write_items(value, self._write, self._save_all)

    def _save_all(self, values):
        for value in values:
            self.save(value)


def _atom(value):
    kind = type(value)
    if value is None:
        return pickle.NONE
    if kind is bool:
        return pickle.NEWTRUE if value else pickle.NEWFALSE
    if kind is float:
        return pickle.BINFLOAT + struct.pack(">d", value)
    if kind is int or kind is type(1 << 64):
        return _integer(value)
    if kind is text.BYTES:
        value = value.decode("ascii")
    elif kind is not text.TEXT:
        raise _NotPlain()
    encoded = value.encode("utf-8")
    return pickle.BINUNICODE + struct.pack("<I", len(encoded)) + encoded


def _integer(value):
    if 0 <= value < 1 << 8:
        return pickle.BININT1 + chr(value)
    if 0 <= value < 1 << 16:
        return pickle.BININT2 + struct.pack("<H", value)
    if -(1 << 31) <= value < 1 << 31:
        return pickle.BININT + struct.pack("<i", value)
    encoded = pickle.encode_long(value)
    if len(encoded) < 1 << 8:
        return pickle.LONG1 + chr(len(encoded)) + encoded
    return pickle.LONG4 + struct.pack("<i", len(encoded)) + encoded
