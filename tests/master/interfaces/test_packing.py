"""Calls of a map share jobs where a job costs seconds, and still end each by itself."""

from __future__ import annotations

import dataclasses
import gc
import math
import pickle
import random
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from itertools import chain
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import joblib
import pymw
import pytest
from pymw.executor import joblib_backend
from pymw.interfaces import job_table
from pymw.interfaces.base import Interface, Task
from pymw.interfaces.packing.calls_per_job import Group, Limits, Sizes, fitting
from pymw.interfaces.packing.groups import Groups
from pymw.interfaces.packing.job import PackedJob as Job
from pymw.interfaces.packing.job import calls_of, each_agrees
from pymw.tasks import ending
from pymw.tasks.ending import Ending
from pymw.tasks.options import Options
from pymw_worker.formats import bundle
from pymw_worker.pickling import values
from pymw_worker.stay import messages
from pymw_worker.task_process import function
from pymw_worker.task_process.loading import Loader
from pymw_worker.wrappers import calls

from tests.support.soak import more
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow

REST = 0.02  # seconds of a slow call
ROUND = 0


class FakeVolunteer(Interface):
    """Volunteers that compute when the test says so, and report that a call lasts `seconds`.

    Attributes:
        sent: The uncomputed jobs.
        sizes: The number of calls in each returned job.
        lost: Says whether a job gets lost, by its arguments.
    """

    job_seconds = 600.0
    limit = 0
    start_seconds = 2.0
    processors = 2  # 0: unknown
    times_calls = True  # as workers do since 1.3.0
    largest_input = 0

    def __init__(self, seconds: float = 1.0, lost: Callable[[list[Any]], bool] = lambda _: False) -> None:
        self.seconds, self.lost = seconds, lost
        self.sent: dict[Task, str] = {}
        self.sizes: list[int] = []
        self.jobs = 0

    most = 10_000  # jobs at once
    is_broken = False

    def room(self) -> int:
        if self.is_broken:
            raise pymw.InterfaceError("the project is gone")
        return self.most - len(self.sent)

    def job_limits(self, options: Options) -> tuple[float, int]:
        return self.job_seconds, self.limit

    def known_processors(self) -> int:
        return self.processors

    def max_input(self) -> int:
        return self.largest_input

    def start(self, tasks: list[Task]) -> None:
        assert len(tasks) <= self.room()
        names = [(task, f"job {self.jobs + number}") for number, task in enumerate(tasks)]
        self.jobs += len(tasks)
        self.listener.note(names)
        self.sent.update(names)

    def cancel(self, task: Task) -> None:
        self.sent.pop(task, None)

    def close(self) -> None:
        self.sent.clear()

    def work(self) -> None:
        """Compute all jobs that are there."""
        for task in list(self.sent):
            if self.listener.started(task, "computer 1") and self.sent.pop(task, None):
                self.listener.ended([(task, self.compute(task))])

    def compute(self, task: Task) -> Ending:
        assert task.bundle is not None
        loader = Loader({})
        try:
            return self._call(task, function.load_function(bundle.read(task.bundle.data), loader, {}))
        finally:
            loader.leave()  # it has replaced this module, which the program's next map would notice

    def _call(self, task: Task, called: Callable[..., Any]) -> Ending:
        args, kwargs = pickle.loads(task.call)
        given = [pickle.loads(call)[0] for call in args[0]] if isinstance(task, Job) else [args]
        self.sizes.append(len(given))
        if self.lost(given):
            return Ending(ending.LOST, message="it failed on too many computers", facts={"host": "1"})
        facts = {"elapsed": str(self.start_seconds + self.seconds * len(given)), "host": "1"}
        if self.times_calls:
            facts["call"] = str(self.seconds * len(given))
        try:
            value = called(*args, **kwargs)
            data = values.dumps(value)
        except Exception as error:
            return Ending(ending.EXCEPTION, values.dumps(error), type(error).__name__, facts=facts)
        if self.limit and len(data) > self.limit:
            return Ending(ending.UNRETURNABLE, type="size", message="it is too large", facts=facts)
        traceback = value[2] if isinstance(task, Job) else ""  # a worker's log has them
        return Ending(ending.VALUE, data, facts=facts, traceback=traceback)

    def finish(self, master: pymw.Master) -> None:
        """Compute until nothing is left to do."""
        while not master.wait(0):
            wait_for(lambda: self.sent or master.wait(0))  # the time limit is not for computing
            self.work()


