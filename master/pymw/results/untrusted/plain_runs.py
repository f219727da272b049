"""Reads runs of plain values at the speed of pickle's own reader.

Most of a large result is rows of numbers and texts. A regular expression finds a run of such rows in the
pickle, and pickle's own reader builds them. The expression lets through only numbers, short texts and bytes,
and small tuples, lists and dictionaries of these whose keys are texts: no sizes, no names and no calls. From
the memo they can have only short texts. So reading a run costs no more than its length, and runs nothing. If
a run cannot be read for any reason, the interpreter reads it opcode by opcode, and finds out why.
"""

from __future__ import annotations

import io
import pickle
import re
import struct
import sys
import weakref
from collections.abc import Sequence
from functools import cache
from typing import Any

from pymw.results.untrusted.hashing import ARRAY_TYPE
from pymw.results.untrusted.limits import Budget

_HAS_ATOMIC_GROUPS = sys.version_info >= (3, 11)  # in regular expressions
_SMALL_PICKLE = 10_000  # bytes; for a smaller one it does not pay to compile the expressions
_LARGE_PICKLE = 300_000  # bytes; for a smaller one it does not pay to compile the larger ones
# Bytes that are searched at once, at least and at most. A search looks at no more than twice what the one
# before has found, so that all of them together cost a few times the length of the pickle, whatever is in it.
_WINDOW = 512, 1 << 16
_WORTHWHILE = 128  # bytes of a run that is read faster this way
_PATIENCE = 4  # tries that may fail in a row until they become rare
_LONGEST_WAIT = 4096  # bytes between two tries
_LONGEST_TEXT = 127  # bytes
_REFERABLE = 256  # entries of the memo that the opcode h can refer to
_NUMBERS = {b"K": (2, "<B"), b"M": (3, "<H"), b"J": (5, "<i"), b"G": (9, ">d")}  # bytes, code of struct
_FEWEST_NUMBERS, _MOST_NUMBERS = 16, 1024  # of one kind that are read at once
_BEFORE_ROWS = b"(uesatbR\x81\x85\x86\x87\x95"  # open a container, complete a value, or begin a frame
_BEGIN_ROWS = b"(]}KMJG\x8a\x8cXChN\x88\x89)"
_CONTAINERS = b"]}\x85\x86\x87t"  # the opcodes that make one
_CONTAINER = 160  # bytes of memory that one takes


def _text(longest: int) -> bytes:
    """Match a text or bytes of limited length, or an entry of the memo."""

    def body(zeros: bytes) -> bytes:
        """Match a length and that number of bytes. zeros: the higher bytes of the length."""
        lengths = (re.escape(bytes([length])) + zeros + b".{%d}" % length for length in range(longest + 1))
        return b"(?:" + b"|".join(lengths) + b")"

    return rb"(?:(?:[\x8cC]" + body(b"") + b"|X" + body(rb"\0\0\0") + b")" + _MEMO + b"|h.)"


def _value(part: bytes) -> bytes:
    """Match a part, or a tuple of one to three of them: its opcode comes after them."""
    return rb"%b(?:%b(?:\x86%b|%b\x87%b)|\x85%b)?" % (part, part, _MEMO, part, _MEMO, _MEMO)


def _row(part: bytes) -> bytes:
    """Match a value, or a dictionary or list of values."""
    value = _value(part)
    entry = _TEXT + value
    dictionary = rb"\}%b(?:\((?:%b){1,1000}u|%bs|%b)" % (_MEMO, entry, entry, _NO_CONTENTS)
    numbers = rb"\((?:%b){1,1000}e" % _NUMBER  # much faster than values
    items = rb"\]%b(?:%b|\((?:%b){1,1000}e|%ba|%b)" % (_MEMO, numbers, value, value, _NO_CONTENTS)
    return b"(?:%b|%b|%b)" % (value, dictionary, items)


_MEMO = rb"\x94?"
_NO_CONTENTS = rb"(?!\()"  # after a list or dictionary
_TEXT = _text(31)
_NUMBER = rb"G.{8}|K.|J.{4}|M..|[N\x88\x89)]|\x8a(?:\x05.{5}|\x06.{6}|\x07.{7}|\x08.{8})"
_REFERENCE = re.compile(b"h.", re.DOTALL)
_ATOM = b"(?:" + _NUMBER + b"|" + _TEXT + b")"
_LONG_TUPLE = rb"\((?:" + _ATOM + b"){4,100}t" + _MEMO


@cache
def _atoms() -> re.Pattern[bytes]:
    return re.compile(b"(?:" + _NUMBER + b"|" + _text(_LONGEST_TEXT) + b"){4,4000}", re.DOTALL)


@cache
def _rows() -> re.Pattern[bytes]:
    return re.compile(b"(?:" + _row(_ATOM) + b"|" + _LONG_TUPLE + b"){1,1000}", re.DOTALL)


