"""With files=True, a function is read once if its arguments choose no path."""

import random
import runpy
import shutil
from collections import namedtuple
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from unittest.mock import Mock

import joblib
import numpy
import pandas
import pymw
import pytest
from joblib.parallel import BatchedCalls
from pymw.files import alike_calls, data_files, named_files, used_paths
from pymw.files.alike_calls import AlikeCalls
from pymw.files.search import Search
from pymw.files.uses import reading
from pymw.programs import code_bundle

from tests.support.waiting import wait_for

pytestmark = pytest.mark.moderate

PROGRAM = """
import os, random
NAMES = ["0.txt", "1.txt", "2.txt", "3.txt"]
SOME = {{3: "3.txt"}}
def task(n, name):
    {}
"""
PATHS = ["'wood.txt'", "name", "f'{n}.txt'", "NAMES[n]", "str(n // 3) + '.txt'", "'0123'[n] + '.txt'"]
PATHS += ["SOME.get(n, 'wood.txt')", "'%d.txt' % max(n, 2)", "random.choice(NAMES[:n + 1])"]
GUARDS = ["", "", "if n > 2: ", "if random.random() < 0.5: ", "if n and random.random(): ", "if n in SOME: "]
GUARDS += ["for _ in range(n): ", "if name == '1.txt': "]


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name in ("0", "1", "2", "3", "wood"):
        Path(f"{name}.txt").write_text(name)


class Function:
    """A function with this body, whose calls are read with the shortcut and without it."""

    def __init__(self, body, name="source"):
        source = Path(f"{name}.py").absolute()
        source.write_text(PROGRAM.format(body))
        self.function = runpy.run_path(str(source), run_name="__main__")["task"]
        self.code = code_bundle.pickled(self.function)
        general = reading.of_function(self.function, self.code)
        self.read = partial(reading.of_call, self.function, general=general)
        self.calls = AlikeCalls()

    def quickly(self, *args):
        return files_of(self.calls.uses_of(self.function, self.code, args, {}, self.read, guesses))

    def plainly(self, *args):
        return files_of(self.read(args, {}))


def guesses(uses):
    return used_paths.state_of_guesses(Search(), uses)


def files_of(uses):
    search = Search()
    named = used_paths.inputs(uses.shared | uses.own, search, are_of_function=False)
    return {name for each in named for name in search.files_of(each)}


def test_no_call_lacks_a_file_and_no_further_file_leaves():
    chance = random.Random(5)
    for number in range(120):
        lines = [f"{chance.choice(GUARDS)}open({chance.choice(PATHS)})" for _ in range(chance.randint(1, 2))]
        function = Function("\n    ".join(lines), f"source{number}")
        sent = set()
        for _ in range(12):
            args = chance.randrange(4), chance.choice(["0.txt", "1.txt"])
            needed = function.plainly(*args)
            sent |= needed
            assert needed <= function.quickly(*args) <= sent, (lines, args)


def test_a_directory_is_listed_for_each_call():
    Path("data").mkdir()
    function = Function("for entry in os.listdir('data'):\n        if 'a' in entry: open('data/' + entry)")
    assert [function.quickly(n, "") for n in range(3)] == [set()] * 3
    Path("data/a.txt").write_text("a")
    assert function.quickly(3, "") == {"data/a.txt"}


@pytest.mark.parametrize(
    ("path", "late"),
    [
        ("'late.txt'", "late.txt"),
        ("'wood.txt'", "wood.txt"),
        ("'data'", "data/late.txt"),
        ("f'data/{os.getpid()}.txt'", "data/7.txt"),
        ("'data/map.shp'", "data/map.dbf"),
    ],
)
def test_a_guessed_file_that_is_written_later_leaves_only_with_a_call_that_may_read_it(path, late):
    Path("data").mkdir()
    Path("data/map.shp").write_text("")
    wait_for(lambda: data_files.stamps(["data"]) == data_files.stamps(["data"]))
    function = Function(f"if n and random.random(): open({path})")
    function.read = Mock(wraps=function.read)
    for number in range(1, 9):
        function.quickly(number, "")
    assert function.read.call_count == 3
    Path(late).write_text("private")
    assert function.quickly(0, "") == set()
    assert late in function.quickly(1, "")


