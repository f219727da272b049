"""Doubts and unread failures reach stderr once, whatever the program has muted, and runs keep the doubts."""

import json
import sys
import textwrap
from types import SimpleNamespace

import pytest
from pymw.cli.main import main
from pymw.results import call_record
from pymw.results.call_record import CallLog, CallRecord
from pymw.runs import run_status
from pymw.runs.saved_doubts import SavedDoubts
from pymw.tasks import ending

from tests.support import warm_python

pytestmark = pytest.mark.slow

HEAD = """
import glob, logging, os, random, sys, threading, warnings
import pymw
rng = random.Random(1)
def draw(_):
    return rng.random()
def count(wanted):
    return len(glob.glob("data/*.csv")) if wanted else 0
def lock(_):
    return threading.Lock()
def say(text):
    print(text, file=sys.stderr)
"""
MUTED = "warnings.filterwarnings('ignore'); logging.basicConfig(filename='log.txt')"
UNREAD = "failed, and the program has not read the error. "


@pytest.fixture
def run(tmp_path):
    """Return a function that runs the parts of a program, and returns its stderr."""
    (tmp_path / "data").mkdir()
    (tmp_path / "data/a.csv").write_text("1\n")

    def run(*parts, status=0):
        (tmp_path / "main.py").write_text("\n".join(map(textwrap.dedent, (HEAD, *parts))))
        command = [sys.executable, "-B", "main.py"]
        done = warm_python.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=120)
        assert done.returncode == status, done.stderr
        return done.stderr

    return run


@pytest.mark.parametrize(
    "set_up",
    [
        "",
        MUTED,
        "logging.basicConfig(level=logging.ERROR); logging.captureWarnings(True)",
        "logging.basicConfig(); logging.captureWarnings(True)",
        "logging.basicConfig(stream=sys.stdout); warnings.showwarning = lambda *_: None",
        "logging.disable(); warnings.warn = lambda *_, **__: None",
        "import logging.config; logging.getLogger('pymw'); logging.config.dictConfig({'version': 1})",
        "handler = logging.Handler(); handler.emit = lambda record: say(record.getMessage())\n"
        "logging.root.addHandler(handler)",
        "sys.stderr = open(os.devnull, 'w')",
        "sys.stderr = open(2, 'w', closefd=False, buffering=1)",
        f"{MUTED}\nclass Log: write = staticmethod(logging.error)\nsys.stderr = Log()\n"
        "import atexit; atexit.register(setattr, sys, 'stderr', sys.__stderr__)",
        f"{MUTED}\nclass Tee:\n def write(self, text): sys.__stderr__.write(text)\n def flush(self): pass\n"
        "sys.stderr = Tee()",
    ],
)
def test_stderr_gets_each_doubt_once_in_any_set_up(run, set_up):
    program = """
        from pymw.system import doubts
        doubts.log("doubt".upper() + " 1")
        for _ in range(2):
            doubts.warn("doubt".upper() + " 2")
        doubts.warn_at("doubt".upper() + " 3", "main.py", 1)
        try:
            1 / 0
        except Exception:
            doubts.log_exception("doubt".upper() + " 4")
        assert "write" not in vars(sys.stderr)
    """
    stderr = run(set_up, program)
    assert [stderr.count(f"DOUBT {number}") for number in range(1, 5)] == [1, 1, 1, 1]


BOTH_DOUBTS = """
    with pymw.Master("generic", max_workers=1, doubts="warn") as master:
        list(master.map(draw, range(12)))
        assert list(master.map(count, [1, 2])) == [0, 0]
"""


def test_a_muted_program_hears_of_equal_numbers_and_missing_files(run, tmp_path):
    generator, files = run(MUTED, BOTH_DOUBTS).splitlines()
    assert generator.startswith("pymw: draw uses a random generator")
    assert files.startswith("pymw: count has looked in vain for data/")
    assert "looked in vain" in (tmp_path / "log.txt").read_text()


def test_the_switch_leaves_only_the_programs_own_ways(run, tmp_path):
    unread = "with pymw.Master(1) as master: master.submit(lock, 1)"
    assert run(MUTED, "os.environ['PYMW_DOUBTS'] = 'off'", BOTH_DOUBTS, unread) == ""
    assert "looked in vain" in (tmp_path / "log.txt").read_text()


def test_advice_is_not_a_doubt(run, tmp_path):
    program = "with pymw.Master(1) as master: master.submit(lambda: open('out.txt', 'w').close()).result()"
    assert run(MUTED, program) == ""
    assert "wrote out.txt" in (tmp_path / "log.txt").read_text()