@pytest.fixture(autouse=True)
def worker(monkeypatch: pytest.MonkeyPatch) -> None:
    """The file that is sent to a volunteer's worker."""
    monkeypatch.setitem(sys.modules, "pymw_calls", calls)
    monkeypatch.setattr(sys, "meta_path", list(sys.meta_path))  # each job's loader adds to it


@contextmanager
def in_no_time(master: pymw.Master) -> Iterator[None]:
    """Stop the packer's clock until it has the calls of this block: its first jobs wait only briefly."""
    now = time.monotonic()
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("pymw.interfaces.packing.calls_per_job.time", SimpleNamespace(monotonic=lambda: now))
        yield
        wait_for(lambda: master._dispatcher.state()["waiting"] == 0)


def square(x: int) -> int:
    return x * x


def slow_square(x: int) -> int:
    time.sleep(REST)
    return x * x


def fail_at_tens(x: int) -> int:
    if x % 10 == 0:
        raise LookupError(x)
    return x


def test_jobs_grow_until_they_last_as_long_as_they_should() -> None:
    interface = FakeVolunteer(seconds=1)
    with pymw.Master(interface) as master:
        with in_no_time(master):
            mapped = master.map(square, range(20_000))
        interface.finish(master)
        assert list(mapped) == [x * x for x in range(20_000)]
        assert master.status()["finished"] == 20_000
    assert max(interface.sizes) in range(400, 601)
    assert len(interface.sizes) < 300
    assert 10 < interface.sizes[0] <= 200, "a hundredth of those that were there, as a job returns in time"


@pytest.mark.usual
def test_calls_share_a_job_only_if_their_options_allow_it() -> None:
    interface = FakeVolunteer()
    with pymw.Master(interface) as master:
        many = master.for_many_calls()
        with in_no_time(master):
            for x in range(1800):
                many.options(memory=1e8 * (1 + x % 2), priority=x % 3).submit(square, x)
        wait_for(lambda: any(isinstance(job, Job) for job in list(interface.sent)))
        jobs = [job for job in list(interface.sent) if isinstance(job, Job)]
        for job in jobs:
            assert {task.options.memory for task in job.tasks.values()} == {job.options.memory}
            assert {task.options.priority for task in job.tasks.values()} == {job.options.priority}
        interface.finish(master)


@pytest.mark.usual
def test_jobs_are_as_short_as_a_turn_unless_they_cost_too_much() -> None:
    limits = Limits(seconds=600, processors=2, turn=10)
    for cost, calls_per_job in ((0.2, 20), (2.0, 80)):
        sizes = Sizes(may_stop=True)
        for _ in range(5):
            assert sizes.next(limits, 5000, 5000) <= 50, "a few jobs don't show that their cost recurs"
            sizes.note(20, 10 + cost, 10, 100)
        assert sizes.next(limits, 5000, 5000) == pytest.approx(calls_per_job, abs=1)


@pytest.mark.parametrize(("staying", "calls_per_job"), [("1", 20), ("2", 200)])
def test_the_starts_of_workers_that_stay_make_no_job_longer_than_a_turn(
    staying: str, calls_per_job: int
) -> None:
    sizes = Sizes(may_stop=True)
    sizes.note(20, 10.1, 10, 100, computer=staying)
    for _ in range(20):
        sizes.note(20, 15, 10, 100, computer="1")
    limits = Limits(seconds=600, processors=2, turn=10)
    assert sizes.next(limits, 5000, 5000) == pytest.approx(calls_per_job, abs=1)


