"""Workers start more processes than a pool. Calls get the values of a pool, or PyMW warns once."""

import random
import sys
import threading
import types
import warnings

import numpy
import pymw
import pytest
from pymw.dispatching.pool_findings import PoolFindings
from pymw.executor.initargs import FirstValues
from pymw_worker.task_api.series import Series
from pymw_worker.task_process import findings, pool_state

from tests.support.soak import more

SOON = 120
HEAD = """
import collections, decimal, functools, itertools, os, random, types
"""
SAME_NUMBERS = "so calls repeat the same numbers"


@pytest.fixture
def program(monkeypatch):
    """Return a function that makes a module which is sent by value, like __main__."""

    def make(text):
        module = types.ModuleType("script")
        monkeypatch.setitem(sys.modules, "script", module)
        exec(HEAD + "import numpy\n" * ("numpy" in text) + text, vars(module))
        return module

    return make


@pytest.fixture
def caught():
    with warnings.catch_warnings(record=True) as recorded:
        warnings.simplefilter("always", UserWarning)
        yield recorded


def messages(caught):
    return [str(warning.message) for warning in caught]


def drawing(program, seeding, draw):
    return program(f"def init():\n    global rng\n    {seeding}\ndef replicate(x=0):\n    return {draw}\n")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("seeding", "draw"),
    [
        ("numpy.random.seed(42)", "numpy.random.rand()"),
        *more(
            ("random.seed(42)", "random.random()"),
            ("rng = numpy.random.default_rng(42)", "rng.normal()"),
            ("rng = [types.SimpleNamespace(inner=numpy.random.RandomState(1))]", "rng[0].inner.rand()"),
            ("rng = random.Random(1).random", "rng()"),
            ("rng = numpy.random.SeedSequence(1)", "numpy.random.default_rng(rng.spawn(1)[0]).random()"),
        ),
    ],
)
def test_calls_that_repeat_the_numbers_of_the_initializer_s_seed_get_one_warning(
    program, caught, seeding, draw
):
    script = drawing(program, seeding, draw)
    with pymw.Pool(2, script.init, interface="generic") as pool:
        values = [pool.apply_async(script.replicate).get(SOON) for _ in range(3)]
    assert len(set(values)) == 1
    (message,) = messages(caught)
    assert message.startswith("replicate draws from") and SAME_NUMBERS in message


@pytest.mark.slow
def test_the_maps_of_one_function_continue_the_numbers_and_those_of_another_get_a_warning(program, caught):
    script = program("def first(x): return random.random()\ndef second(x): return random.random()")
    with pymw.Executor(1, initializer=random.seed, initargs=(42,), interface="generic") as executor:
        values = [value for _ in range(2) for value in executor.map(script.first, range(2))]
        expected = random.Random(42)
        assert (values, messages(caught)) == ([expected.random() for _ in range(4)], [])
        assert list(executor.map(script.second, range(2))) == values[:2]
    (message,) = messages(caught)
    assert message.startswith("second draws from") and SAME_NUMBERS in message


@pytest.mark.slow
@pytest.mark.parametrize(
    ("seeding", "draw"),
    [
        ("random.seed(os.urandom(8)); rng = {}", "rng.setdefault(x, random.random())"),
        *more(
            ("rng = numpy.random.default_rng()", "rng.random()"),
            ("rng = numpy.random.default_rng(1).random(9); random.seed(1)", "rng.sum()"),
            ("random.seed(1)", "random.Random(x).random()"),
            ("import scipy.sparse; rng = scipy.sparse.eye_array(9).tocsr()", "rng.has_sorted_indices"),
            ("import pandas; rng = pandas.DataFrame({'a': [1, 2]})", "int(rng.loc[1, 'a'] + rng.a.sum())"),
            ("rng = functools.cache(abs)", "rng(x)"),
        ),
    ],
)
def test_an_initializer_that_loads_or_seeds_each_process_differently_stays_quiet(
    program, caught, seeding, draw
):
    script = drawing(program, seeding, draw)
    with pymw.Pool(2, script.init, interface="generic") as pool:
        results = [pool.apply_async(script.replicate, (number,)) for number in range(2)]
        for result in results:
            result.get(SOON)
    assert messages(caught) == []


def test_a_draw_is_reported_before_its_job_ends_because_the_value_may_leave_sooner(monkeypatch):
    reported = []  # so that the test does not depend on where this process sends its findings
    monkeypatch.setattr(findings, "of_process", reported.extend)
    generator = random.Random()
    initializer = {pool_state.PENDING: [None], "initialize_once": lambda: generator.seed(42)}
    state = types.SimpleNamespace(homes={"initializer": initializer}, changes=None, describe=str)
    process = pool_state.PoolProcess(state, "initializer", ())
    series = Series(None, None)
    try:
        process.before_call()
        generator.random()
        process.after_call()
        assert pool_state.DRAW in "".join(reported)
    finally:
        series.close()


