"""A task's process serves further jobs of its function, as `generic` rehearses it."""

import os
import signal
from pathlib import Path

import pymw
import pytest
from pymw import errors
from pymw_server.embedded.project import Project
from pymw_worker.formats import arguments
from pymw_worker.supervisor.kept_process import JobOutput
from pymw_worker.task_process import keeping

from tests.stay import kept_tasks
from tests.stay.kept_tasks import act, other, third
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow

SOON = 120


@pytest.fixture(scope="module")
def master():
    with pymw.Master("generic", keep_process=True, outputs=False) as opened:
        yield opened


def pid_of(master, *action):
    return master.submit(act, *action).result(SOON)[0]


def state_of(pid):
    """Return the letter for a process's state; "" if it has ended."""
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2][0].replace("Z", "")
    except OSError:
        return ""


def test_only_calls_that_may_share_a_job_share_a_process_by_default():
    def processes(master, **options):
        return {pid for _ in range(2) for pid in master.map(other, range(2), timeout=SOON, **options)}

    with pymw.Master("generic") as master:
        assert len(processes(master)) == 1
        assert len(processes(master, chunksize=2)) == 2
        assert len(processes(master.options(timeout=SOON))) == 4
        assert len(processes(master.options(keep_process=False))) >= 2
        assert len(processes(master.options(keep_process=True, fresh=True))) == 4
        assert len({master.submit(other).result(SOON) for _ in range(2)}) == 2
    interface = pymw.GenericInterface()
    interface.job_seconds = 0
    with pymw.Master(interface) as master:
        assert len(processes(master)) == 4


@pytest.mark.parametrize(
    ("options", "is_kept"),
    [({}, True), ({"maxtasksperchild": 5}, False), ({"maxtasksperchild": 1, "keep_process": True}, True)],
)
def test_an_initializer_runs_once_for_several_maps_and_its_files_remain(tmp_path, options, is_kept):
    log = tmp_path / "log"
    with pymw.Pool(1, kept_tasks.prepare, (str(log),), interface="generic", **options) as pool:
        for _ in range(3):
            assert pool.map(kept_tasks.look_up, range(3)) == ["from the initializer"] * 3
    runs = len(log.read_text().split())
    assert runs == 1 if is_kept else runs >= 3


def test_the_processes_of_two_functions_are_kept(master):
    def processes(*functions):
        return [master.submit(function).result(SOON) for function in functions]

    first, second, *again = processes(other, third, other, third)
    assert again == [first, second] and first != second
    pid_of(master)
    assert (state_of(first), processes(third)) == ("", [second])


def test_each_job_has_its_own_log_and_times(master):
    busy = master.submit(act, "compute", 0.3)
    talks = [master.submit(act, "talk", word) for word in ("one", "two")]
    failed, after = master.submit(act, "fail"), master.submit(act)
    assert len({future.result(SOON)[0] for future in [busy, *talks, after]}) == 1
    assert [(each.stdout, each.stderr) for each in talks] == [("one in C", "ONE\n"), ("two in C", "TWO\n")]
    assert "of this job" in failed.traceback
    assert (after.stdout, after.stderr, after.traceback) == ("", "", "")
    assert float(busy.log["cpu"]) >= 0.25 > float(after.log["cpu"])
    assert float(busy.log["call"]) >= 0.25 > float(after.log["call"])
    assert int(after.log["memory"]) > 0 and after.log["restarts"] == "0"


def test_no_job_finds_another_one_s_checkpoint(master):
    first, second = (master.submit(act, "save", state).result(SOON) for state in (1, 2))
    assert first == second == (first[0], (None, None))


def test_a_later_job_shows_its_own_progress_and_reports(master, tmp_path):
    for name in ("first", "second"):
        (tmp_path / name).touch()
        future = master.submit(act, "report_until", str(tmp_path / name))
        wait_for(lambda future=future: future.progress == 0.5 and future.reports, "progress and a report")
        (tmp_path / name).unlink()
        future.result(SOON)
        assert list(future.reports) == [name]


def test_a_process_is_paused_with_its_children_and_ends_with_its_worker():
    with pymw.Master("generic", keep_process=True) as master:
        pid, children = master.submit(act, "start_helpers").result(SOON)
        tree = [pid, *children]
        master.options(fresh=True).submit(other).result(SOON)
        wait_for(lambda: [state_of(each) for each in tree] == ["T"] * 3, "all to be paused")
        assert pid_of(master) == pid
        master.submit(other).result(SOON)
        (resident,) = master._interface._residents.values()
        os.kill(resident._process.pid, signal.SIGKILL)
        wait_for(lambda: not any(map(state_of, tree)), "the guard to kill them")