def shade(pixel, scene):
    return Path(scene["texture"]).read_text() * pixel[0]


def count(number):
    return Path(f"{number}.txt").read_text()


def test_many_calls_take_few_readings(monkeypatch):
    readings = []
    of_call = reading.of_call
    monkeypatch.setattr(reading, "of_call", lambda *args: readings.append(args) or of_call(*args))
    with pymw.Master("multicore", max_workers=1, files=True, run="rays") as master:
        futures = [master.submit(shade, (x, 0.5, range(x)), {"texture": "wood.txt"}) for x in range(20)]
        assert [future.result() for future in futures] == ["wood" * x for x in range(20)]
    assert len(readings) == 3


def test_a_map_is_announced_after_few_readings(monkeypatch):
    monkeypatch.setattr(reading, "of_call", Mock(wraps=reading.of_call))
    textures = ["wood.txt"] * 400 + ["1.txt", "wood.txt"] * 200
    calls = [((x, 0), {"texture": name, "label": "oak"}) for x, name in enumerate(textures)]
    announced = used_paths.Reader().of_map(shade, calls, Search())
    assert [each.name for each in announced] == ["1.txt", "wood.txt"]
    assert reading.of_call.call_count < 10


def test_a_map_announces_only_files_of_its_calls_and_all_that_its_strings_choose():
    chance = random.Random(5)
    for number in range(60):
        guard, path = chance.choice(GUARDS), chance.choice(["name", chance.choice(PATHS)])
        function = Function(f"{guard}open({path})", f"source{number}")
        names = chance.choices(["0.txt", "1.txt", "2.txt"], weights=[10, 1, 1], k=20)
        calls = [(chance.randrange(4), name) for name in names]
        needed = set().union(*(function.plainly(*args) for args in calls))
        announced = {each.name for each in used_paths.Reader().of_map(function.function, calls, Search())}
        assert announced <= needed, (guard, path)
        if path == "name" and guard in ("", "if name == '1.txt': "):
            assert announced == needed, (guard, path)


# What the code opens, and its argument `name`.
GUESSED = [("name", "data/0.txt"), ("name", "data"), ("'data/0.txt'", ""), ("'data'", "")]


def texts_that_leave(seed, is_map):
    """Return the texts of all files that some calls get, while the program writes files between the calls."""
    chance = random.Random(seed)
    shutil.rmtree("data", ignore_errors=True)
    Path("data").mkdir()
    expression, argument = GUESSED[seed % len(GUESSED)]
    guess = f"if n and random.random() > 1: open({expression})"
    probe = "return os.popen('cat ????/?.???').read().split()"  # a pattern without letters sends nothing
    function = Function(f"{guess}\n    {probe}", f"source{seed}").function

    def numbers():
        yield from (1, 2)  # these give the shared reading
        for step in range(3):
            Path(f"data/{chance.randrange(2)}.txt").write_text(f"{step}\n")
            wait_for(lambda: data_files.stamps(["data"]) == data_files.stamps(["data"]))
            yield chance.randrange(2)

    with pymw.Master("generic", max_workers=1, files=True) as master:
        submit = master.for_many_calls().submit if is_map else master.submit
        futures = []  # without them, the master would forget the function and its readings
        texts = set()
        for number in numbers():
            futures.append(submit(function, number, argument))
            texts.update(futures[-1].result(60))
        return texts


@pytest.mark.slow
@pytest.mark.parametrize("is_map", [False, True])
@pytest.mark.usefixtures("yes_to_guesses")
def test_the_same_texts_leave_as_in_the_plain_way_while_files_change(is_map, monkeypatch):
    quickly = [texts_that_leave(seed, is_map) for seed in range(12)]
    monkeypatch.setattr(alike_calls, "_key", lambda *args: None)
    plainly = [texts_that_leave(seed, is_map) for seed in range(12)]
    assert quickly == plainly
    assert any(plainly)


def test_slow_readings_lead_to_the_list(monkeypatch, caplog):
    monkeypatch.setattr(named_files, "_SLOW_READING", 0)
    monkeypatch.setattr(named_files, "_SECONDS_BEFORE_ADVICE", 0)
    with pymw.Master("multicore", max_workers=1, files=True, run="counts") as master:
        assert list(master.map(count, range(4))) == list("0123")
    assert caplog.text.count("files=['0.txt']") == 1


