"""The interface boinc: tasks run in real BOINC clients; what these send is read as strangers' bytes."""

from __future__ import annotations

import dataclasses
import shutil
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pymw
import pytest
from pymw import InterfaceError, errors
from pymw.executor.pool_results import MapResult
from pymw.interfaces.boinc import BOINCInterface
from pymw.pymw import PyMW_Master, PyMW_Task
from pymw.tasks import task_keys
from pymw_server.embedded.project import Project
from pymw_worker import progress, report

from tests.embedded.conftest import Lab, opened
from tests.embedded.endings import Lost, die_at_once, fail, greet, wait_long
from tests.support.packages import Packages
from tests.support.waiting import wait_for

SOON = 240.0  # seconds for some tasks through a real client, on a busy machine


@dataclasses.dataclass
class Point:
    """A class of the program."""

    x: int
    y: int


class Box:
    """A class that the program must allow."""

    def __init__(self, x: int) -> None:
        self.x = x

    def __del__(self) -> None:
        """Would run although the program does not call it."""


def point(x: int) -> Point:
    return Point(x, 0)


def box(x: int) -> Box:
    return Box(x)


def too_much() -> bytes:
    return bytes(100_000)


def simulate() -> None:
    for step in range(6000):
        report(Point(step, 0))
        progress(0.25)
        print("step", step)
        time.sleep(0.1)


def source_of_square(x):  # type: ignore[no-untyped-def]
    return helper_of_square(x)  # type: ignore[no-untyped-call]


def helper_of_square(x):  # type: ignore[no-untyped-def]
    return x * x


def touch(path: str) -> None:
    Path(path).touch()


def print_and_wait() -> None:
    print("begun")
    time.sleep(300)


def leave() -> None:
    Path("out.csv").write_bytes(b"line\n" * 1_000_000)
    Path("else").touch()


LOADED: list[int] = []


def load(factor: int) -> None:
    LOADED.append(factor)


def scale_by_loaded(x: int) -> list[int]:
    return [x * factor for factor in LOADED]


@dataclasses.dataclass
class Answers:
    """Tasks from several programs."""

    greeting: pymw.Future[dict[str, object]]
    failing: pymw.Future[None]
    place: pymw.Future[Point]
    dying: pymw.Future[None]
    late: pymw.Future[None]
    leaving: pymw.Future[None]
    refused: pymw.Future[Box]
    allowed: pymw.Future[Box]
    large: pymw.Future[bytes]
    unsigned: pymw.Future[None]
    program: pymw.Future[Any]
    failing_program: pymw.Future[Any]
    mark: Path
    original: PyMW_Master
    squares: list[PyMW_Task]
    scaled: MapResult[list[int]]


@pytest.fixture(scope="module")
def shared_lab(
    boinc_client: None, packages: Packages, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Lab]:
    """A lab with two clients, which run what the project's task key has signed."""
    folder = tmp_path_factory.mktemp("signed")
    with opened(folder, packages, signed=True, retry_patience=3.0) as lab:
        lab.add_client()
        lab.add_client()
        yield lab


@pytest.fixture
def interface(shared_lab: Lab) -> Iterator[BOINCInterface]:
    created = BOINCInterface(shared_lab.project.folder)
    yield created
    created.close()


