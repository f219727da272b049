"""A project learns from finished tasks, and predicts the next ones of the same function."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from contextlib import closing
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st
from pymw.boinc.protocol.job_defaults import DEFAULT_DEADLINE
from pymw.boinc.protocol.jobs import TYPICAL_FPOPS, UNKNOWN_FPOPS, Input, Workunit
from pymw_server.embedded.project import Project
from pymw_server.embedded.records import database, submission
from pymw_server.embedded.records.hosts import Host
from pymw_server.embedded.scheduling import learning, paces
from pymw_server.embedded.scheduling.learning import Estimates
from pymw_worker.formats import log

from tests.embedded.fake_volunteer import FakeVolunteer
from tests.embedded.server_core import empty_project

pytestmark = pytest.mark.moderate

DAY = 86_400.0
GB = 1_000_000_000


def computer(number: int, fpops: float = TYPICAL_FPOPS, memory: float = 8 * GB) -> Host:
    """A computer of this number."""
    return Host(number, 1, False, 1, fpops, memory, 0.0, 0, 0.0, 0.0, 0, 0, False, "")


def workunit(bundle: str = "bundle", program: str = "first", **about: Any) -> Workunit:
    """A workunit with the defaults, except for these fields."""
    inputs = (Input(bundle, "pymw_bundle", sticky=True),)
    about = {"delay_bound": DEFAULT_DEADLINE, "function": f"function_of_{bundle}", **about}
    return Workunit(name=f"{bundle}{program}_1", inputs=inputs, **about)


class Learner:
    """Records tasks and applies the learned run times."""

    def __init__(self, folder: Path) -> None:
        self.db = database.connect(empty_project(folder))
        self.db.execute("DROP TABLE host")
        self.db.execute("CREATE TABLE host (id INTEGER PRIMARY KEY, fpops REAL, memory REAL)")
        for bundle in ("bundle", "other"):
            self.db.execute(
                "INSERT INTO input_file (name, nbytes, md5, created) VALUES (?, 1, '', 0)", (bundle,)
            )
        self.submit(workunit(), workunit("other"))

    def submit(self, *workunits: Workunit) -> None:
        """Add workunits to the project."""
        submission.submit(self.db, workunits, 0.0)

    def note(
        self, host: Host, seconds: float, memory: int = 0, now: float = 0.0, tasks: int = 1, **about: Any
    ) -> None:
        """Record tasks of the function."""
        self.db.execute(
            "INSERT OR REPLACE INTO host (id, fpops, memory) VALUES (?, ?, ?)",
            (host.id, host.fpops, host.memory),
        )
        for _ in range(tasks):
            paces.note(self.db, workunit(**about), host.id, seconds, 1, memory, now)

    def seconds(self, host: Host, **about: Any) -> float:
        """The run time that a computer is told, to the millisecond."""
        return round(self.applied(host, **about).seconds_on(host.fpops), 3)

    def applied(self, host: Host, is_retry: bool = False, **about: Any) -> Workunit:
        """A new workunit, as a computer gets it."""
        return Estimates(self.db, host).apply(workunit(**about), is_retry)


@pytest.fixture
def learner(tmp_path: Path) -> Iterator[Learner]:
    """A project's database, without computers."""
    made = Learner(tmp_path)
    with closing(made.db):
        yield made


def test_run_times_are_learned_by_the_speed_of_computers(learner: Learner) -> None:
    slow, fast = computer(1, 1e9), computer(2, 4e9)
    assert learner.applied(slow) == workunit(), "nothing is known"
    learner.note(slow, 100, tasks=20)
    assert learner.seconds(fast) == 25
    assert learner.seconds(slow) == pytest.approx(100)
    assert learner.applied(fast, bundle="other") == workunit("other")


def test_a_computer_that_is_slower_than_its_benchmark_says_has_its_own_estimate(learner: Learner) -> None:
    learner.note(computer(1), 100, tasks=20)
    learner.note(computer(2), 400, tasks=20)
    assert learner.seconds(computer(2)) == pytest.approx(400, rel=0.2)
    assert learner.seconds(computer(1)) == pytest.approx(100, rel=0.4)


def test_estimates_follow_a_function_whose_tasks_become_longer(learner: Learner) -> None:
    learner.note(computer(1), 10, tasks=50)
    learner.note(computer(1), 100, tasks=50)
    assert learner.seconds(computer(1)) == pytest.approx(100, rel=0.2)


def test_a_job_takes_as_long_as_its_calls(learner: Learner) -> None:
    learner.note(computer(1), 10)
    learner.submit(replace(workunit(), name="bundlefirst_2", calls=30))
    packed = Estimates(learner.db, computer(1)).apply(replace(workunit(), name="bundlefirst_2"))
    assert packed.seconds_on(TYPICAL_FPOPS) == pytest.approx(300)


def test_the_last_run_s_figures_apply_until_a_program_has_its_own(learner: Learner) -> None:
    learner.note(computer(1), 2, GB, tasks=50)
    learner.db.execute("DELETE FROM workunit")
    learner.submit(workunit(program="second"))
    assert learner.seconds(computer(1), program="second") == 2
    assert learner.applied(computer(1), program="second").memory_bound == 1.25 * GB
    learner.note(computer(1), 5000, program="second")
    assert learner.seconds(computer(1), program="second") == 5000, "a short trial no longer counts"
    learner.db.execute("DELETE FROM workunit")
    assert learner.db.execute("SELECT count(*) FROM run_time").fetchone()[0] == 1