CHANGING = """
{before}
def init():
    global weight
    {init}
def set_weight(x):
    global weight
    {change}
def weigh(x):
    return {read}
def unrelated(x):
    return x
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("before", "init", "change", "read", "name"),
    [
        ("", "weight = 1", "weight = x", "weight", "script.weight"),
        *more(
            ("weight = None", "set_weight(1)", "weight = x", "weight", "script.weight"),
            ("weight = None", "pass", "weight = x", "weight or 1", "script.weight"),
            ("", "weight = {'w': 1}", "weight['w'] = x", "weight['w']", "script.weight"),
            ("", "weight = numpy.ones(9000)", "weight[5] = x", "weight[5]", "script.weight"),
            ("", "weight = itertools.count(1)", "return next(weight)", "next(weight)", "script.weight"),
            ("", "weight = (n for n in range(1, 9))", "return next(weight)", "next(weight)", "script.weight"),
            ("class Box: w = 0", "Box.w = 1", "Box.w = x", "Box.w", "script.Box.w"),
            ("weight = 1", None, "weight = x", "weight", "script.weight"),
            ("", "pass", "os.environ['W'] = '2'", "int(os.getenv('W', 1))", "os.environ"),
        ),
    ],
)
def test_a_change_that_the_next_function_lacks_gets_one_warning(
    program, caught, before, init, change, read, name
):
    script = program(CHANGING.format(before=before, init=init, change=change, read=read))
    with pymw.Pool(1, script.init if init else None, interface="generic") as pool:
        pool.map(script.set_weight, [2])
        if name != "os.environ" and init != "set_weight(1)":
            pool.map(script.unrelated, [0])
        assert messages(caught) == []
        assert pool.map(script.weigh, [0, 0], chunksize=1) == [1, 1]
    (message,) = messages(caught)
    assert message.startswith("weigh ") and name in message


@pytest.mark.slow
def test_a_variable_that_each_call_sets_for_itself_stays_quiet(program, caught):
    text = CHANGING.format(before="", init="weight = 1", change="weight = x", read="weight")
    script = program(text + "def task(x):\n    set_weight(x)\n    return weigh(x)")
    with pymw.Pool(1, script.init, interface="generic") as pool:
        assert pool.map(script.task, [2, 3], chunksize=1) == [2, 3]
    assert messages(caught) == []


@pytest.mark.slow
@pytest.mark.parametrize(("processes", "warnings_"), [(2, 0), *more((1, 1))])
def test_calls_that_work_on_the_initializer_s_object_stay_quiet_in_a_pool_of_several_processes(
    program, caught, processes, warnings_
):
    use = "weight['w'] = x; return weight['w']"
    script = program(CHANGING.format(before="", init="weight = {'w': 1}", change=use, read="weight['w']"))
    with pymw.Pool(processes, script.init, interface="generic") as pool:
        assert pool.map(script.set_weight, [2, 3], chunksize=1) == [2, 3]
        assert len(messages(caught)) == warnings_
        pool.map(script.weigh, [0])
    (message,) = messages(caught)
    assert message.startswith("weigh " if processes > 1 else "set_weight ") and "initializer" not in message


CONFIGURED = """
SHARED = {}
def init(given, shared):
    global settings, runs
    settings = given
    shared["table"] = "loaded"
    runs = globals().get("runs", 0) + 1
def task(*_):
    return settings["rate"][0], SHARED["table"]
def count_runs(_):
    return runs
"""


@pytest.mark.slow
def test_tasks_have_the_initargs_of_the_pool_s_creation(program):
    script = program(CONFIGURED)
    settings = {"rate": [1]}
    with pymw.Pool(1, script.init, (settings, script.SHARED), interface="generic") as pool:
        settings["rate"][0] = 2
        assert pool.map(script.task, [0]) == [(1, "loaded")]
        settings["rate"] = [3]
        assert pool.apply(script.task) == (1, "loaded")


@pytest.mark.slow
def test_the_initializer_does_not_run_again_for_a_call_that_gets_one_of_its_arguments(program):
    script = program(CONFIGURED.replace("SHARED[", "{}["))
    settings = {"rate": [1]}
    with pymw.Pool(1, script.init, (settings, {}), interface="generic") as pool:
        assert pool.map(script.count_runs, [settings] * 3) == [1, 1, 1]


def test_first_values_are_the_originals_until_these_change():
    lock = threading.Lock()
    values = [numpy.zeros(3), types.SimpleNamespace(lock=lock, rates=[1], module=sys), {1}, print, [4]]
    first = FirstValues(values)
    values[0][1] = 1
    values[1].rates.append(2)
    values[2].clear()
    array, holder, numbers, function, unchanged = first.now()
    assert (array.tolist(), numbers, function) == ([0, 0, 0], {1}, print)
    assert vars(holder) == {"lock": lock, "rates": [1], "module": sys}
    assert unchanged is values[4]


def test_a_change_is_found_whichever_job_ends_first():
    reader = "weigh", [(pool_state.START, "a weight")]
    changer = "set_weight", [(pool_state.START, "b"), (pool_state.CHANGE, "b weight")]
    for jobs in ([reader, changer], [changer, changer, reader]):
        findings = PoolFindings()
        found = [(each.function, each.name) for job in jobs for each in findings.take(*job)]
        assert found == [("weigh", "weight")]


def test_any_reports_of_a_volunteer_are_taken_without_an_error():
    chance = random.Random(95)
    kinds = pool_state.START, pool_state.CHANGE, pool_state.DRAW, pool_state.SETTING
    findings = PoolFindings()
    for _ in range(2000):
        text = " ".join(chance.choices(["", "a", "b", "{0}", "x" * 999], k=chance.randrange(5)))
        for difference in findings.take(chance.choice("fg"), [(chance.choice(kinds), text)]):
            assert len(difference.name) <= 200
