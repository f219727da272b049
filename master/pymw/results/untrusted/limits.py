"""Limits what a stranger's pickle may cost: memory, time, depth and the length of texts that are shown."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from pymw_worker.dictionaries import DICTS

from pymw.errors import UntrustedResult


@dataclass(frozen=True)
class Limits:
    """The most that one pickle may hold and cost.

    A limit with a rate, such as `memory` with `memory_per_byte`, grows by that for each byte of the pickle,
    or for each key.

    Attributes:
        bytes: The size of the pickle.
        memory: The bytes that reading may take, besides the pickle itself.
        depth: How deeply containers may nest. Hashing a tuple recurses in C, which nothing else bounds.
        integer: The bytes of an integer.
        digits: The digits of a decimal number, which takes quadratic time to read.
        work: The bytes that may be copied, hashed or compared. An object from the memo costs the sender two
            bytes for each use, however large it is.
        hashing: The seconds of processor time for putting keys whose hashes the sender can choose into
            dictionaries and sets. An honest key takes a tenth of a microsecond.
        text: The characters that all exceptions together may show.
    """

    bytes: int = 1 << 30
    memory: int = 1 << 30
    memory_per_byte: int = 40
    depth: int = 1000
    integer: int = 1 << 24
    digits: int = 4300
    work: int = 1 << 20
    work_per_byte: int = 16
    hashing: float = 2.0
    hashing_per_key: float = 2e-5
    text: int = 1 << 24
    text_per_byte: int = 32


LIMITS = Limits()

OBJECT = 8  # bytes of a place in a container; what it costs to copy one, compared to a byte in a string
# Numbers, texts and places on the stack, in the memo and in containers are not counted one by one: they take
# at most this many bytes of memory for each byte of the pickle.
_UNCOUNTED = 28
_ENTRY = 80  # bytes of memory for a place in a dictionary or set, while it grows


class Budget:
    """What is left of the limits for one pickle. `objects` counts the calls of `take`."""

    def __init__(self, size: int, limits: Limits) -> None:
        if size > limits.bytes:
            raise too_much(f"{size} bytes; at most {limits.bytes} are read")
        self.limits = limits
        self.memory = limits.memory + (limits.memory_per_byte - _UNCOUNTED) * size
        self.objects = 0
        self.work = limits.work + limits.work_per_byte * size
        self.seconds = limits.hashing
        self.text = limits.text + limits.text_per_byte * size

    def take(self, memory: int) -> None:
        """Count bytes of memory that an object takes. Raises UntrustedResult if there are too many."""
        self.objects += 1
        self.memory -= memory
        if self.memory < 0:
            raise too_much("objects that need more memory than may be used for it")

    def take_entries(self, count: int) -> None:
        """Count entries of a dictionary or set. Raises UntrustedResult if there are too many."""
        self.memory -= _ENTRY * count
        if self.memory < 0:
            self.take(0)

    def spend(self, amount: int) -> None:
        """Count bytes that are copied, hashed or compared. Raises UntrustedResult if there are too many."""
        self.work -= amount
        if self.work < 0:
            raise too_much("objects that are used so often that reading them would take forever")

    def show(self, length: int) -> None:
        """Count characters of exceptions' texts. Raises UntrustedResult if there are too many."""
        self.text -= length
        if self.text < 0:
            raise too_much("exceptions whose text would have no end")

    def check_integer(self, size: int) -> None:
        """Raise UntrustedResult if an integer of this many bytes is too long."""
        if size > self.limits.integer:
            raise too_much(f"an integer of {size} bytes; at most {self.limits.integer} are read")

    def check_digits(self, count: int) -> None:
        """Raise UntrustedResult if a number in decimal is too long."""
        if count > self.limits.digits:
            raise too_much(f"a number of {count} decimal digits; at most {self.limits.digits} are read")


def too_much(what: str) -> UntrustedResult:
    """Make the error for a pickle that goes beyond a limit."""
    return UntrustedResult(f"the result has {what}")


_SIZED = (list, tuple, *DICTS, set, frozenset)


def size_of(value: Any) -> int:
    """Estimate what it costs to copy, hash or compare a value without its contents, in bytes."""
    kind = type(value)
    if kind is int:
        return OBJECT + int(value.bit_length()) // 8
    if kind in (str, bytes, bytearray):
        return OBJECT + len(value)
    if kind in _SIZED:
        return OBJECT + OBJECT * len(value)
    return OBJECT
