"""Small dictionaries are read exactly as without their shortcut, and no code of a class runs."""

from __future__ import annotations

import enum
import pickletools
import random
from dataclasses import dataclass
from typing import Any, NamedTuple

import pytest
from pymw import UntrustedResult
from pymw.results import untrusted_reader
from pymw.results.untrusted import hashing
from pymw_worker.pickling import values

from tests.support.soak import rounds

read = untrusted_reader()

ran = []  # what strangers have made run


class Colour(enum.Enum):
    RED = 1


class Pair(NamedTuple):
    x: Any
    y: Any


@dataclass
class Point:
    x: Any
    y: Any = None

    def __post_init__(self) -> None:
        ran.append(self)


@dataclass(slots=True)
class Slots(Point):
    pass


@dataclass(slots=True)
class Slim:
    x: Any
    y: Any


@dataclass(frozen=True, slots=True)
class Frozen:
    x: Any
    y: Any


@dataclass
class Guarded:
    x: Any

    @property
    def y(self) -> Any:
        return self.x

    @y.setter
    def y(self, value: Any) -> None:
        ran.append(value)


CLASSES = (Colour, Pair, Point, Slots, Slim, Frozen, Guarded)
X, Y = b"X\x01\x00\x00\x00x", b"X\x01\x00\x00\x00y"


def parts_of(cls: type) -> list[bytes]:
    """Valid and invalid parts of a class in a pickle."""
    name = f"c{cls.__module__}\n{cls.__qualname__}\n".encode()
    both = X + b"K\x01" + Y + b"K\x02"
    states = [
        b"}(%bu" % both,
        b"}(%bK\x01u" % X,
        b"N}(%bu\x86" % both,
        b"](K\x01K\x02e",
        b"}(%b%bu" % (both, both),
        b"](K\x01K\x02K\x03e",
    ]
    made = [name + b")\x81" + state + b"b" for state in states]
    calls = [b")R", b")\x81", b"K\x01\x85R", b"K\x01K\x02\x86R", b"K\x01K\x02\x86\x81", b""]
    return [*made, *made[:2], *(name + call for call in calls)]


PIECES = [
    *(
        b"K\x01",
        b"M\x01\x01",
        b"G" + bytes(8),
        b"N",
        b")",
        b"X\x01\x00\x00\x00x",
        b"\x8c\x01y\x94",
        b"C\x01z",
    ),
    *(b"K\x01K\x02\x86", b"K\x01K\x02\x86\x94", b"NNN\x87\x94", b"(NNNNt\x94", b"]", b"]\x94", b"}\x94"),
    *(b"](K\x01K\x02e", b"]\x94K\x01a", b"}(X\x01\x00\x00\x00xNu", b"}\x94(\x8c\x01y\x94h\x00u", b"h\x00"),
    *(b"h\x01", b"h\x02", b"}(h\x00Nh\x01Nu", b"h\x01h\x01\x86\x94", b"(", b"e", b"u", b"\x86", b"t", b"l"),
]


INSTANCES = [piece for cls in CLASSES for piece in parts_of(cls)]


def outcome(data: bytes) -> str:
    """Return the value, and which mutable objects are identical."""
    try:
        return values.dumps(read(data)).hex()
    except UntrustedResult:
        return "refused"


def without_shortcuts(data: bytes) -> str:
    """Return the outcome if each opcode, instance and key gets all checks."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(hashing, "_FEW", -1)
        return outcome(data)


def tree(chance: random.Random, depth: int) -> Any:
    """Return instances and containers in each other."""
    if not depth:
        return chance.choice([1, 0.5, "x", None, Colour.RED])
    x, y = tree(chance, depth - 1), tree(chance, chance.randrange(depth))
    kind = chance.choice([Pair, Point, Slots, Slim, Frozen, None, None])
    return (
        kind(x, y) if kind else chance.choice([[x, y], {"x": x, "y": y}, {"x": x, 1: y}, {Frozen(1, 2): x}])
    )


@pytest.mark.parametrize("seed", range(rounds(1, 40)))
@pytest.mark.soak
def test_shortcuts_make_no_difference_in_trees_with_changed_bytes(seed: int) -> None:
    chance = random.Random(seed)
    for _ in range(12):
        value = tree(chance, 5)
        data = values.dumps(value)
        assert read(data) == value
        ran.clear()
        for _ in range(10):
            # At opcodes, where a change more often leaves a pickle that can be read.
            start, end = sorted(chance.choices([at for _, _, at in pickletools.genops(data)], k=2))
            piece = chance.choice([*PIECES, *INSTANCES, X, Y, b"b", data[start:end]])
            changed = data[:end] + piece + data[chance.choice([end, end + len(piece)]) :]
            assert outcome(changed) == without_shortcuts(changed)
        assert ran == []
