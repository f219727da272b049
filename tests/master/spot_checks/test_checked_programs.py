"""Whole programs with spot_check=True on generic, whose tasks run in another directory than their checks."""

import os
import subprocess
import sys

import psutil
import pymw
import pytest

from tests.master.spot_checks.programs import AGREED, HEAD, python
from tests.support.soak import more
from tests.support.waiting import wait_for
from tests.worker.restricted import WITH_ONLY_SECCOMP

pytestmark = pytest.mark.slow


def test_a_difference_is_a_doubt_that_the_run_saves(run, tmp_path):
    program = "with checked(run='study') as master: print(list(master.map(wrong, [7, 7], chunksize=2)))"
    doubt = 'value["total"] is -7 there, and 7 here. This platform has returned 2 of its values'
    output = run(program)
    assert "[{'total': -7}, {'total': -7}]" in output and "printed by" not in output
    assert "wrong(7) differs on a worker (generic, Python 3." in output and doubt in output
    again = run(program)
    assert doubt in again and "no new value" in again
    status = python(tmp_path, "-m", "pymw.cli.main", "status", "study")
    assert doubt in status and "2 differed (2 from generic)" in status


@pytest.mark.parametrize(
    "program",
    [
        """
        def load(data): global TABLE; TABLE = data
        def look(more, n): return TABLE[n] + more[n]
        with pymw.Pool(1, load, (os.urandom(2_000_000),), **options) as pool:
            pool.map(functools.partial(look, os.urandom(2_000_000)), range(5))
        """,
        """
        Path("a.txt").write_text("text")
        def read(name): return Path(name).read_text(), os.path.abspath(name)
        checked(files=True).submit(read, "a.txt").result()
        """,
        """
        Path("a.txt").write_text("text")
        def copy(): return Path("b.txt").write_text(Path("a.txt").read_text())
        with checked(files=["a.txt"], outputs="b.txt") as master: master.submit(copy)
        """,
        *more(
            "pymw.Executor(1, **options).submit(abs, 1)",
            "pool = pymw.Pool(1, **options); pool.apply_async(abs, [1]); pool.close(); pool.join()",
            "def one(): return 1\nwith checked(portable=True) as master: master.submit(one)",
            "def one(): return 1\nm = pymw.PyMW_Master(**options); m.get_result(m.submit_task(one))",
            """
            import pymw_worker
            from pymw_worker import checkpoint
            def long(): pymw_worker.progress(0.5); pymw_worker.report(1); checkpoint.save(1); return 1
            with checked() as master: master.submit(long)
            """,
        ),
    ],
)
def test_right_values_agree(run, program):
    assert run(program).count(AGREED) == 1


@pytest.mark.parametrize("name", ["study", *more(None)])
def test_each_function_of_joblib_is_checked_before_the_program_ends(run, name):
    output = run(f"""
        import joblib
        with joblib.parallel_config("pymw", run={name!r}, **options):
            joblib.Parallel(2)([joblib.delayed(os.urandom)(8)])
            joblib.Parallel(2)([joblib.delayed(abs)(1)])
    """)
    assert "urandom cannot be spot-checked" in output and output.count(AGREED) == 1


def test_a_batch_of_joblib_counts_as_its_calls(run):
    output = run("""
        import joblib
        with joblib.parallel_config("pymw", **options):
            joblib.Parallel(2, batch_size=3, pre_dispatch="all")(joblib.delayed(abs)(n) for n in range(6))
    """)
    assert "3 values agreed (3 from generic), 0 differed, and 3 stayed unchecked" in output


def test_a_doubt_has_the_arguments_of_joblib_s_call(run):
    output = run("""
        import joblib
        repeat_only_twice()
        with joblib.parallel_config("pymw", **options):
            joblib.Parallel(2, batch_size=2, pre_dispatch="all")([joblib.delayed(wrong)(number=7)] * 4)
    """)
    assert "wrong(number=7) differs" in output and "2 differed" in output