def test_the_advice_names_the_function_of_joblib_s_calls(monkeypatch, caplog):
    monkeypatch.setattr(named_files, "_SLOW_READING", 0)
    monkeypatch.setattr(named_files, "_SECONDS_BEFORE_ADVICE", 0)
    with pymw.Master("multicore", max_workers=1, files=True, run="counts") as master:
        assert master.submit(BatchedCalls.__call__, batch_of(count, 1)).result() == ["1"]
    assert "the source of count for" in caplog.text


def batch_of(function, *args):
    return BatchedCalls([joblib.delayed(function)(*args)], joblib.parallel.SequentialBackend())


@dataclass(frozen=True)
class Scene:
    number: int
    texture: str = "wood.txt"


SPECIAL = Scene(3)
FILES = {SPECIAL: "3.txt"}
OF_SCENES = [
    lambda scene: scene.texture,
    lambda scene: f"{scene.number}.txt",
    lambda scene: "3.txt" if scene.number > 2 else "0.txt",
    lambda scene: "3.txt" if scene is SPECIAL else "0.txt",
    lambda scene: "3.txt" if scene == SPECIAL else "0.txt",
    lambda scene: "3.txt" if scene in FILES else "0.txt",
    lambda scene: "3.txt" if scene in [SPECIAL] else "0.txt",
    lambda scene: FILES.get(scene, "0.txt"),
    lambda scene: str.format("{0.number}.txt", scene),
    lambda scene: "{number}.txt".format(**vars(scene)),
]


def open_for(scene):
    return Path(OF_SCENES[0](scene)).read_text()


@pytest.mark.parametrize("in_batch", [False, True])
@pytest.mark.parametrize("path_of", OF_SCENES)
def test_records_and_batches_get_the_files_of_the_plain_way(path_of, in_batch, monkeypatch):
    is_constant = path_of is OF_SCENES[0]
    monkeypatch.setitem(globals(), "OF_SCENES", [path_of])
    function = BatchedCalls.__call__ if in_batch else open_for
    code = code_bundle.pickled(len)
    read = Mock(wraps=partial(reading.of_call, function, general=reading.FunctionUses()))
    calls, sent = AlikeCalls(), set()
    scenes = [*map(Scene, (0, 1, 2, 1, 3)), SPECIAL, Scene(0, "2.txt")]
    for scene in scenes:
        args = (batch_of(open_for, scene) if in_batch else scene,)
        needed = files_of(read(args, {}))
        sent |= needed
        assert needed <= files_of(calls.uses_of(function, code, args, {}, read, guesses)) <= sent
    if is_constant:
        assert (sent, read.call_count - len(scenes)) == ({"wood.txt", "2.txt"}, 4)


@dataclass
class Shot:
    """A record with another record in it, and with methods."""

    scene: Scene
    sizes: tuple

    @property
    def width(self):
        return self.sizes[0]

    def clipped(self, limit):
        return min(self.scene.number, limit)

    def __bool__(self):
        return self.width > 2

    def __str__(self):
        return str(self.width)


# The function's first argument is a Shot here.
NUMBERS = ["1", "n.scene.number", "n.width", "n.clipped(2)", "max(n.sizes)", "vars(n.scene)['number']"]
NUMBERS += ["getattr(n.scene, 'number')", "int(str(n))", "int(f'{n}')", "3 if n else 0", "len(set(n.sizes))"]
NUMBERS += ["3 if n.sizes == (3, 1) else 0", "3 if n.scene == type(n.scene)(3) else 0"]
NUMBERS += ["3 if isinstance(n.width, int) else 0", "3 if 3 in n.sizes else 0", "n.sizes.count(3)"]


@pytest.mark.slow
def test_no_call_with_a_record_lacks_a_file_and_no_further_file_leaves():
    chance, spared = random.Random(5), 0
    for number in range(150):
        lines = [f"n, name = ({chance.choice(NUMBERS)}), n.scene.texture"]
        lines.append(f"{chance.choice(GUARDS)}open({chance.choice(PATHS)})")
        function = Function("\n    ".join(lines), f"source{number}")
        function.read = Mock(wraps=function.read)
        sent = set()
        for _ in range(12):
            scene = Scene(chance.randrange(4), chance.choice(["0.txt", "1.txt"]))
            shot = Shot(scene, (chance.randrange(4), 1))
            needed = function.plainly(shot, "")
            sent |= needed
            assert needed <= function.quickly(shot, "") <= sent, (lines, shot)
        spared += function.read.call_count < 2 * 12
    assert spared > 20


