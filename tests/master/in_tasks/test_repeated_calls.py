"""Short calls share a comparison of large variables, and are repeated if it finds a change."""

import json
import os
import pickle
import shutil
import sys
import threading
import time
import types
from pathlib import Path

import pytest
from pymw.interfaces.pool import returned
from pymw_worker.task_process import announcements, compiled_code, effects, waiting
from pymw_worker.task_process.elements import Elements

from tests.master.programs import write
from tests.support import warm_python
from tests.support.soak import more, only_soaking, rounds

HERE = Path(__file__).parent
on_linux = pytest.mark.only_if(sys.platform == "linux", reason="the programs call functions of its C library")
unannounced_ctypes = pytest.mark.python311(reason="Python 3.14 announces each call through ctypes")


def python(folder, *words):
    done = warm_python.run([sys.executable, *words], cwd=folder, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return done


def seeded(folder, *words):
    shutil.copy(HERE / "changing_programs.py", folder)
    return python(folder, "changing_programs.py", *map(str, words))


@pytest.mark.slow
@on_linux
@pytest.mark.timeout(1200)
@pytest.mark.parametrize(("interface", "programs"), [("multicore", 25), ("generic", 4)])
def test_values_and_effects_are_those_of_a_fresh_start_for_each_call(tmp_path, interface, programs):
    done = seeded(tmp_path, interface, 1, rounds(programs, 20 * programs))
    assert (done.stdout, done.stderr) == ("", "")


@pytest.mark.slow
@on_linux
@only_soaking("it tests a test")
@pytest.mark.parametrize(
    "fault",
    [
        *("comparison", "repetition", "loading", "holding"),
        *("audit hook", "announcements", "count of writes", "look at channels"),
    ],
)
def test_the_seeded_programs_find_a_planted_fault(tmp_path, fault):
    assert "wrong" in seeded(tmp_path, "multicore", 1, 1000, f"no {fault}").stdout


# `begun` is no variable of the program, so it counts the calls that are dropped, too.
HEAD = """
import collections, functools, json, os, signal, sys, time, pymw
from pymw_worker import checkpoint
LINKS = collections.defaultdict(list, {n: [n] for n in range(50_000)})
def begin(n):
    vars(sys).setdefault("begun", []).append(n)
    size = len(LINKS)
    if n == 3: LINKS[-1]
    return size
def report(call, count=8, chunksize=8, **options):
    def counted(n): return call(n), sys.begun[:]
    with pymw.Master(sys.argv[1], max_workers=1, **options) as master:
        values = list(master.map(counted, range(count), chunksize=chunksize))
    print(json.dumps([[value for value, _ in values], values[-1][1]]))
"""
RIGHT = [50_000] * 8
# Its comparison is slow, so that calls wait however busy the computer is.
SLOW = """
class Slow(complex):
    def __reduce_ex__(self, protocol): return time.sleep(0.05) or (Slow, ())
LINKS[0].append(Slow())
"""
IN_POOL = f"""{SLOW}
with pymw.Pool(2) as pool:
    print(json.dumps([pool.map(call, range(8), chunksize=8), 0]))
"""


def calls_of(folder, text, interface="multicore"):
    """Return the values of a program's calls, the calls that have begun, and its stderr."""
    write(folder, {"main.py": HEAD + text})
    done = python(folder, "main.py", interface)
    return *json.loads(done.stdout), done.stderr


PRINTING = """
import logging
logging.basicConfig(format="%(message)s")
class Slow(complex):  # to compare, so that calls wait however busy the computer is
    def __reduce_ex__(self, protocol): return time.sleep(0.1) or (Slow, ())
LINKS[0].append(Slow())
def call(n):
    size = begin(n)
    print("printed", n, size), logging.warning("logged %d %d", n, size)
    return len(sys.begun)
with pymw.Executor(2, interface=sys.argv[1]) as pool:
    begun = max(pymw.Master.map(pool, call, range(8), chunksize=8))
print(begun)
"""


@pytest.mark.slow
@on_linux
@pytest.mark.parametrize("interface", ["multicore", "generic"])
def test_the_calls_after_a_change_are_repeated_and_print_and_log_once(tmp_path, interface):
    write(tmp_path, {"main.py": HEAD + PRINTING})
    done = python(tmp_path, "main.py", interface)
    *printed, begun = done.stdout.splitlines()
    assert sorted(printed) == [f"printed {n} 50000" for n in range(8)]
    assert sorted(done.stderr.splitlines()) == [f"logged {n} 50000" for n in range(8)]
    assert 8 < int(begun) < 16


@pytest.mark.slow
def test_no_call_with_the_network_is_repeated(tmp_path):
    assert calls_of(tmp_path, "report(begin, network=True)", "generic")[:2] == (RIGHT, list(range(8)))


@pytest.mark.slow
@pytest.mark.parametrize("interface", ["multicore", *more("generic")])
@pytest.mark.parametrize(
    "work", ["[0 for _ in iter(lambda: time.time() > end, True)]", *more("time.sleep(1.1)")]
)
def test_a_long_call_is_ended_early_instead_of_being_made_twice(tmp_path, work, interface):
    text = f"""
def call(n):
    size, end = begin(n), time.time() + 1.1
    if n == 4: {work}; sys.begun.append("long")
    return size
report(call)
"""
    values, begun, _ = calls_of(tmp_path, text, interface)
    assert (values, begun.count("long")) == (RIGHT, 1)


def test_a_tick_in_a_short_sleep_counts_as_one_in_its_caller():
    def frame_of(module, caller=None):
        return types.SimpleNamespace(f_globals=vars(module), f_back=caller)

    assert not waiting._is_ours(frame_of(announcements, frame_of(announcements, frame_of(json))))
    assert waiting._is_ours(frame_of(announcements, frame_of(compiled_code)))


@pytest.mark.slow
def test_a_long_call_keeps_its_own_alarm_and_holds_up_no_earlier_value(tmp_path):
    text = """
def call(n):
    if n == 150:
        signal.signal(signal.SIGALRM, lambda *_: sys.exit("the value has not left"))
        signal.alarm(60)
        while not os.path.exists("arrived"): time.sleep(0.01)
        return signal.alarm(0) > 0
    return len(LINKS) > 0
with pymw.Master(max_workers=1) as master:
    values = []
    for value in master.map(call, range(300), chunksize=1):
        values.append(value)
        if len(values) == 150: open("arrived", "w").close()
print(json.dumps([values, []]))
"""
    assert calls_of(tmp_path, text)[0] == [True] * 300


@pytest.mark.slow
@pytest.mark.parametrize("interface", ["multicore", *more("generic")])
def test_a_call_that_catches_everything_has_no_effect_with_a_changed_variable(tmp_path, interface):
    text = """
def call(n):
    size = begin(n)
    if n == 5:
        try: os.mkdir(f"size {size}")
        except: pass
    return size if n < 7 else [name for name in os.listdir() if name.startswith("size")]
report(call)
"""
    assert calls_of(tmp_path, text, interface)[0] == [*RIGHT[:7], ["size 50000"]]


@pytest.mark.slow
@pytest.mark.parametrize(("imports", "write"), [("", "os.write"), ("from os import write", "write")])
def test_a_rare_write_to_a_descriptor_happens_once_and_with_the_right_value(tmp_path, imports, write):
    text = f"""{imports}
def call(n):
    size = begin(n)
    if n == 5: {write}(2, b"%d\\n" % size)
    return size
"""
    assert calls_of(tmp_path, text + IN_POOL)[::2] == (RIGHT, "50000\n")


def test_a_substitute_becomes_a_method_only_if_its_original_does():
    announced = []
    substitutes = announcements.Announcements(lambda acts: announced.append(threading.get_ident()))
    substitutes.find()
    substitutes.install()
    try:

        class Clock:
            sleep = time.sleep

        Clock().sleep(0)
        assert not threading.Event().wait(0)
        assert pickle.loads(pickle.dumps(time.sleep)) is time.sleep
    finally:
        substitutes.remove()
    assert announced.count(threading.get_ident()) == 2


def test_a_value_may_have_a_function_that_a_substitute_has_replaced_or_the_substitute():
    original = time.sleep
    substitutes = announcements.Announcements(lambda acts: None)
    substitutes.find()
    substitutes.install()
    try:
        value = [original, time.sleep]
        during = returned.dumps(value, False)
    finally:
        substitutes.remove()
    assert pickle.loads(during) == pickle.loads(returned.dumps(value, False)) == [original, original]


# `sys.libc` stands for a known library's compiled code.
FINAL = """
def call(n):
    size = begin(n)
    if n == 0: sys.libc = __import__("ctypes").CDLL(None); sys.libc.write, sys.libc.usleep
    if n == 5: WORK; sys.begun.append("worked")
    return size
with pymw.Master(max_workers=1, doubts=DOUBTS) as master:
    master.submit(call, 0).result()
    calls = master.map(lambda n: (call(n), sys.begun.count("worked")), range(1, 9), chunksize=8)
    try: print(json.dumps(list(zip(*calls))))
    except pymw.DoubtError as error: print(json.dumps([str(error), 0]))
"""
BUFFERING = """
def buffer_stdout():
    ctypes = __import__("ctypes")
    sys.buffer = ctypes.create_string_buffer(4096)
    sys.libc.setvbuf(ctypes.c_void_p.in_dll(sys.libc, "stdout"), sys.buffer, 0, 4096)
    sys.libc.printf
"""


@pytest.mark.slow
@on_linux
@unannounced_ctypes
def test_a_write_that_waits_in_the_c_library_s_buffer_counts_as_made(tmp_path):
    text = SLOW + BUFFERING + FINAL.replace("sys.libc.usleep", "buffer_stdout()").replace("DOUBTS", "'raise'")
    message, _, _ = calls_of(tmp_path, text.replace("WORK", "sys.libc.printf(b' ')"))  # JSON allows it
    assert "may have seen an earlier call's change of LINKS" in message


@pytest.mark.slow
@on_linux
@unannounced_ctypes
@pytest.mark.parametrize("work", ["sys.libc.write(2, b'once', 4)", "sys.libc.usleep(2500000)"])
def test_a_call_that_can_be_neither_confirmed_nor_repeated_raises(tmp_path, work):
    text = SLOW + FINAL.replace("WORK", work)
    message, _, _ = calls_of(tmp_path, text.replace("DOUBTS", "'raise'"))
    assert "may have seen an earlier call's change of LINKS" in message
    values, counts, stderr = calls_of(tmp_path, text.replace("DOUBTS", "'warn'"))
    assert values[:4] + values[5:] == RIGHT[1:] and max(counts) == 1 and stderr.count("once") <= 1


@pytest.mark.slow
@on_linux
def test_no_tick_ends_a_wait_for_a_signal_or_one_in_compiled_code(tmp_path):
    text = """
def call(n):
    if n == 4: return sys.libc.usleep(300000)
    if n == 6:
        alarms = []
        signal.signal(signal.SIGALRM, lambda *_: alarms.append(n))
        signal.alarm(1), signal.pause()
        return alarms
    return len(LINKS)
with pymw.Master(max_workers=1) as master:
    master.submit(exec, "import ctypes, sys; sys.libc = ctypes.CDLL(None); sys.libc.usleep", {}).result()
    print(json.dumps([list(master.map(call, range(8), chunksize=8)), 0]))
"""
    assert calls_of(tmp_path, SLOW + text)[0][4:7] == [0, 50_000, [6]]


@pytest.mark.slow
def test_a_checkpoint_has_no_value_of_a_call_that_began_with_a_change(tmp_path):
    text = """
def call(n):
    size = begin(n)
    if n == 6 and checkpoint.load() is None: checkpoint.save(size)
    return size if n != 6 else [checkpoint.load(), [value for value, _ in checkpoint.load_calls()[1]]]
report(call)
"""
    assert calls_of(tmp_path, text, "generic")[0][6] == [50_000, RIGHT[:6]]


@pytest.mark.slow
def test_a_failure_that_a_change_has_caused_does_not_end_the_map(tmp_path):
    assert calls_of(tmp_path, "report(lambda n: {50_000: 50_000}[begin(n)])")[0] == RIGHT


@pytest.mark.slow
@pytest.mark.parametrize(
    "cache",
    [
        "@functools.cache\ndef size(): return len(LINKS)",
        "SIZE = None\ndef size():\n global SIZE\n if SIZE is None: SIZE = len(LINKS)\n return SIZE",
        "import memo\ndef size(): return memo.SIZES.setdefault(0, len(LINKS))",
    ],
)
def test_no_cache_keeps_what_a_dropped_call_has_put_in(tmp_path, cache):
    write(tmp_path, {"memo.py": "SIZES = {}\n"})
    assert (
        calls_of(tmp_path, f"{cache}\nreport(lambda n: begin(n) if n < 5 else begin(n) and size())")[0]
        == RIGHT
    )


MEMO = """
import functools
SIZES = {}
def in_dictionary(table): return SIZES.setdefault(0, len(table))
def in_new_name(table):
    global SIZE
    if "SIZE" not in globals(): SIZE = len(table)
    return SIZE
class Measure:  # all are equal
    def __init__(self, table): self.table = table
    def __hash__(self): return 0
    def __eq__(self, other): return True
    @functools.cache
    def size(self): return len(self.table)
"""


@pytest.mark.slow
def test_a_pools_modules_keep_nothing_of_a_dropped_call(tmp_path):
    write(tmp_path, {"memo.py": MEMO})
    text = """
import memo
def call(n):
    begin(n)
    if n == 5: return memo.in_dictionary(LINKS), memo.in_new_name(LINKS), memo.Measure(LINKS).size()
"""
    assert calls_of(tmp_path, text + IN_POOL)[0][5] == RIGHT[:3]


@pytest.mark.slow
@on_linux
def test_a_folder_that_a_function_of_c_makes_is_made_once(tmp_path):
    write(tmp_path, {"native.py": "import ctypes\nmkdir = ctypes.CDLL(None).mkdir\n"})
    text = "import native\ndef call(n): return begin(n), n == 5 and native.mkdir(b'made', 0o700)"
    assert calls_of(tmp_path, text + IN_POOL)[0] == [[50_000, 0]] * 8


@pytest.mark.parametrize(
    ("name", "variables", "with_count", "without_count"),
    [
        ("client._wire", {"__file__": "/lib/client/_wire.abi3.so"}, True, True),
        ("client._wire", {"__file__": "C:/lib/client/_wire.pyd"}, True, True),
        ("serial", {"__file__": "/lib/serial.py", "ctypes": types.ModuleType("ctypes")}, True, True),
        ("pyarrow._s3fs", {"__file__": "/lib/pyarrow/_s3fs.so"}, True, True),
        ("scipy._minpack", {"__file__": "/lib/scipy/_minpack.so"}, False, True),
        ("numpy._umath", {"__file__": "/lib/numpy/_umath.so"}, False, False),
        ("_json", {"__file__": "/lib/lib-dynload/_json.so"}, False, False),
        ("plain", {"__file__": "/lib/plain.py", "json": json}, False, False),
    ],
)
def test_unknown_compiled_code_is_reason_for_doubt(monkeypatch, name, variables, with_count, without_count):
    module = types.ModuleType(name)
    vars(module).update(variables)
    system = types.SimpleNamespace(modules={name: module}, stdlib_module_names=sys.stdlib_module_names)
    monkeypatch.setattr(compiled_code, "sys", system)
    for is_counted, expected in (True, with_count), (False, without_count):
        monkeypatch.setattr(compiled_code, "_cleared", set())
        assert compiled_code.can_act_unseen([], is_counted) == expected


@pytest.mark.slow
@on_linux
def test_tasks_that_are_shorter_than_a_comparison_still_come_to_share_one(tmp_path):
    text = """
class Slow(complex):
    def __reduce_ex__(self, protocol):
        vars(sys)["compared"] = vars(sys).get("compared", 0) + 1
        return time.sleep(0.04) or (Slow, ())
ROWS = [Slow(), *range(1000)]
with pymw.Master(max_workers=1) as master:
    print(json.dumps([max(master.map(lambda n: len(ROWS) and sys.compared, range(400), chunksize=1)), 0]))
"""
    assert calls_of(tmp_path, text)[0] < 200


@pytest.mark.slow
@on_linux
@pytest.mark.parametrize("interface", ["multicore", "generic"])
def test_a_comparison_in_the_middle_of_a_call_is_no_effect_of_that_call(tmp_path, interface):
    text = """
class Slow(complex):
    def __reduce_ex__(self, protocol):
        vars(sys)["compared"] = vars(sys).get("compared", 0) + 1
        return time.sleep(0.04) or (Slow, ())
ROWS = [Slow(), *([n] for n in range(1000))]
def call(n):
    if n == 3: time.sleep(0.2)  # it is confirmed before it waits
    return len(ROWS) and sys.compared
with pymw.Master(sys.argv[1], max_workers=1) as master:
    counts = list(master.map(call, range(60), chunksize=60))
print(json.dumps([counts[-1] - counts[4], 0]))
"""
    assert calls_of(tmp_path, text, interface)[0] < 30


@pytest.mark.slow
def test_a_finding_fails_its_own_task_and_no_held_one(tmp_path):
    text = """
import random
RNG = random.Random(1)
def call(n): return len(LINKS) + (n == 150 and RNG.random())
with pymw.Master(max_workers=1) as master:
    values = master.map(call, range(300), chunksize=1, errors="return")
    print(json.dumps([[n for n, value in enumerate(values) if isinstance(value, Exception)], 0]))
"""
    assert calls_of(tmp_path, text)[0] == [150]


CALLABLES = """
class Model:
    def __init__(self): self.rows, self.scale = [[n] for n in range(5000)], None
    def __setstate__(self, state):
        vars(self).update(state)
        vars(sys)["loads"] = vars(sys).get("loads", 0) + 1
    def predict(self, n):
        seen = self.rows[0][:], self.scale
        if n == 30: self.rows[0].append(1)
        if n == 35 and self.scale is None: self.scale = 2
        return seen, sys.loads
def enclosing(model):
    return lambda n: model.predict(n)
values, loads = [], []
with pymw.Master(sys.argv[1], max_workers=1) as master:
    for call in Model().predict, functools.partial(Model.predict, Model()), enclosing(Model()):
        pairs = list(master.map(call, range(40), chunksize=40))
        values += [seen for seen, _ in pairs]
        loads.append(pairs[-1][1] - pairs[0][1])
print(json.dumps([values, loads]))
"""


@pytest.mark.slow
@pytest.mark.parametrize("interface", ["multicore", "generic"])
def test_a_large_callable_is_not_copied_for_each_call_and_keeps_no_change(tmp_path, interface):
    values, loads, _ = calls_of(tmp_path, CALLABLES, interface)
    assert values == [[[0], None]] * 120 and max(loads) < 39


@pytest.mark.parametrize("size", [0, 1000])
@pytest.mark.parametrize(
    "change",
    [
        "a[0] = 1.0",
        "b.insert(0, a.pop())",
        "b[0] = list(b[0])",
        "d['y'] = d.pop('x')",
        "e[0] = e.pop(0)",
        "s.add(2)",
    ],
)
def test_the_quick_comparison_tells_equal_objects_apart_and_sees_moves(change, size):
    names = {"a": [1], "b": [[]], "d": {"x": 0}, "e": {0: 0, 1: 0}, "s": {1}}
    elements = Elements([*names.values(), list(range(size))], [])
    assert elements.are_same()
    exec(change, names)
    assert not elements.are_same()


def test_the_quick_comparison_sees_an_element_move_between_neighbours():
    first, second = sorted([[], []], key=id)
    element = object()
    first.append(element)
    elements = Elements([first, second], [])
    second.append(first.pop())
    assert not elements.are_same()


@pytest.mark.parametrize("flag", ["O_RDONLY", "O_WRONLY", "O_RDWR", "O_CREAT", "O_TRUNC"])
def test_opening_a_file_is_an_effect_unless_it_is_only_read(flag):
    assert effects.is_effect("open", ("results.bin", None, getattr(os, flag))) == (flag != "O_RDONLY")
