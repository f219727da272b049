"""On multicore and generic, a task has the environment variables that its program had at the submit."""

import os
import random
import tempfile
import time

import pymw
import pytest
from pymw.interfaces.resident_worker import ResidentWorker
from pymw.programs.notices import Workers
from pymw.programs.user_function import UserFunctions
from pymw.tasks.options import Options

from tests.master.interfaces.tasks import SOON

NAMES = ("RATE", "KIND")
PASSWORD = "correct horse battery"
ECHO = pymw.command("echo $RATE,$KIND # {}", shell=True)


def shown(number):
    import subprocess

    return subprocess.getoutput("echo $RATE,$KIND")


def shown_or_crash(number):
    import os

    return os._exit(1) if number == 1 else os.environ["RATE"]


def token(number):
    import os

    return len(os.environ["LAB_TOKEN"])


def waits(paths):
    while not os.path.exists(paths[0]):  # noqa: PTH110
        time.sleep(0.01)


def text_of(value):
    return value if isinstance(value, str) else value.stdout.strip()


def change_one(chance, monkeypatch):
    name = chance.choice(NAMES)
    if chance.random() < 0.3:
        monkeypatch.delenv(name, raising=False)
    else:
        monkeypatch.setenv(name, chance.choice(["1", "2", "größe"]))


def numbers(monkeypatch, rate="first"):
    """Yield eight numbers, and change a variable after the first two."""
    monkeypatch.setenv("RATE", rate)
    yield from range(2)
    monkeypatch.setenv("RATE", "later")
    yield from range(2, 8)


@pytest.fixture(params=["multicore", "generic"])
def interface(request):
    return request.param


@pytest.mark.slow
@pytest.mark.parametrize("seed", [1, 2])
def test_any_mix_of_tasks_sees_what_a_call_in_the_program_sees(interface, seed, monkeypatch, tmp_path):
    chance = random.Random(seed)
    monkeypatch.setenv("KIND", "first")
    run = {"run": tmp_path / "run"} if seed % 2 else {}
    with pymw.Master(interface, **run) as master:
        master.submit(abs, 0).result(SOON)  # the worker is older than the changes
        forms = [(master, shown), (master.options(portable=True), shown), (master, ECHO)]
        futures, expected = [], []
        for number in range(18):
            if chance.random() < 0.5:
                change_one(chance, monkeypatch)
            executor, function = chance.choice(forms)
            futures.append(executor.submit(function, number))
            expected.append(shown(number))
        assert [text_of(future.result(SOON)) for future in futures] == expected


@pytest.mark.parametrize("chunksize", [None, 2])
def test_all_calls_of_a_map_have_the_variables_of_its_first(interface, chunksize, monkeypatch):
    with pymw.Master(interface) as master:
        for executor, function in [(master.options(portable=True), shown), (master, ECHO)]:
            values = executor.map(
                function, numbers(monkeypatch), chunksize=chunksize, buffersize=1, timeout=SOON
            )
            assert list(map(text_of, values)) == ["first,"] * 8


def test_the_first_call_counts_also_within_a_chunk(monkeypatch):
    with pymw.Master(1, portable=True) as master:
        values = master.map(shown, ([number] for number in numbers(monkeypatch)), chunksize=3)
        assert list(values) == ["first,"] * 8


def test_the_reduce_step_has_the_variables_of_the_submit(monkeypatch, tmp_path):
    with pymw.PyMW_Master(pymw.interfaces.multicore.MulticoreInterface(1)) as master:
        monkeypatch.setenv("RATE", "first")
        whole = pymw.PyMW_MapReduce(master).submit_task_mapreduce(
            waits, shown, 1, [str(tmp_path / "go")], modules=("os", "time")
        )
        monkeypatch.setenv("RATE", "later")
        (tmp_path / "go").touch()
        assert whole.result(SOON) == ["first,"]


def test_a_run_saves_the_reduce_step_with_the_variables_that_it_had(monkeypatch, tmp_path):
    def rate_of(_):
        return os.environ["RATE"]

    for rate in ("first", "later"):
        interface = pymw.interfaces.multicore.MulticoreInterface(1)
        with pymw.PyMW_Master(interface, run=tmp_path / "run") as master:
            monkeypatch.setenv("RATE", rate)
            whole = pymw.PyMW_MapReduce(master).submit_task_mapreduce(
                waits, rate_of, 1, [str(tmp_path / "go")], modules=("os", "time")
            )
            monkeypatch.setenv("RATE", "later")
            (tmp_path / "go").touch()
            assert whole.result(SOON) == [rate]


