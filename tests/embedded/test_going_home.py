"""A run hands all its calls to the project, says if it may be stopped, and takes them back after errors."""

from __future__ import annotations

import argparse
import json
import multiprocessing
import shutil
import socket
import subprocess
import sys
import textwrap
from collections.abc import Callable
from contextlib import closing, contextmanager, suppress
from pathlib import Path

import pymw
import pytest
from pymw.boinc.protocol.backend import Unreachable
from pymw.boinc.remote.account_key import VARIABLE
from pymw.cli import runs
from pymw.interfaces.boinc import BOINCInterface
from pymw.maps.mapping import Map
from pymw.runs.store import Store
from pymw_server.embedded.project import Project

from tests.embedded.fake_volunteer import FakeVolunteer
from tests.embedded.volunteering import work_on_all
from tests.support.soak import more
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow

CALLS = 100
PROMISE = "you may now stop this program"
NEEDED = "finishes only while this program is running: "
NewClient = Callable[..., FakeVolunteer]


def square(x: int) -> int:
    return x * x


@pytest.fixture(autouse=True)
def short_waits(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("pymw.interfaces.boinc.interface._STATUS_SECONDS", 0.1)
    monkeypatch.setattr("pymw.interfaces.boinc.interface._POLL_SECONDS", 0.1)
    monkeypatch.setattr("pymw.interfaces.packing.advance._WITHOUT_VALUE", 0.3)
    monkeypatch.setattr("pymw.interfaces.packing.advance._QUIET", 0.1)
    monkeypatch.setattr("pymw.runs.promise._STEADY", 0.1)
    monkeypatch.setattr("pymw.runs.promise._PERIOD", 0.1)


@pytest.fixture
def run(tmp_path: Path) -> Path:
    return tmp_path / "sweep"


def open_calls(project: Project) -> int:
    with project._reading() as db:
        query = "SELECT total(calls) FROM workunit WHERE canonical IS NULL AND error_mask = 0"
        return int(db.execute(query).fetchone()[0])


@contextmanager
def ended_by(kind: type[BaseException], master):
    with pytest.raises(kind), master:
        yield master
        raise kind


def opened(project: Project, run: Path, **options) -> pymw.Master:
    return pymw.Master("boinc", project.folder, run=run, portable=True, **options)


def by_map(project: Project, run: Path):
    master = opened(project, run)
    return master, master.map(square, range(CALLS))


def by_chunks(project: Project, run: Path):
    master = opened(project, run)
    return master, master.map(square, range(2 * CALLS), chunksize=2)


def by_pool(project: Project, run: Path):
    pool = pymw.Pool(interface="boinc", project=project.folder, run=run, portable=True)
    return pool, pool.map_async(square, range(CALLS))


def by_executor(project: Project, run: Path):
    executor = pymw.Executor(interface="boinc", project=project.folder, run=run, portable=True)
    return executor, executor.map(square, iter(range(CALLS)))


@pytest.mark.parametrize("begin", [by_map, *more(by_pool, by_chunks, by_executor)])
@pytest.mark.parametrize("kind", [KeyboardInterrupt, NameError])
def test_without_any_value_all_calls_are_handed_over_and_stay_after_any_exception(
    begin, kind, project: Project, run: Path, caplog
) -> None:
    master, _values = begin(project, run)
    with ended_by(kind, master):
        wait_for(lambda: PROMISE in caplog.text, "the promise")
        assert open_calls(project) == CALLS
    assert open_calls(project) == CALLS
    assert caplog.text.count(PROMISE) == 1 and f"all {CALLS} unfinished calls" in caplog.text
    assert f"{CALLS} tasks of the run {run} continue without this program" in caplog.text
    assert "for the next start" not in caplog.text and "has withdrawn" not in caplog.text


@pytest.fixture
def before_the_promise(monkeypatch: pytest.MonkeyPatch, short_waits: None) -> None:
    """A test that ends its program in the second before the promise must not depend on its own speed."""
    monkeypatch.setattr("pymw.runs.promise._STEADY", 3600)


@pytest.mark.usefixtures("before_the_promise")
@pytest.mark.parametrize("begin", [by_map, by_pool, *more(by_chunks, by_executor)])
@pytest.mark.parametrize(("kind", "left"), [(KeyboardInterrupt, CALLS), (NameError, 0)])
def test_before_the_promise_only_ctrl_c_leaves_the_calls(begin, kind, left, project, run, caplog) -> None:
    master, _values = begin(project, run)
    with ended_by(kind, master):
        wait_for(lambda: open_calls(project) == CALLS)
    assert open_calls(project) == left
    assert ("continue without this program" in caplog.text) == bool(left)


@pytest.mark.parametrize("is_watched", [False, True])
def test_a_start_that_only_collects_repeats_the_promise_only_on_a_terminal(
    project: Project, run: Path, caplog, monkeypatch, is_watched: bool
):
    with ended_by(KeyboardInterrupt, opened(project, run)) as master:
        master.submit(square, 1)
        wait_for(lambda: PROMISE in caplog.text, "the promise")
    caplog.clear()
    looks = []
    monkeypatch.setattr("pymw.runs.promise.is_terminal", lambda stream: looks.append(stream) or is_watched)
    with ended_by(KeyboardInterrupt, opened(project, run)) as master:
        master.submit(square, 1)
        wait_for(lambda: len(looks) > 1 or PROMISE in caplog.text, "two occasions for the promise")
    assert (PROMISE in caplog.text) == is_watched


def test_a_run_may_have_more_jobs_than_another_program(project: Project, run: Path, caplog, monkeypatch):
    monkeypatch.setattr("pymw.interfaces.boinc.interface._MAX_JOBS", 10)
    monkeypatch.setattr("pymw.tasks.dependence.MOST_CALLS", 30)
    with ended_by(NameError, opened(project, run)) as master:
        for number in range(30):
            master.submit(square, number)
        wait_for(lambda: PROMISE in caplog.text and open_calls(project) == 30, "the promise")
        master.submit(square, 30)
        wait_for(lambda: NEEDED + "a project gets at most" in caplog.text, "the reason")
    assert open_calls(project) == 30, "an error withdraws only the calls of maps"


@pytest.mark.usual
def test_a_program_that_is_stopped_early_says_how_many_calls_wait(project: Project, run, caplog, monkeypatch):
    monkeypatch.setattr("pymw.interfaces.packing.advance._WITHOUT_VALUE", 3600)
    with ended_by(KeyboardInterrupt, opened(project, run)) as master:
        master.map(square, range(CALLS))
        wait_for(lambda: open_calls(project))
    left = open_calls(project)
    assert left < CALLS and PROMISE not in caplog.text
    assert f"{left} tasks of the run" in caplog.text
    assert f"{CALLS - left} calls wait for the next start" in caplog.text


def comparing(project: Project, run: Path) -> pymw.Master:
    interface = BOINCInterface(project.folder)
    interface.set_boinc_args(target_nresults=2, min_quorum=2)
    return pymw.Master(interface, run=run, agreement=lambda first, second: first == second)


@pytest.mark.parametrize(
    ("reason", "make", "calls", "how"),
    [
        ("buffersize=", opened, range(20), {"buffersize": 3}),
        ("an iterable without a length", opened, iter(range(10**9)), {}),
        ("a project gets at most", opened, range(10**9), {}),
        ("the arguments or the unread values", opened, [bytes(5000)] * 25, {}),
        ("retries=", lambda *where: opened(*where, retries=1), range(3), {}),
        ("the function of agreement=", comparing, range(3), {}),
    ],
    ids=["buffersize", "generator", "many", "large", "retries", "agreement"],
)
def test_what_needs_the_program_is_said_in_place_of_the_promise(
    reason, make, calls, how, project: Project, run: Path, caplog, monkeypatch
) -> None:
    monkeypatch.setattr("pymw.maps.chunking._TASKS", 30)
    monkeypatch.setattr("pymw.maps.chunking.BYTES_AT_ONCE", 20_000)
    with ended_by(KeyboardInterrupt, make(project, run)) as master:
        master.map(square, calls, **how)
        wait_for(lambda: NEEDED + reason in caplog.text, "the reason", tell=lambda: caplog.text)
    assert PROMISE not in caplog.text and caplog.text.count(NEEDED) == 1
    assert f"The run still needs this program: {reason}" in caplog.text


@pytest.mark.parametrize("way", ["url", *more("directory")])
def test_data_in_advance_leave_room_for_results(way, project, run, http, caplog, monkeypatch) -> None:
    usage = shutil.disk_usage(project.folder)._replace(free=project.settings.disk_reserve * 1e6 + 600_000)
    monkeypatch.setattr(shutil, "disk_usage", lambda _: usage)
    monkeypatch.setattr("pymw.interfaces.packing.packer._LEAST_PROCESSORS", 1)
    monkeypatch.setenv(VARIABLE, project.owner_key())
    place = project.folder if way == "directory" else str(http.base_url.join("/pymw/"))
    with ended_by(KeyboardInterrupt, pymw.Master("boinc", place, run=run, portable=True)) as master:
        master.map(square, [bytes([number]) * 10_000 for number in range(CALLS)])
        wait_for(lambda: NEEDED + "the data of all calls may not fit" in caplog.text, "the reason")
    assert open_calls(project) == 30 and "70 calls wait for the next start" in caplog.text


def test_calls_without_their_packages_need_the_program(project: Project, run: Path, caplog) -> None:
    with ended_by(
        KeyboardInterrupt, pymw.Master("boinc", project.folder, run=run, packages="numpy")
    ) as master:
        master.map(square, range(3))  # the project has no app version that packages could be chosen for
        wait_for(lambda: NEEDED + "the packages" in caplog.text, "the reason", 120, lambda: caplog.text)
    assert PROMISE not in caplog.text and "3 calls wait for the next start" in caplog.text


@pytest.fixture
def ctrl_c_while_waiting(monkeypatch: pytest.MonkeyPatch) -> None:
    def interrupt(*_: object) -> None:
        raise KeyboardInterrupt

    monkeypatch.setattr(Map, "_wait_for", interrupt)


@pytest.mark.usefixtures("ctrl_c_while_waiting", "before_the_promise")
def test_a_program_that_catches_ctrl_c_leaves_its_calls_unless_it_maps_again(project: Project, run: Path):
    with opened(project, run) as master:
        for calls in (7, 5):
            values = master.map(square, range(calls))
            wait_for(lambda calls=calls: open_calls(project) == calls, "only the calls of this map")
            with suppress(KeyboardInterrupt):
                next(values)
    assert open_calls(project) == 5


def draw(_: int) -> int:
    return 0


def test_a_break_only_marks_calls_until_the_program_submits_others(
    project, run, new_client, tmp_path
) -> None:
    with opened(project, run) as master:
        values = master.map(square, range(5))
        wait_for(lambda: open_calls(project) == 5)
        work_on_all(project, new_client(), tmp_path, 0)
        next(values)
        del values
        assert master.wait(30) and master.status()["cancelled"] == 0
        other = master.submit(square, 9)
        wait_for(lambda: open_calls(project) == 1 and master.status()["cancelled"])
        other.cancel()


@pytest.mark.parametrize(("calls", "new_tasks"), [(1, 1), (2, 1)], ids=["read to its end", "left by break"])
def test_a_value_that_was_read_is_computed_anew_unless_ctrl_c_has_ended_its_map(
    calls, new_tasks, project, run, new_client, tmp_path
) -> None:
    with opened(project, run) as master:
        values = master.map(draw, [0] * calls)
        wait_for(lambda: open_calls(project) == calls)
        client = new_client()
        while work_on_all(project, client, tmp_path, 0):
            pass
        assert master.wait(30) and next(values) == 0
        del values
        master.map(draw, [0] * calls)
        wait_for(lambda: open_calls(project) == new_tasks and master.status()["finished"] == 2 * calls - 1)
        master.cancel()


def test_closing_after_a_break_cancels_promised_calls_and_says_so(project, run, new_client, tmp_path, caplog):
    with opened(project, run) as master:
        values = master.map(square, range(5))
        wait_for(lambda: PROMISE in caplog.text, "the promise")
        computed = work_on_all(project, new_client(), tmp_path, 0)
        wait_for(lambda: master.status()["finished"] == computed)
        next(values)
        del values
    assert open_calls(project) == 0 and f"has withdrawn {5 - computed} tasks" in caplog.text


def test_a_cancel_reaches_the_job_of_an_earlier_start_at_once(project: Project, run: Path) -> None:
    with ended_by(KeyboardInterrupt, opened(project, run)) as master:
        master.map(square, range(5))
        wait_for(lambda: open_calls(project) == 5)
    with ended_by(NameError, opened(project, run)) as master:
        for number in (0, 1):
            master.submit(square, number).cancel()
        wait_for(lambda: open_calls(project) == 3)
    assert open_calls(project) == 3


@pytest.mark.parametrize("begin", [by_map, *more(by_pool, by_executor)])
def test_an_exit_in_the_handler_of_ctrl_c_leaves_the_calls(begin, project: Project, run: Path) -> None:
    master, _values = begin(project, run)
    with pytest.raises(SystemExit), master:
        wait_for(lambda: open_calls(project) == CALLS)
        try:
            raise KeyboardInterrupt
        except KeyboardInterrupt:
            sys.exit(130)
    assert open_calls(project) == CALLS


@pytest.mark.parametrize("way", ["map_async", *more("imap")])
@pytest.mark.usefixtures("before_the_promise")
@pytest.mark.parametrize("waits_again", [False, True])
def test_a_pool_whose_last_wait_ends_by_ctrl_c_leaves_its_calls(way, waits_again, project, run, monkeypatch):
    def interrupt(*_: object) -> None:
        raise KeyboardInterrupt

    with pymw.Pool(interface="boinc", project=project.folder, run=run, portable=True) as pool:
        result = getattr(pool, way)(square, range(5), 1)
        wait_for(lambda: open_calls(project) == 5)
        wait = result.next if way == "imap" else result.get
        with monkeypatch.context() as patch, pytest.raises(KeyboardInterrupt):
            patch.setattr(result._changed if way == "imap" else result._event, "wait", interrupt)
            wait()
        if waits_again:
            with pytest.raises(multiprocessing.TimeoutError):
                wait(0)
    assert open_calls(project) == (0 if waits_again else 5)


@pytest.mark.parametrize(
    ("ending", "is_left"),
    [("break", False), ("raise KeyboardInterrupt", True), *more(("raise NameError", False))],
)
def test_the_rule_holds_without_a_with_block(
    ending: str, is_left: bool, project: Project, run: Path, new_client: NewClient, tmp_path: Path
) -> None:
    program = f"""
    import pymw, pymw.runs.promise
    pymw.runs.promise._STEADY = 3600  # it ends before the promise, however slow this computer is
    master = pymw.Master("boinc", {str(project.folder)!r}, run={str(run)!r}, portable=True)
    def square(x):
        return x * x
    for _ in master.map(square, range(5), ordered=False):
        {ending}
    """
    (tmp_path / "sweep.py").write_text(textwrap.dedent(program), encoding="utf-8")
    with subprocess.Popen([sys.executable, tmp_path / "sweep.py"]) as process:
        try:
            wait_for(lambda: open_calls(project) == 5, "the calls")
            computed = work_on_all(project, new_client(), tmp_path, 0)
            process.wait(60)
        finally:
            process.kill()
    assert open_calls(project) == (5 - computed if is_left else 0)


@pytest.mark.usefixtures("before_the_promise")
def test_terminating_a_pool_withdraws_its_calls(project: Project, run: Path, caplog) -> None:
    with pymw.Pool(interface="boinc", project=project.folder, run=run, portable=True) as pool:
        pool.imap(square, range(5))
        wait_for(lambda: open_calls(project) == 5)
    assert project.counts().workunits == 0 and "continue without" not in caplog.text


def test_leaving_a_map_at_the_next_start_keeps_what_was_computed(
    project: Project, run: Path, new_client: NewClient, tmp_path: Path, monkeypatch
) -> None:
    with ended_by(KeyboardInterrupt, opened(project, run)) as master:
        master.map(square, range(3))
        wait_for(lambda: open_calls(project) == 3)
    client = new_client()
    while work_on_all(project, client, tmp_path, 0):
        pass
    adopt = BOINCInterface.adopt
    with opened(project, run) as master:

        def adopt_while_cancelled(interface, tasks):
            master.cancel()
            return adopt(interface, tasks)

        monkeypatch.setattr(BOINCInterface, "adopt", adopt_while_cancelled)
        master.map(square, range(3))
    monkeypatch.setattr(BOINCInterface, "adopt", adopt)
    with opened(project, run) as master:
        assert list(master.map(square, range(3), timeout=60)) == [0, 1, 4]


def test_a_retry_replaces_no_job_for_which_the_project_could_not_be_asked(
    project: Project, run: Path, new_client: NewClient, tmp_path: Path, monkeypatch
) -> None:
    def be_offline(*_: object) -> None:
        raise Unreachable("the network is down")

    with ended_by(KeyboardInterrupt, opened(project, run, retries=1)) as master:
        master.submit(square, 3)
        wait_for(lambda: open_calls(project) == 1)
    assert work_on_all(project, new_client(), tmp_path, 0) == 1
    with (
        monkeypatch.context() as patch,
        pytest.raises(Unreachable),
        opened(project, run, retries=1) as master,
    ):
        patch.setattr(master._interface._backend, "existing_jobs", be_offline)
        master.submit(square, 3).result(10)
    with opened(project, run, retries=1) as master:
        assert master.submit(square, 3).result(60) == 9


def test_a_start_that_replaces_jobs_says_when_it_may_be_stopped(project: Project, run: Path, caplog) -> None:
    for memory in (4e9, 2e8):
        caplog.clear()
        with ended_by(KeyboardInterrupt, opened(project, run, memory=memory)) as master:
            master.submit(square, 1)
            wait_for(lambda: PROMISE in caplog.text, "the promise", 20)


def test_pymw_map_hands_over_when_its_input_has_ended(project: Project, run: Path) -> None:
    quick = "from pymw.interfaces.packing import advance; advance._WITHOUT_VALUE = 1"
    program = f"{quick}; from pymw.cli import main; main.main()"
    words = ["map", "-i", "boinc", "-p", project.folder, "--run", run, "--", "echo", "{}", "::::", "-"]
    pipes = {"stdin": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True}
    with subprocess.Popen([sys.executable, "-c", program, *words], **pipes) as command:
        try:
            print(*range(CALLS), sep="\n", file=command.stdin, flush=True)
            assert any(NEEDED + "standard input has not ended" in line for line in command.stderr)
            command.stdin.close()
            assert any(PROMISE in line for line in command.stderr)
        finally:
            command.kill()
    assert open_calls(project) == CALLS


def test_a_program_that_gives_up_on_the_network_loses_nothing(
    project: Project, run: Path, new_client: NewClient, tmp_path: Path
) -> None:
    def fail(*_: object) -> None:
        raise Unreachable("no answer for a day")

    with pytest.raises(Unreachable), opened(project, run) as master:
        values = master.map(square, range(2))
        wait_for(lambda: open_calls(project) == 2)
        master._interface._backend.poll = fail
        next(values)
    client = new_client()
    while work_on_all(project, client, tmp_path, 0):
        pass
    with opened(project, run) as master:
        assert list(master.map(square, range(2), timeout=60)) == [0, 1]


def test_a_second_attempt_does_not_wait_for_the_calls_in_advance(project, run, new_client, tmp_path) -> None:
    def urgent_jobs() -> list[str]:
        with project._reading() as db:
            return [row["name"] for row in db.execute("SELECT name FROM workunit WHERE priority > 0")]

    client = new_client()
    with ended_by(KeyboardInterrupt, opened(project, run, retries=1)) as master:
        master.map(square, ["no number", *range(19)])
        wait_for(lambda: open_calls(project) == 20)
        assert work_on_all(project, client, tmp_path, 0) < 10
        (second,) = wait_for(urgent_jobs, "the second attempt")
        client.ask(1e-3)
        assert second in [task.workunit for task in client.tasks.values()]


def test_the_next_start_warns_of_the_calls_of_an_edited_function(project: Project, run: Path, caplog) -> None:
    for start, factor in enumerate((2, 2, 3)):
        with ended_by(KeyboardInterrupt, pymw.Master("boinc", project.folder, run=run)) as master:
            master.map(lambda x, factor=factor: x * factor, range(3))
            wait_for(lambda factor=factor: open_calls(project) == 3 * (factor - 1))
        assert ("still has 3 calls of an earlier version" in caplog.text) == (start == 2)


def status(run: Path, capsys, *options: str) -> str:
    capsys.readouterr()
    parser = argparse.ArgumentParser()
    runs.add_to(parser.add_subparsers())
    given = parser.parse_args(["status", str(run), *options])
    assert given.command(given) == 0
    return capsys.readouterr().out


@pytest.mark.parametrize("way", ["directory", "url"])
@pytest.mark.usefixtures("running")
def test_status_asks_the_project(way, project, run, http, new_client, tmp_path, capsys, monkeypatch) -> None:
    monkeypatch.setenv(VARIABLE, project.owner_key())
    place = project.folder if way == "directory" else str(http.base_url.join("/pymw/"))
    with ended_by(KeyboardInterrupt, pymw.Master("boinc", place, run=run, portable=True)) as master:
        master.map(square, range(9), buffersize=6)
        wait_for(lambda: open_calls(project) == 6)
    before = status(run, capsys)
    assert "0 of 6 calls are done" in before and "\nwaiting: no computer" in before and "About" not in before
    assert "wait for the program's next start: 3." in before and "is running: buffersize=" in before

    client = new_client()
    done = work_on_all(project, client, tmp_path, 0)
    client.ask()
    taken = len(client.tasks)
    assert done and taken
    text = status(run, capsys)
    assert f"{done} of 6 calls are done" in text and "About " in text
    assert f"Computers have {taken}, and {6 - done - taken} wait" in text
    project.cancel([task.workunit for task in client.tasks.values()])
    counts = json.loads(status(run, capsys, "--json"))["project"]
    assert (counts["done"], counts["failed"], counts["running"]) == (done, taken, 0)


@pytest.mark.parametrize("is_silent", [False, True], ids=["refused", "silent"])
def test_without_a_network_status_says_what_it_knows(is_silent, project, run, capsys, monkeypatch) -> None:
    with ended_by(KeyboardInterrupt, opened(project, run)) as master:
        master.map(square, range(3))
        wait_for(lambda: open_calls(project) == 3)
    with socket.socket() as nothing:
        nothing.bind(("127.0.0.1", 0))
        if is_silent:
            nothing.listen()
            monkeypatch.setattr("pymw.runs.at_project._PATIENCE", 0.5)
        url = f"http://127.0.0.1:{nothing.getsockname()[1]}/pymw/"
        with closing(Store(run, adopts=True)) as store:
            store.set("interface", json.dumps({"name": "boinc", "project_home": url}))
        monkeypatch.setenv(VARIABLE, project.owner_key())
        text = status(run, capsys)
    assert "3 left to the project" in text and "The project cannot be asked now" in text and url in text
