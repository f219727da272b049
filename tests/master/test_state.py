"""Tasks see the program's changes, and the state that they share."""

import functools
import importlib
import importlib.util
import random
import subprocess
import sys
import warnings
from pathlib import Path
from random import gauss

import numpy as np
import pymw
import pytest
from numpy.random import normal
from pymw.programs.graph.traversal import take_snapshot

from tests.master.interfaces.tasks import SOON
from tests.support.soak import more

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[2]
ARRAY = np.zeros(3)
GENERATOR = np.random.default_rng(1)


def draw_again():
    return GENERATOR.random()


@pytest.fixture(scope="module")
def master():
    with pymw.Master("generic", max_workers=2) as master:
        yield master


@pytest.mark.parametrize("interface", ["multicore", *more("generic")])
def test_objects_of_the_main_program_start_anew_with_each_call(interface):
    command = [sys.executable, "-m", "tests.master.interfaces.apart", interface, "3"]
    assert subprocess.run(command, check=True, cwd=ROOT, capture_output=True, text=True).stdout == "[]\n"


def loaded(folder, name, text, monkeypatch):
    """Return a module as importlib's documentation loads it from a file."""
    folder.mkdir()
    (folder / f"{name}.py").write_text(text, encoding="utf-8")
    spec = importlib.util.spec_from_file_location(name, folder / f"{name}.py")
    module = importlib.util.module_from_spec(spec)
    monkeypatch.setitem(sys.modules, name, module)
    spec.loader.exec_module(module)
    return module


def test_two_modules_of_one_name_are_told_apart(master, tmp_path, monkeypatch):
    text = "WHERE = {!r}\ndef where():\n    return WHERE\n"
    first = loaded(tmp_path / "a", "pymw_test_config", text.format("a"), monkeypatch)
    second = loaded(tmp_path / "b", "pymw_test_config", text.format("b"), monkeypatch)
    calls = [first.where, second.where, lambda: (first.WHERE, second.where())]
    assert [master.submit(call).result(SOON) for call in calls] == ["a", "b", ("a", "b")]


def test_an_unsendable_variable_of_a_module_gives_a_warning(master, tmp_path, monkeypatch):
    text = "STATE = {'n': 1}\ndef read():\n    return STATE['n']\ndef other():\n    return 3\n"
    (tmp_path / "pymw_test_state.py").write_text(text, encoding="utf-8")
    monkeypatch.syspath_prepend(tmp_path)
    module = importlib.import_module("pymw_test_state")
    assert master.submit(module.read).result(SOON) == 1
    module.STATE.update(n=5, rest=(number for number in [1]))
    with pytest.warns(UserWarning, match=r"pymw_test_state.STATE cannot be sent.*generator"):
        assert master.submit(module.read).result(SOON) == 1
    assert master.submit(module.other).result(SOON) == 3


def test_an_array_that_was_unlocked_in_between_has_its_new_contents(master):
    ARRAY.flags.writeable = False
    assert master.submit(lambda: float(ARRAY.sum())).result(SOON) == 0
    function = functools.partial(lambda array: float(array.sum()), ARRAY)
    assert master.submit(function).result(SOON) == 0
    ARRAY.flags.writeable = True
    ARRAY[:] = 1
    ARRAY.flags.writeable = False
    assert master.submit(function).result(SOON) == 3


def test_a_generator_that_all_tasks_have_is_warned_of_once(master):
    master = master.options(doubts="warn")
    with pytest.warns(UserWarning, match="draw the same numbers") as caught:
        for _ in range(3):
            master.submit(draw_again).result(SOON)
    assert {Path(warning.filename) for warning in caught} == {Path(__file__)}
    with pytest.warns(UserWarning, match="spawn"):
        master.submit(functools.partial(random.Random(1).gauss, 0, 1)).result(SOON)


@pytest.mark.parametrize("draw", [gauss, normal, random.random])
def test_python_s_and_numpy_s_own_generators_differ_from_task_to_task(master, draw):
    with warnings.catch_warnings():
        warnings.simplefilter("error")
        futures = [master.submit(draw) for _ in range(2)]
        futures += [master.submit(lambda: draw() + 0) for _ in range(2)]
    assert len({future.result(SOON) for future in futures}) == 4


def has_state(function):
    return take_snapshot(function).function_has_state


def test_most_functions_need_no_program_state():
    number, items = 1, []
    assert not any(
        map(
            has_state,
            [
                lambda: number,
                np.sum,
                len,
                dict,
                functools.partial(pow, 2),
                functools.wraps(len)(lambda: number),
                functools.lru_cache(abs),
                "a".join,
                dict.fromkeys,
            ],
        )
    )
    assert all(map(has_state, [lambda: items, items.append, functools.partial(len, items), random.Random(1)]))