def test_the_map_command_takes_it(tmp_path):
    (tmp_path / "a.txt").write_text("text")
    words = "map --interface generic --spot-check -- cat {} ::: a.txt"
    assert AGREED in python(tmp_path, "-m", "pymw.cli.main", *words.split())


def test_random_numbers_and_clocks_are_not_accused(run):
    output = run("""
        def draw(_): return random.random()
        def clock(): return time.time() + 86400 * is_check()
        with checked(spot_check=1.0) as master:
            list(master.map(draw, range(5)))
            master.submit(clock)
    """)
    assert output.count("draw cannot be spot-checked") == output.count("clock cannot be spot-checked") == 1
    assert "differs" not in output


def test_a_check_reads_but_changes_nothing(run, tmp_path):
    mine = tmp_path / "mine.txt"
    mine.write_text("mine")
    before = mine.stat()
    output = run("""
        def caught():
            try: return Path("mine.txt").write_text("lost")
            except OSError: return -1
        def by_shell():
            return os.system("touch mine.txt; chmod 0 mine.txt; rm -f mine.txt; echo > new.txt")
        def allowed():
            with tempfile.TemporaryDirectory() as folder: Path(folder, "x").write_text("x")
            return Path("mine.txt").read_text() if is_check() else "mine"
        with checked() as master:
            for function in (caught, by_shell, allowed): master.submit(function)
            master.options(network=True).submit(wrong, 1)
    """)
    assert "caught on generic (it writes files)" in output and "by_shell on generic (it writes" in output
    assert "wrong on generic (its calls may have effects)" in output and AGREED in output
    assert mine.stat().st_ctime_ns == before.st_ctime_ns and not (tmp_path / "new.txt").exists()


def test_later_changes_of_the_program_accuse_nobody(run):
    output = run("""
        def read(name): return Path(name).read_text()
        def mode(): return os.environ.get("STUDY_MODE", "usual")
        Path("a.txt").write_text("first")
        with checked() as master:
            master.options(files=True).submit(read, "a.txt")
            Path("a.txt").write_text("second")
            master.submit(mode).result()
            os.environ["STUDY_MODE"] = "later"
    """)
    assert "read on generic (its input files have changed)" in output and AGREED in output


def test_without_a_sandbox_nothing_is_repeated(run, tmp_path, monkeypatch):
    old_kernel = tmp_path / "old_kernel"
    old_kernel.mkdir()
    (old_kernel / "sitecustomize.py").write_text(WITH_ONLY_SECCOMP)
    monkeypatch.setenv("PYTHONPATH", str(old_kernel), prepend=os.pathsep)
    output = run("with checked() as master: master.submit(wrong, 1)")
    assert "spot_check checks nothing" in output and "1 stayed unchecked" in output


@pytest.mark.parametrize(
    ("program", "status"),
    [
        ("with checked() as master: master.submit(endless).result(); master.detach()", 0),
        ("with pymw.Executor(1, **options) as pool: pool.submit(endless).result(); 1 / 0", 1),
        ("with pymw.Pool(1, **options) as pool: pool.apply(endless); pool.terminate()", 0),
        ("e = pymw.Executor(1, **options); e.submit(endless).result(); e.shutdown(cancel_futures=True)", 0),
        *more(
            ("master = checked(); master.submit(endless).result(); 1 / 0", 1),
            ("master = checked(); master.submit(endless).result(); master.shutdown(cancel_futures=True)", 0),
            ("e = pymw.Executor(1, **options); e.submit(endless).result(); e.terminate_workers()", 0),
        ),
    ],
)
def test_detaching_terminating_and_exceptions_do_not_wait(run, program, status):
    assert "endless on generic (no check has finished)" in run(program, status)


@pytest.mark.parametrize("timeout", more(5))
def test_a_check_has_a_time_limit(run, timeout):
    assert "it takes too long here" in run(
        f"with checked(timeout={timeout}) as master: master.submit(endless)"
    )


