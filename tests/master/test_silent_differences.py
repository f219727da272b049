"""Programs that once got another value than their direct calls, and were not told."""

import collections
import logging
import os
import pickle
import subprocess
import sys
import typing
from pathlib import Path

import httpx
import numpy as np
import pandas as pd
import pymw
import pytest
from pymw import results
from pymw_packager import quiet_http
from pymw_worker.pickling import values

from tests.master.programs import write
from tests.support import warm_python

pytestmark = pytest.mark.moderate

forks = pytest.mark.only_if(sys.platform == "linux", reason="the program expects fork")


def installed(name, source):
    return {f"site/{name}.py": source, f"site/{name}-1.dist-info/RECORD": f"{name}.py,,\n"}


def run(folder: Path, files: dict[str, str], *words: str) -> subprocess.CompletedProcess[str]:
    """Write files, and run main.py. The packages in the folder `site` count as installed."""
    write(folder, files)
    path = os.pathsep.join(filter(None, [str(folder / "site"), os.environ.get("PYTHONPATH")]))
    done = warm_python.run(
        [sys.executable, "-B", "-W", "ignore::DeprecationWarning", "main.py", *words],
        cwd=folder,
        env={**os.environ, "PYTHONPATH": path},
        capture_output=True,
        text=True,
        timeout=300,
        check=False,
    )
    assert done.returncode == 0, done.stderr
    return done


SHARED = """
import multiprocessing as mp, numpy as np, pymw, lab
mp.set_start_method("fork")
CONFIG = {"scale": 1, "data": np.memmap("data", "f8", "w+", shape=2), "count": mp.Value("i", 0)}
RAW = np.frombuffer(mp.RawArray("d", 2))
def work(i):
    CONFIG["data"][i] = RAW[i] = CONFIG["scale"]
    CONFIG["count"].value += 1
    lab.STATE["count"].value += lab.STATE["step"]
    return CONFIG["scale"]
with pymw.Executor(2) as pool:
    print(pool.submit(work, 0).result())
    CONFIG["scale"] = lab.STATE["step"] = 2
    print(pool.submit(work, 1).result())
print(CONFIG["data"].tolist(), RAW.tolist(), CONFIG["count"].value, lab.STATE["count"].value)
"""


@forks
@pytest.mark.slow
def test_only_the_shared_part_of_a_variable_is_inherited(tmp_path):
    lab = "import multiprocessing as mp\nSTATE = {'step': 1, 'count': mp.get_context('fork').Value('i', 0)}\n"
    done = run(tmp_path, {"main.py": SHARED, "lab.py": lab})
    assert (done.stdout, done.stderr) == ("1\n2\n[1.0, 2.0] [1.0, 2.0] 2 3\n", "")


FORKING_LIBRARY = """
import multiprocessing
class Model:
    offset = 0
_SCALE, _MODEL, _OPTIONS, _OWN = 1, None, {}, None
def _begin():
    global _OWN
    _OWN = 0
def _offset(): return _MODEL.offset + _OPTIONS["offset"] + _OWN
def _scale(x): return x * _SCALE + _offset()
def scale_all(numbers):
    global _SCALE, _MODEL
    _SCALE, _MODEL = 10, Model()
    _MODEL.offset = 100
    _OPTIONS["offset"] = 1000
    with multiprocessing.get_context("fork").Pool(2, _begin) as pool:
        return pool.map(_scale, numbers)
"""


@forks
@pytest.mark.slow
@pytest.mark.parametrize("interface", ["multicore", "generic"])
def test_a_replaced_pool_has_the_variables_of_the_library_that_would_have_forked(tmp_path, interface):
    program = f"import pymw, lab\nwith pymw.replace_pools(interface={interface!r}):\n"
    program += "    print(lab.scale_all([1, 2]))\n"
    done = run(tmp_path, {"main.py": program, **installed("lab", FORKING_LIBRARY)})
    assert (done.stdout, done.stderr) == ("[1110, 1120]\n", "")


IN_A_RUN = """
import importlib, sys, pymw, conf
MODE, PACKAGES = getattr(conf, sys.argv[1]), sys.argv[2:]
def solve(name, mode):
    with open("log", "a") as log: log.write(".")
    return importlib.import_module(name).VALUE, mode is conf.FAST
with pymw.Master(1, run="./run", packages=PACKAGES) as master:
    print(master.submit(solve, "model", MODE).result())
"""


