"""Reads pickles that take as much memory as they can, each with no more than the docs say.

Run as a program it prints a line for each pickle that needed more. Each repeats one opcode, or one call
with its name and arguments from the memo, so that an object costs the sender a few bytes.
"""

from __future__ import annotations

import collections
import datetime
import decimal
import fractions
import os
import pathlib
import pickle
import random
import resource
import sys
import traceback
import types
import uuid
import zoneinfo
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd
from pymw.errors import UntrustedResult
from pymw.results import untrusted
from pymw.results.untrusted import exceptions
from pymw.results.untrusted.limits import Limits
from pymw_worker.pickling import values

from tests.master.untrusted.values import ALLOW, INSTANCES, RECORDS
from tests.support.soak import SOAKING, rounds

LIMITS = Limits(memory=1 << 22)
SIZE = 50_000  # bytes of a pickle
ROOM = 4_000_000  # for what Python's and the system's allocators keep

_TEXT = b"X\x02\x00\x00\x00ab"
# What leaves one value on the stack, by the opcode that it shows.
UNITS: dict[bytes, list[bytes]] = {
    b"(": [b"(t"],
    b"0": [b"NN0"],
    b"1": [b"N(N1"],
    b"2": [b"2"],
    b"N": [b"N"],
    b"\x88": [b"\x88"],
    b"\x89": [b"\x89"],
    b"K": [b"K\x01"],
    b"M": [b"M\xe8\x03"],
    b"J": [b"J\xff\xff\xff\x7f"],
    b"\x8a": [b"\x8a\x01\x80", b"\x8a\x08" + b"\x7f" * 8],
    b"\x8b": [b"\x8b\x02\x00\x00\x00\x00\x7f"],
    b"G": [b"G" + b"\x01" * 8],
    b"\x8c": [b"\x8c\x02ab", b"\x8c\x02\xc4\x80", b"\x8c\x05a\xf0\x9f\x98\x80"],
    b"X": [_TEXT],
    b"\x8d": [b"\x8d" + b"\x02" + bytes(7) + b"ab"],
    b"C": [b"C\x02ab"],
    b"B": [b"B\x02\x00\x00\x00ab"],
    b"\x8e": [b"\x8e" + b"\x02" + bytes(7) + b"ab"],
    b"\x96": [b"\x96" + bytes(8)],
    b"U": [b"U\x02ab", b"U\x02\xff\xff"],
    b"T": [b"T\x02\x00\x00\x00ab"],
    b"I": [b"I999\n"],
    b"L": [b"L999L\n"],
    b"F": [b"F1\n", b"F.1\n"],
    b"S": [b"S'ab'\n"],
    b"V": [b"V\xe4\xe4\n"],
    b")": [b")"],
    b"t": [b"(t", b"(NNNNt"],
    b"\x85": [b"N\x85"],
    b"\x86": [b"NN\x86"],
    b"\x87": [b"NNN\x87"],
    b"]": [b"]"],
    b"l": [b"(l", b"(Nl"],
    b"a": [b"]Na", b"]NaNaNaNaNa"],
    b"e": [b"](Ne", b"](NNNNNe"],
    b"}": [b"}"],
    b"d": [b"(d", b"(NNd"],
    b"s": [b"}NNs", b"}K\x01NsK\x02NsK\x03NsK\x04NsK\x05NsK\x06Ns"],
    b"u": [b"}(NNu", b"}(K\x01NK\x02NK\x03NK\x04NK\x05NK\x06Nu"],
    b"\x8f": [b"\x8f"],
    b"\x90": [b"\x8f(N\x90", b"\x8f(K\x01K\x02K\x03K\x04K\x05\x90"],
    b"\x91": [b"(\x91", b"(K\x01K\x02K\x03K\x04K\x05\x91"],
    b"c": [b"cx\ny\n0N"],
    b"\x93": [b"U\x01xU\x01y\x930N"],
    b"q": [b"Nq\x00"],
    b"\x94": [b"N\x94"],
    b"h": [b"h\x00"],
    b"j": [b"j\x00\x00\x00\x00"],
    b"g": [b"g0\n"],
}
# Opcodes of the pickles below, and of no cost: calls, the memo's with a number each time, frames.
IN_OTHERS = b"Rio\x81\x92bpr.\x80\x95"