def test_calls_for_which_a_job_has_no_time_go_into_others(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("pymw.interfaces.packing.calls_per_job._PATIENCE", 0.025)
    interface = FakeVolunteer(seconds=10)
    with pymw.Master(interface) as master:
        with in_no_time(master):
            mapped = master.map(slow_square, range(1000))
        wait_for(lambda: interface.sent)
        interface.work()
        assert max(interface.sizes) == 10
        assert 0 < master.status()["finished"] < sum(interface.sizes)
        monkeypatch.setattr("tests.master.interfaces.test_packing.REST", 0)
        interface.finish(master)
        assert list(mapped) == [x * x for x in range(1000)]
        assert master.status()["finished"] == 1000


def test_jobs_whose_results_are_compared_never_end_early() -> None:
    interface = FakeVolunteer()
    interface.compares_results = lambda: True  # type: ignore[method-assign]
    with pymw.Master(interface) as master:
        master.map(square, range(1000))
        wait_for(lambda: interface.sent)
        assert not any(isinstance(job, Job) for job in interface.sent), "it is not known how long they take"
        interface.work()
        wait_for(lambda: any(isinstance(job, Job) for job in interface.sent))
        assert {pickle.loads(job.call)[0][1] for job in interface.sent if isinstance(job, Job)} == {None}
        master.cancel()


def jobs_of_rounds(interface: FakeVolunteer, calls: int) -> list[int]:
    """Return the numbers of jobs that three maps take, one after the other."""
    jobs = []
    with pymw.Master(interface) as master:
        for _ in range(3):
            before = interface.jobs
            master.map(square, range(calls))
            interface.finish(master)
            jobs.append(interface.jobs - before)
    return jobs


@pytest.mark.parametrize("processors", [16, 0], ids=["known", "unknown"])
def test_a_map_spreads_over_all_processors_before_any_job_ends(processors: int) -> None:
    interface = FakeVolunteer()
    interface.processors = processors
    with pymw.Master(interface) as master:
        master.map(square, range(32))
        wait_for(lambda: len(interface.sent) == 32, "a job for each call")
        master.cancel()


@pytest.mark.parametrize("times_calls", [True, False], ids=["new worker", "old worker"])
@pytest.mark.parametrize("start_seconds", [0.02, 3, 20])
def test_every_round_uses_all_processors(start_seconds: float, times_calls: bool) -> None:
    interface = FakeVolunteer(seconds=1)
    interface.start_seconds, interface.processors, interface.times_calls = start_seconds, 16, times_calls
    assert min(jobs_of_rounds(interface, 32)) >= 16


@pytest.mark.parametrize("start_seconds", [4, 45])
def test_a_slow_start_does_not_make_a_job_of_each_tiny_call(start_seconds: float) -> None:
    interface = FakeVolunteer(seconds=0.005)
    interface.start_seconds, interface.processors = start_seconds, 16
    assert jobs_of_rounds(interface, 60)[2] <= 6


def test_tiny_calls_share_jobs_even_if_their_worker_does_not_time_them() -> None:
    interface = FakeVolunteer(seconds=0.005)
    interface.start_seconds, interface.processors, interface.times_calls = 45, 16, False
    assert jobs_of_rounds(interface, 64)[2] <= 32


def test_jobs_are_short_where_they_are_cheap() -> None:
    interface = FakeVolunteer(seconds=1)
    interface.start_seconds = 0.02
    with pymw.Master(interface) as master:
        master.map(square, range(20))
        interface.finish(master)
        master.map(square, range(2000))
        interface.finish(master)
    assert max(interface.sizes) in (5, 6)


def test_a_job_s_arguments_stay_below_the_upload_limit() -> None:
    interface = FakeVolunteer(seconds=0.001)
    interface.largest_input, sizes = 100_000, []
    compute = interface.compute
    interface.compute = lambda job: sizes.append(len(job.call)) or compute(job)
    with pymw.Master(interface) as master:
        master.map(len, [bytes([number]) * 9000 for number in range(100)])
        interface.finish(master)
    assert 50_000 < max(sizes) < 90_000


@pytest.mark.parametrize("size", [20_000, 200_000, 2_000_000])
def test_a_job_s_arguments_fit_into_the_answer_to_a_worker_that_stays(size: int) -> None:
    call = bytes(size)
    waiting = [(pymw.Future(None, None, call, Options(), None), math.inf) for _ in range(1000)]
    taken = fitting(waiting, len(waiting), Limits(seconds=600, processors=2))
    assert messages.MOST_FILES / 2 < size * len(taken.tasks) < messages.MOST_FILES


def test_a_computer_that_returns_nothing_for_a_while_does_not_get_every_call_as_a_job() -> None:
    group = Group(None, Options(), Sizes(may_stop=True))  # type: ignore[arg-type]
    table = job_table.JobTable()
    table.wait([pymw.Future(None, None, b"", Options(), None) for _ in range(150)], group.lane)

    def jobs_after(seconds: float) -> int:
        group.lane.quiet_since = time.monotonic() - seconds
        while taken := group.next(Limits(seconds=600, processors=2)):
            job = job_table.Job(taken.tasks[0], dict(enumerate(taken.tasks)), group.lane, taken.size)
            table.enter(job)
            table.take(job)
        return group.lane.jobs

    assert [jobs_after(seconds) for seconds in (30, 90, 150, 300)] == [10, 30, 90, 150]


@pytest.mark.parametrize("has_run", [False, True])
def test_joblib_s_short_calls_share_jobs(has_run: bool, tmp_path: Path) -> None:
    interface = FakeVolunteer(seconds=0.001)
    with joblib.parallel_config("pymw", interface=interface, run=tmp_path / "run" if has_run else None):
        results = joblib.Parallel(return_as="generator")(joblib.delayed(abs)(-each) for each in range(100))
        with joblib_backend._last.pop() as executor:
            interface.finish(executor)
            assert list(results) == list(range(100))
    assert interface.jobs < 50


def test_few_calls_are_shared_out() -> None:
    interface = FakeVolunteer(seconds=5)
    with pymw.Master(interface) as master:
        master.map(square, range(300))
        interface.finish(master)
    assert max(interface.sizes) <= 300 / 4
    assert len(interface.sizes) < 100


def test_a_call_that_raises_fails_no_other() -> None:
    interface = FakeVolunteer()
    with pymw.Master(interface) as master:
        master.map(fail_at_tens, range(1000))
        interface.finish(master)
        status = master.status()
    assert (status["finished"], status["failed"]) == (900, 100)
    assert sum(interface.sizes) == 1000 > 3 * len(interface.sizes)


def test_a_call_that_ends_its_process_is_found() -> None:
    interface = FakeVolunteer(lost=lambda given: (777,) in given)
    with pymw.Master(interface) as master:
        mapped = master.map(square, range(1000))
        interface.finish(master)
        assert master.status()["failed"] == 1
        with pytest.raises(pymw.ResultLost):
            list(mapped)


@pytest.mark.parametrize(("part", "is_divided"), [("the function square", False), ("the arguments", True)])
def test_a_job_that_cannot_be_loaded_is_divided_only_if_that_may_help(part: str, is_divided: bool) -> None:
    interface = FakeVolunteer()
    message = f"it failed; the last computer said: {part} cannot be loaded: KeyError: 'LAB_ROOT'"
    interface.compute = lambda task: Ending(ending.UNLOADABLE, type="program", message=message)
    with pymw.Master(interface) as master:
        master.map(square, range(300))
        interface.finish(master)
        assert master.status()["failed"] == 300
    assert (interface.jobs >= 300) == is_divided


def test_tasks_that_no_computer_has_taken_are_not_counted_as_running() -> None:
    interface = FakeVolunteer()
    with pymw.Master(interface) as master:
        futures = [master.submit(square, number) for number in range(5)]
        wait_for(lambda: len(interface.sent) == 5)
        interface.listener.started(futures[0], "computer 1")
        status = master.status()
        master.cancel()
    assert (status["running"], status["waiting"]) == (1, 4)


def test_values_that_are_too_large_together_come_in_several_jobs() -> None:
    interface = FakeVolunteer()
    interface.limit = 20_000
    with pymw.Master(interface) as master:
        master.map(bytes, [1] * 500 + [5000] * 100)
        interface.finish(master)
        assert master.status()["finished"] == 600


def test_tasks_from_submit_get_separate_jobs() -> None:
    interface = FakeVolunteer()
    with pymw.Master(interface) as master:
        for _ in range(50):
            master.submit(square, 3)
        list_of_three = [
            master.map(square, range(50), **how) for how in ({"chunksize": 1}, {"buffersize": 50})
        ]
        master.options(timeout=5).map(square, range(50))
        interface.finish(master)
        del list_of_three
    assert interface.sizes == [1] * 200


def test_an_interface_gets_no_more_jobs_than_it_has_room_for() -> None:
    interface = FakeVolunteer()
    interface.most = 2
    with pymw.Master(interface) as master:
        mapped = master.map(square, range(1000))
        for _ in range(30):
            master.submit(square, 3)
        interface.finish(master)
        assert list(mapped) == [x * x for x in range(1000)]


def test_waiting_calls_fail_when_the_interface_does() -> None:
    interface = FakeVolunteer()
    with pymw.Master(interface) as master:
        master.map(square, range(1000))
        wait_for(lambda: interface.sent)
        interface.is_broken = True
        master.submit(square, 3)
        sent = sum(len(job.tasks) if isinstance(job, Job) else 1 for job in interface.sent)
        wait_for(lambda: master.status()["failed"] == 1001 - sent)
        interface.is_broken = False
        interface.finish(master)


def test_leaving_a_map_cancels_unstarted_jobs() -> None:
    interface = FakeVolunteer()
    with pymw.Master(interface) as master:
        mapped = master.map(square, range(10_000))
        wait_for(lambda: interface.sent)
        interface.work()
        wait_for(lambda: any(isinstance(job, Job) for job in interface.sent))
        assert next(mapped) == 0
        mapped.close()  # type: ignore[attr-defined]
        wait_for(lambda: not interface.sent)


def test_portable_functions_share_jobs() -> None:
    interface = FakeVolunteer()
    with pymw.Master(interface, portable=True) as master:
        mapped = master.map(square, range(1000))
        interface.finish(master)
        assert list(mapped) == [x * x for x in range(1000)]
    assert max(interface.sizes) > 10


class Lasting(FakeVolunteer):
    """Continues when the program has been killed, and knows its jobs by their names."""

    def __init__(self, left: dict[str, Task]) -> None:
        """Start with `left`: the earlier program's jobs by name, which have ended by now."""
        super().__init__()
        self.ends = {name: self.compute(job) for name, job in left.items()}

    def adopt(self, tasks: list[tuple[Task, str]]) -> list[Task]:
        adopted = [(task, name) for task, name in tasks if name in self.ends]
        for task, name in adopted:
            self.listener.ended([(task, dataclasses.replace(self.ends[name]))])
        return [task for task, _ in adopted]


def test_a_run_keeps_each_value_and_finds_its_jobs_again(tmp_path: Path) -> None:
    first = Lasting({})
    master = pymw.Master(first, run=tmp_path / "run")
    master.map(pow, range(500), [2] * 500)
    wait_for(lambda: first.sent)
    first.work()
    wait_for(lambda: any(isinstance(job, Job) for job in first.sent))
    finished = sum(first.sizes)
    wait_for(lambda: master.status()["finished"] == finished)
    left = {name: _copy(job) for job, name in first.sent.items()}
    first.sent.clear()
    # As after a kill: nothing is cancelled.
    master._dispatcher._recorder.close()  # type: ignore[attr-defined]
    second = Lasting(left)
    with pymw.Master(second, run=tmp_path / "run") as again:
        mapped = again.map(pow, range(500), [2] * 500)
        second.finish(again)
        assert list(mapped) == [x * x for x in range(500)]
    assert sum(first.sizes) + sum(second.sizes) == 500, "nothing is computed again"
    with pymw.Master(FakeVolunteer(), run=tmp_path / "run") as third:
        assert list(third.map(pow, range(500), [2] * 500)) == [x * x for x in range(500)]
        assert third.status()["submitted"] == 500
    master.cancel()


def repack(interface: FakeVolunteer, meanwhile: Callable[[list[job_table.Job]], bool] = bool) -> None:
    """Replace jobs of a wrong size as the BOINC interface does, unless `meanwhile` says that this fails."""
    for old, new in interface.packer.better_jobs():
        if meanwhile(old):
            interface.start([job.task for job in new])
            interface.job_table.exchange(
                old, {job: (interface.sent[job.task], frozenset()) for job in new}, ""
            )
            for job in [*old, *(job for job in new if not job.calls)]:
                interface.cancel(job.task)


def confirm_all(interface: FakeVolunteer) -> None:
    table = interface.job_table
    for task, name in list(interface.sent.items()):
        table.name(table.job_of(task), name, frozenset())
        table.confirm(table.job_of(task))


def sent_calls(interface: FakeVolunteer) -> list[list[int]]:
    """The arguments of the calls in each job, in the project's order."""
    return [[pickle.loads(task.call)[0][0] for task in calls_of(job)] for job in list(interface.sent)]


def wait_for_first_jobs(interface: FakeVolunteer, calls: int) -> None:
    """Wait until the packer has all calls, and has sent as many as it does without knowing their pace."""
    wait_for(lambda: len(interface.sent) == 10)
    wait_for(lambda: interface.job_table.count_waiting() == calls - 10)


def finish_first(interface: FakeVolunteer, jobs: int) -> None:
    for job in list(interface.sent)[:jobs]:
        del interface.sent[job]
        interface.listener.ended([(job, interface.compute(job))])


@pytest.fixture
def prompt(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("_MEASURING", "_QUIET", "_LEAST_PAUSE", "_PAUSE_PER_JOB"):
        monkeypatch.setattr(f"pymw.interfaces.packing.advance.{name}", 0)
    monkeypatch.setattr("pymw.interfaces.packing.advance._WITHOUT_VALUE", math.inf)


@pytest.mark.parametrize(("first", "later"), [(1, 20), (20, 1)], ids=["longer", "shorter"])
@pytest.mark.usefixtures("prompt")
def test_a_run_hands_over_all_calls_and_replaces_jobs_when_the_pace_changes(tmp_path, first, later) -> None:
    interface = Lasting({})
    interface.seconds, interface.job_seconds = first, 20
    with pymw.Master(interface, run=tmp_path / "run") as master:
        mapped = master.map(square, range(600))
        wait_for_first_jobs(interface, 600)
        assert sent_calls(interface) == [[x] for x in range(10)], "no job can give calls back"
        finish_first(interface, 1)
        wait_for(lambda: sum(map(len, sent_calls(interface))) == 599, "all calls")
        assert {pickle.loads(job.call)[0][1] for job in interface.sent if isinstance(job, Job)} <= {None}
        confirm_all(interface)
        before = sent_calls(interface)
        repack(interface)
        assert sent_calls(interface) == before, "the pace is the same"

        interface.seconds = later
        finish_first(interface, 11 if first < later else 50)
        before = sent_calls(interface)
        repack(interface)
        after = sent_calls(interface)
        assert after[:10] == before[:10], "computers may be taking these"
        assert sorted(chain(*after)) == sorted(chain(*before))
        for _ in range(3):
            repack(interface)
        after = sent_calls(interface)
        assert sorted(chain(*after)) == sorted(chain(*before))
        assert all(job == sorted(job) for job in after)
        two_waves_later = zip(after, after[2 * interface.processors :], strict=False)
        assert all(max(job) < min(later_job) for job, later_job in two_waves_later), "the order is kept"
        assert len(after[10]) == 1 if first < later else len(after[10]) > 10

        interface.seconds = first
        finish_first(interface, 10 if first > later else 90)
        before = sent_calls(interface)
        repack(interface, lambda old: False)
        assert sent_calls(interface) == before
        interface.finish(master)
        assert list(mapped) == [x * x for x in range(600)]
    assert sum(interface.sizes) == 600


@pytest.mark.parametrize("seed", [0, *more(*range(1, 20))])
@pytest.mark.usefixtures("prompt")
def test_each_wanted_call_is_in_one_job_whatever_is_replaced(tmp_path: Path, seed: int) -> None:
    chance, interface = random.Random(seed), Lasting({})
    interface.job_seconds = 20
    with ExitStack() as stack:
        master = pymw.Master(interface, run=tmp_path / "run")
        stack.callback(master.shutdown, cancel_futures=True)
        many = master.for_many_calls()
        tasks = [many.submit(abs, x) for x in range(400)]
        wait_for_first_jobs(interface, 400)
        finish_first(interface, 1)
        wait_for(lambda: sum(map(len, sent_calls(interface))) == 399)
        confirm_all(interface)

        def meanwhile(old: list[job_table.Job]) -> bool:
            chance.choice(old[0].open_calls()).cancel()
            return chance.random() < 0.5

        for _ in range(15):
            interface.seconds = chance.choice([0.1, 1, 100])
            finish_first(interface, chance.randrange(4))
            chance.choice(tasks).cancel()
            repack(interface, meanwhile)
            wanted = sorted(chain(*sent_calls(interface)))
            wait_for(lambda wanted=wanted: wanted == [x for x, task in enumerate(tasks) if not task.done()])
            assert all(map(calls_of, interface.sent)), "a job without wanted calls is cancelled"
            handles = master._dispatcher._store.handles()
            for job, name in interface.sent.items():
                assert {handles[task.record.number].partition(":")[0] for task in calls_of(job)} == {name}


@pytest.mark.parametrize(
    ("is_away", "signal", "fails"), [(False, 11, False), (True, 11, True), (True, 9, False)]
)
@pytest.mark.usefixtures("prompt")
def test_a_recorded_crash_counts_at_once_only_in_an_earlier_programs_job_and_a_kill_never(
    tmp_path, is_away, signal, fails, monkeypatch
):
    def marker(self) -> None:
        self._memory, self.crashes = None, {2: ("has died", signal == 9)} if not crashed else {}
        crashed.append(True)

    crashed: list[bool] = []
    monkeypatch.setattr(calls._CallMarker, "__init__", marker)
    interface = Lasting({})
    master = pymw.Master(interface, run=tmp_path / "run")
    mapped = master.map(pow, range(50), [2] * 50, errors="return")
    wait_for_first_jobs(interface, 50)
    interface.work()
    wait_for(lambda: master.status()["finished"] + sum(map(len, sent_calls(interface))) == 50, "all calls")
    if is_away:
        left = {name: _copy(job) for job, name in interface.sent.items()}
        master.detach()
        interface = Lasting(left)
        master = pymw.Master(interface, run=tmp_path / "run")
        mapped = master.map(pow, range(50), [2] * 50, errors="return")
    with master:
        interface.finish(master)
        wrong = [end for x, end in enumerate(mapped) if end != x * x]
    assert crashed and list(map(type, wrong)) == [pymw.WorkerDied] * fails
    assert (interface.jobs == 0) == fails


def _copy(job: Task) -> Task:
    """A copy of a job that outlives the program, as a project's does."""
    if not isinstance(job, Job):
        return pymw.Future(job.work, job.bundle, job.call, job.options, job.owner)
    copied = Job(job.group, dict(job.tasks), ())
    copied.bundle, copied.call = job.bundle, job.call
    return copied


def test_a_function_that_compares_results_gets_the_values_of_each_call() -> None:
    agree = each_agrees(lambda first, second: abs(first - second) < 0.1)
    failures = {1: ("LookupError", "1", None)}
    assert agree(([1.0, None, 2.0], failures), ([1.01, None, 2.0], failures))
    assert not agree(([1.0, None, 2.0], failures), ([1.2, None, 2.0], failures))
    assert not agree(([1.0, None], failures), ([1.0, 1.0], {}))
    assert not agree(([1.0], {}), 1.0), "a stranger may send anything"
    assert agree(([1.0], None, 0.0), ([1.01], None, 0.0)), "a chunk that was asked for"


def test_job_sizes_follow_run_times_and_failures() -> None:
    sizes, limits = Sizes(), Limits(seconds=600, processors=2)
    assert sizes.next(limits, 10**6, 10**6) == 1
    sizes.note(1, 4.0, 1.0, 10)
    assert sizes.next(limits, 10**6, 10**6) == 60, "the next calls may take longer"
    for _ in range(20):
        sizes.note(100, 103.0, 100.0, 1000)
    assert sizes.next(limits, 10**6, 10**6) == 600
    assert sizes.next(limits, 1200, 1200) == 300
    assert sizes.next(limits, 20, 100) == 12, "a job costs seconds"
    assert sizes.next(limits, 10, 10) == 5, "but not as much as an idle processor"
    assert sizes.next(dataclasses.replace(limits, max_result=1000), 10**6, 10**6) == 50
    sizes.note_failure(100)
    assert sizes.next(limits, 10**6, 10**6) == 25
    sizes.note(25, 28.0, 25.0, 250)
    assert sizes.next(limits, 10**6, 10**6) == 50


def times_round(x: int) -> int:
    return ROUND * x


def living_groups() -> int:
    gc.collect()
    return sum(type(each) is Group for each in gc.get_objects())


def test_joblib_s_rounds_do_not_keep_their_code(monkeypatch: pytest.MonkeyPatch) -> None:
    interface, before = FakeVolunteer(seconds=0.001), living_groups()
    with joblib.parallel_config("pymw", interface=interface):
        for number in range(8):
            monkeypatch.setitem(globals(), "ROUND", number)
            values = joblib.Parallel(return_as="generator")(joblib.delayed(times_round)(x) for x in range(5))
            interface.finish(joblib_backend._last[-1])
            assert list(values) == [number * x for x in range(5)]
        with joblib_backend._last.pop():
            assert living_groups() - before <= 2


def test_maps_that_were_cancelled_do_not_keep_their_calls() -> None:
    interface, before = FakeVolunteer(), living_groups()
    interface.most, interface.processors = 1, 8  # so a wave has further jobs
    with pymw.Master(interface) as master:
        for _ in range(8):
            with in_no_time(master):
                master.map(square, range(400))
            wait_for(lambda: interface.sent)
            master.cancel()
            wait_for(lambda: not interface.sent)
        master.submit(square, 1)
        interface.finish(master)
        assert living_groups() - before <= 2


def test_calls_return_to_a_group_that_a_newer_one_has_replaced() -> None:
    groups, work = Groups(), square
    code = [SimpleNamespace(digest=digest) for digest in "ab"]
    tasks = [SimpleNamespace(work=work, bundle=each, options=Options()) for each in code]
    old, new = (groups.of_map(task, lambda task: Group(task.bundle, task.options, Sizes())) for task in tasks)
    assert groups.current() == [new]
    job_table.JobTable().wait([pymw.Future(None, None, b"", Options(), None)], old.lane)
    groups.note_waiting(old)
    assert groups.current() == [new, old]
