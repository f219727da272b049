"""Calls that another thread submits for the program get the state of the program's thread."""

import sys

import pytest

from tests.support import warm_python

pytestmark = pytest.mark.slow

HEAD = """
import contextvars, decimal, os, queue, threading, time
import pymw

unit, local, SCALE = contextvars.ContextVar("unit", default="m"), threading.local(), 1

def state(number=0):
    if number == "crash":
        wait()
        os._exit(1)
    return decimal.getcontext().prec, unit.get(), getattr(local, "depth", 0), SCALE

def wait(_=None):
    while not os.path.exists("go"):
        time.sleep(0.01)

def change(digits):
    global SCALE
    decimal.getcontext().prec = local.depth = SCALE = digits
    unit.set(f"{digits} m")
    return state()

def go():
    open("go", "w").close()

expected = change(50)
"""
PROGRAMS = {
    "joblib's later batches": """
import joblib, scipy.special
def with_scipy(third):  # its setting belongs to a thread, and is not a context variable
    return state(), third, scipy.special.geterr()["singular"]
with joblib.parallel_config("pymw", n_jobs=2), joblib.Parallel() as parallel:
    for digits, action in (50, "raise"), (7, "warn"):
        expected = change(digits), 1 / decimal.Decimal(3), action
        scipy.special.seterr(singular=action)
        values = parallel(joblib.delayed(with_scipy)(1 / decimal.Decimal(3)) for _ in range(40))
        assert set(values) == {expected}, set(values)
""",
    "the other calls of a chunk that has crashed": """
with pymw.Master(1) as master:
    values = master.map(state, [0, "crash", 2], chunksize=3, errors="return")
    later = change(7)
    go()
    assert list(values)[::2] == [expected] * 2
    assert list(master.map(state, [0], chunksize=1)) == [later]
""",
    "a generator of Pool.imap": """
with pymw.Pool(1, files=True) as pool:
    values = pool.imap(state, (wait() for _ in range(2)))
    change(7)
    go()
    assert list(values) == [expected] * 2
""",
    "the reductions of a map-reduce": """
master = pymw.PyMW_Master("multicore")
task = pymw.PyMW_MapReduce(master).submit_task_mapreduce(wait, state, 2, [1, 2])
change(7)
go()
assert master.get_result(task)[1] == [expected] * 2
""",
    "callbacks": """
getters = queue.Queue()
def submit_two(_):
    getters.put(master.submit(state).result)
    decimal.getcontext().prec = 7
    getters.put(master.submit(state).result)
with pymw.Master(1) as master, pymw.Pool(1) as pool:
    master.submit(wait).add_done_callback(submit_two)
    pool.apply_async(wait, callback=lambda _: getters.put(pool.apply_async(state).get))
    go()
    assert sorted(getters.get()()[:2] for _ in range(3)) == [(7, "50 m"), (50, "50 m"), (50, "50 m")]
assert state() == expected
""",
}


@pytest.mark.parametrize("name", PROGRAMS)
def test_a_call_has_the_state_of_the_thread_that_has_asked_for_it(name, tmp_path):
    (tmp_path / "program.py").write_text(HEAD + PROGRAMS[name])
    command = [sys.executable, "program.py"]
    done = warm_python.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=300)
    assert (done.returncode, done.stderr) == (0, "")