@pytest.mark.slow
def test_a_run_compares_markers_stated_packages_and_modules_that_were_imported_by_name(tmp_path):
    write(tmp_path, {"main.py": IN_A_RUN, "conf.py": "FAST, EXACT = object(), object()\n", "log": ""})

    def outcome(value, *words):
        printed = run(tmp_path, {"model.py": f"VALUE = {value}\n"}, *words).stdout
        return printed.strip(), len((tmp_path / "log").read_text())

    assert outcome(1, "FAST") == ("(1, True)", 1)
    assert outcome(1, "EXACT") == ("(1, False)", 2)
    assert outcome(1, "FAST") == ("(1, True)", 2)
    assert outcome(2, "FAST") == ("(2, True)", 3)
    assert outcome(2, "FAST", "cloudpickle>=1") == ("(2, True)", 4)
    assert outcome(2, "FAST", "cloudpickle>=2") == ("(2, True)", 5)
    assert outcome(2, "FAST", "cloudpickle>=1") == ("(2, True)", 5)


OPTIONAL = """
import importlib, runpy, pymw
def optional(name):
    with open("log", "a") as log: log.write(".")
    try: return importlib.import_module(name).VALUE
    except ImportError: return 0
def script(name):
    with open("log", "a") as log: log.write(".")
    return runpy.run_module(name)["VALUE"]
with pymw.Master(1, run="./run", fresh=True) as master:
    print(master.submit(optional, "extra").result(), master.submit(script, "step").result())
"""


@pytest.mark.slow
def test_a_run_compares_modules_that_were_missing_or_only_run(tmp_path):
    assert run(tmp_path, {"main.py": OPTIONAL, "step.py": "VALUE = 1"}).stdout == "0 1\n"
    assert run(tmp_path, {}).stdout == "0 1\n"
    assert (tmp_path / "log").read_text() == ".."
    assert run(tmp_path, {"extra.py": "VALUE = 2", "step.py": "VALUE = 3"}).stdout == "2 3\n"


LATE_PACKAGE = """
import importlib, pathlib, pymw
def look():
    import study.model
    return getattr(study, "VERSION", None), study.model.SIZE
def change(name, text):
    pathlib.Path("study", name).write_text(text)
    importlib.invalidate_caches()
with pymw.Master(1) as master:
    for _ in range(2): master.submit(look).result()
    change("__init__.py", "VERSION = 2")
    print(master.submit(look).result())
    change("model.py", "SIZE = 30")
    print(master.submit(look).result())
"""


def test_a_module_that_only_tasks_import_is_as_it_is_at_submit(tmp_path):
    done = run(tmp_path, {"main.py": LATE_PACKAGE, "study/model.py": "SIZE = 1"})
    assert done.stdout == "(2, 1)\n(2, 30)\n"


PLOTTING_LIBRARY = """
FIGURES = []
class Options: width = 1
_options = Options()
def _figure():
    FIGURES.append(Options())
    return FIGURES[-1]
def get_current_manager(): return _figure()
def get_canvas(): return _options
"""
LOOKING = """
import pymw, plots
plots.get_canvas().width = 5
with pymw.Master(1) as master:
    print(master.submit(lambda: plots.get_canvas().width).result(), plots.FIGURES)
if False:
    plots.get_current_manager().set_window_title("result")
    plots.get_current_manager().width = 3
"""


def test_looking_for_settings_has_no_effects(tmp_path):
    assert run(tmp_path, {"main.py": LOOKING, **installed("plots", PLOTTING_LIBRARY)}).stdout == "5 []\n"


@pytest.mark.slow
@pytest.mark.parametrize("pool", [pymw.Pool, pymw.Executor])
def test_the_number_of_workers_may_be_numpy_s(pool):
    with pool(np.int64(2)) as workers:
        assert list(workers.map(abs, [-1, -2])) == [1, 2]


def test_map_uses_a_submit_that_was_assigned_to_the_executor_as_tqdm_does():
    submitted = []
    with pymw.Executor(1) as executor:
        submit = executor.submit
        executor.submit = lambda *args: submitted.append(args) or submit(*args)
        assert list(executor.map(abs, [-1, -2])) == [1, 2]
    assert len(submitted) == 2


def simulate(status):
    os._exit(status)


def test_under_joblib_messages_name_the_user_s_function():
    import joblib

    with pytest.raises(pymw.WorkerDied, match="simulate"):
        joblib.Parallel(2, "pymw")([joblib.delayed(simulate)(3)])


@pytest.mark.parametrize("read", [results.read_untrusted, results.read_trusted])
def test_named_tuples_that_a_task_has_made_come_back(read):
    class Local(typing.NamedTuple):
        x: int

    first, second = (next(pd.DataFrame({name: [1], "b c": [2]}).itertuples()) for name in "ax")
    value = [first, second, collections.namedtuple("Pair", "a b")(1, [2]), Local(3)]
    data = values.dumps(value)
    for made in value:  # as in another process
        vars(sys.modules[type(made).__module__]).pop(type(made).__qualname__, None)
    assert repr(read(data)) == repr(value)


@pytest.mark.parametrize("name", ["Row(a, a)", "Row(class)", "Row(_a)", "1(a)", "Row(a);import os;(b)"])
def test_a_class_of_named_tuples_is_made_only_of_valid_names(name):
    data = b"\x80\x03cnowhere\n" + name.encode() + b"\nK\x01\x85" + pickle.NEWOBJ + pickle.STOP
    with pytest.raises(pymw.UntrustedResult):
        results.read_untrusted(data)


