"""The opcodes for plain data: numbers, text, bytes, containers, the stack and the memo.

Each method gets the position after its opcode and returns that of the next one. A slice beyond the end is
short and does no harm: then the next opcode, which every pickle needs, is missing.
"""

from __future__ import annotations

import codecs
import struct
from collections import deque
from collections.abc import Callable, Iterable
from typing import Any

from pymw.errors import UntrustedResult
from pymw.results.untrusted.hashing import Hashing
from pymw.results.untrusted.limits import Budget, too_much
from pymw.results.untrusted.placeholders import PLACEHOLDERS, refusal, to_tuple, to_value

_NEWEST = 5  # protocol
_SIZE4, _SIZE8 = (struct.Struct(code).unpack_from for code in ("<I", "<Q"))
_MAX_INDEX = 20  # digits of an index into the memo
# Bytes of memory that each takes, with its entry in the tables that check it.
_TUPLE, _LIST, _MAPPING, _SET = 160, 160, 400, 400
_DISTANT_ENTRY = 150  # bytes of memory for an entry of the memo that does not follow the one before

Handler = Callable[[Any, int], int]


def _constant(value: Any) -> Handler:
    """Make the method for an opcode that stands for a value."""

    def push(self: BasicOpcodes, position: int) -> int:
        self._stack.append(value)
        return position

    return push


def _fixed(code: str) -> Handler:
    """Return the method for an opcode that is followed by a number in this format of `struct`."""
    unpack, width = struct.Struct(code).unpack_from, struct.calcsize(code)

    def push(self: BasicOpcodes, position: int) -> int:
        self._stack.append(unpack(self._data, position)[0])
        return position + width

    return push


def _sized(code: str, convert: Callable[[Any, memoryview], Any] | None = None) -> Handler:
    """Make the method for an opcode that a size and bytes follow. They are text unless there is `convert`."""
    unpack, width = struct.Struct(code).unpack_from, struct.calcsize(code)

    def push(self: BasicOpcodes, position: int) -> int:
        start = position + width
        end: int = start + unpack(self._data, position)[0]
        part = self._view[start:end]
        self._stack.append(convert(self, part) if convert else str(part, "utf-8", "surrogatepass"))
        return end

    return push