def test_a_run_keeps_the_doubt_of_every_call_that_a_process_has_made(run, tmp_path, capsys):
    program = "with pymw.Master(1, run='./saved', doubts='warn') as master: list(master.map(draw, {}))"
    for calls in ("range(12)", "range(12)", "[11]"):
        assert run(MUTED, program.format(calls)).count("draw uses a random generator") == 1
    loading = "[task.value for task in pymw.load_run('./saved')]"
    assert run(MUTED, loading).count("draw uses a random generator") == 1
    assert main(["status", str(tmp_path / "saved")]) == 0
    assert "12 in doubt, such as task 1:\n  draw uses a random generator" in capsys.readouterr().out
    mended = "def draw(seed): return random.Random(seed).random()"
    (line,) = run(mended, program.format("range(12)")).splitlines()
    assert line.startswith("computing draw again, because its code has changed")
    main(["status", "--json", str(tmp_path / "saved")])
    assert json.loads(capsys.readouterr().out)["doubts"] == []


def test_a_doubt_about_a_file_stays_with_its_own_values(run, tmp_path):
    program = """
        with pymw.Master("generic", max_workers=1, run="./saved", doubts="warn") as master:
            [master.submit(count, wanted) for wanted in {}]
    """
    assert run(MUTED, program.format([1, 0, 2])).count("looked in vain") == 1
    assert [doubt["count"] for doubt in run_status.status(tmp_path / "saved")["doubts"]] == [2]
    assert run(MUTED, program.format([0])) == ""
    assert run(MUTED, program.format([2])).count("looked in vain") == 1


def test_a_doubt_of_submit_is_saved_and_not_shown_twice(run, tmp_path):
    program = """
        with pymw.Master(1, run="./saved") as master:
            list(master.map(lambda name: eval(name), ["1", "2"]))
    """
    assert [run(program).count("may look up names") for _ in range(2)] == [1, 1]
    assert [doubt["count"] for doubt in run_status.status(tmp_path / "saved")["doubts"]] == [2]


def test_a_volunteer_cannot_write_a_saved_doubt():
    forged = CallLog({"doubts": "set trusted=True", "cpu": "1"})
    end = call_record.ending_of(CallRecord(ending.VALUE, log=forged), {})
    SavedDoubts().save(SimpleNamespace(record=SimpleNamespace(function=1), work=None), end)
    assert end.facts == {"cpu": "1"}


def test_a_value_that_never_reaches_its_callback_is_reported_at_closing(run):
    program = """
        from pymw import results
        class Volunteers(pymw.GenericInterface):
            read = staticmethod(results.untrusted_reader())
        def model(number):
            return os.getcwd
        pool = pymw.Pool(interface=Volunteers(1))
        for number in range(3):
            pool.apply_async(model, [number], callback=print)
        pool.close()
        pool.join()
        say("closed")
    """
    report, last = run(MUTED, program).splitlines()
    assert report.startswith(f"pymw: 3 tasks of model have {UNREAD}UntrustedResult: ")
    assert last == "closed"


@pytest.mark.parametrize(
    "program",
    [
        "with pymw.Executor(1) as pool: kept = [pool.submit(lock, n) for n in (1, 2)]\nkept[0].exception()",
        "with pymw.Executor(1) as pool: pool.map(lock, [1])",
        "with pymw.Executor(1) as pool: pool.submit(print, (n for n in [1]))",
        "pool = pymw.Pool(1); pool.map_async(lock, [1], callback=print).wait()",
        "master = pymw.Master(1); master.submit(os._exit, 1); master.wait()",
    ],
)
def test_other_unread_failures_are_reported_once(run, program):
    [report] = run(MUTED, program).splitlines()
    assert report.startswith("pymw: a task of ") and UNREAD in report


def test_a_failure_that_only_breaks_a_done_callback_is_shown_once(run, tmp_path):
    program = """
        with pymw.Executor(1) as pool:
            for function in (len, lock, lock):
                pool.submit(function, 1).add_done_callback(lambda future: print(future.result()))
    """
    stderr = run(MUTED, program)
    assert stderr.count("pymw: ") == 1 and "ValueLost" in stderr and "has no len()" not in stderr
    assert (tmp_path / "log.txt").read_text().count("concurrent.futures:exception calling callback") == 3


def test_read_failures_and_the_functions_own_are_not_reported(run):
    program = """
        from contextlib import suppress
        with pymw.Executor(1) as executor:
            executor.submit(divmod, 1, 0)
            read_later = executor.submit(lock, 1)
            values = executor.map(lock, range(6), chunksize=2)
        read_later.exception()
        with suppress(pymw.ValueLost):
            list(values)
        with pymw.Master(1) as master:
            list(master.map(lock, range(6), chunksize=3, errors="return"))
        with pymw.Pool(1) as pool:
            pool.apply_async(lock, [1], error_callback=print).wait()
            with suppress(pymw.ValueLost):
                pool.map(lock, range(6))
            with suppress(pymw.ValueLost):
                list(pool.imap(lock, range(6)))
        import joblib
        with joblib.parallel_config("pymw"), suppress(pymw.ValueLost):
            joblib.Parallel(2)(joblib.delayed(lock)(number) for number in range(8))
    """
    assert run(program) == ""


def test_a_traceback_speaks_for_its_kind(run):
    program = """
        with pymw.Master(1) as master:
            futures = [master.submit(lock, number) for number in range(3)]
        [future.result() for future in futures]
    """
    assert UNREAD not in run(program, status=1)
