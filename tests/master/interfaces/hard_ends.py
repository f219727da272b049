"""Conformance of every interface: tasks that crash, are cancelled, take too long, or are retried."""

from __future__ import annotations

import time
from concurrent.futures import CancelledError
from pathlib import Path

import pymw
import pytest
from pymw import errors

from tests.master.interfaces.options import shows
from tests.master.interfaces.tasks import (
    SOON,
    announce_and_sleep,
    die,
    die_if,
    die_times,
    fail_times,
    fork_and,
    is_alive,
    nap,
    read,
    same,
    start_a_sleeper,
    touch,
    touch_and_wait_for,
)
from tests.support.soak import more
from tests.support.waiting import wait_for


class HardEnds:
    """A part of Conformance."""

    own_processes = True  # tasks run in separate processes, so that arguments and values are sent
    survives_death = True  # a task's process that dies takes no other task with it, and is replaced
    stops_tasks = True  # running tasks can be stopped
    own_streams = True  # each task's stdout and stderr are kept
    returns_code = True  # values may be functions of the program
    many = 300  # tasks that are done within a few seconds

    @pytest.fixture(autouse=True)
    def _only_what_is_promised(self, request: pytest.FixtureRequest) -> None:
        """Apply the mark `needs` in other projects' subclasses, which lack tests/support/selection.py."""
        self.needs(*(flag for mark in request.node.iter_markers("needs") for flag in mark.args))

    def needs(self, *flags: str) -> None:
        """Skip a test if the interface does not promise what it is about."""
        if missing := [flag for flag in flags if not getattr(self, flag)]:
            pytest.skip(f"this interface does not promise it: {missing[0]}")

    # Death.

    @pytest.mark.slow
    @pytest.mark.parametrize(
        ("way", "word"),
        [
            ("exit", "exit status 3"),
            ("SIGKILL", "SIGKILL"),
            ("SIGSEGV", "SIGSEGV"),
            *more(("SIGABRT", "SIGABRT")),
        ],
    )
    @pytest.mark.needs("survives_death")
    def test_a_task_that_kills_its_process_fails_no_other(
        self, master: pymw.Master, way: str, word: str
    ) -> None:
        before = [master.submit(same, number) for number in range(self.many // 3)]
        bad = master.submit(die, way)
        after = [master.submit(same, number) for number in range(self.many // 3)]
        error = bad.exception(SOON)
        assert isinstance(error, errors.WorkerDied)
        assert word in str(error)
        assert [future.result(SOON) for future in before + after] == [*range(self.many // 3)] * 2

    @pytest.mark.slow
    @pytest.mark.needs("survives_death")
    def test_many_deaths_are_survived(self, master: pymw.Master) -> None:
        count = min(60, self.many)
        futures = [master.submit(die_if, number % 10 == 0, number) for number in range(count)]
        for number, future in enumerate(futures):
            if number % 10 == 0:
                assert isinstance(future.exception(SOON), errors.WorkerDied)
            else:
                assert future.result(SOON) == number

    @pytest.mark.needs("survives_death", "own_streams")
    @pytest.mark.sample
    def test_the_last_output_of_a_task_that_died_is_kept(self, master: pymw.Master) -> None:
        future = master.submit(die, "exit")
        future.exception(SOON)
        assert "last words" in future.stderr

    @pytest.mark.parametrize("end", ["exit", "raise", "return"])
    @pytest.mark.needs("own_processes")
    def test_of_forked_processes_only_the_first_answers(self, master: pymw.Master, end: str) -> None:
        futures = [master.submit(fork_and, end, number) for number in range(5)]
        assert [future.result(SOON)[0] for future in futures] == list(range(5))

    # Stopping.

    def wait_for_cancellations(self, master: pymw.Master, later: pymw.Future[int]) -> None:
        """Return when the cancellations before this task's submission have taken effect."""

    @pytest.mark.sample
    def test_a_waiting_task_is_cancelled_and_never_runs(self, narrow: pymw.Master, tmp_path: Path) -> None:
        blocker = narrow.submit(touch_and_wait_for, tmp_path / "began", tmp_path / "go")
        wait_for((tmp_path / "began").exists)  # a project may send later tasks first
        waiting = [narrow.submit(touch, tmp_path / str(number)) for number in range(5)]
        for future in waiting:
            assert future.cancel()
        with pytest.raises(CancelledError):
            waiting[0].result(SOON)
        last = narrow.submit(same, 1)
        self.wait_for_cancellations(narrow, last)
        (tmp_path / "go").touch()
        assert (blocker.result(SOON), last.result(SOON)) == ("went", 1)
        ran = {path.name for path in tmp_path.iterdir()} - {"began", "go"}
        # What stops no task cannot take back the one that its engine has fetched in advance either.
        assert len(ran) <= (0 if self.stops_tasks else 1)

    @pytest.mark.needs("stops_tasks")
    @pytest.mark.sample
    def test_a_running_task_is_cancelled_and_its_process_is_gone(
        self, narrow: pymw.Master, tmp_path: Path
    ) -> None:
        running = narrow.submit(announce_and_sleep, tmp_path / "pid")
        pid = int(wait_for(lambda: read(tmp_path / "pid")))
        others = [narrow.submit(same, number) for number in range(10)]
        assert running.cancel()
        assert [future.result(SOON) for future in others] == list(range(10))
        wait_for(lambda: not is_alive(pid))

    @pytest.mark.needs("stops_tasks")
    def test_a_cancelled_task_s_own_processes_are_gone_too(self, narrow: pymw.Master, tmp_path: Path) -> None:
        running = narrow.submit(start_a_sleeper, tmp_path / "pid")
        pid = int(wait_for(lambda: read(tmp_path / "pid")))
        running.cancel()
        wait_for(lambda: not is_alive(pid))

    @pytest.mark.needs("stops_tasks")
    @pytest.mark.sample
    def test_a_time_limit_ends_a_task(self, master: pymw.Master, tmp_path: Path) -> None:
        master.submit(same, 1).result(SOON)
        started = time.monotonic()
        late = master.options(timeout=0.5).submit(announce_and_sleep, tmp_path / "pid")
        error = late.exception(SOON)
        assert isinstance(error, errors.TimeLimitExceeded)
        assert time.monotonic() - started >= 0.4
        # On a busy machine the task was ended before it could write its process id.
        pids = [int(word) for word in read(tmp_path / "pid").split()]
        wait_for(lambda: not any(map(is_alive, pids)))
        assert master.submit(same, 1).result(SOON) == 1

    @pytest.mark.needs("stops_tasks")
    @pytest.mark.slow
    def test_waiting_does_not_count_towards_a_time_limit(self, narrow: pymw.Master) -> None:
        futures = [narrow.options(timeout=5).submit(nap, 1.0) for _ in range(6)]
        assert [future.result(SOON) for future in futures] == [1.0] * 6

    @pytest.mark.sample
    @shows("retries")
    def test_a_failed_task_is_tried_again(self, master: pymw.Master, tmp_path: Path) -> None:
        future = master.options(retries=3).submit(fail_times, tmp_path, 2)
        assert future.result(SOON) == 2
        assert future.attempts == 3

    @pytest.mark.needs("survives_death")
    def test_a_task_whose_process_died_is_tried_again(self, master: pymw.Master, tmp_path: Path) -> None:
        assert master.options(retries=2).submit(die_times, tmp_path, 1).result(SOON) == 1