@pytest.mark.parametrize("signal", [2, *more(9)])
def test_closing_says_that_it_waits_and_a_signal_ends_the_check(tmp_path, signal):
    text = (
        "import signal; signal.signal(2, signal.default_int_handler)\nwith checked() as m: m.submit(endless)"
    )
    (tmp_path / "program.py").write_text(HEAD + text)
    with psutil.Popen([sys.executable, "program.py"], cwd=tmp_path, stderr=subprocess.PIPE) as program:

        def sleepers():
            return [each for each in program.children(True) if each.as_dict(["name"])["name"] == "sleep"]

        try:
            assert b"waiting for the first spot check" in program.stderr.readline()
            wait_for(sleepers, "the check's own process", 50)
            (sleeper,) = sleepers()
        finally:
            program.send_signal(signal)
        assert b"too long" not in program.stderr.read()
    wait_for(lambda: not sleeper.is_running(), "its end", 50)


def test_other_interfaces_accept_it_and_wrong_shares_are_refused(caplog):
    with pymw.Master(1, spot_check=0.5) as master:
        assert master.submit(abs, -1).result() == 1
    assert "Spot" not in caplog.text
    for share in (2, -0.1, float("nan"), "yes"):
        with pytest.raises((TypeError, ValueError), match="a share from 0 to 1"):
            pymw.Master(spot_check=share)


def test_a_tool_that_writes_beside_sent_files_is_not_accused(run):
    output = run("""
        def split(name):
            return subprocess.run(["split"], input=Path(name).read_bytes()).returncode
        Path("a.txt").write_text("text")
        with checked(files=True) as master: master.submit(split, "a.txt")
    """)
    assert "split on generic (it writes files)" in output


def test_a_file_that_is_added_to_a_listed_directory_accuses_nobody(run):
    output = run("""
        def tables():
            while is_check() and not os.path.exists("summary.csv"): time.sleep(0.05)
            return sorted(path.name for path in Path().glob("*.csv"))
        Path("a.csv").write_text("1")
        with checked(files=True) as master:
            master.submit(tables).result()
            Path("summary.csv").write_text("1")
    """)
    assert "tables on generic (its input files have changed)" in output


def test_closing_does_not_repeat_a_long_call(run, tmp_path):
    output = run("""
        from pymw.spot_checks import judge, repeating
        judge._LONG_CALL = 0
        repeat, finished = repeating.Repeater.repeat, []
        def counting(*args):
            repetition = repeat(*args)
            finished.append(repetition)
            return repetition
        repeating.Repeater.repeat = counting
        def long(number):
            while is_check() and not os.path.isdir("closing"): time.sleep(0.05)
            random.random()  # no excuse: nothing shows that the value varies
            return wrong(number)
        stop = repeating.Repeater.stop_optional
        repeating.Repeater.stop_optional = lambda self: (stop(self), os.makedirs("closing", exist_ok=True))
        with checked(run="study") as master:
            master.submit(long, 7).result()
            master.submit(abs, 1)
        print("runs:", len(finished))
    """)
    doubt = (
        """long(7) has an unconfirmed difference from its worker's value: value["total"] is -7 there, and 7"""
    )
    assert output.count(doubt) == 1 and "differs on" not in output and "runs: 2" in output
    assert AGREED in output and "long on generic (a difference is unconfirmed)" in output
    assert doubt in python(tmp_path, "-m", "pymw.cli.main", "status", "study")


def test_none_and_small_numbers_do_not_count_as_agreed(run):
    output = run("""
        def nothing(): pass
        def some(n): return n or None
        def charge(): return 1.6e-19 if is_check() else 1.6e-18
        with checked() as master:
            master.submit(nothing), master.submit(charge), master.submit(pymw.command("true"))
            list(master.map(some, [0, 1], chunksize=2))
    """)
    assert f"{AGREED}, 1 was partly compared, and 3 stayed unchecked" in output
    assert "Partly compared: charge (small numbers differ" in output
    assert output.count("(it returns nothing to compare)") == 3


