"""On Windows, which has no forks, a worker that stays keeps the processes of two functions."""

import pickle
from pathlib import Path

import pytest
from pymw_packager.client_folder import Job
from pymw_worker import names
from pymw_worker.formats import arguments, bundle
from pymw_worker.stay import messages

from tests.stay.bench import SECRET, ScriptedProject, log_in, value_in
from tests.support.packages import Packages
from tests.support.wine import Wine
from tests.windows.volunteer import Windows

SOURCE = """
import os, subprocess, sys, time
from pymw_worker import checkpoint
jobs = []
ticker = "import time\\nwhile True:\\n    print(time.time(), file=open(%r, 'a'))\\n    time.sleep(0.02)"
TICKS = "__pycache__/ticks"  # elsewhere, it would be a file that calls have left
os.makedirs("__pycache__", exist_ok=True)
open(TICKS, "a").close()
subprocess.Popen([sys.executable, "-c", ticker % TICKS])

def ticks():
    with open(TICKS) as lines:
        return [float(line) for line in lines if line.endswith("\\n")]

def task(word, seconds=0):
    jobs.append(word)
    print(word)
    began, before = time.time(), ticks()
    while ticks() == before:  # the child runs whenever a job does
        time.sleep(0.01)
    time.sleep(seconds)
    if word == "saves" and not checkpoint.load():
        checkpoint.save(True)
        time.sleep(600)
    return jobs, ticks(), began, time.time()
"""


class Attached(Windows):
    """A computer whose client is attached to a ScriptedProject."""

    def __init__(self, remote: ScriptedProject, *others) -> None:
        self._name = f"127.0.0.1_{remote.port}_lab"
        super().__init__(*others)
        home, url = self.project.parent.parent, f"<master_url>{remote.url}</master_url>"
        (home / f"account_{self._name}.xml").write_text(f"<account>\n    {url}\n</account>\n")
        (home / "client_state.xml").write_text(
            f"<client_state>\n<project>\n{url}\n</project>\n</client_state>\n"
        )

    @property
    def project(self) -> Path:
        return super().project.with_name(self._name)

    def _request(self, *others):
        request = super()._request(*others)
        request["fields"] |= {"result_name": "own_0", "hostid": 1}
        request["links"][messages.invitation(SECRET)] = request["links"][names.BUNDLE]
        return request


@pytest.fixture
def project():
    created = ScriptedProject()
    yield created
    created.close()


def test_processes_are_kept_paused_and_resumed(wine: Wine, windows_python: Path, packages: Packages, project):
    windows = Attached(project, wine, windows_python, packages.get("windows_intelx86", "none"))
    windows.install_python(wine.c / "Python25")
    code = bundle.pack("source", "task", "3.6-", SOURCE.encode())
    own = arguments.write(
        bundle.read(code).digest, "test", pickle.dumps((("own",), {})), arguments.WorkerOptions(keep="first")
    )
    calls = [("a",), ("x", 2), ("b",), ("y",), ("saves",)]
    other = SOURCE + "\n# another function"
    jobs = [
        project.job(other, *call, keep="first")
        if call[0] in "xy"
        else project.job("", *call, code=code, keep="first")
        for call in calls
    ]
    for job in jobs:
        project.offer(job)
    inputs, outputs = {names.BUNDLE: code, names.ARGUMENTS: own}, (names.RESULT, names.LOG, *messages.SPARES)
    seen = windows.play_job("quit_and_start_again", Job(inputs, outputs, "--python 3.6-"))
    assert seen == {"quit": 0, "finish file": "", "exit": 0}, windows.stderr()
    endings = [project.heard(job.name, messages.DONE) for job in jobs]
    a, x, b, y, saves = map(value_in, endings)
    assert [each[0] for each in (a, x, b, y)] == [["own", "a"], ["x"], ["own", "a", "b"], ["x", "y"]]
    ticks, (began, ended) = b[1], x[2:]
    assert ticks[0] < began < ended
    assert not [tick for tick in ticks if began < tick < ended], "the child has run while another job did"
    assert (saves[0], log_in(endings[-1]).facts["restarts"]) == (["saves"], "1")
    assert [log_in(ending).stdout.strip().decode() for ending in endings] == [call[0] for call in calls]
    assert not [path for path in windows.kept().iterdir() if path.suffix in (".kpt", ".kin")]
