"""A safeguard that takes most of a program's time says so, once."""

import re
import sys
from types import SimpleNamespace

import pymw
import pytest
from pymw.dispatching.task_findings import TaskFindings
from pymw_worker.task_process import call_checks

from tests.master.programs import write
from tests.support import warm_python

# The checks count the time on a clock that only a comparison of TABLE and the calls themselves move.
MAP = """
import sys, types, pymw
TABLE = {n: [n] for n in range(500)}
SMALL = {1: [1]}
def begin():
    from pymw_worker.task_process import task_changes as module
    if not hasattr(module, "now"):
        module.now, changes = [module.time.time()], module.Contents.changes
        module.time = types.SimpleNamespace(time=lambda: module.now[0])
        def slowly(self, caches):
            module.now[0] += 0.1 * (self.size > 500)
            return changes(self, caches)
        module.Contents.changes = slowly
    return module.now
def collect(found, n):
    found.append(TABLE[n][0] + SMALL[1][0])
def look_up(n, seconds=float(sys.argv[1])):
    begin()[0] += seconds
    collect([], n)
with pymw.Pool(2) as pool:
    pool.map(look_up, range(200))
"""


@pytest.mark.slow
@pytest.mark.parametrize(("seconds", "notes"), [("0.05", 1), ("0.2", 0)])
def test_the_variable_whose_comparison_takes_most_of_a_map_is_named_once(tmp_path, seconds, notes):
    write(tmp_path, {"main.py": MAP})
    command = [sys.executable, "-W", "error::UserWarning", "main.py", seconds]
    done = warm_python.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=300, check=True)
    assert done.stderr.count("look_up spends most of its time on keeping TABLE the same") == notes


# A module's table is compared only at the end of a task.
IN_TASKS = """
import pymw, tables
def in_chunks(n): return tables.look_up(n, 0.05)
def singly(n): return tables.look_up(n, 0.05)
with pymw.Master(max_workers=2) as master:
    list(master.map(in_chunks, range(200), chunksize=50))
    list(master.map(singly, range(60), chunksize=1))
"""


@pytest.mark.slow
def test_tasks_that_are_shorter_than_their_last_comparison_are_advised_a_chunksize(tmp_path):
    tables = MAP.partition("with pymw")[0].replace("=float(sys.argv[1])", "").replace(", pymw", "")
    write(tmp_path, {"main.py": IN_TASKS, "tables.py": tables})
    command = [sys.executable, "main.py"]
    done = warm_python.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=300, check=True)
    named = re.findall(r"(\w+) spends most of its time on (\w+ [\w.]+)", done.stderr)
    assert named == [("singly", "checking tables.TABLE")]


# Here the clock moves when a Table is loaded.
HOLDING = """
import functools, types, pymw
def clock():
    from pymw_worker.task_process import task_changes as module
    if not hasattr(module, "now"):
        module.now = [module.time.time()]
        module.time = types.SimpleNamespace(time=lambda: module.now[0])
    return module.now
class Table:
    def __reduce__(self): return load, ()
    def method(self, seconds): clock()[0] += seconds
def load():
    clock()[0] += 0.1
    return Table()
def bound(table, seconds): return table.method(seconds)
def enclosing(table):
    def closure(seconds): return table.method(seconds)
    return closure
def slow(table, seconds): return table.method(seconds)
with pymw.Master(max_workers=2) as master:
    for function in (Table().method, functools.partial(bound, Table()), enclosing(Table())):
        list(master.map(function, [0.05] * 40))
    list(master.map(functools.partial(slow, Table()), [0.2] * 40))
"""


@pytest.mark.slow
def test_a_callable_whose_copies_take_most_of_a_map_is_named_once(tmp_path):
    write(tmp_path, {"main.py": HOLDING})
    command = [sys.executable, "main.py"]
    done = warm_python.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=300, check=True)
    named = re.findall(r"(\w+) spends most of its time on copying the data in its partial", done.stderr)
    assert named == ["method", "bound", "closure"]


@pytest.mark.parametrize("cost", ["\x1b[2J 1.00", "TABLE \x1b[2J", "TABLE", "TABLE " + "9" * 5000 + ".0"])
def test_a_volunteer_cannot_write_into_the_note(caplog, cost):
    TaskFindings().take("f", None, f"{call_checks.REPORT}costly-variable {cost}\n")
    assert "\x1b" not in caplog.text and len(caplog.text) < 500