class BasicOpcodes:
    """The stack and memo for one pickle, with a method for each opcode of plain data."""

    def __init__(self, data: bytes, budget: Budget, hashing: Hashing) -> None:
        self._data = data
        self._view = memoryview(data)
        self._budget = budget
        self._hashing = hashing
        self._has_names = False  # whether there may be placeholders on the stack
        self._stack: list[Any] = []
        self._marks: list[int] = []
        self._memo: list[Any] = []  # the entries 0, 1, 2, ... as most pickles have them
        self._distant_memo: dict[int, Any] = {}  # all others
        self._frame_end = 0

    # The stack, and what holds the pickle together.

    def stop(self, position: int) -> int:
        if position != len(self._data):
            raise UntrustedResult("the result is damaged: it continues after its end")
        return -1

    def mark(self, position: int) -> int:
        self._marks.append(len(self._stack))
        if len(self._marks) > self._budget.limits.depth:
            raise too_much(f"more than {self._budget.limits.depth} open containers")
        return position

    def pop(self, position: int) -> int:
        if self._marks and self._marks[-1] == len(self._stack):
            self._marks.pop()
        else:
            self._stack.pop()
        return position

    def pop_mark(self, position: int) -> int:
        del self._stack[self._marks.pop() :]
        return position

    def duplicate(self, position: int) -> int:
        self._stack.append(self._stack[-1])
        return position

    def protocol(self, position: int) -> int:
        if self._data[position] > _NEWEST:
            raise UntrustedResult(f"the result is a pickle of the unknown protocol {self._data[position]}")
        return position + 1

    def frame(self, position: int) -> int:
        start = position + 8
        (size,) = _SIZE8(self._data, position)
        if start <= self._frame_end or start + size > len(self._data):
            raise UntrustedResult("the result is damaged: one of its frames has a wrong size")
        self._frame_end = start + size
        return start

    # Numbers, text and bytes.

    def _long(self, part: memoryview) -> int:
        self._budget.check_integer(len(part))
        return int.from_bytes(part, "little", signed=True)

    def _bytes(self, part: memoryview) -> bytes:
        return bytes(part)

    def _bytearray(self, part: memoryview) -> bytearray:
        self._budget.take(80)
        return bytearray(part)

    def _string(self, part: memoryview) -> str | bytes:
        return self._from_python_2(bytes(part))

    none, true, false, empty_tuple = map(_constant, (None, True, False, ()))
    int1, int2, int4, float8 = map(_fixed, ("B", "<H", "<i", ">d"))
    text1, text4, text8 = _sized("B"), _sized("<I"), _sized("<Q")
    bytes1, bytes4, bytes8 = _sized("B", _bytes), _sized("<I", _bytes), _sized("<Q", _bytes)
    long1, long4 = _sized("B", _long), _sized("<I", _long)
    string1, string4 = _sized("B", _string), _sized("<I", _string)
    bytearray8 = _sized("<Q", _bytearray)

    def _from_python_2(self, string: bytes) -> str | bytes:
        """Read a str of Python 2: text if it is ASCII, else bytes, as its encoding is unknown."""
        return string.decode("ascii") if string.isascii() else string

    # The same in lines, as protocol 0 has them.

    def _line(self, position: int) -> tuple[bytes, int]:
        end = self._data.index(b"\n", position)
        return self._data[position:end], end + 1

    def _number(self, line: bytes) -> str:
        self._budget.check_digits(len(line))
        return line.decode("ascii").replace("_", "?")  # Python would allow underscores

    def int_line(self, position: int) -> int:
        line, position = self._line(position)
        truth = {b"00": False, b"01": True}.get(line)
        self._stack.append(int(self._number(line)) if truth is None else truth)
        return position

    def long_line(self, position: int) -> int:
        line, position = self._line(position)
        self._stack.append(int(self._number(line.removesuffix(b"L"))))
        return position

    def float_line(self, position: int) -> int:
        line, position = self._line(position)
        self._stack.append(float(self._number(line)))
        return position

    def string_line(self, position: int) -> int:
        line, position = self._line(position)
        if len(line) < 2 or line[:1] != line[-1:] or line[:1] not in (b"'", b'"'):
            raise UntrustedResult("the result is damaged: a string in it has no quotation marks")
        self._stack.append(self._from_python_2(codecs.escape_decode(line[1:-1])[0]))
        return position

    def text_line(self, position: int) -> int:
        line, position = self._line(position)
        self._stack.append(str(line, "raw-unicode-escape"))
        return position

    # From entries of the stack to values.

    def _to_value(self, item: Any) -> Any:
        return to_value(item)

    def _to_tuple(self, items: Iterable[Any]) -> tuple[Any, ...]:
        return to_tuple(items)

    def _marked(self) -> list[Any]:
        """Pop the entries above the last mark."""
        start = self._marks.pop()
        items = self._stack[start:]
        del self._stack[start:]
        return items

    def _items(self) -> list[Any]:
        """Pop the entries above the last mark, and turn placeholders among them into values."""
        items = self._marked()
        if self._has_names and not PLACEHOLDERS.isdisjoint(map(type, items)):
            return [self._to_value(item) for item in items]
        return items

    # Containers.

    def _push_tuple(self, items: list[Any], position: int) -> int:
        self._budget.take(_TUPLE)
        if self._has_names and not PLACEHOLDERS.isdisjoint(map(type, items)):
            self._stack.append(self._to_tuple(items))
        else:
            self._stack.append(tuple(items))
        return position

    def empty_list(self, position: int) -> int:
        self._budget.take(_LIST)
        self._stack.append([])
        return position

    def empty_dict(self, position: int) -> int:
        self._budget.take(_MAPPING)
        self._stack.append({})
        return position

    def empty_set(self, position: int) -> int:
        self._budget.take(_SET)
        self._stack.append(set())
        return position

    def tuple_of_marked(self, position: int) -> int:
        return self._push_tuple(self._marked(), position)

    def tuple1(self, position: int) -> int:
        return self._push_tuple([self._stack.pop()], position)

    def tuple2(self, position: int) -> int:
        last = self._stack.pop()
        return self._push_tuple([self._stack.pop(), last], position)

    def tuple3(self, position: int) -> int:
        last, middle = self._stack.pop(), self._stack.pop()
        return self._push_tuple([self._stack.pop(), middle, last], position)

    def list_of_marked(self, position: int) -> int:
        self._budget.take(_LIST)
        self._stack.append(self._items())
        return position

    def dict_of_marked(self, position: int) -> int:
        self._budget.take(_MAPPING)
        dictionary: dict[Any, Any] = {}
        self._hashing.fill_dict(dictionary, self._items())
        self._stack.append(dictionary)
        return position

    def frozenset_of_marked(self, position: int) -> int:
        self._budget.take(_SET)
        items: set[Any] = set()
        self._hashing.fill_set(items, self._items())
        self._stack.append(frozenset(items))
        return position

    def append(self, position: int) -> int:
        item = self._to_value(self._stack.pop())
        self._extend(self._stack[-1], [item])
        return position

    def appends(self, position: int) -> int:
        items = self._items()
        self._extend(self._stack[-1], items)
        return position

    def _extend(self, target: Any, items: list[Any]) -> None:
        if isinstance(target, list):
            list.extend(target, items)
        elif type(target) is deque:
            target.extend(items)
        else:
            raise refusal(f"{type(target).__name__}.extend")

    def set_item(self, position: int) -> int:
        value = self._to_value(self._stack.pop())
        key = self._to_value(self._stack.pop())
        self._fill(self._stack[-1], [key, value])
        return position

    def set_items(self, position: int) -> int:
        items = self._items()
        self._fill(self._stack[-1], items)
        return position

    def _fill(self, target: Any, items: list[Any]) -> None:
        """Put keys and values, which alternate, into a dictionary."""
        if not isinstance(target, dict):
            raise refusal(f"{type(target).__name__}.__setitem__")
        self._hashing.fill_dict(target, items)

    def add_items(self, position: int) -> int:
        items = self._items()
        self._add(self._stack[-1], items)
        return position

    def _add(self, target: Any, items: list[Any]) -> None:
        if not isinstance(target, set):
            raise refusal(f"{type(target).__name__}.update")
        self._hashing.fill_set(target, items)

    # The memo.

    def put1(self, position: int) -> int:
        return self._put(self._data[position], position + 1)

    def put4(self, position: int) -> int:
        return self._put(_SIZE4(self._data, position)[0], position + 4)

    def put_line(self, position: int) -> int:
        return self._put(*self._index(position))

    def memoize(self, position: int) -> int:
        if self._distant_memo:
            return self._put(len(self._memo) + len(self._distant_memo), position)
        self._memo.append(self._stack[-1])
        return position

    def _put(self, index: int, position: int) -> int:
        if index == len(self._memo):
            self._memo.append(self._stack[-1])
        elif index < len(self._memo):
            self._memo[index] = self._stack[-1]
        else:
            self._budget.take(_DISTANT_ENTRY)
            self._distant_memo[index] = self._stack[-1]
        return position

    def get1(self, position: int) -> int:
        return self._get(self._data[position], position + 1)

    def get4(self, position: int) -> int:
        return self._get(_SIZE4(self._data, position)[0], position + 4)

    def get_line(self, position: int) -> int:
        return self._get(*self._index(position))

    def _get(self, index: int, position: int) -> int:
        if index < len(self._memo):
            self._stack.append(self._memo[index])
        elif index in self._distant_memo:
            self._stack.append(self._distant_memo[index])
        else:
            raise UntrustedResult("the result is damaged: it refers to what it does not have")
        return position

    def _index(self, position: int) -> tuple[int, int]:
        line, position = self._line(position)
        if not line.isdigit() or len(line) > _MAX_INDEX:
            raise UntrustedResult("the result is damaged: it has no index where one belongs")
        return int(line), position