@pytest.fixture(scope="module")
def answers(shared_lab: Lab, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Answers]:
    """Several programs' tasks, submitted together: a round through a client takes a while for any number."""
    mark = tmp_path_factory.mktemp("mark") / "ran"
    home = shared_lab.project.folder
    folder = tmp_path_factory.mktemp("program")
    shutil.copy(str(shutil.which("sort")), folder / "sorted")
    numbers = folder / "numbers.txt"
    numbers.write_text("1\n3\n2\n", encoding="utf-8")
    program = pymw.command([folder / "sorted", "{1}", "{2}"])
    attacker = BOINCInterface(home)
    attacker._jobs.key = None  # as if the project's folder had been stolen without the key
    with ExitStack() as masters:
        open_minded = masters.enter_context(
            pymw.Master(BOINCInterface(home), allow=[Box], files_to=mark.parent / "files")
        )
        careful = masters.enter_context(pymw.Master(_original(home)))
        unsigned = masters.enter_context(pymw.Master(attacker))
        original = masters.enter_context(PyMW_Master(_original(home)))
        pool = masters.enter_context(pymw.Pool(4, load, (10,), interface="boinc", project=home))
        yield Answers(
            greeting=open_minded.submit(greet, "volunteer"),
            failing=open_minded.submit(fail, "lost"),
            place=open_minded.submit(point, 3),
            dying=open_minded.submit(die_at_once),
            # The limit includes the start of the task's Python, at the lowest priority.
            late=open_minded.options(timeout=15, outputs="*").submit(print_and_wait),
            leaving=open_minded.options(outputs=["*.csv"]).submit(leave),
            refused=careful.submit(box, 3),
            allowed=open_minded.submit(box, 3),
            large=careful.submit(too_much),
            unsigned=unsigned.submit(touch, str(mark)),
            program=careful.submit(program, "-r", numbers),
            failing_program=careful.submit(program, "--nonsense", numbers),
            mark=mark,
            original=original,
            squares=[
                original.submit_task(source_of_square, (n,), dep_funcs=(helper_of_square,)) for n in range(3)
            ],
            scaled=pool.map_async(scale_by_loaded, range(12)),
        )
        for master in (open_minded, careful, unsigned, original):
            master.cancel()


def _original(home: Path) -> BOINCInterface:
    created = BOINCInterface(home)
    created.set_boinc_args(target_nresults=1, min_quorum=1, max_nbytes=65536)
    return created


@pytest.mark.usual
def test_values_and_logs_come_back(answers: Answers, shared_lab: Lab) -> None:
    assert answers.greeting.result(SOON) == {
        "name": "volunteer",
        "numbers": [1, 2.5, None, b"\0"],
        "set": {"a", "b"},
    }, shared_lab.tell()
    assert (answers.greeting.stdout, answers.greeting.stderr) == ("hello volunteer\n", "careful\n")
    assert answers.greeting.log["python"].startswith("3.") and answers.greeting.log["host"] in ("1", "2")
    assert shared_lab.project.counts().hosts == 2


def test_a_program_that_was_sent_along_runs_in_the_sandbox(answers: Answers) -> None:
    value = answers.program.result(SOON)
    assert (value.returncode, value.stdout, value.stderr) == (0, "3\n2\n1\n", "")
    assert answers.program.log["sandbox"] != "none"
    failure = answers.failing_program.exception(SOON)
    assert isinstance(failure, pymw.CommandFailed) and failure.returncode == 2
    assert "nonsense" in str(failure) and "nonsense" in str(failure.stderr)


@pytest.mark.usual
def test_output_files_come_back(answers: Answers) -> None:
    assert answers.leaving.exception(SOON) is None
    assert list(answers.leaving.files) == ["out.csv"]
    assert answers.leaving.files["out.csv"].read_bytes() == b"line\n" * 1_000_000


@pytest.mark.usual
def test_an_exception_comes_back_with_its_traceback(answers: Answers) -> None:
    with pytest.raises(Lost, match="lost there") as caught:
        answers.failing.result(SOON)
    assert caught.value.where == "there"
    assert "in fail" in str(caught.value.__cause__)


def test_records_of_the_program_come_back_and_other_instances_if_they_were_allowed(answers: Answers) -> None:
    assert answers.place.result(SOON) == Point(3, 0)
    assert answers.allowed.result(SOON).x == 3
    error = answers.refused.exception(SOON)
    assert isinstance(error, errors.UntrustedResult) and "allow=[Box]" in str(error)


def test_the_error_for_a_large_value_names_the_option(answers: Answers) -> None:
    error = answers.large.exception(SOON)
    assert isinstance(error, errors.ValueLost) and "max_nbytes" in str(error)


def test_the_original_s_tasks_travel_as_source_and_come_back(answers: Answers) -> None:
    assert [answers.original.get_result(task)[1] for task in answers.squares] == [0, 1, 4]
    assert all(task.bundle is not None and task.bundle.form == "source" for task in answers.squares)


def test_a_pool_s_initializer_runs_once_in_each_job(answers: Answers) -> None:
    assert answers.scaled.get(SOON) == [[10 * x] for x in range(12)]
    assert LOADED == []


def test_a_task_that_dies_on_every_computer_says_so(answers: Answers, shared_lab: Lab) -> None:
    error = answers.dying.exception(2 * SOON)
    assert isinstance(error, errors.WorkerDied), shared_lab.tell()
    assert "exit status 7" in str(error)