def save_at_each_step(seconds_of_step):
    """Saving takes 0.1 s on a clock that only the task moves."""
    from pymw_worker import checkpoint

    now = [0.0]
    write = checkpoint._write

    def write_slowly(*arguments):
        now[0] += 0.1
        write(*arguments)

    checkpoint.time, checkpoint._write = SimpleNamespace(time=lambda: now[0]), write_slowly
    for step in range(30):
        now[0] += seconds_of_step
        checkpoint.save(step)


@pytest.mark.slow
def test_a_task_that_mostly_saves_checkpoints_is_told_once_to_save_less_often(caplog):
    with pymw.Master("generic", max_workers=1) as master:
        master.submit(save_at_each_step, 0.2).result(120)
        assert "checkpoint.every" not in caplog.text
        for _ in range(2):
            master.submit(save_at_each_step, 0.05).result(120)
    assert caplog.text.count("saving checkpoints, which takes 100.00 ms each time") == 1


def test_the_time_of_short_lived_processes_adds_up(caplog):
    def report(process, calls, milliseconds):
        line = f"{call_checks.REPORT}costly-variable MODEL 150.00 {calls} {milliseconds} {process}\n"
        findings.take("embed", None, line)

    findings = TaskFindings()
    for _ in range(9):  # a kept process repeats its reports with each job
        report("1-1", 2, 300), report("1-1", 4, 900), report("2-1", 5, 900)
    assert not caplog.text
    report("3-1", 2, 300), report("4-1", 20, 3000)
    (note,) = caplog.messages
    assert "keeping MODEL the same" in note and "@functools.cache" in note
    assert "import that at the top of the script" in note


# Each worker ends after three calls, and the clock moves when the model is loaded.
SHORT_LIVED = (
    HOLDING.partition("class Table")[0]
    + """
import os
class Model:
    def __reduce__(self): return load, ()
def load():
    clock()[0] += 0.2
    return Model()
MODEL = Model()
def embed(n):
    MODEL.padding = n
    return os.getpid()
with pymw.Master(max_workers=2, fresh=True) as master:
    print(len(set(master.map(embed, range(15), chunksize=3))))
"""
)


@pytest.mark.slow
def test_a_variable_is_named_although_no_process_makes_many_calls(tmp_path):
    write(tmp_path, {"main.py": SHORT_LIVED})
    command = [sys.executable, "main.py"]
    done = warm_python.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=300, check=True)
    assert int(done.stdout) >= 5
    assert done.stderr.count("embed spends most of its time on keeping MODEL the same") == 1


REFILLING = (
    HOLDING.partition("class Table")[0]
    + """
class Box: pass
BOX, EMPTY, SEEN, RESULTS, MODEL = Box(), types.SimpleNamespace(model=None), [], {}, None
def slow(seconds=0.2):
    clock()[0] += seconds
    return ["weights"]
def ensure(model, seconds=0.2):
    return slow(seconds) if not isinstance(model, list) else model
def by_getattr(n): BOX.model = ensure(getattr(BOX, "model", None))
def by_attribute(n): EMPTY.model = ensure(EMPTY.model)
def by_global(n):
    global MODEL
    MODEL = ensure(MODEL)
def quickly(n): BOX.model = ensure(getattr(BOX, "model", None), 0.001)
def only_writes(n): BOX.last = slow()
def counts(n): BOX.calls = getattr(BOX, "calls", 0) + len(slow())
def appends(n): SEEN.append(slow())
def stores(n): RESULTS[n] = slow()
with pymw.Master(max_workers=2) as master:
    for function in (by_getattr, by_attribute, by_global, quickly, only_writes, counts, appends, stores):
        list(master.map(function, range(20)))
"""
)


@pytest.mark.slow
def test_a_variable_that_slow_calls_fill_again_after_it_was_restored_is_named(tmp_path):
    write(tmp_path, {"main.py": REFILLING})
    command = [sys.executable, "main.py"]
    done = warm_python.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=300, check=True)
    named = re.findall(r"(\w+) fills (\w+) again in each call.*@functools.cache", done.stderr)
    assert named == [("by_getattr", "BOX"), ("by_attribute", "EMPTY"), ("by_global", "MODEL")]
