"""An unmodified BOINC client runs a task in the wasi runtime."""

from __future__ import annotations

import os
import signal
from pathlib import Path

import pymw
from pymw_packager.trial import Trial
from pymw_worker.formats import log

from tests.support.packages import Packages, job_of, value_in
from tests.support.soak import only_soaking
from tests.support.waiting import wait_for
from tests.wasi.tasks import programs
from tests.worker.job import alive, processes_in

LINUX = "x86_64-pc-linux-gnu"
STEPS = 100_000  # too many to finish: the test says when the task ends


@only_soaking("test_going_on.py ends tasks, and test_browsers.py has a client")
def test_a_task_continues_after_its_client_quits_and_its_worker_is_killed(
    boinc_client: None, packages: Packages, tmp_path: Path
) -> None:
    """In the middle of a loop, and without any checkpoint in the program."""
    version = packages.get(LINUX, "none", runtime="wasi")
    with Trial(tmp_path / "client", version, job_of(programs.walk_until_told, STEPS)) as trial:
        trial.wait_for(lambda: trial.status().checkpoint_cpu_seconds > 0, 60, "see a snapshot")
        # On a busy machine, the first snapshot can come while Python still starts.
        trial.wait_for(lambda: trial.status().fraction_done > 0, 60, "see the first step")
        trial.stop()
        before = progress_in(trial)
        assert 0 < before < 1
        trial.start()
        trial.wait_for(lambda: trial.status().fraction_done > before, 60, "resume the task")
        (folder,) = [file.parent for file in trial.folder.glob("slots/0/**/walk.txt")]
        pid, tasks = trial.status().pid, processes_in(folder)
        assert pid is not None and tasks
        os.kill(pid, signal.SIGKILL)
        wait_for(lambda: not any(map(alive, [pid, *tasks])), "the worker and its task to end", 30)
        before = progress_in(trial)
        # Only then has the task got back the files of its snapshot, which lacks the new one.
        trial.wait_for(lambda: trial.status().fraction_done > before, 60, "resume the task again")
        (folder / "enough").touch()
        ended = trial.wait(120)
    assert ended.succeeded, ended.stderr
    steps, total = value_in(ended.outputs["pymw_result"])
    said = log.read(str(ended.outputs["pymw_log"]))
    assert int(said.facts["restarts"]) >= 2
    with pymw.Master("generic", runtime="wasi", outputs=False) as master:
        expected = master.submit(programs.walk_until_told, steps)
        assert (steps, total) == expected.result(240)
        assert said.stdout.decode() == expected.stdout


def progress_in(trial: Trial) -> float:
    (file,) = trial.folder.glob("slots/0/*/said/pymw_progress")
    return float(file.read_text())
