"""What release 9bcab69 has stored opens, whole: a project, its app version, a run, and the files of a task.

stored.tar.xz has them: the release itself wrote them when program.py had run two tasks and submitted a third.
killed_runs.tar.xz has a run of each release, whose program was killed during the sixth of ten tasks.
chunked_run.tar.xz has a map in chunks that 1.10.0 has finished, with what its program printed.
"""

import json
import pickle
import platform
import subprocess
import sys
import tarfile
from pathlib import Path

import pytest
from pymw_packager.client_process import free_port
from pymw_server.embedded.volunteer import Volunteer
from pymw_worker.formats import arguments, bundle, log, outcome

from tests.embedded.server import Server
from tests.support.archives import extract

pytestmark = pytest.mark.moderate

HERE = Path(__file__).parent
OWNER = "ba681160c0b9520220f2be702e3b0c19"  # what `pymw project create` printed for attaching


@pytest.fixture
def stored(tmp_path: Path) -> Path:
    with tarfile.open(HERE / "stored.tar.xz") as archive:
        extract(archive, tmp_path)
    return tmp_path


def test_the_files_of_a_task(stored: Path) -> None:
    task = stored / "task"
    code = bundle.read(str(task / "pymw_bundle"))
    assert (code.entry, code.python) == ("cube", "3.11")
    assert arguments.read(str(task / "pymw_arguments")).bundle == code.digest
    assert pickle.loads(outcome.read(str(task / "pymw_result")).value_bytes) == 8
    assert log.read(str(task / "pymw_log")).facts["python"] == "3.11.7"


def test_the_app_version_is_good(stored: Path) -> None:
    assert "1.00" in run("pymw-package", "--check", stored / "lab" / "apps")


@pytest.mark.slow
def test_the_run_shows_what_is_done(stored: Path) -> None:
    assert "cube" in run("pymw", "status", stored / "run")
    assert run("pymw", "export", stored / "run").count('"value"') == 2


@pytest.mark.slow
@pytest.mark.parametrize("release", ["9bcab69", "a93e751", "1453d054"])
def test_a_killed_run_continues(release: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with tarfile.open(HERE / "killed_runs.tar.xz") as archive:
        extract(archive, tmp_path)
    monkeypatch.chdir(tmp_path / release)
    tasks = map(json.loads, run("pymw", "export", "half").splitlines())
    finished = [task for task in tasks if task["state"] == "finished"]
    assert len(finished) == 5
    assert run("python", "half.py") == f"{[n * n for n in range(10)]}\n"
    named = [task | {"parameters": {"n": task["args"][0]}} for task in finished]  # the start tells its name
    assert list(map(json.loads, run("pymw", "export", "half").splitlines()))[:5] == named


@pytest.mark.slow
@pytest.mark.python311(reason="the stored functions are compiled for it")
def test_saved_chunks_are_not_computed_again(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with tarfile.open(HERE / "chunked_run.tar.xz") as archive:
        extract(archive, tmp_path)
    monkeypatch.chdir(tmp_path / "1.10.0")
    assert run("python", "chunks.py") == Path("printed").read_text("utf-8")  # its values are random


@pytest.mark.skipif(platform.machine() != "x86_64", reason="the stored app version is for x86_64")
@pytest.mark.python311(reason="the stored functions are compiled for it")
def test_a_client_of_the_project_continues_with_its_program(stored: Path, boinc_client: None) -> None:
    lab, port = stored / "lab", free_port()
    settings = (lab / "pymw_project.toml").read_text("utf-8")
    old = settings.partition("http://127.0.0.1:")[2].partition("/")[0]
    (lab / "pymw_project.toml").write_text(settings.replace(f":{old}/", f":{port}/"), "utf-8")
    server = Server(lab, port)
    volunteer = Volunteer(stored / "volunteer", f"http://127.0.0.1:{port}/pymw/", OWNER)
    server.start()
    try:
        volunteer.start()
        said = run("python", HERE / "program.py", lab, stored / "run", "3")
        assert said.split("\n")[1] == "[0, 1, 8]"
    finally:
        volunteer.stop(10)
        server.stop()
    assert "3 finished" in run("pymw", "status", stored / "run")


def run(program: str, *words: object) -> str:
    """Return the output of a command from this Python's folder."""
    command = [str(Path(sys.executable).with_name(program)), *map(str, words)]
    done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=120)
    assert done.returncode == 0, done.stderr
    return done.stdout