def test_stated_sizes_are_not_replaced_by_learned_ones(learner: Learner) -> None:
    learner.note(computer(1), 100, 2 * GB)
    said = {"rsc_fpops_est": 5 * TYPICAL_FPOPS, "delay_bound": 1000.0, "memory_bound": 3e8}
    assert learner.applied(computer(1), **said) == workunit(**said)
    assert learner.seconds(computer(1), delay_bound=50.0) == 25, "too short a deadline keeps no task back"


def test_deadlines_and_limits_follow_the_run_time(learner: Learner) -> None:
    learner.note(computer(1), 60)
    short = learner.applied(computer(1))
    assert short.delay_bound == DAY
    assert short.rsc_fpops_bound == 2 * DEFAULT_DEADLINE * TYPICAL_FPOPS
    assert learner.applied(computer(1), is_retry=True).delay_bound == DEFAULT_DEADLINE, (
        "the first was too short"
    )
    learner.note(computer(1), 3 * DAY, tasks=50)
    assert learner.applied(computer(1)).delay_bound > 20 * DAY


def test_memory_is_learned_but_not_from_a_single_computer_for_others(learner: Learner) -> None:
    learner.note(computer(1), 60, 4 * GB)
    assert learner.applied(computer(1)).memory_bound == 5 * GB
    assert learner.applied(computer(2)).memory_bound == workunit().memory_bound
    learner.note(computer(2), 60, 2 * GB)
    assert learner.applied(computer(3)).memory_bound == 2.5 * GB
    learner.note(computer(4, memory=GB), 60, 10**15)
    assert learner.applied(computer(4)).memory_bound == 1.25 * GB, "a task had no more than the computer has"


def test_a_task_in_a_runtime_gets_disk_for_snapshots_of_the_memory_that_was_learned(learner: Learner) -> None:
    learner.note(computer(1), 60, GB)
    applied = learner.applied(computer(1), runtime="wasi", disk_bound=2.0 * GB)
    assert applied.disk_bound == 2 * GB + 2 * (1.25 * GB - workunit().memory_bound)
    assert learner.applied(computer(1)).disk_bound == workunit().disk_bound


def test_a_volunteer_who_invents_figures_changes_little(learner: Learner) -> None:
    for number in (1, 2, 3):
        learner.note(computer(number), 100, GB)
    learner.note(computer(4, 1e13, 1e18), 1e9, 10**15, tasks=1000)
    assert learner.seconds(computer(5)) == 100
    assert learner.applied(computer(5)).memory_bound == 1.25 * GB


def test_functions_are_forgotten_after_some_months(learner: Learner) -> None:
    learner.note(computer(1), 100)
    learner.note(computer(2), 100, now=50 * DAY)
    paces.forget(learner.db, 100 * DAY)
    rows = learner.db.execute("SELECT host FROM run_time").fetchall()
    assert [row["host"] for row in rows] == [2]


@given(
    st.floats(0, 1e9),
    st.floats(1, 1e13),
    st.integers(0, 10**15),
    st.floats(1, 1e9),
    st.sampled_from([1e12, 1e20]),
)
def test_every_estimate_can_be_sent(
    seconds: float, fpops: float, memory: int, delay: float, operations: float
) -> None:
    figures = learning._Figures(max(1.0, seconds) * fpops, memory)
    for delay_bound in (delay, DEFAULT_DEADLINE):
        about = workunit(delay_bound=delay_bound, rsc_fpops_est=operations)
        sent = learning._with(about, figures, fpops, False)
        sent.check()
        assert sent.seconds_on(fpops) <= sent.delay_bound or operations != UNKNOWN_FPOPS


def test_later_tasks_get_the_sizes_learned_from_the_first(
    project: Project, new_client: Callable[..., FakeVolunteer], tmp_path: Path
) -> None:
    bundle = project.stage(b"code", "bundle")
    inputs = (Input(bundle, "pymw_bundle", sticky=True),)
    project.submit(Workunit(name=f"wu{at}", inputs=inputs, delay_bound=DEFAULT_DEADLINE) for at in range(3))
    client = new_client()
    reply = client.ask(1)
    assert {float(text) for text in reply.values("rsc_fpops_est")} == {UNKNOWN_FPOPS}
    path = tmp_path / "log"
    log.write(str(path), {"elapsed": "2.0", "memory": "300000000", "worker": "x"}, b"", b"", "")
    first = next(iter(client.tasks))
    client.finish(first, log=path.read_bytes())
    time.sleep(2)  # a client cannot have computed for longer than it had the task
    client.ask(0)
    reply = client.ask(1)
    assert float(reply.value("rsc_fpops_est")) == pytest.approx(2e9, rel=0.1)
    assert float(reply.value("rsc_memory_bound")) == 1.25 * 300_000_000
    assert int(reply.value("report_deadline")) - time.time() == pytest.approx(DAY, abs=60)