def test_fields_that_vary_are_left_out_but_never_elements(run):
    output = run("""
        repeat_only_twice()
        def timed(): return [{"score": 1.5, "noise": os.urandom(8)}]
        def false(): return {"noise": os.urandom(8), "score": 1.5 + is_check()}
        def pair(): return 1.5, os.urandom(8)
        def only(): return {"noise": os.urandom(8)}
        with checked() as master:
            for function in (timed, false, pair, only): master.submit(function)
    """)
    assert "0 values agreed, 1 differed (1 from generic), 1 was partly compared, and 2 stayed" in output
    assert "timed (without the fields that vary here: noise)" in output
    assert 'value["score"] is 1.5 there, and 2.5 here' in output
    assert "pair cannot be spot-checked" in output and "only cannot be spot-checked" in output


@pytest.mark.parametrize(
    "search",
    [
        "cross_val_score(SVC(), *data, cv=2, n_jobs=2)",
        *more("GridSearchCV(SVC(), {'C': [1, 2]}, cv=2, n_jobs=2).fit(*data)"),
    ],
)
def test_the_scores_of_scikit_learn_are_compared(run, search):
    output = run(f"""
        import joblib
        from sklearn.model_selection import GridSearchCV, cross_val_score
        from sklearn.svm import SVC
        data = [[n] for n in range(8)], [0, 1] * 4
        with joblib.parallel_config("pymw", **options): {search}
    """)
    assert "0 differed" in output and "(without the fields that vary here: fit_time, score_time)" in output


def test_a_draw_excuses_a_difference_only_if_the_value_varies(run):
    output = run("""
        repeat_only_twice()
        def steady(): return random.random() < (1e-12 if is_check() else 2)
        def varies(): return {"drawn": random.random(), "rare": steady()}
        with checked() as master: master.submit(steady), master.submit(varies)
    """)
    assert "steady() differs" in output and "may be a rare outcome, pass each call a seed" in output
    assert "varies on generic (it draws random numbers without a seed)" in output and "1 differed" in output


def test_each_script_is_checked_by_the_value_that_the_program_gets(run, tmp_path):
    for name, error in {"right.py": 9e-15, "wrong.py": 1}.items():
        (tmp_path / name).write_text(
            "import os, pickle, sys\n"
            "value = pickle.load(open(sys.argv[1], 'rb'))\n"
            f"value += {error} * ('PYMW_UNCONFINED' not in os.environ)\n"
            "with open(sys.argv[2], 'wb') as file: pickle.dump([value, os.getcwd(), ''], file)\n"
        )
    output = run("""
        repeat_only_twice()
        master = pymw.PyMW_Master(files=True, **options)
        for name in ("right.py", "wrong.py"): master.get_result(master.submit_task(name, 1.5))
    """)
    assert "wrong.py(1.5) differs" in output and "value is 2.5 there, and 1.5 here" in output
    assert "1 value agreed (1 from generic), 1 differed" in output


def test_another_order_gets_its_advice(run):
    output = run("""
        repeat_only_twice()
        def names(): return {"files": sorted([("a", 1), ("b", 2)], reverse=is_check())}
        with checked() as master: master.submit(names)
    """)
    assert "the same items in another order, as from os.listdir or glob: use sorted()" in output


@pytest.mark.parametrize("ending", ["shutdown", *more("detach")])
def test_closing_ends_the_running_repetition_of_a_long_call(run, ending):
    output = run(f"""
        import contextlib, psutil
        from pymw.spot_checks import judge, verdicts
        judge._LONG_CALL = 0
        confirm = verdicts.Check.confirm
        verdicts.Check.confirm = lambda *args, **kwargs: (os.mkdir("again"), confirm(*args, **kwargs))
        def long(): return endless() if os.path.isdir("again") else wrong(7)
        master = checked()
        master.submit(long)
        names = []
        while "sleep" not in names:
            time.sleep(0.1)
            with contextlib.suppress(psutil.Error):
                names = [each.name() for each in psutil.Process().children(True)]
        master.{ending}()
    """)
    assert output.count("long() has an unconfirmed difference") == 1 and "too long" not in output
