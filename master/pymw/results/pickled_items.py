"""Cuts the pickle of a job's values into a pickle for each, without building any of them.

The values of a job are one pickle, because a project compares them. A reader refuses that as a whole.
"""

from __future__ import annotations

import pickle
import pickletools
from bisect import bisect_right
from itertools import pairwise

_HEADS = (pickle.PROTO + b"\x02", pickle.PROTO + b"\x03")  # of workers; later protocols have frames
_MOST_ENTRIES = 1_000_000  # on the stack, and in the list: each costs a stranger only one byte


def of_first_list(data: bytes) -> bytes | None:
    """Return a pickle in whose first list each item is replaced by the bytes of its own pickle.

    Returns None if the pickle is damaged, or if its items share an object.
    """
    head = data[:2]
    if head not in _HEADS:
        return None
    try:
        spans = _spans(data)
    except (ValueError, LookupError, Warning):  # a string with a wrong escape warns, which may be an error
        return None
    changed, copied = bytearray(), 0
    for start, end in spans:
        own = head + data[start:end] + pickle.STOP
        changed += data[copied:start]
        changed += pickle.BINBYTES + len(own).to_bytes(4, "little") + own
        copied = end
    return bytes(changed) + data[copied:]


def _spans(data: bytes) -> list[tuple[int, int]]:
    """Return where each item of the first list begins and ends. Raises ValueError, LookupError."""
    stack = _Stack()
    spans: list[tuple[int, int]] = []
    first_list = None
    memo: dict[object, int] = {}  # the offset at which each entry is stored
    last_uses: dict[int, int] = {}  # by that offset
    for opcode, argument, offset in pickletools.genops(data):
        assert offset is not None
        operands = stack.apply(opcode, offset)
        if opcode.name == "EMPTY_LIST" and first_list is None:
            first_list = offset
        elif opcode.name in ("APPEND", "APPENDS") and operands[0] == first_list:
            items = operands[1:] if opcode.name == "APPEND" else operands[2:]  # after the list and a mark
            spans += pairwise([*items, offset])
        elif opcode.name.endswith("PUT"):
            memo[argument] = offset
        elif opcode.name.endswith("GET"):
            last_uses[memo[argument]] = offset
        if max(len(stack.starts), len(spans), len(memo)) > _MOST_ENTRIES:
            raise ValueError("the pickle has too many objects")
    starts = [start for start, _ in spans]
    if any(bisect_right(starts, stored) != bisect_right(starts, used) for stored, used in last_uses.items()):
        raise ValueError("an item refers to an object outside of it")
    return spans


class _Stack:
    """The stack of an unpickler. For each object and mark, `starts` has the offset of its first opcode."""

    def __init__(self) -> None:
        self.starts: list[int] = []
        self._marks: list[int] = []  # indices of `starts`

    def apply(self, opcode: pickletools.OpcodeInfo, offset: int) -> list[int]:
        """Replace an opcode's operands by its result, and return them. Raises ValueError, LookupError."""
        if pickletools.markobject in opcode.stack_before:
            lowest = self._marks.pop() - opcode.stack_before.index(pickletools.markobject)
        else:
            lowest = len(self.starts) - len(opcode.stack_before)
        last_mark = self._marks[-1] if self._marks else -1
        if lowest <= last_mark or opcode.name == "DUP":  # after that opcode, items could overlap
            raise ValueError("no worker writes this pickle")
        operands = self.starts[lowest:]
        del self.starts[lowest:]
        if opcode.name == "MARK":
            self._marks.append(lowest)
        if opcode.stack_after:
            self.starts.append(operands[0] if operands else offset)
        return operands
