"""Values of all kinds become JSON, and reading them runs nothing of what they name."""

from __future__ import annotations

import collections
import contextlib
import datetime
import decimal
import enum
import fractions
import importlib.util
import json
import os
import pickle
import time
import tracemalloc
import uuid
import zoneinfo
from pathlib import Path, PurePosixPath
from typing import Any

import cloudpickle
import pytest
from pymw.interfaces.pool import returned
from pymw.runs import json_values
from pymw.runs.export import json_lines
from pymw.runs.table import Table
from pymw_worker.pickling import values

from tests.master.runs.conftest import MakeMaster
from tests.master.runs.threads import Threads

pytestmark = pytest.mark.slow

HERE = __name__


class Point:
    def __init__(self, x: float, y: Any) -> None:
        self.x = x
        self.y = y


class Slotted:
    __slots__ = ("a",)

    def __init__(self) -> None:
        self.a = 1


class Colour(enum.Enum):
    RED = 1


class Shape(enum.Enum):
    DOT = (0, 0)


class Names(list[str]):
    pass


Pair = collections.namedtuple("Pair", "left right")
Pair.__module__ = HERE

VALUES: list[tuple[Any, Any]] = [
    (None, None),
    (True, True),
    (3, 3),
    (2.5, 2.5),
    ("ä\udc80", "ä\udc80"),
    (1 << 70, 1 << 70),
    (1 << 20_000, hex(1 << 20_000)),
    (float("inf"), "inf"),
    (float("nan"), "nan"),
    ([1, (2, [3])], [1, [2, [3]]]),
    ({"a": 1, 2: (), None: 3}, {"a": 1, "2": [], "None": 3}),
    ({(1, 2): 3}, {"(1, 2)": 3}),
    ({3, 1, 2}, [1, 2, 3]),
    (frozenset({"b", "a"}), ["a", "b"]),
    (b"\0\xff", {"base64": "AP8="}),
    (bytearray(b"ab"), {"base64": "YWI="}),
    (1 + 2j, {"real": 1.0, "imag": 2.0}),
    (datetime.date(2024, 2, 29), "2024-02-29"),
    (datetime.datetime(2024, 2, 29, 1, 2, tzinfo=datetime.UTC), "2024-02-29T01:02:00+00:00"),
    (datetime.timedelta(minutes=1), 60.0),
    (decimal.Decimal("1.10"), "1.10"),
    (fractions.Fraction(1, 3), "1/3"),
    (uuid.UUID(int=5), "00000000-0000-0000-0000-000000000005"),
    (range(3), "range(0, 3)"),
    (collections.OrderedDict(a=1), {"a": 1}),
    (collections.Counter("aab"), {"a": 2, "b": 1}),
    (collections.defaultdict(list, a=[1]), {"a": [1]}),
    (collections.deque([1, 2]), [1, 2]),
    (Point(1.5, {2}), {"class": f"{HERE}.Point", "x": 1.5, "y": [2]}),
    (Slotted(), {"class": f"{HERE}.Slotted", "a": 1}),
    (Colour.RED, {"class": f"{HERE}.Colour", "args": [1]}),
    (Pair(1, 2), {"class": f"{HERE}.Pair", "args": [1, 2]}),
    (Names(["a"]), {"class": f"{HERE}.Names", "items": ["a"]}),
    (ValueError("no"), {"class": "ValueError", "args": ["no"]}),
    (datetime.datetime(2024, 2, 9, tzinfo=zoneinfo.ZoneInfo("Asia/Tokyo")), "2024-02-09T00:00:00+09:00"),
    (PurePosixPath("a/b"), "a/b"),
    (Shape.DOT, {"class": f"{HERE}.Shape", "args": [[0, 0]]}),
    (Point, {"name": f"{HERE}.Point"}),
    (os.getcwd, {"name": f"{os.getcwd.__module__}.getcwd"}),
]


@pytest.mark.parametrize("protocol", [2, 3, 5, None], ids=["2", "3", "5", "canonical"])
@pytest.mark.parametrize(("value", "shown"), VALUES, ids=lambda value: type(value).__name__)
def test_values_of_all_kinds_become_json(value: Any, shown: Any, protocol: int | None) -> None:
    data = values.dumps(value) if protocol is None else pickle.dumps(value, protocol)
    # The first releases of Python 3.11, such as Debian 12's, pickle all members of enumerations by name.
    python_uses_name = isinstance(value, enum.Enum) and value.__reduce_ex__(2)[0] is getattr
    has_name = value is Shape.DOT if protocol is None else python_uses_name
    if has_name:
        shown = {**shown, "args": [value.name]}
    assert json.loads(json.dumps(json_values.Writer().json(json_values.load(data)))) == shown