class Table(pd.DataFrame):
    """A user's own table class."""


class Restored:
    """A class whose instances workers write as their attributes."""

    def __init__(self) -> None:
        self.x = 1

    def __setstate__(self, state: dict[str, Any]) -> None:
        self.__dict__.update(state)


class Test(collections.namedtuple("Fields", "a b")):
    """A tuple that has more than its fields, as those of scipy.stats have."""


OWN = [Table, Restored, Test]

WITH_UNIT = pd.Series([1])
WITH_UNIT.unit = "mm"
VALUES: list[Any] = [
    *(set(), frozenset(), collections.Counter(), collections.deque(), collections.deque(range(100))),
    *(decimal.Decimal("1.5"), fractions.Fraction(1, 3), 1j, range(1000, 2000), slice(1000, 2000)),
    datetime.date(2020, 1, 1).isocalendar(),
    *(
        b"",
        bytearray(b"x" * 100),
        collections.OrderedDict(),
        collections.defaultdict(),
        collections.defaultdict(list),
    ),
    *(
        datetime.date(2020, 1, 1),
        datetime.datetime(2020, 1, 1),
        datetime.time(1),
        datetime.timedelta(1, 2, 3),
    ),
    *(datetime.UTC, zoneinfo.ZoneInfo("UTC"), types.SimpleNamespace(a=1), uuid.UUID(int=1)),
    *(
        pathlib.PurePosixPath("a/" * 200),
        pathlib.PurePosixPath("ab/" * 200),
        pathlib.PureWindowsPath("a/" * 99),
    ),
    *(np.float64(1), np.ones(1), np.ones((1,) * 32), np.dtype([("a", "f8"), ("b", "U3")])),
    *(np.dtype(("f8", (2,))), np.array([None, 1]), np.ones(1, [("a", "f8"), ("b", "U3")])),
    *(np.ma.array([1, 2], mask=[0, 1]), np.str_("abc"), np.array([(1, 2)], "i4,i4")[0]),
    *(pd.DataFrame({"a": [1], "b": ["x"]}), pd.Series([1]), pd.Index([1]), pd.RangeIndex(3), pd.NaT, pd.NA),
    *(
        pd.Timestamp("2020"),
        pd.Timestamp("2020", tz="Europe/Paris"),
        pd.Timedelta("1s"),
        pd.Categorical(["a"]),
    ),
    *(pd.MultiIndex.from_product([[1], [2]]), pd.date_range("2020", periods=2), pd.Series(["a", None])),
    *(ValueError("x"), OSError(2, "no", "file"), *INSTANCES[:-1], *RECORDS[:-3]),
    *(Table({"a": [1]}), Restored(), WITH_UNIT),
    *([np.dtypes.StringDType()] if hasattr(np.dtypes, "StringDType") else []),
]


