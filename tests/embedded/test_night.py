"""Real clients finish a whole run while its program is away, through a crash and a restart of the server."""

from __future__ import annotations

import json
import subprocess
import sys
from pathlib import Path

import pytest
from pymw.boinc.remote.account_key import VARIABLE
from pymw.runs import at_project, run_status
from pymw_server.embedded.layout import Layout

from tests.embedded.conftest import opened
from tests.support.packages import Packages
from tests.support.soak import more
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow

CALLS, CRASHING = 300, 200
SECONDS = 400.0  # for a step, on a busy machine
PROGRAM = f"""
import json, sys
import pymw

def simulate(number):
    import os, signal, time
    if number == {CRASHING}:
        os.kill(os.getpid(), signal.SIGSEGV)
    time.sleep(3.0 if number % 25 == 24 else 0.3)
    return number * number

interface = pymw.BOINCInterface(sys.argv[1], key=sys.argv[3])
with pymw.Master(interface, run=sys.argv[2], portable=True) as master:
    ends = master.map(simulate, range({CALLS}), errors="return")
    print(json.dumps([end if isinstance(end, int) else f"{{type(end).__name__}}: {{end}}" for end in ends]))
"""


@pytest.mark.timeout(1200)
@pytest.mark.parametrize("way", ["url", *more("directory")])
def test_the_next_start_has_every_value_and_computes_nothing(
    way: str, boinc_client: None, packages: Packages, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    run = tmp_path / "sweep"
    (tmp_path / "sweep.py").write_text(PROGRAM, encoding="utf-8")
    with opened(tmp_path, packages, signed=True) as lab, lab.explaining():
        monkeypatch.setenv(VARIABLE, lab.project.owner_key())
        place = lab.project.settings.url if way == "url" else lab.project.folder
        command = [sys.executable, tmp_path / "sweep.py", place, run, Layout(lab.project.folder).task_key]
        clients = [lab.add_client(2), lab.add_client(2)]
        with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as program:
            try:
                assert any("you may now stop this program" in line for line in program.stderr)
            finally:
                program.kill()
        saved = run_status.summary(run)
        assert saved["finished"] < CRASHING and saved["finished"] + saved["running"] == CALLS

        def left() -> int:
            counts = at_project.ask(run, saved["last_change"])
            assert not counts.problem
            return counts.running + counts.waiting

        wait_for(lambda: lab.project.counts().results_in_progress, "work", SECONDS)
        lab.server.kill()
        lab.server.start()
        wait_for(lambda: not _unfinished(lab.project), "the night's work", SECONDS)
        assert left() == 0
        for client in clients:
            client.stop(10)
        done = subprocess.run(command, capture_output=True, text=True, check=True, timeout=SECONDS)
    ends = json.loads(done.stdout)
    crash = ends.pop(CRASHING)
    assert crash.startswith("WorkerDied") and "SIGSEGV" in crash
    assert ends == [number * number for number in range(CALLS) if number != CRASHING]


def _unfinished(project) -> int:
    counts = project.counts()
    return counts.workunits - counts.succeeded - counts.failed