@cache
def _rows_of_rows() -> re.Pattern[bytes]:
    # Atomic: a row that can be read in two ways would be tried in both, each time that a later one fails.
    row = b"(?>" + _row(_ATOM) + b"|" + _LONG_TUPLE + b")"
    return re.compile(_row(row) + b"{1,1000}", re.DOTALL)


def _is_short_text(value: Any) -> bool:
    return type(value) is str and len(value) <= _LONGEST_TEXT and value != ARRAY_TYPE


class _NotText:
    """Stands for entries of the memo that are not short texts. No value that contains it is kept."""

    __slots__ = ("__weakref__",)
    __hash__ = None  # type: ignore[assignment]


class _Reader(pickle.Unpickler):
    """pickle's own reader. given: objects that it gets for the persistent ids 0, 1, 2, ..."""

    def __init__(self, data: bytes, given: Sequence[Any]) -> None:
        # Without a frame it would ask the stream for each opcode.
        super().__init__(io.BytesIO(b"\x95" + len(data).to_bytes(8, "little") + data))
        self._given = given

    def find_class(self, module: str, name: str) -> Any:
        raise pickle.UnpicklingError("a name in a run of plain values")

    def persistent_load(self, number: Any) -> Any:
        return self._given[number]


class PlainRuns:
    """Reads the plain runs of one pickle onto the stack. next_try: the position from which to call read."""

    def __init__(self, data: bytes, budget: Budget, stack: list[Any], memo: list[Any]) -> None:
        self.next_try = 0 if len(data) >= _SMALL_PICKLE else len(data) + 1
        self._data = data
        self._budget = budget
        self._stack = stack
        self._memo = memo
        self._expressions = [_atoms, _rows]
        if len(data) >= _LARGE_PICKLE and _HAS_ATOMIC_GROUPS:
            self._expressions.append(_rows_of_rows)
        self._window, self._failures = _WINDOW[0], 0

    def read(self, position: int, after: int) -> int:
        """Read the runs that begin at a position; return the position after them.

        after: the opcode before it. Runs are looked for where a row can begin, and less and less often if
        there are none.
        """
        if after not in _BEFORE_ROWS or self._data[position] not in _BEGIN_ROWS:
            return position
        end = position
        while found := self._read_numbers(end) or self._read_rows(end):
            self._window = min(max(2 * (found - end), self._window // 2), _WINDOW[1])
            end = found
        self._failures = 0 if end > position else self._failures + 1
        self.next_try = end + min(1 << max(self._failures - _PATIENCE, 0), _LONGEST_WAIT)
        return end

    def _read_numbers(self, position: int) -> int:
        """Read numbers of one kind in a row; return the position after them, 0 if there are few."""
        opcode = self._data[position : position + 1]
        if opcode not in _NUMBERS:
            return 0
        size, code = _NUMBERS[opcode]
        opcodes = self._data[position : position + size * _MOST_NUMBERS : size]
        count = len(opcodes) - len(opcodes.lstrip(opcode))
        if count < _FEWEST_NUMBERS or position + size * count > len(self._data):
            return 0
        self._stack += struct.unpack_from(code[0] + ("x" + code[1]) * count, self._data, position)
        return position + size * count

    def _read_rows(self, position: int) -> int:
        window = max(self._window >> max(self._failures - _PATIENCE, 0), _WINDOW[0])
        for expression in self._expressions:
            found = expression().match(self._data, position, position + window)
            end = found.end() if found else position
            if end - position >= _WORTHWHILE and self._build(self._data[position:end]):
                return end
        return 0

    def _build(self, run: bytes) -> bool:
        """Put the values of a run onto the stack; return whether that was possible."""
        if ARRAY_TYPE.encode() in run:
            return False
        self._budget.take_plain(_CONTAINER, len(run) - len(run.translate(None, _CONTAINERS)))
        if self._memo or b"\x94" in run:
            return self._build_with_memo(run)
        try:
            self._stack += _Reader(b"(" + run + b"l.", ()).load()
        except Exception:
            return False
        return True

    def _build_with_memo(self, run: bytes) -> bool:
        not_text = _NotText()
        given: list[Any] = [*self._memo[:_REFERABLE], not_text]
        referred = {found[1] for found in _REFERENCE.findall(run)}  # and perhaps more: it may be in a text
        texts = [n for n in referred if n < len(given) and _is_short_text(given[n])]
        # Fill what the run can refer to, so that what it adds itself comes after that.
        head = b"M" + (len(given) - 1).to_bytes(2, "little") + b"Q" + b"\x94" * _REFERABLE + b"0"
        head += b"".join(b"K%cQq%c0" % (n, n) for n in texts)
        reader = _Reader(head + b"(" + run + b"l.", given)
        try:
            values = reader.load()
        except Exception:
            return False
        added = list(reader.memo.copy().values())[_REFERABLE:]
        remaining = weakref.ref(not_text)
        del reader, given, not_text
        if remaining() is not None:
            return False  # one of the values refers to something other than a text
        self._stack += values
        self._memo += added
        return True
