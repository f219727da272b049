"""A function's references are sent as they are when a call is submitted, whatever has changed since."""

import functools
import random
import subprocess
import sys
import textwrap
import types
import warnings
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from pymw.programs.graph import array_views, parts
from pymw.programs.graph.names import names_of
from pymw.programs.graph.traversal import take_snapshot
from pymw.programs.user_function import UserFunctions
from pymw.tasks.options import Options

from tests.support.soak import rounds

pytestmark = pytest.mark.moderate

PROGRAM = """
    import pymw

    scale = 1
    def helper(x): return x * scale
    def outer(x): return helper(x)
    def make():
        factor = 1
        def inner(x): return x * factor
        def change(to):
            nonlocal factor
            factor = to
        return inner, change
    inner, change = make()
    class Thing:
        size = 1
        def grow(self, x): return x * scale
    def method(x): return Thing().grow(x)

    with pymw.Master('generic') as master:
        found = []
        for scale in (1, 2, 3):
            change(scale)
            found.append([master.submit(f, 10).result(30) for f in (outer, inner, method)])
        same = [master.submit(outer, 1) for _ in range(3)]
        assert len(set(id(task.bundle) for task in same)) == 1
        def helper(x): return -x
        found.append(master.submit(outer, 10).result(30))
        print(found)
"""


def test_globals_closures_and_called_functions_are_sent_as_they_are_at_submission(tmp_path: Path) -> None:
    program = tmp_path / "program.py"
    program.write_text(textwrap.dedent(PROGRAM))
    done = subprocess.run([sys.executable, program], capture_output=True, text=True, check=False)
    assert done.stdout == "[[10, 10, 10], [20, 20, 20], [30, 30, 30], -10]\n", done.stderr


NAMES = """
import collections, dataclasses, enum, functools, types
try: import numpy
except ImportError: numpy = None

NUMBER = 300
PARAMS = {"alpha": 1, "inner": {"beta": [1]}}
LIST = [1, 2]
PAIR = (1, [2])
ROWS = bytearray(8)
QUEUE = collections.deque([1])
OPTIONS = types.SimpleNamespace(alpha=1)
ARRAY = numpy and numpy.zeros((3, 4))
BIG = numpy and numpy.zeros(300_000)[::2]
def helper(x, seen=[]): return x, seen, NUMBER
class Base:
    factor = 1
class Thing(Base):
    size = 1
    table = {"a": 1}
    def __init__(self): self.state = [1]
    def method(self): return self.size, helper(1)
    def __call__(self): return self.state
    @property
    def double(self): return helper(2)
@dataclasses.dataclass
class Point:
    x: int = 1
class Slotted:
    __slots__ = ("x",)
class Color(enum.Enum):
    RED = 1
THING, POINT, SLOTTED = Thing(), Point(), Slotted()
TABLE = {"call": helper}
def make():
    values, number = [1], 1
    def task(): return values, number
    def change(to):
        nonlocal number
        number = to
    return task, values, change
closure, VALUES, change = make()
@functools.lru_cache
def cached(x): return helper(x), LIST
@functools.singledispatch
def generic(x): return PARAMS

def uses_number(): return NUMBER
def uses_params(): return PARAMS["alpha"]
def uses_list(): return [y for y in LIST]
def uses_pair(): return PAIR
def uses_rows(): return ROWS
def uses_queue(): return QUEUE
def uses_options(): return OPTIONS.alpha
def uses_array(): return ARRAY.sum()
def uses_big(): return BIG.sum()
def uses_helper(): return helper(1)
def uses_class(): return Thing().method()
def uses_point(): return POINT, Point()
def uses_slotted(): return SLOTTED
def uses_color(): return Color.RED
def uses_thing(): return THING.state
def uses_table(): return TABLE["call"](1)
def uses_cached(): return cached(1)
def uses_later(): return later()
"""
CHANGES = [
    ("uses_number", "global NUMBER; NUMBER = 301"),
    ("uses_params", "PARAMS['alpha'] = 2"),
    ("uses_params", "PARAMS['inner']['beta'].append(2)"),
    ("uses_params", "PARAMS['alpha'] = 1.0"),
    ("uses_params", "PARAMS['alpha'] = True"),
    ("uses_list", "LIST.append(3)"),
    ("uses_list", "LIST.reverse()"),
    ("uses_pair", "PAIR[1][0] = 3"),
    ("uses_rows", "ROWS[3] = 1"),
    ("uses_queue", "QUEUE.append(1)"),
    ("uses_options", "OPTIONS.alpha = 2"),
    ("uses_array", "ARRAY[1, 2] = 1"),
    ("uses_array", "global ARRAY; ARRAY = ARRAY.reshape(4, 3)"),
    ("uses_big", "BIG[70_000] = 1e-300"),
    ("uses_array", "global ARRAY; ARRAY = ARRAY.copy()"),
    ("uses_helper", "helper.__defaults__[0].append(1)"),
    ("uses_helper", "helper.__defaults__ = ([],)"),
    ("uses_helper", "helper.__code__ = uses_list.__code__"),
    ("uses_helper", "helper.level = 1"),
    ("uses_helper", "global NUMBER; NUMBER = 301"),
    ("uses_class", "Thing.size = 2"),
    ("uses_class", "Thing.new = 2"),
    ("uses_class", "Thing.table['a'] = 2"),
    ("uses_class", "Base.factor = 2"),
    ("uses_class", "del Thing.size"),
    ("uses_class", "Thing.method = lambda self: 1"),
    ("uses_class", "helper.__defaults__[0].append(1)"),
    ("uses_point", "POINT.x = 2"),
    ("uses_point", "Point.x = 2"),
    ("uses_slotted", "SLOTTED.x = 2"),
    ("uses_thing", "THING.state.append(2)"),
    ("uses_thing", "Thing.size = 2"),
    ("uses_table", "TABLE['call'] = uses_list"),
    ("uses_table", "global NUMBER; NUMBER = 301"),
    ("uses_cached", "LIST.append(3)"),
    ("uses_later", "global later; later = helper"),
    ("closure", "VALUES.append(2)"),
    ("closure", "change(2)"),
    ("THING", "THING.state.append(2)"),
    ("THING.method", "THING.state.append(2)"),
    ("functools.partial(uses_list, LIST)", "LIST.append(3)"),
    ("functools.partial(uses_list)", "LIST.append(3)"),
    ("LIST.index", "LIST.append(3)"),
]


