"""The first call of each function is compared with the same call in a fork of the program."""

import re

import pytest

from tests.master.spot_checks.programs import AGREED, not_compared, python
from tests.support.soak import more

pytestmark = pytest.mark.slow

FLAGS = """
from tornado.options import define, options
define("steps", default=10)
def twice(*_): return 2 * options.steps
"""
COLLECTS_LOG = """
import io, logging
log = logging.getLogger("solver")
log.addHandler(logging.StreamHandler(io.StringIO()))
def solve():
    log.warning("no convergence")
    return [each.stream.getvalue() for each in log.handlers if hasattr(each, "stream")]
"""
# No task gets the program's signal handlers, and PyMW has no other way to notice that.
HIDDEN = """
        import signal
        repeat_only_twice()
        signal.signal(signal.SIGUSR1, print)
        def hidden(*_): return 1000 if signal.getsignal(signal.SIGUSR1) is print else 20
"""
COUNTS_FORKS = """
        import atexit
        from pymw.spot_checks import forking
        fork, forks = forking.fork, []
        forking.fork = lambda hold: forks.append(1) or fork(hold)
        atexit.register(lambda: print("forks:", len(forks)))
"""
BOTH = "differs from the same call in your program: value is 20 in the task, and 1000 in your program"


def test_parsed_flags_are_missed_and_the_run_saves_that(run, tmp_path):
    (tmp_path / "flags.py").write_text(FLAGS)
    program = f"""{COUNTS_FORKS}
        import flags
        repeat_only_twice()
        flags.options.parse_command_line(["program", "--steps=500"])
        with checked(run="study") as master: print(master.submit(flags.twice).result())
    """
    output = run(program)
    assert f"twice() {BOTH}. The task lacks some of the program's state, and no computer is" in output
    assert "0 values agreed, 1 differed (1 from generic), and 0 stayed unchecked.\n" in output
    again = run(program)
    assert BOTH in again and "forks: 0" in again
    status = python(tmp_path, "-m", "pymw.cli.main", "status", "study")
    assert BOTH in status and "1 differed" in status


@pytest.mark.parametrize(
    "way",
    [
        "with checked() as m: list(m.map(hidden, [[1], [2], [3]], chunksize=2))",
        "with joblib.parallel_config('pymw', **options): joblib.Parallel(2, batch_size=2)(CALLS)",
        "with pymw.Pool(1, load, [7], **options) as pool: pool.apply(after_load)",
        *more(
            "with checked() as m: list(m.map(hidden, iter(range(3))))",
            "with checked(keep_process=True) as m: m.submit(functools.partial(hidden, 1))",
            "with checked(outputs='*.csv') as m: m.submit(hidden)",
            "with pymw.Pool(1, **options) as pool: list(pool.imap(hidden, iter(range(3))))",
            "with pymw.Executor(1, **options) as pool: list(pool.map(hidden, range(3), chunksize=2))",
            "with joblib.parallel_config('pymw', **options): joblib.Parallel(2, batch_size=1)(CALLS)",
            "with joblib.parallel_config('pymw', run='study', **options): joblib.Parallel(2)(CALLS)",
            "with checked() as m: asyncio.run(asyncio.to_thread(m.submit, hidden))",
        ),
    ],
)
def test_each_way_to_submit_has_one_fork(run, way):
    output = run(f"""{HIDDEN}{COUNTS_FORKS}
        import asyncio, joblib
        CALLS = [joblib.delayed(hidden)([number]) for number in range(5)]
        def load(number): global LOADED; LOADED = number
        def after_load(): return hidden() + LOADED - 7
        {way}
    """)
    assert output.count(BOTH) == 1 and ", 1 differed" in output and "forks: 1" in output
    assert "differs on" not in output and not not_compared(output)


def test_rounds_have_one_fork_and_calls_without_state_have_none(run):
    output = run(f"""{COUNTS_FORKS}
        def shifted(number): return number + SHIFT
        def source(): return 1
        def original(): return 1
        def online(): return 1
        with checked() as master:
            for SHIFT in range(2): master.submit(shifted, 1), list(master.map(shifted, [1]))
            master.options(portable=True).submit(source)
            master.options(network=True).submit(online)
            master.submit(pymw.command("echo 1"))
        with pymw.Master("generic") as master: master.submit(abs, 1)
        with pymw.Master(1, spot_check=True) as master: master.submit(abs, 1)
        master = pymw.PyMW_Master(**options)
        master.get_result(master.submit_task(original))
    """)
    stateless = dict.fromkeys(["source", "echo", "original"], "its tasks get none of the program's state")
    assert "forks: 1" in output and not_compared(output) == stateless
    assert "online on generic (its calls may have effects)" in output


def test_a_run_finds_its_chunks_with_and_without_checks_and_forks_for_the_first_new_one(run):
    output = run(f"""{HIDDEN}{COUNTS_FORKS}
        def total(row): return hidden()
        for checks, size in [(False, 2), (True, 4), (False, 4)]:
            with checked(run="study", spot_check=checks) as master:
                list(master.map(total, [[number] for number in range(size)], chunksize=2))
        os.system(f"{{sys.executable}} -m pymw.cli.main status study")
    """)
    assert "2 tasks: 2 finished" in output and "forks: 1" in output
    assert f"total([2]) {BOTH}" in output