Pixel = namedtuple("Pixel", "x y")
OF_SEQUENCES = ["n[0]", "max(n)", "[x for x in n][0]", "len(n) % 4", "3 if 3 in n else 0", "list(n)[0]"]
# For each function that wraps a number: expressions that get a number out of its value.
HOLDERS = {
    lambda k: numpy.full(k + 1, k): [*OF_SEQUENCES, "n.size - 1", "n.tolist()[0]", "n.shape[0] - 1"],
    lambda k: numpy.full((2, k + 1), k): ["n[0, 0]", "n[1][0]", "[x for row in n for x in row][0]"],
    lambda k: [k] * (40 + k): OF_SEQUENCES,
    lambda k: Pixel(k, 0): [*OF_SEQUENCES, "n.x", "n._asdict()['x']", "3 if n == (3, 0) else 0"],
    complex: ["int(n.real)", "int(abs(n))", "3 if n == 3 else 0"],
    lambda k: numpy.timedelta64(k, "D"): ["(n * 2).astype(int) // 2"],
    numpy.random.default_rng: ["n.integers(4)", "n.choice([1, 2])"],
    numpy.random.SeedSequence: ["n.entropy"],
    random.Random: ["n.randrange(4)", "n.choice([1, 2])"],
}


@pytest.mark.parametrize("wrap", HOLDERS)
def test_arguments_that_hold_only_numbers_take_few_readings(wrap):
    function = Function(f"return open('wood.txt'), {HOLDERS[wrap][0]}")
    function.read = Mock(wraps=function.read)
    assert [function.quickly(wrap(k), "") for k in range(8)] == [{"wood.txt"}] * 8
    assert function.read.call_count == 3


@pytest.mark.slow
def test_no_call_with_such_an_argument_lacks_a_file_and_no_further_file_leaves():
    chance = random.Random(5)
    for number in range(200):
        wrap = chance.choice(list(HOLDERS))
        lines = [f"n = {chance.choice(HOLDERS[wrap])}"]
        lines.append(f"{chance.choice(GUARDS)}open({chance.choice(PATHS)})")
        function = Function("\n    ".join(lines), f"source{number}")
        sent = set()
        for _ in range(8):
            args = wrap(chance.randrange(4)), "1.txt"
            needed = function.plainly(*args)
            sent |= needed
            assert needed <= function.quickly(*args) <= sent, (lines, args)


@pytest.mark.parametrize("condition", ["isinstance(n, list)", "type(n) is list", "n is LONG", "n == LONG"])
def test_the_type_or_identity_of_such_an_argument_may_choose_a_path(condition):
    function = Function(f"if {condition}: open('3.txt')\nLONG = [1] * 40")
    for number in range(3):
        function.quickly((number,) * 40, "")
    assert function.quickly(function.function.__globals__["LONG"], "") == {"3.txt"}


@pytest.mark.parametrize("condition", ["n is SPECIAL", "n == SPECIAL", "n in [SPECIAL]", "n in {SPECIAL: 1}"])
def test_a_special_named_tuple_may_choose_a_path(condition):
    function = Function(f"if {condition}: open('3.txt')")
    special = function.function.__globals__["SPECIAL"] = Pixel(7, 7)
    for number in range(3):
        function.quickly(Pixel(number, 0), "")
    assert function.quickly(special, "") == {"3.txt"}


class Image(numpy.ndarray):
    """An array that takes attributes."""


@pytest.mark.parametrize("make", [pandas.DataFrame, pandas.Series, lambda row: numpy.array(row).view(Image)])
def test_an_added_attribute_of_equal_tables_may_choose_a_path(make):
    function = Function("open(n.source)")
    for name in ("0.txt", "0.txt", "0.txt", "1.txt"):
        table = make([1, 2])
        table.source = name
        assert function.quickly(table, "") == function.plainly(table, "") == {name}
