"""On generic, the calls of a map share jobs and processes, as for volunteers. Submitted calls do not."""

import os
import time
from pathlib import Path

import pymw
import pytest
from pymw.interfaces.generic import GenericInterface
from pymw.interfaces.packing.job import calls_of

from tests.master.interfaces.tasks import SOON
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow


class Counting(GenericInterface):
    """Counts its jobs, and collects their calls. A job that has run out of time leaves some to another."""

    def __init__(self):
        super().__init__(1)
        self.jobs, self.calls = 0, set()

    def start(self, tasks):
        self.jobs += len(tasks)
        self.calls.update(*map(calls_of, tasks))
        super().start(tasks)


def process(_):
    return os.getpid()


def append(path, text):
    with Path(path).open("a", encoding="utf-8") as file:
        file.write(f"{text} ")
    if text == "crash":
        os._exit(3)


def wait_until_there(path):
    while not Path(path).exists():
        time.sleep(0.01)


def test_a_map_shares_jobs_and_a_process_unless_it_is_fresh():
    interface = Counting()
    with pymw.Master(interface) as master:
        assert len(set(master.map(process, range(300)))) == 1
        assert len(interface.calls) == 300 and interface.jobs < 100
        assert len(set(master.options(fresh=True).map(process, range(3)))) == 3
        assert len({future.result(SOON) for future in [master.submit(process, 0) for _ in range(3)]}) == 3


def test_a_crash_fails_only_its_call():
    with pymw.Master("generic") as master:
        outcomes = list(master.map(lambda x: os._exit(3) if x == 25 else x, range(40), errors="return"))
    assert isinstance(outcomes.pop(25), pymw.WorkerDied)
    assert outcomes == [*range(25), *range(26, 40)]


def test_a_crash_repeats_no_call_with_effects(tmp_path):
    texts = [*map(str, range(8)), "crash", "last"]
    with pymw.Master("generic", network=True, doubts="warn") as master:
        list(master.map(append, [tmp_path / "log"] * len(texts), texts, errors="return"))
    assert (tmp_path / "log").read_text().split() == texts


def test_maps_and_submits_run_by_priority_and_then_in_their_order(tmp_path):
    log = tmp_path / "log"
    with pymw.Master("generic", doubts="warn") as master:
        blocker = master.map(wait_until_there, [tmp_path / "go"])
        wait_for(lambda: master.status()["running"])
        master.options(priority=-1).submit(append, log, "unimportant")
        master.submit(append, log, "before")
        master.map(append, [log] * 2, ["first", "second"])
        master.submit(append, log, "after")
        master.options(priority=1).map(append, [log], ["urgent"])
        (tmp_path / "go").touch()
        assert list(blocker) == [None]
    assert log.read_text().split() == ["urgent", "before", "first", "second", "after", "unimportant"]


def test_a_run_saves_each_call_and_leaves_nothing_to_a_later_program(tmp_path):
    with pymw.Master("generic", run=tmp_path / "run", fresh=True) as master:
        first = list(master.map(process, range(2)))
    interface = Counting()
    with pymw.Master(interface, run=tmp_path / "run") as master:
        assert not master._dispatcher.can_detach
        values = list(master.map(process, range(200)))
    assert values[:2] == first and len(interface.calls) == 198 > interface.jobs
    assert [task.value for task in pymw.load_run(tmp_path / "run")] == values


def test_libraries_see_the_number_of_workers():
    with pymw.Executor(7, interface="generic") as executor:
        assert executor._max_workers == 7