def test_a_change_during_the_start_of_generic_s_worker_reaches_no_earlier_task(monkeypatch):
    start = ResidentWorker._start

    def start_after_a_change(*args):
        os.environ["RATE"] = "later"
        return start(*args)

    monkeypatch.setenv("RATE", "first")
    monkeypatch.setattr(ResidentWorker, "_start", start_after_a_change)
    with pymw.Master("generic", max_workers=1) as master:
        assert master.submit(ECHO, 0).result(SOON).stdout == "first,\n"


def test_threads_have_the_present_ones_so_that_a_run_must_not_save_those_of_the_first_call():
    threads = Workers(is_program=True, gets_environment=True)
    work = UserFunctions(threads).for_many_calls(shares_jobs=True).get(ECHO, Options())
    assert work.variables_for_task() is None


def test_the_calls_of_a_chunk_that_has_crashed_keep_them(monkeypatch):
    with pymw.Master(1, portable=True) as master:
        values = list(master.map(shown_or_crash, numbers(monkeypatch), chunksize=2, errors="return"))
    assert isinstance(values.pop(1), pymw.WorkerDied)
    assert values == ["first"] * 7


def test_a_run_saves_the_calls_of_a_map_with_the_variables_that_they_had(monkeypatch, tmp_path):
    for rate in ("first", "later"):
        with pymw.Master(1, run=tmp_path / "run") as master:
            values = master.map(ECHO, numbers(monkeypatch, rate), timeout=SOON)
            assert list(map(text_of, values)) == [f"{rate},"] * 8


def test_a_run_computes_a_command_again_for_another_value_of_its_variable(monkeypatch, tmp_path):
    for rate in ("1", "2"):
        monkeypatch.delenv("RATE", raising=False)
        with pymw.Master(1, run=tmp_path / "run") as master:
            monkeypatch.setenv("RATE", rate)
            assert master.submit(ECHO, 0).result(SOON).stdout == f"{rate},\n"


def test_a_password_reaches_the_task_and_no_file_of_its_run(monkeypatch, tmp_path):
    with pymw.Master(1, run=tmp_path / "run") as master:
        monkeypatch.setenv("LAB_TOKEN", PASSWORD)
        assert master.options(portable=True).submit(token, 0).result(SOON) == len(PASSWORD)
    stored = b"".join(path.read_bytes() for path in tmp_path.rglob("*") if path.is_file())
    assert b"def token" in stored
    assert PASSWORD.encode() not in stored


def test_a_change_keeps_the_function_loaded(monkeypatch):
    def counts(calls=[]):  # noqa: B006  it stands for a cache
        calls.append(None)
        return len(calls)

    with pymw.Master(1, portable=True) as master:
        for number in (1, 2, 3):
            monkeypatch.setenv("RATE", str(number))
            assert master.submit(counts).result(SOON) == number


def test_the_worker_has_its_own_value_again_when_the_program_has_undone_a_change(monkeypatch):
    threads = pymw.command("printenv OMP_NUM_THREADS")
    monkeypatch.delenv("OMP_NUM_THREADS", raising=False)
    with pymw.Master(1) as master:
        own = master.submit(threads).result(SOON).stdout
        with monkeypatch.context() as patch:
            patch.setenv("OMP_NUM_THREADS", "977")
            assert master.submit(threads).result(SOON).stdout == "977\n"
        assert master.submit(threads).result(SOON).stdout == own


def test_a_temporary_folder_that_has_gone_fails_no_later_task(monkeypatch):
    def writes():
        import tempfile

        with tempfile.NamedTemporaryFile() as file:
            return file.write(b"abc")

    with pymw.Master(1, portable=True) as master:
        for _ in range(2):
            with tempfile.TemporaryDirectory() as folder, monkeypatch.context() as patch:
                patch.setenv("TMPDIR", folder)
                assert master.submit(writes).result(SOON) == 3
