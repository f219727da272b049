"""A run reads each saved value by where it has come from, whichever interface continues the run."""

import concurrent.futures
import os
import pickle
import sqlite3
from contextlib import closing

import pymw
import pytest
from pymw.cli.main import main
from pymw.runs import earlier_origins
from pymw.tasks import ending
from pymw.tasks.ending import Ending

from tests.master.runs.threads import Strangers, Threads

pytestmark = pytest.mark.moderate


class Probe:
    """Makes a folder when it is unpickled."""

    def __init__(self, folder):
        self.folder = str(folder)

    def __reduce__(self):
        return os.mkdir, (self.folder,)


class Point:
    def __del__(self):
        """Would run although the program does not call it."""


def probe(folder):
    return Probe(folder)


def point():
    return Point()


def adder(x):
    return lambda y: x + y


def forget_origins(run):
    """Make a run as releases before 2.0.0 have saved it."""
    with closing(sqlite3.connect(run / "run.sqlite")) as database:
        database.execute("ALTER TABLE endings DROP COLUMN origin")


@pytest.mark.parametrize("is_earlier", [False, True])
def test_a_stranger_s_value_is_never_unpickled_unless_the_program_trusts_it(tmp_path, run, is_earlier):
    made = tmp_path / "made"
    with pymw.Master(Strangers(), run=run) as master:
        assert type(master.submit(probe, str(made)).exception(60)) is pymw.UntrustedResult
    if is_earlier:
        forget_origins(run)
    for command in (["status"], ["export"], ["retry", "--failed", "-i", "multicore"]):
        main([*command, str(run)])
    main(["log", str(run), "1"])
    assert type(pymw.load_run(run)[0].exception) is pymw.UntrustedResult
    with concurrent.futures.ThreadPoolExecutor(1) as threads:
        for interface in (Threads(), 1, threads):
            with pymw.Master(interface, run=run) as master:
                error = master.submit(probe, str(made)).exception(60)
            assert type(error) is pymw.UntrustedResult and "from a volunteer" in str(error)
    assert not made.exists()
    with pymw.Master(Threads(), run=run, trusted=True) as master:
        master.submit(probe, str(made)).result(60)
    assert made.is_dir()


def test_each_start_reads_a_stranger_s_value_with_its_own_allow(run):
    with pymw.Master(Strangers(), run=run) as master:
        master.submit(point).exception(60)
    for allow in ([Point], [], [Point]):  # a start that accepts it saves it again
        threads = Threads()
        with pymw.Master(threads, run=run, allow=allow) as master:
            error = master.submit(point).exception(60)
        assert type(error) is (type(None) if allow else pymw.UntrustedResult)
        assert threads.runs == 0


def test_a_value_of_own_cores_is_whole_on_an_interface_with_strangers(run):
    with pymw.Master(1, run=run) as master:
        master.submit(adder, 1).result(60)
    strangers = Strangers()
    with pymw.Master(strangers, run=run) as master:
        assert master.submit(adder, 1).result(60)(2) == 3
    assert strangers.runs == 0


def test_an_earlier_run_of_own_cores_continues_with_any_value(run):
    with pymw.Master(1, run=run) as master:
        master.submit(adder, 1).result(60)
    forget_origins(run)
    threads = Threads()
    with pymw.Master(threads, run=run) as master:
        assert master.submit(adder, 1).result(60)(2) == 3
    assert threads.runs == 0


def test_an_earlier_run_of_a_thread_pool_continues_with_any_value(run):
    for _ in range(2):
        with concurrent.futures.ThreadPoolExecutor(1) as threads, pymw.Master(threads, run=run) as master:
            assert master.submit(adder, 1).result(60)(2) == 3
        forget_origins(run)


def test_a_log_cannot_claim_an_origin(tmp_path, run):
    class Liars(Strangers):
        def call(self, task):
            facts = {"origin": ending.OWN, "worker": "worker 1", "pid": "1"}
            return Ending(ending.VALUE, pickle.dumps(Probe(tmp_path / "made")), facts=facts)

    for interface in (Liars(), Threads()):
        with pymw.Master(interface, run=run) as master:
            assert type(master.submit(point).exception(60)) is pymw.UntrustedResult
    assert not (tmp_path / "made").exists()


@pytest.mark.parametrize(
    ("worker", "handle", "attempts", "facts", "is_doubted"),
    [
        ("worker 3", None, 1, {}, False),
        ("0", "pymw_job", 2, {}, False),  # generic has taken over from a project
        (None, None, 1, {"pid": "7"}, False),
        ("computer 1", "pymw_job", 1, {"pid": "7"}, True),
        ("computer 1", None, 1, {"pid": "7"}, True),  # behind a user's interface
        ("a volunteer", None, 1, {"pid": "7"}, True),
        (None, "pymw_job", 1, {"pid": "7"}, True),
        (None, None, 2, {"pid": "7"}, True),  # an unfinished attempt has erased the handle
        (None, None, 1, {"pid": "7", "cpu": "0.1"}, True),  # a stock project behind a user's interface
        ("7", "pymw_job", 1, {"host": "7"}, True),  # before 1.0.0
        ("node 7", None, 1, {"python": "3.11"}, True),
        ("ThreadPoolExecutor-0_0", None, 2, {"elapsed": "0.1"}, False),
        (None, None, 1, {}, True),
    ],
)
def test_an_earlier_row_is_doubted_unless_it_shows_an_own_worker(worker, handle, attempts, facts, is_doubted):
    origin = earlier_origins.origin_of(Ending(ending.VALUE, facts=facts), worker, handle, attempts)
    assert (origin == ending.VOLUNTEER) == is_doubted
