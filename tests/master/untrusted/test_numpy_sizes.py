"""The sizes, shapes and states in a pickle are checked before numpy gets them."""

from __future__ import annotations

import contextlib
import pickle
from typing import Any

import pytest
from pymw import UntrustedResult
from pymw.results import read_untrusted
from pymw.runs import json_values
from pymw_worker.pickling import values

np = pytest.importorskip("numpy")

MANY = 1 << 40
MANY_NUMBERS = 1_000_000  # their memory goes back to the system when it is freed


class Call:
    """Pickles as a call of a function, with a state if there is one."""

    def __init__(self, function: Any, *args: Any, state: Any = None) -> None:
        self.parts = (function, args, state) if state is not None else (function, args)

    def __reduce__(self) -> Any:
        return self.parts


def dtype(code: str, *state: Any) -> Call:
    return Call(np.dtype, code, False, True, state=(3, *state) if state else None)


def structure(inner: Any, size: int = 8, offset: int = 0, count: int = 1) -> Call:
    names = tuple(f"f{n}" for n in range(count))
    return dtype("V8", "|", None, names, dict.fromkeys(names, (inner, offset)), size, 1, 0)


def moment(count: Any) -> Call:
    return dtype("M8", "<", None, None, None, -1, -1, 0, (None, (b"s", count, 1, 1)))


def array(shape: Any, kind: Any, data: Any) -> Call:
    reconstruct, first, _ = np.zeros(1).__reduce__()
    return Call(reconstruct, *first, state=(1, shape, kind, False, data))


def nested(times: int, fields: int) -> Any:
    inner: Any = dtype("i1", "|", None, None, None, -1, -1, 0)
    for _ in range(times):
        inner = structure(inner, 1, 0, fields)
    return inner


SIZES = {
    "a text longer than numpy can count": dtype("U999999999", "<", None, None, None, 1 << 31, 1, 0),
    "a size that does not fit the fields": structure(np.dtype("f8"), 4),
    "a size below zero": structure(np.dtype("f8"), -8),
    "a size beyond all memory": structure(np.dtype("f8"), MANY),
    "an offset below zero": structure(np.dtype("f8"), 8, -4),
    "an offset beyond the end": structure(np.dtype("f8"), 8, MANY),
    "a shape in a dtype that overflows": dtype(
        "V8", "|", (np.dtype("f8"), (MANY, MANY)), None, None, 8, 1, 0
    ),
    "a shape in a dtype without a size": dtype("V8", "|", (np.dtype("V0"), (1 << 30,)), None, None, 0, 1, 0),
    "structures in each other": nested(100, 1),
    "fields that are there again and again": nested(20, 2),
    "moments of no seconds": moment(0),
    "moments below zero": moment(-5),
    "moments of more seconds than numpy can count": moment(1 << 40),
    "characters beyond Unicode": array((1,), np.dtype("<U1"), b"\xff\xff\xff\x7f"),
    "characters beyond Unicode in a field": array((1,), np.dtype([("a", "<U1")]), b"\0\0\x11\0"),
    "characters beyond Unicode in another order": array((1,), np.dtype(">U1"), b"\0\x11\0\0"),
    "a truth value of 7": array((1,), np.dtype("?"), b"\x07"),
    "rows without columns": array((MANY, 0), np.dtype("f8"), b""),
    "a dimension below zero": array((-1, -8), np.dtype("b"), b"12345678"),
    "a shape that is not a tuple": array([8], np.dtype("b"), b"12345678"),
    "a hundred dimensions": array((1,) * 100, np.dtype("b"), b"1"),
}


@pytest.mark.parametrize("name", SIZES)
def test_impossible_sizes_and_shapes_are_refused(name: str) -> None:
    data = pickle.dumps([SIZES[name]])
    with pytest.raises(UntrustedResult):
        read_untrusted(data)
    with contextlib.suppress(UntrustedResult, json_values.NotPlain, TypeError, ValueError):
        json_values.Writer().json(json_values.load(data))


@pytest.mark.parametrize("text", ["<M8[0s]", "<U999999999", "<U1[s]", "<M8[4294967296s]"])
def test_workers_descriptions_are_checked_as_well(text: str) -> None:
    data = values.dumps(np.dtype("f8")).replace(
        b"X\x03\x00\x00\x00<f8", b"X%c\0\0\0%s" % (len(text), text.encode())
    )
    assert text.encode() in data
    with pytest.raises(UntrustedResult):
        read_untrusted(data)


def test_an_array_that_others_use_cannot_be_changed() -> None:
    """numpy's __setstate__ would free memory that the masked array still uses."""
    first, second = (pickle.dumps(np.full(count, 1.5), 3)[2:-1] for count in (MANY_NUMBERS, 3))
    state = second[second.index(b"R") + 3 : -1]
    data = b"\x80\x03" + first + b"r\0\1\0\0"
    data += b"0cpymw_worker.arrays\nmasked\n(j\0\1\0\0NG" + bytes(8) + b"tR"
    data += b"j\0\1\0\0" + state + b"b\x86."
    with pytest.raises(UntrustedResult, match="among its own parts"):
        read_untrusted(data)


def test_each_byte_of_an_array_comes_from_its_pickle_or_is_zero() -> None:
    padded = np.dtype({"names": ["a"], "formats": ["i2"], "offsets": [3], "itemsize": 4096})
    sent = np.frombuffer(bytes(range(256)) * 160, padded)
    for _ in range(20):
        np.full(40960, 171, "u1")  # leaves something in the memory that the next array gets
        for data in (pickle.dumps(sent, 2), pickle.dumps(sent, 5)):
            found = read_untrusted(data)
            assert found.reshape(-1).view("u1").tobytes() == sent.tobytes()
        assert set(read_untrusted(values.dumps(sent)).view("u1").tobytes()) <= {0, *range(256)} - {171}
    for shape in ((3, 0), (0, 3)):
        assert read_untrusted(values.dumps(np.zeros(shape))).shape == shape


def test_valid_structures_come_back() -> None:
    kinds = [
        [("a", "f8"), ("b", [("c", "i4", (2, 3)), ("d", "U3")])],
        [(("a title", "n"), "M8[25s]"), ("x", "?")],
        {"names": ["a"], "formats": ["i2"], "offsets": [3], "itemsize": 9},
    ]
    for kind in kinds:
        sent = np.ones(4, np.dtype(kind))
        for data in (values.dumps(sent), *(pickle.dumps(sent, protocol) for protocol in range(6))):
            found = read_untrusted(data)
            assert found.dtype == sent.dtype
            assert repr(found.tolist()) == repr(sent.tolist())