def whole(unit: bytes, head: bytes = b"") -> bytes:
    """The pickle of a list that has a value as often as it can."""
    return b"\x80\x03" + head + b"(N" + unit * (SIZE // len(unit)) + b"l."


def calls(value: Any) -> Iterator[bytes]:
    """Pickles of a list of such values, whose names and parts come from the memo."""
    for data in (values.dumps(value), pickle.dumps(value, 2)):
        body = data[2:-1]
        if not body.startswith(b"c"):
            continue
        _, _, name_and_rest = body.partition(b"\n")
        after = len(body) - len(name_and_rest.partition(b"\n")[2])
        name, rest = body[:after], body[after:]
        last = rest[-1:]
        if last == b"R":
            yield whole(b"j\0\1\0\0j\1\1\0\0R", name + b"r\0\1\0\0" + b"0" + rest[:-1] + b"r\1\1\0\0" + b"0")
        if last != b"R" or SOAKING:  # with its parts each time, an object costs the sender more
            yield whole(body)


def call(name: bytes, *args: Any) -> bytes:
    """The pickle of a list of what one call returns."""
    parts = pickle.dumps(args, 3)[2:-1]
    return whole(b"j\0\1\0\0j\1\1\0\0R", b"c" + name + b"\nr\0\1\0\x000" + parts + b"r\1\1\0\x000")


def others() -> Iterator[tuple[str, bytes]]:
    """Calls that no value above is written with: arrays as protocol 5 has them, modules, keywords."""
    yield (
        "arrays from buffers",
        call(b"numpy.core.numeric\n_frombuffer", bytes(8), np.dtype("f8"), (1,), "C"),
    )
    yield "modules", call(b"pymw_worker.instances\nimport_module", "scipy._lib.array_api_compat.numpy")
    yield "sentinels", call(b"pymw_worker.forms\nfind_sentinel", "dataclasses", "MISSING")
    yield "keyword arguments", call(b"pymw_worker.instances\nnew", Test, (1, 2), {"more": 1})


def everything() -> Iterator[tuple[str, bytes]]:
    """All pickles, by what they show."""
    for opcode, units in UNITS.items():
        for unit in units:
            yield f"opcode {opcode!r} in {unit!r}", whole(unit, b"Nq\x000")
    for opcode, number in ((b"r", lambda n: n.to_bytes(4, "little")), (b"p", lambda n: b"%d\n" % n)):
        puts = b"".join(opcode + number(7 * n + 9) for n in range(SIZE // 6))
        yield f"opcode {opcode!r}", b"N" + puts + b"."
    for value in VALUES:
        for data in calls(value):
            yield f"{type(value).__module__}.{type(value).__name__} {data[-12:-2]!r}", data
    yield from others()
    by_size = {(cls.__basicsize__, cls.__base__): key for key, cls in exceptions.STANDARD.items()}
    for module, name in by_size.values():  # all of one size are built alike
        yield name, whole(b"h\0)R", f"c{module}\n{name}\n".encode() + b"q\x000")
    for name, entry in (("dict", b"N"), ("set", b"")):
        numbers = b"".join(b"J" + (1000 * n).to_bytes(4, "little") + entry for n in range(SIZE // 6))
        yield f"a large {name}", (b"}(" + numbers + b"u." if entry else b"\x8f(" + numbers + b"\x90.")
    yield (
        "a text with one wide character",
        b"X" + SIZE.to_bytes(4, "little") + b"\xf0\x9f\x98\x80".ljust(SIZE) + b".",
    )
    chance = random.Random(1)
    units = [unit for some in UNITS.values() for unit in some]
    for number in range(rounds(5, 40)):
        yield (
            f"mixture {number}",
            whole(b"".join(chance.choices(units, k=chance.randrange(2, 9))), b"Nq\x000"),
        )


def used() -> int:
    """The bytes of address space that this process has."""
    return int(Path("/proc/self/statm").read_text(encoding="ascii").split()[0]) * resource.getpagesize()


def read_with(data: bytes) -> str:
    """Read a pickle with no more memory than it may take; return what went wrong."""
    read = untrusted.reader([*ALLOW, *OWN], LIMITS)
    allowed = LIMITS.memory + LIMITS.memory_per_byte * len(data)
    most = used() + allowed + ROOM
    resource.setrlimit(resource.RLIMIT_AS, (most, most))
    try:
        read(data)
    except UntrustedResult as error:
        return str(error) if "Memory" in str(error) else ""
    except BaseException:
        return traceback.format_exc()
    return ""


def main() -> None:
    """Read each pickle in a separate process, and print the failures."""
    read = untrusted.reader([*ALLOW, *OWN], LIMITS)
    for value in VALUES:  # imports what it needs
        read(values.dumps([value]))
    for name, data in everything():
        print(name, file=sys.stderr, flush=True)  # the last one is what killed it
        child = os.fork()
        if not child:
            wrong = read_with(data)
            print(f"{name}: {wrong}" if wrong else "", end="\n" if wrong else "", flush=True)
            os._exit(0)
        if status := os.waitpid(child, 0)[1]:
            print(f"{name}: ended with {status}", flush=True)


if __name__ == "__main__":
    main()