def test_a_task_that_runs_for_too_long_is_stopped_by_its_computer(answers: Answers, shared_lab: Lab) -> None:
    error = answers.late.exception(SOON)
    assert isinstance(error, errors.TimeLimitExceeded), shared_lab.tell()
    assert answers.late.stdout == "begun\n"
    assert 0 < float(answers.late.log["elapsed"]) - 15 < 25, "the seconds after its limit"


def test_volunteers_refuse_unsigned_tasks_without_running_them(answers: Answers, shared_lab: Lab) -> None:
    assert isinstance(answers.unsigned.exception(2 * SOON), errors.Refused), shared_lab.tell()
    assert not answers.mark.exists()


def test_a_running_task_s_reports_arrive_through_its_client(
    interface: BOINCInterface, shared_lab: Lab, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(interface, "message_seconds", 2.0)
    with pymw.Master(interface, live_output=True) as master:
        future = master.submit(simulate)
        wait_for(lambda: future.reports or future.done(), "a report", SOON, shared_lab.tell)
        assert not future.done(), future.exception()
        first = future.reports
        wait_for(lambda: len(future.reports) > len(first), "more", SOON, shared_lab.tell)
        assert future.reports == [Point(step, 0) for step in range(len(future.reports))]
        assert future.progress == 0.25
        assert future.stdout.endswith("\n") and "step 3\n" in future.stdout
        assert future.cancel()


def test_a_running_task_is_cancelled_in_the_client_and_nothing_is_left(
    interface: BOINCInterface, shared_lab: Lab
) -> None:
    with pymw.Master(interface) as master:
        name = f"{interface._batch}_1"
        future = master.submit(wait_long)
        wait_for(future.running, "the task to be seen running", SOON, shared_lab.tell)
        assert future.cancel()
        wait_for(lambda: not _hosts(shared_lab, name), "the client to report", SOON, shared_lab.tell)
    assert shared_lab.project.state_of([name]) == {}


@pytest.mark.parametrize(
    ("home", "message"),
    [("", "as -p DIR"), ("/nowhere/lab", "pymw project create"), (".", "is not a PyMW project")],
)
def test_a_folder_without_a_project_is_refused(
    home: str, message: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    with pytest.raises((InterfaceError, errors.ProjectError), match=message):
        BOINCInterface(home)


def test_invalid_arguments_are_refused(project: Project) -> None:
    created = BOINCInterface(project.folder)
    with pytest.raises(ValueError, match="min_quorum"):
        created.set_boinc_args(target_nresults=1, min_quorum=2)
    created.close()


def test_set_boinc_args_keeps_omitted_settings(project: Project) -> None:
    created = BOINCInterface(project.folder)
    before = created._jobs.demand
    created.set_boinc_args(delay_bound=3600)
    assert created._jobs.demand == dataclasses.replace(before, delay_bound=3600)
    created.set_boinc_args(min_quorum=2)
    assert (created._jobs.demand.target_nresults, created._jobs.demand.min_quorum) == (2, 2)
    created.set_boinc_args(target_nresults=12, max_nbytes=99)
    assert created._jobs.demand == dataclasses.replace(
        before, target_nresults=12, min_quorum=2, max_nbytes=99, delay_bound=3600, max_total_results=12
    )
    created.set_boinc_args(target_nresults=1)
    assert (created._jobs.demand.target_nresults, created._jobs.demand.min_quorum) == (1, 1)
    created.close()


def test_another_key_than_the_project_s_is_refused(shared_lab: Lab, tmp_path: Path) -> None:
    other = task_keys.create(tmp_path / "other.pem")
    with pytest.raises(InterfaceError, match=f"not {other.id}: name its file"):
        BOINCInterface(shared_lab.project.folder, key=tmp_path / "other.pem")


def test_a_program_names_the_project_on_its_command_line(shared_lab: Lab) -> None:
    program = Path(__file__).parents[2] / "examples" / "monte_pi.py"
    done = subprocess.run(
        [sys.executable, program, "-i", "boinc", "-p", shared_lab.project.folder, "-t", "1000", "-k", "2"],
        capture_output=True,
        text=True,
        timeout=SOON,
        check=False,
    )
    assert done.returncode == 0, done.stderr
    assert "pi is about 3." in done.stdout


def _hosts(lab: Lab, name: str) -> tuple[int, ...]:
    return lab.project.state_of([name])[name].hosts