@pytest.mark.parametrize("victim", [0, 1])
def test_a_process_that_is_killed_during_its_pause_costs_no_job(master, victim):
    pid, children = master.submit(act, "start_helpers").result(SOON)
    os.kill([pid, *children][victim], signal.SIGKILL)
    wait_for(lambda: not state_of([pid, *children][victim]), "it to die")
    assert pid_of(master) != pid
    assert not any(map(state_of, [pid, *children]))


@pytest.mark.parametrize(
    ("action", "error"),
    [
        ("crash", errors.WorkerDied),
        ("run_out_of_memory", errors.OutOfMemory),
        ("sleep", errors.TimeLimitExceeded),
    ],
)
def test_a_failure_ends_the_process(master, action, error):
    pid = pid_of(master)
    limited = master.options(timeout=0.2 if action == "sleep" else None)
    assert isinstance(limited.submit(act, action).exception(SOON), error)
    assert (state_of(pid), pid_of(master) == pid) == ("", False)


@pytest.mark.parametrize(
    "action",
    [
        *(f"leak_{what}" for what in ("memory", "descriptors", "threads", "processes", "files")),
        *("leave_alarm", "close_descriptors", "remove_folder"),
    ],
)
def test_a_process_that_is_not_fit_for_another_job_ends_after_this_one(master, action):
    pid = pid_of(master)
    assert pid_of(master, action) == pid
    assert (state_of(pid), pid_of(master) == pid) == ("", False)


def test_a_task_may_redirect_its_output():
    with pymw.Master("generic", keep_process=True) as master:
        assert pid_of(master, "silence") == pid_of(master)


def test_a_cancelled_job_ends_the_process(master, tmp_path):
    pid = pid_of(master)
    future = master.submit(act, "report_until", str(tmp_path))
    wait_for(lambda: future.progress, "the task to run")
    future.cancel()
    assert (pid_of(master) == pid, state_of(pid)) == (False, "")


def test_a_later_job_can_spawn_processes(master):
    pid = pid_of(master)
    assert master.submit(act, "spawn", abs).result(SOON) == (pid, [3])


def test_a_process_with_a_fork_server_serves_later_jobs():
    with pymw.Master("generic", keep_process=True) as master:
        first, second = (master.submit(act, "spawn", abs, "forkserver").result(SOON) for _ in range(2))
    assert first == second


def test_each_job_s_output_files_are_whole_and_its_own(tmp_path):
    with pymw.Master("generic", keep_process=True, outputs="*.txt", files_to=tmp_path) as master:
        futures = [master.submit(act, "write_unclosed", word) for word in ("one", "two")]
    assert [future.files["out.txt"].read_text() for future in futures] == ["one", "two"]


def test_a_later_job_gets_its_own_input_file_where_an_earlier_one_has_changed_it(
    tmp_path, monkeypatch, caplog
):
    monkeypatch.chdir(tmp_path)
    Path("input.txt").write_text("original")
    with pymw.Master("generic", keep_process=True, files=True, doubts="warn") as master:
        first, second = (
            master.submit(kept_tasks.read_and_change, "input.txt").result(SOON) for _ in range(2)
        )
        of_one_map = list(master.map(kept_tasks.read_and_change, ["input.txt"] * 2, chunksize=1))
    assert first[1] == second[1] == "original"
    assert first[0] != second[0], "a process that may hold the changed file serves no other map"
    assert of_one_map == [(of_one_map[0][0], "original")] * 2
    assert "pymw_arguments" not in caplog.text


def test_a_job_s_output_ends_at_its_mark_however_the_stream_is_cut():
    mark = keeping.end_mark("0123")
    own = b"text\0" + mark[:-1] + b"\0\0more"
    stream = own + mark + b"from a thread"
    for size in range(1, len(stream) + 1):
        output = JobOutput(mark)
        for start in range(0, len(stream), size):
            if not output.is_complete:
                output.add(stream[start : start + size])
        assert (output.is_complete, output.read()) == (True, (own, 0))


@pytest.mark.parametrize(("quorum", "granted"), [(1, [False, True, True]), (2, [False] * 3)])
def test_a_project_s_jobs_get_the_grant_but_never_with_a_quorum(tmp_path, quorum, granted):
    with Project.create(
        tmp_path / "lab", name="Lab", url="http://127.0.0.1:8080/pymw/", unsigned=True
    ) as lab:
        interface = pymw.BOINCInterface(lab.folder)
        interface.set_boinc_args(min_quorum=quorum)

        def staged():
            return [path for path in lab.folder.rglob("arguments_*") if not path.suffix]

        with pymw.Master(interface) as master:
            master.submit(abs, 1)
            master.options(keep_process=True).submit(abs, 2)
            master.map(abs, [3])
            wait_for(lambda: len(staged()) == 3, "three jobs")
            assert sorted(bool(arguments.read_options(str(path)).keep) for path in staged()) == granted
            master.shutdown(cancel_futures=True)