def test_only_the_program_s_own_requests_are_in_its_log(caplog):
    quiet_http.hide_own_requests()
    client = httpx.Client(transport=httpx.MockTransport(lambda _: httpx.Response(200)))
    with caplog.at_level(logging.INFO):
        eval("client.get('http://localhost/ours')", {"__name__": "pymw.boinc.remote.http", "client": client})
        client.get("http://localhost/theirs")
    assert [record.args[1].path for record in caplog.records] == ["/theirs"]


MODES = """
import pymw
mode = "fast"
def slow_down():
    global mode
    mode = "slow"
def read(): return mode
with pymw.Executor(1) as pool:
    pool.submit(slow_down).result()
    for mode in ("fast", "exact", "fast"):
        print(pool.submit(read).result())
"""


def test_a_single_worker_forgets_a_task_s_value_once_the_program_has_set_another(tmp_path):
    assert run(tmp_path, {"main.py": MODES}).stdout.split() == ["slow", "exact", "fast"]


GROWING = """
import pymw, lab
def task():
    lab.HISTORY.extend([n] for n in range(5000))
def count():
    from pymw_worker.task_process import contents
    note = contents.Contents._note_all
    contents.Contents._note_all = lambda self: print("read") or note(self)
with pymw.Master(max_workers=1) as master:
    master.submit(count).result()
    for _ in range(30):
        (future := master.submit(task)).result()
        print(future.stdout)
"""


def test_a_list_that_grows_with_each_call_is_not_read_again_each_time(tmp_path):
    done = run(tmp_path, {"main.py": GROWING, "lab.py": "HISTORY = []\n"})
    assert 0 < done.stdout.count("read") < 25 and "uses lab.HISTORY, which an earlier task" in done.stderr


@pytest.mark.slow
@pytest.mark.parametrize("module", ["pymw.boinc.remote.backend", "pymw_packager.downloader"])
def test_the_first_request_does_not_change_the_numbers_of_a_seeded_program(module):
    """A start that downloads a package must submit the same calls as one that finds it in the cache."""
    program = f"""
import click, random  # with click, httpx imports rich
state = random.getstate()
import {module}
assert random.getstate() == state
from httpx._main import main
"""
    subprocess.run([sys.executable, "-c", program], check=True, timeout=120)


RULES = """
import functools
class Rules:
    @staticmethod
    def double(x, factor=2): return factor * x
    @staticmethod
    @functools.cache
    def cached(x): return x
    @classmethod
    def bound(cls, x): return x
    def plain(x): return x
    class Inner:
        @staticmethod
        def half(x): return x / 2
    @property
    def one(self): return 1
    @property
    def two(self): return 2
def named():
    return [Rules.double, Rules.cached, Rules.bound, Rules.plain, Rules.Inner.half]
TABLE = named()
def find(rule):
    return named().index(rule), TABLE.index(rule), rule(4)
def has(rule):
    return rule in named()
"""
WITH_RULES = """
import sys, pymw, rules
with pymw.Master(sys.argv[1], max_workers=1) as master:
    for factor in (2, 3):
        rules.Rules.double.__defaults__ = (factor,)
        for rule in rules.named():
            assert master.submit(rules.find, rule).result() == rules.find(rule)
    print("without names", file=sys.stderr)
    for member in (rules.Rules.one, rules.Rules.two):
        master.submit(rules.has, member.fget).result()
"""


@pytest.mark.parametrize("interface", ["multicore", pytest.param("generic", marks=pytest.mark.slow)])
@pytest.mark.parametrize("place", ["module", "script"])
def test_what_pickle_finds_by_name_keeps_its_identity_and_the_rest_warns_once(tmp_path, interface, place):
    files = {"rules.py": RULES, "main.py": WITH_RULES}
    if place == "script":
        files = {"main.py": RULES + WITH_RULES.replace(", rules\n", ", __main__ as rules\n")}
    said = run(tmp_path, files, interface).stderr
    assert [part.count("define it with def") for part in said.split("without names")] == [0, 1], said


RETURNS_RULES = """
import pymw
SCALE = 1
def scale(): return SCALE
def choose(): return [scale, Rules.double, Rules.bound, Rules.plain, Rules.Inner.half]
def closure():
    def scaled(): return scale()
    return scaled
with pymw.Master("multicore", max_workers=1) as master:
    assert master.submit(choose).result() == choose()
    assert list(master.map(lambda rule: rule, choose(), chunksize=2)) == choose()
    copy = master.submit(closure).result()
    SCALE = 2
    assert copy() == 1
"""


def test_a_returned_function_is_the_program_s_own_if_it_has_a_name(tmp_path):
    run(tmp_path, {"main.py": RULES + RETURNS_RULES}, "multicore")