@pytest.mark.usual
def test_tables_are_exported_with_or_without_pandas() -> None:
    pd = pytest.importorskip("pandas")
    rows = pd.MultiIndex.from_product([["a"], [1, 2]])
    days = pd.to_datetime(["2020-01-01", "2021-01-01"])
    columns = {
        "a": pd.Categorical(["x", None]),
        "b": [1.5, 2],
        "c": pd.array([1, None], "Int64"),
        3: ["é", "b"],
    }
    table = pd.DataFrame(columns, index=rows)
    value = [
        table,
        table["b"],
        rows,
        pd.RangeIndex(2),
        days.tz_localize("Asia/Tokyo"),
        pd.Timedelta("90s"),
        days[0],
    ]
    shown = json.loads(json.dumps(json_values.Writer().json(json_values.load(values.dumps(value)))))
    assert shown == [
        {"index": [["a", 1], ["a", 2]], "a": ["x", None], "b": [1.5, 2.0], "c": [1, None], "3": ["é", "b"]},
        {"index": [["a", 1], ["a", 2]], "values": [1.5, 2.0]},
        [["a", 1], ["a", 2]],
        [0, 1],
        ["2019-12-31T15:00:00.000000+00:00", "2020-12-31T15:00:00.000000+00:00"],
        90.0,
        "2020-01-01T00:00:00",
    ]


@pytest.mark.usual
def test_values_of_multicore_s_workers_are_read() -> None:
    error = ValueError("no")
    shown = json_values.Writer().json(json_values.load(returned.dumps([Point(1, 2), Point, error])))
    assert shown[0] == {"class": f"{HERE}.Point", "x": 1, "y": 2}
    assert shown[2] == {"class": "ValueError", "args": ["no"]}


class Evil:
    def __reduce__(self) -> Any:
        return os.mkdir, (os.environ["PYMW_TEST_EVIL"],)


@pytest.mark.parametrize("protocol", [2, 5])
def test_nothing_that_a_pickle_names_is_run(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, protocol: int
) -> None:
    monkeypatch.setenv("PYMW_TEST_EVIL", str(tmp_path / "made"))
    shown = json_values.Writer().json(json_values.load(pickle.dumps([Evil()], protocol)))
    assert shown[0]["class"].endswith(".mkdir")
    assert not (tmp_path / "made").exists()


def test_a_value_that_contains_itself_or_explodes_is_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(json_values, "MAX_PARTS", 100_000)
    endless: list[Any] = []
    endless.append(endless)
    huge: list[Any] = [0]
    for _ in range(60):
        huge = [huge, huge]
    for value in (endless, huge):
        with pytest.raises(json_values.NotPlain):
            json_values.Writer().json(json_values.load(pickle.dumps(value)))


def test_a_value_far_larger_than_its_pickle_is_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(json_values, "MAX_PARTS", 100_000)
    for part in ("x" * 100_000, b"x" * 100_000):
        for value in ([part] * 10_000, [{part: 1}] * 10_000):
            with pytest.raises(json_values.NotPlain):
                json_values.Writer().json(json_values.load(pickle.dumps(value)))
    bomb = Point(1, 2)
    for _ in range(60):
        bomb = Point(bomb, bomb)
    with pytest.raises(json_values.NotPlain):
        json_values.Writer().json(json_values.load(pickle.dumps({bomb: 1})))


@pytest.mark.parametrize(
    "data",
    [
        b"\x80\x02Nr\xff\xff\xff\x0f.",  # an entry far out in the memo, for which pickle asks for 4 GB
        b"\x96\xff\xff\xff\xff\x00\x00\x00\x00.",
        b"\x80\x03cbuiltins\nbytearray\nJ\xff\xff\xff\x7f\x85R.",
        b"\x80\x03cbuiltins\nbytes\nJ\xff\xff\xff\x7f\x85R.",
        b"\x80\x03cbuiltins\nlist\ncbuiltins\nrange\nJ\xff\xff\xff\x7f\x85R\x85R.",
    ],
)
def test_a_number_in_a_pickle_is_not_a_size(data: bytes) -> None:
    tracemalloc.start()
    try:
        with contextlib.suppress(Exception):
            json.dumps(json_values.Writer().json(json_values.load(data)))
        assert tracemalloc.get_traced_memory()[1] < 50_000_000
    finally:
        tracemalloc.stop()


def test_functions_sent_by_value_keep_their_names() -> None:
    data = cloudpickle.dumps(((lambda x: x, 1), {}))
    args, _ = json_values.load(data)
    assert args[1] == 1
    assert repr(args[0]) == "<lambda>"


def give(value: Any, *, name: str = "") -> Any:
    if name == "fail":
        raise ValueError(f"not {value}")
    print(name)
    return value