@pytest.fixture(params=["module", "exec"])
def names(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> dict[str, Any]:
    """The names of a program, also of one that no module has, as in doctests."""
    module = types.ModuleType("pymw_test_program")
    if request.param == "module":
        monkeypatch.setitem(sys.modules, module.__name__, module)
    exec(NAMES, vars(module))
    return vars(module)


@pytest.mark.parametrize(("function", "change"), CHANGES)
def test_a_change_of_whatever_a_function_refers_to_is_noticed(names: Any, function: str, change: str) -> None:
    snapshot = take_snapshot(eval(function, names)).watch
    assert snapshot.is_unchanged()
    exec(f"def now():\n    {change}\nnow()", names)
    assert not snapshot.is_unchanged()
    assert take_snapshot(eval(function, names)).watch.is_unchanged()


@pytest.mark.parametrize("names", ["module"], indirect=True)
def test_the_first_value_in_a_cache_is_a_change(names: Any) -> None:
    watch = take_snapshot(names["uses_cached"]).watch
    names["cached"](1)
    assert not watch.is_unchanged()


def test_what_is_used_without_a_change_stays_the_same(names: Any) -> None:
    names["cached"](1)
    for name, function in list(names.items()):
        if name.startswith("uses_") and name not in ("uses_later", "uses_array", "uses_big"):
            snapshot = take_snapshot(function).watch
            function()
            names["other"] = names.get("other", 0) + 1
            assert snapshot.is_unchanged(), name


def test_functions_that_refer_to_nothing_that_can_change_are_not_pickled_again(
    names: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    snapshots = [take_snapshot(names[name]).watch for name in ("uses_number", "uses_later")]
    monkeypatch.setattr(
        "pymw.programs.changes.mutable_values.MutableValues._digest_now",
        lambda *_: pytest.fail("it was pickled"),
    )
    assert all(snapshot.is_unchanged() for snapshot in snapshots)


def test_equal_content_has_the_same_bundle(names: Any) -> None:
    work = UserFunctions().get(names["uses_params"], Options())
    digests = []
    for value in (1, 2, 1, 2):
        names["PARAMS"]["alpha"] = value
        digests.append(work.pack((), {})[0].digest)
    assert digests[0] == digests[2] != digests[1] == digests[3]
    bundle = work.pack((), {})[0]
    names["PARAMS"] = {**names["PARAMS"]}
    assert work.pack((), {})[0] is bundle


def test_what_could_not_be_pickled_has_changed_once_it_can_be() -> None:
    class Odd:
        def __reduce__(self) -> str:
            raise ValueError("not now")

    held = [Odd()]
    watch = take_snapshot(held).watch
    held.clear()
    assert not watch.is_unchanged()


def test_bound_methods_of_one_object_are_one_function(names: Any) -> None:
    works = UserFunctions()
    assert works.get(names["THING"].method, Options()) is works.get(names["THING"].method, Options())
    assert works.get(names["THING"].method, Options()) is not works.get(names["Thing"]().method, Options())


@pytest.mark.slow
def test_large_functions_are_not_kept() -> None:
    works = UserFunctions()
    for number in range(40):
        data = bytes([number]) * 3_000_000
        work = works.get(functools.partial(len, data), Options())
        work.pack((), {})
        assert works.get(work.function, Options()) is work, "as long as a task needs it"
    assert len(works._kept) + len(works._in_use) == 1


@pytest.mark.parametrize(
    ("source", "expected"),
    [
        ("fit('y ~ np.log(x)')", {"fit", "y", "np", "log", "x"}),
        ("table.query('a > @least')", {"table", "least"}),
        ("eval('f(x)')", {"eval", "f", "x"}),
        ("globals()['f'], 'two words'", {"globals", "f"}),
        ("model.eval(), data['model']", {"model", "data"}),
        ("open('~/data')", {"open"}),
    ],
)
def test_names_in_a_text_count_where_it_may_be_evaluated(source, expected):
    made = {}
    exec(f"def function():\n    'eval: x ~ y'\n    return {source}", made)
    assert names_of(made["function"].__code__).globals == expected


def warnings_of(names: dict[str, Any], source: str, arguments: str = "()") -> list[str]:
    """Define `task`, pack a call of it, and return the warnings."""
    exec(f"import sys\n{source}", names)
    with warnings.catch_warnings(record=True) as said:
        warnings.simplefilter("always")
        UserFunctions().get(names["task"], Options()).pack(eval(arguments, names), {})
    return [str(one.message) for one in said]


@pytest.mark.slow
@pytest.mark.parametrize("names", ["module"], indirect=True)
@pytest.mark.parametrize(
    ("line", "is_said"),
    [
        ("return globals().get(name)", True),
        ("return globals().get('A' + name, 0)", True),
        ("return globals()[f'A{name}']", True),
        ("return name in globals()", True),
        ("return [one for one in globals() if one.isupper()]", True),
        ("return helper.__globals__.get(name)", True),
        ("return getattr(sys.modules[__name__], name, None)", True),
        ("return vars(sys.modules[__name__]).get(name)", True),
        ("import pymw_test_program as me; return hasattr(me, 'A' + name)", True),
        ("import pymw_test_program as me; return getattr(me, 'A{}'.format(name), 0)", True),
        ("import pymw_test_program as me; return getattr(me, 'A' + str(name))", True),
        ("import pymw_test_program as me; return getattr(me, name, 'default')", True),
        ("import pymw_test_program as me; return getattr(me, f'A{name.upper()}')", True),
        ("return globals().get('NUMBER'[0:name])", True),
        ("import pymw_test_program as me; return getattr(me, 'NUMBER', 0)", False),
        ("return globals()['NUMBER'], globals().get('LIST', 0), 'PAIR' in globals()", False),
        ("globals()[name] = 1; globals().update(a=1)", False),
        ("return (name or 'LIST') in globals()", True),
        ("return globals()[name if name else 'LIST']", True),
        ("return globals().get(name or 'LIST', 0)", True),
        ("return globals()[TEXT]", True),
        ("import inspect, pymw_test_program as me; return inspect.getmembers(me)", True),
        ("return eval(PARAMS[name])", True),
        ("return eval(name or 'LIST')", True),
        ("return eval(name.replace('^', '**'))", True),
        ("return eval(name, globals())", True),
        ("run = exec; helper(name, name); run(name)", True),
        ("return getattr(THING, name), THING.eval(name), eval('LIST')", False),
        ("return eval(name.replace('^', '**'), {'x': abs(1), **PARAMS}), exec(name, {}, {})", False),
    ],
)
def test_computed_names_reach_all_variables_or_give_a_warning(names: Any, line: str, is_said: bool) -> None:
    said = warnings_of(names, f"def task(name): {line}")
    assert ["that it computes" in one for one in said] == [True] * is_said
    assert (
        ("pymw_test_program", (), "ROWS") in take_snapshot(names["task"], may_guess=True).variables.readable
    ) == is_said
    assert ("pymw_test_program", (), "ROWS") not in take_snapshot(names["task"]).variables.pickled, (
        "volunteers don't get it"
    )


@pytest.mark.parametrize("names", ["module"], indirect=True)
@pytest.mark.parametrize(
    ("source", "arguments", "words"),
    [
        # A task checks a cache itself (test_call_checks.py), unless it has too much to compare.
        ("cached(1)\ndef task(): return cached(1)", "()", None),
        (
            "fast = functools.cache(lambda n: n); [*map(fast, range(10_001))]\ndef task(): fast",
            "()",
            "cached",
        ),
        ("fast = functools.cache(lambda: (n for n in ())); fast()\ndef task(): fast", "()", "cached"),
        ("cached(1); cached.cache_clear()\ndef task(): return cached(1)", "()", None),
        ("cached(1)\ndef task(): return helper(1)", "()", None),
        ("OPTIONS.sizes = {id(THING): 1}\ndef task(): return OPTIONS.sizes[id(THING)]", "()", "calls id()"),
        ("def task(seen): return id(THING) in seen", "({id(THING)},)", "calls id()"),
        ("def task(sizes): return sizes['id']", "({id(THING): 1},)", None),
        ("def task(sizes): return id(sizes)", "({8: 1},)", None),
        ("class K: f = staticmethod(lambda: 1)\ndef task(f): return f is K.f", "(K.f,)", "gets a copy"),
        ("class K: f = property(lambda _: 1)\ndef task(f): return K", "([K.f.fget],)", "gets a copy"),
        ("class K: __call__ = lambda _: 1\ndef task(f): return K", "(K.__call__,)", "gets a copy"),
        ("ALL = [[1], bytes(200_000)]\ndef task(row): return row is ALL[0]", "(ALL[0],)", "too large"),
        ("ALL = [[1], bytes(2000)]\ndef task(row): return row is ALL[0]", "(ALL[0],)", None),
        ("class K: f = lambda _: 1\ndef task(f): return f is K.f", "(K.f,)", None),
        ("class K:\n def f(_): pass\ndef task(f): return f is K.f", "(K.f, K())", None),
    ],
)
def test_objects_whose_copies_behave_differently_give_a_warning(
    names: Any, source: str, arguments: str, words: str | None
) -> None:
    assert [str(words) in one for one in warnings_of(names, source, arguments)] == [True] * bool(words)


@pytest.mark.parametrize("names", ["module"], indirect=True)
@pytest.mark.parametrize(
    ("line", "arguments", "named"),
    [
        ("ROW[0] = 1; return ARRAY", "()", "ARRAY and ROW"),
        ("given[0] += 1; return ARRAY", "(ARRAY[1],)", "ARRAY and the arguments"),
        ("given[0].fill(1)", "(ARRAY.T, [{'a': ARRAY[1]}])", "the arguments"),
        ("return numpy.add(1, 1, out=ROW), OPTIONS", "()", "OPTIONS and ROW"),
        (
            "given[0]()[0] = 1; return ARRAY",
            "((lambda row: lambda: row)(ARRAY[1]),)",
            "ARRAY and the arguments",
        ),
        ("return ROW.sum(), ARRAY.sum()", "(ARRAY[1],)", None),
        ("ARRAY[0] = 1", "(ARRAY, ARRAY[1].copy())", None),
        ("given[0][0] = 1", "(*ARRAY.T,)", None),
        ("given[0][0] = 1", "(*numpy.zeros((1000, 2)),)", None),
    ],
)
def test_overlapping_arrays_give_a_warning_if_the_task_may_write(
    names: Any, line: str, arguments: str, named: str | None
) -> None:
    source = f"ROW = ARRAY[0]\nOPTIONS.all = [ARRAY.ravel()]\ndef task(*given): {line}"
    said = [one.replace("pymw_test_program.", "") for one in warnings_of(names, source, arguments)]
    assert [one.partition(" share memory")[0] for one in said] == [f"arrays in {named}"] * bool(named)


def test_overlap_is_found_exactly_if_a_write_to_one_view_changes_another() -> None:
    chance, outcomes = random.Random(48), set()
    for _ in range(rounds(300, 20_000)):
        whole = np.zeros((6, 6))
        cuts = [[slice(chance.randrange(5), None, chance.choice([-2, 2, 3, 9])) for _ in "xy"] for _ in "abc"]
        views = [whole[tuple(cut)] for cut in cuts]
        for view in views:
            view[:] += 1
        (arrays,) = array_views.arrays_in([("views", views)]).values()
        outcomes.add(is_shared := bool(whole.max() > 1))
        assert (array_views.overlapping(arrays) is not None) == is_shared
    assert outcomes == {True, False}


def test_parts_are_found_at_any_depth_and_position() -> None:
    wanted: Any = object()
    value = [*range(1000), {"a": types.SimpleNamespace(b=functools.partial(len, wanted))}]
    for _ in range(2000):
        value = [[], value]
    value.append(value)
    assert any(one is wanted for one in parts.of(value))
