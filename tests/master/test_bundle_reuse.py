"""Bundles are used again wherever that is right, and PyMW says when checking them is slow."""

import random
import sys
import types
from pathlib import Path

import pymw
import pytest
from pymw.programs.bundles.several_calls import SeveralCalls
from pymw.programs.changes import check_cost
from pymw.programs.graph.snapshot import Snapshot
from pymw.programs.graph.variables import Variable
from pymw.programs.notices import Workers
from pymw.programs.user_function import UserFunctions
from pymw.tasks.options import Options

from tests.support.soak import rounds

pytestmark = pytest.mark.moderate

PROGRAM = """
SCALE = 1
OFFSETS = [0] * 6
TABLE = dict.fromkeys(range(50_000))
def measure(first, second):
    return SCALE * first.size() + second.size()
def look_up(key):
    return TABLE[key]
"""
SHAPE = """
class Shape{number}:
    base = {number}
    def size(self):
        return self.base + OFFSETS[{number}]
"""


@pytest.fixture
def program(monkeypatch):
    """A module that is sent by value, like __main__. Its function does not name its six classes."""
    module = types.ModuleType("pymw_test_shapes")
    monkeypatch.setitem(sys.modules, module.__name__, module)
    exec(PROGRAM + "".join(SHAPE.format(number=number) for number in range(6)), vars(module))
    return module


def shapes_of(program):
    return [getattr(program, f"Shape{number}")() for number in range(6)]


def read_text(name):
    return Path(name).read_text(encoding="utf-8")


def local_functions():
    return UserFunctions(Workers(is_local=True, is_stored=False))


def test_maps_and_calls_between_random_changes_return_what_the_program_would(program):
    generator = random.Random(65)
    changes = [
        "pass",
        "pass",
        "SCALE = {value}",
        "OFFSETS[{number}] = {value}",
        "Shape{number}.base = {value}",
        "Shape{number}.size = lambda self: {value}",
        SHAPE,
    ]
    with pymw.Master(1) as master:
        for _ in range(rounds(30, 120)):
            change = generator.choice(changes)
            exec(change.format(number=generator.randrange(6), value=generator.randrange(3)), vars(program))
            shapes = shapes_of(program)
            firsts, seconds = generator.choices(shapes, k=3), generator.choices(shapes, k=3)
            if generator.random() < 0.7:
                values = list(master.map(program.measure, firsts, seconds))
            else:
                pairs = zip(firsts, seconds, strict=True)
                values = [master.submit(program.measure, *pair).result(60) for pair in pairs]
            assert values == list(map(program.measure, firsts, seconds)), change


def test_a_change_during_a_map_is_not_lost_for_the_next_map(program):
    generator = random.Random(65)
    shapes = shapes_of(program)

    def change():
        name = generator.choice(["SCALE", f"Shape{generator.randrange(6)}.base"])
        exec(f"{name} = {generator.randrange(2)}", vars(program))

    def with_changes(items):
        for item in items:
            yield item
            change()

    with pymw.Master(1) as master:
        for _ in range(rounds(8, 200)):
            firsts, seconds = generator.choices(shapes, k=3), generator.choices(shapes, k=3)
            list(master.map(program.measure, with_changes(firsts), seconds))
            if generator.random() < 0.5:
                change()
            expected = list(map(program.measure, firsts, seconds))
            assert list(master.map(program.measure, firsts, seconds)) == expected


def test_a_map_sends_a_file_that_was_rewritten_since_the_last_map(tmp_path):
    path = tmp_path / "table.txt"
    with pymw.Master(1, files=[path]) as master:
        for text in ("first", "second one"):
            path.write_text(text, encoding="utf-8")
            assert list(master.map(read_text, ["table.txt"] * 3)) == [text] * 3


def test_a_map_takes_over_the_last_map_s_bundle_unless_the_program_has_changed(program):
    functions = local_functions()

    def bundle_of_map():
        work = functions.for_many_calls(True).get(SeveralCalls(program.measure, False), Options())
        bundle, _ = work.pack(([],), {})
        return bundle

    first = bundle_of_map()
    assert bundle_of_map() is first
    program.SCALE = 2
    assert bundle_of_map().digest != first.digest


def test_pairs_of_classes_need_one_bundle_for_each_class(program):
    work = local_functions().get(program.measure, Options())
    shapes = shapes_of(program)
    digests = {work.pack((first, second), {})[0].digest for first in shapes for second in shapes}
    assert len(digests) == len(shapes)


def test_a_run_s_key_does_not_depend_on_the_classes_of_earlier_calls(program):
    shapes = shapes_of(program)
    alone, after_others = (UserFunctions().get(program.measure, Options()) for _ in range(2))
    after_others.pack((shapes[2], shapes[3]), {})
    call = (shapes[0], shapes[1]), {}
    assert after_others.pack(*call)[0].key == alone.pack(*call)[0].key


def test_slow_checks_get_one_note_that_names_the_variable(program, monkeypatch, caplog):
    monkeypatch.setattr(check_cost, "SECONDS_BEFORE_NOTE", 0)
    monkeypatch.setattr(check_cost, "_SLOW_CHECK", 0)
    work = local_functions().get(program.look_up, Options())
    for key in range(20):
        work.pack((key,), {})
    (note,) = caplog.messages
    assert "calls of look_up" in note and "pymw_test_shapes.TABLE" in note and "Use map" in note


@pytest.mark.slow
@pytest.mark.parametrize("method", ["map", "imap", "starmap"])
def test_a_pool_s_map_reads_a_variable_as_often_for_many_items_as_for_few(method):
    readings = []

    class Table:
        def __reduce__(self):
            readings.append(None)
            return dict, ()

    def readings_for(pool, count):
        table = Table()
        readings.clear()
        list(getattr(pool, method)(lambda _: len(table), [(1,)] * count))
        return len(readings)

    with pymw.Pool(1) as pool:
        assert readings_for(pool, 200) == readings_for(pool, 10)


@pytest.mark.parametrize(("slowest", "cause"), [(0.001, "the state of 300 modules"), (0.9, "variable m.v7")])
def test_the_note_blames_many_modules_unless_one_variable_stands_out(slowest, cause, caplog):
    seconds = {Variable("m", (), f"v{number}"): 0.0001 for number in range(300)}
    seconds[Variable("m", (), "v7")] = slowest
    snapshot = Snapshot(as_text=False, watch=types.SimpleNamespace(seconds_by_variable=lambda: seconds))
    snapshot.modules.imported = dict.fromkeys(map(str, range(300)))
    cost = check_cost.CheckCost()
    for _ in range(5):
        cost.add("simulate", 1.0, snapshot)
    (note,) = caplog.messages
    assert cause in note