def test_arguments_that_are_numbers_of_numpy_are_numbers(master: MakeMaster, run: Path) -> None:
    np = pytest.importorskip("numpy")
    rate, day = np.linspace(0.1, 1, 3)[1], np.datetime64("2020-01-01", "ns")
    nested = {"n": np.arange(3)[2], np.float64(0.5): (np.float32(0.5), np.True_, np.str_("a"))}
    with master() as each:
        each.submit(dict, rate=rate, nested=nested, day=day).exception()
        each.submit(abs, rate).result()
    first, second = map(json.loads, json_lines(Table(run)))
    assert first["kwargs"] == {"rate": 0.55, "nested": {"n": 2, "0.5": [0.5, True, "a"]}, "day": repr(day)}
    assert second["args"] == [0.55]


def test_an_export_has_all_facts_of_each_task(master: MakeMaster, run: Path) -> None:
    with master(retries=1) as each:
        good = each.submit(give, Point(1, 2), name="one")
        bad = each.submit(give, 2, name="fail")
        bad.exception()
        good.result()
    export = Table(run)
    first, second = map(json.loads, json_lines(export))
    assert (first["task"], first["function"], first["state"]) == (1, "give", "finished")
    assert first["args"] == [f"{__name__}.Point(x=1, y=2)"]
    assert first["kwargs"] == {"name": "one"}
    assert first["value"] == {"class": f"{HERE}.Point", "x": 1, "y": 2}
    assert first["stdout_length"] == len("said x")
    assert first["submitted"] <= first["started"] <= first["finished"]
    assert first["elapsed"] >= 0
    assert first["worker"].startswith("worker [")
    assert first["log"]["python"] == "3.11"
    assert second["args"] == [2]
    assert (second["state"], second["attempts"]) == ("failed", 2)
    assert second["error"] == {
        "type": "ValueError",
        "message": "not 2",
        "traceback": "Traceback: of the worker",
    }
    assert [json.loads(line)["task"] for line in json_lines(Table(run, only_failed=True))] == [2]
    assert export.unreadable == 0


def nap() -> tuple[float, float]:
    began = time.time()
    time.sleep(0.01)  # an export shows milliseconds
    return began, time.time()


def test_an_export_says_when_a_task_that_had_to_wait_started(master: MakeMaster, run: Path) -> None:
    with master(Threads(workers=1, ahead=1)) as each:
        futures = [each.submit(nap) for _ in range(5)]
        *_, (_, previous_end), (own_beginning, _) = [future.result() for future in futures]
    *_, last = map(json.loads, json_lines(Table(run)))
    started = datetime.datetime.fromisoformat(last["started"]).timestamp()
    assert previous_end - 0.001 <= started <= own_beginning + 0.001


def test_an_export_needs_little_memory(master: MakeMaster, run: Path) -> None:
    with master() as each:
        assert sum(each.map(len, [bytes([x % 256]) * 20_000 for x in range(2_000)])) == 40_000_000
    tracemalloc.start()
    try:
        assert sum(1 for _ in json_lines(Table(run))) == 2_000
        assert tracemalloc.get_traced_memory()[1] < 10_000_000
    finally:
        tracemalloc.stop()


def test_an_export_continues_while_a_program_writes(master: MakeMaster, run: Path) -> None:
    with master() as each:
        assert list(each.map(give, range(500))) == list(range(500))
        lines = json_lines(Table(run))
        found = [json.loads(next(lines))]
        assert list(each.map(give, range(1000))) == list(range(1000))
        found += map(json.loads, lines)
    tasks = [line["task"] for line in found]
    assert tasks == sorted(set(tasks))
    assert len(tasks) >= 500


# As numpy 1 and 2 write numpy.arange(3.0); neither may be installed here.
ARRAY = (
    b"\x80\x03cnumpy.%s.multiarray\n_reconstruct\ncnumpy\nndarray\nK\x00\x85C\x01b\x87R(K\x01K\x03\x85cnumpy\ndtype\n"
    b"X\x02\x00\x00\x00f8\x89\x88\x87R(K\x03X\x01\x00\x00\x00<NNNJ\xff\xff\xff\xffJ\xff\xff\xff\xffK\x00tb\x89"
    b"C\x18\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\xf0?\x00\x00\x00\x00\x00\x00\x00@tb."
)


@pytest.mark.filterwarnings("ignore:numpy.core")
@pytest.mark.parametrize("place", [b"core", b"_core"])
def test_arrays_are_lists_with_numpy_and_readable_without_it(place: bytes) -> None:
    shown = json_values.Writer().json(json_values.load(ARRAY % place))
    if importlib.util.find_spec("numpy"):
        assert shown == [0.0, 1.0, 2.0]
    else:
        assert shown["class"].endswith("multiarray._reconstruct")