def test_a_wrong_worker_is_still_blamed_if_the_program_agrees_with_the_repetition(run):
    output = run("""
        repeat_only_twice()
        def false(): return 1 if is_check() or is_fork() else 2
        with checked() as master: master.submit(false)
    """)
    assert output.count("false() differs on a worker") == 1 and "in your program" not in output
    assert "0 values agreed, 1 differed" in output


def test_hash_seeds_and_threads_are_no_lack_of_state(run, monkeypatch):
    monkeypatch.setenv("PYTHONHASHSEED", "77")
    output = run("""
        repeat_only_twice()
        WORDS = set("abcdefghijklmnopqrstuvwxyz")
        def words(): return list(WORDS)
        def threads():  # a volunteer's worker sets this variable, but that of generic does not
            return os.environ.get("BLIS_NUM_THREADS", "all" if is_fork() or is_check() else "1")
        with checked() as master:
            for function in (words, threads): master.submit(function)
    """)
    depends = "its value depends on the order of a set or on the number of threads"
    assert not_compared(output) == {"words": depends, "threads": depends}
    assert "0 differed" in output and "differs" not in output


def test_a_draw_that_changes_no_value_hides_no_lack_of_state(run):
    output = run("""
        repeat_only_twice()
        def precise(): return random.random() < 2 and (1.0 if is_fork() else 0.0)
        with checked() as master: master.submit(precise)
    """)
    assert "value is 0.0 in the task, and 1.0 in your program" in output and "1 differed" in output


def test_data_that_have_changed_since_they_were_read_accuse_nobody(run):
    output = run("""
        import threading
        SHIFT, changed = 0, threading.Event()
        def late(number): return number + SHIFT
        def first(row): return row[0]
        def after_change():
            changed.wait(100)
            yield 1
        def refilled(row=[0]):
            for row[0] in range(2): yield row
        with pymw.Pool(1, **options) as pool:
            values = pool.imap(late, after_change())
            SHIFT = 100
            changed.set()
            assert list(values) == [1]
        with checked() as master: assert list(master.map(first, refilled(), chunksize=2)) == [0, 1]
    """)
    changed = "the program changed its data while it was submitted"
    assert not_compared(output) == {"late": changed, "first": changed} and "differs" not in output


def test_a_failure_says_whether_the_call_works_in_the_program(run):
    output = run(f"""{HIDDEN}
        from pymw.spot_checks import first_calls
        first_calls._NOTE_WAIT = 100  # the computer may be busy
        def single(): return 1 / (hidden() - 20)
        def chunk(_): return single()
        def always(): return 1 / 0
        with checked() as master:
            errors = [master.submit(single).exception(), master.submit(always).exception()]
            errors += master.map(chunk, [1], chunksize=2, errors="return")
            master.submit(abs, 1)
        for error in errors: print(getattr(error, "__notes__", ""))
    """)
    assert re.findall(r"The first call of (\w+) works in your program", output) == ["single", "chunk"]
    works = "its first call has failed, although it works in the program"
    assert not_compared(output) == {"single": works, "always": "its first call has failed", "chunk": works}


def test_a_difference_whose_repetitions_are_stopped_is_unconfirmed(run):
    output = run(f"""{HIDDEN}
        from pymw.spot_checks import judge, verdicts
        judge._LONG_CALL = 0
        confirm = verdicts.Check.confirm
        def after_closing(check, repeater, is_optional):
            while not repeater._stops_optional: time.sleep(0.01)
            confirm(check, repeater, is_optional)
        verdicts.Check.confirm = after_closing
        with checked() as master: master.submit(hidden)
    """)
    assert (
        "hidden() has an unconfirmed difference from the same call in your program: value is 20 in" in output
    )
    assert not_compared(output) == {"hidden": "a difference is unconfirmed"}


def test_a_program_with_unusual_settings_is_compared(run):
    output = run(f"""{HIDDEN}
        import gc, numpy
        socket.setdefaulttimeout(1e-6)
        signal.signal(signal.SIGCHLD, signal.SIG_IGN)
        descriptors = [os.open(os.devnull, os.O_RDONLY) for _ in range(300)]
        MATRIX = numpy.random.default_rng(0).random((400, 400))
        MATRIX @ MATRIX  # starts the threads of BLAS
        def product(): return (MATRIX @ MATRIX).sum() + int(subprocess.getoutput("echo 1"))
        gc.freeze()
        with checked() as master: master.submit(product), master.submit(hidden)
    """)
    assert BOTH in output and "1 value agreed (1 from generic), 1 differed" in output
    assert not not_compared(output) and AGREED not in output


def test_a_call_may_return_what_a_handler_of_its_module_has_collected(run, tmp_path):
    (tmp_path / "solver.py").write_text(COLLECTS_LOG)
    output = run("""
        import solver
        repeat_only_twice()
        with checked() as master: print(master.submit(solver.solve).result())
    """)
    assert "['no convergence\\n']" in output and AGREED in output and not not_compared(output)
