"""What release 9bcab69 has stored opens, whole: a project, its app version, a run, and the files of a task.

stored.tar.xz has them: the release itself wrote them when program.py had run two tasks and submitted a third.
killed_runs.tar.xz has a run of each release, whose program was killed during the sixth of ten tasks.
chunked_run.tar.xz has a map in chunks that 1.10.0 has finished, with what its program printed.
app_version_1.2.0.tar.xz is from commit 536ece46, the last release whose workers don't stay:
`pymw-package --platform x86_64-pc-linux-gnu --interpreter none --app-version 1.20`.
"""

import json
import pickle
import platform
import subprocess
import sys
import tarfile
from functools import partial
from pathlib import Path

import pymw
import pymw_worker
import pytest
from pymw.boinc.embedded.volunteer import Volunteer
from pymw.files.task_folder import TaskFolders
from pymw.programs import code_bundle
from pymw.programs.bundles import several_calls
from pymw.programs.large_data import blob_files, blobs
from pymw.programs.large_data.stored_data import LEAST
from pymw.programs.notices import Workers
from pymw.tasks.options import Options
from pymw_packager.client_process import free_port
from pymw_worker import names
from pymw_worker.formats import arguments, bundle, log, outcome

from tests.embedded.conftest import opened
from tests.embedded.server import Server
from tests.support.archives import extract
from tests.support.packages import Packages
from tests.support.waiting import wait_for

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
    assert list(map(json.loads, run("pymw", "export", "half").splitlines()))[:5] == finished


@pytest.mark.slow
@pytest.mark.only_if(sys.version_info[:2] == (3, 11), reason="compiled code differs between versions")
def test_saved_chunks_are_not_computed_again(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with tarfile.open(HERE / "chunked_run.tar.xz") as archive:
        extract(archive, tmp_path)
    monkeypatch.chdir(tmp_path / "1.10.0")
    assert run("python", "chunks.py") == Path("printed").read_text("utf-8")  # its values are random


@pytest.mark.slow
@pytest.mark.parametrize("form", ["source", "pickle", "pickle with an alias"])
def test_its_app_version_runs_functions_that_report(stored: Path, form: str) -> None:
    (worker,) = (stored / "lab" / "apps").rglob("pymw_worker_*.zip")
    if form == "source":
        code = code_bundle.from_source(reporting)
    elif form == "pickle":
        code = code_bundle.pickled(reporting)
    else:
        code = code_bundle.pickled(lambda steps, tell=pymw_worker.report: tell(steps) or steps)
    slot = stored / "slot"
    slot.mkdir()
    (slot / names.BUNDLE).write_bytes(code.data)
    call = code.pack((3,)).pickle
    (slot / names.ARGUMENTS).write_bytes(code.arguments_file("job", call, live=arguments.Live(60, True)))
    command = [sys.executable, "-c", names.START % "__main__", worker]
    subprocess.run(command, cwd=slot, check=True, timeout=120)
    found = outcome.read(str(slot / names.RESULT))
    assert (found.status, found.message) == (outcome.VALUE, "")
    assert pickle.loads(found.value_bytes) == 3


def test_its_app_version_runs_jobs_of_several_calls(stored: Path) -> None:
    (worker,) = (stored / "lab" / "apps").rglob("pymw_worker_*.zip")
    single = code_bundle.from_source(cube_root)
    several = several_calls.making_calls(single).compressed()
    calls = [single.pack((number,)).pickle for number in (1, 8, -1)]
    slot = stored / "slot"
    slot.mkdir()
    (slot / names.BUNDLE).write_bytes(several.data)
    (slot / names.ARGUMENTS).write_bytes(several.arguments("job", (calls,)))
    command = [sys.executable, "-c", names.START % "__main__", worker]
    subprocess.run(command, cwd=slot, check=True, timeout=120)
    data = outcome.read(str(slot / names.RESULT)).value_bytes
    values, failures = pickle.loads(data)
    assert (values, failures[2][:2]) == ([1, 2, None], ("ValueError", "-1"))


@pytest.mark.slow
@pytest.mark.parametrize("is_several", [False, True])
def test_its_app_version_gets_large_data_and_a_partial_beside_the_bundle(
    stored: Path, is_several: bool
) -> None:
    (worker,) = (stored / "lab" / "apps").rglob("pymw_worker_*.zip")
    function = partial(sum_of_ends, bytearray([2]) * LEAST)
    single = code_bundle.pickled(function, workers=Workers(gets_blobs=True))
    code = several_calls.making_one_or_several(single)
    call = blobs.naming(*blobs.named(code.pack((bytes([4]) * LEAST,)).pickle))
    if is_several:
        call = several_calls.pack_several(code, [call, call], None)
    slot, options = stored / "slot", []
    slot.mkdir()
    for number, file in enumerate(blob_files.of_job(code, call)):
        (slot / str(number)).write_bytes(b"".join(file.pieces(compress=True)))
        options.append(f"--data={file.name}={number}")
    (slot / names.BUNDLE).write_bytes(code.unbound().data)
    (slot / names.ARGUMENTS).write_bytes(
        code.unbound().arguments_file("job", blob_files.completed(code, call))
    )
    command = [sys.executable, "-c", names.START % "__main__", worker, *options]
    subprocess.run(command, cwd=slot, check=True, timeout=120)
    found = outcome.read(str(slot / names.RESULT))
    assert (len(options), found.message) == (3, "")
    assert pickle.loads(found.value_bytes) == (([7, 7], {}) if is_several else 7)


TABLE = bytes([1]) * LEAST


def sum_of_ends(weights: bytearray, data: bytes) -> int:
    return TABLE[-1] + weights.pop() + data[-1] + LEAST - 1 - len(weights)


@pytest.mark.slow
@pytest.mark.parametrize("portable", [True, False])
def test_its_app_version_finds_files_by_the_paths_of_the_program(
    stored: Path, portable: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    (worker,) = (stored / "lab" / "apps").rglob("pymw_worker_*.zip")
    slot, file = stored / "slot", stored / "program" / "a" / "x.txt"
    slot.mkdir()
    file.parent.mkdir(parents=True)
    file.write_text("x")
    monkeypatch.chdir(stored / "program")
    code = (code_bundle.from_source if portable else code_bundle.pickled)(read, files=["a/x.txt"])
    code = TaskFolders().placed(code, Options().changed(files=["a/x.txt"]))
    file.unlink()
    (slot / names.BUNDLE).write_bytes(code.data)
    (slot / names.ARGUMENTS).write_bytes(code.arguments("job", ("x.txt", "a/x.txt", str(file))))
    subprocess.run(
        [sys.executable, "-c", names.START % "__main__", worker], cwd=slot, check=True, timeout=120
    )
    found = outcome.read(str(slot / names.RESULT))
    assert (found.message, pickle.loads(found.value_bytes)) == ("", "xxx")


def read(*paths):  # type: ignore[no-untyped-def]
    import pathlib

    return "".join([pathlib.Path(path).read_text() for path in paths])


def reporting(steps):  # type: ignore[no-untyped-def]
    import pymw_worker
    from pymw_worker import checkpoint

    for step in range(steps):
        pymw_worker.report(step)
        if checkpoint.every(60):
            checkpoint.save(step)
    return steps


def cube_root(number):  # type: ignore[no-untyped-def]
    if number < 0:
        raise ValueError(number)
    return round(number ** (1 / 3))


@pytest.mark.skipif(platform.machine() != "x86_64", reason="the stored app version is for x86_64")
@pytest.mark.only_if(sys.version_info[:2] == (3, 11), reason="compiled code differs between versions")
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


@pytest.mark.slow
@pytest.mark.skipif(platform.machine() != "x86_64", reason="the stored app version is for x86_64")
def test_an_app_version_that_cannot_stay_returns_its_values_through_the_client(
    boinc_client: None, packages: Packages, tmp_path: Path
) -> None:
    with tarfile.open(HERE / "app_version_1.2.0.tar.xz") as archive:
        extract(archive, tmp_path)
    (version,) = tmp_path.glob("apps/pymw/1.20/*")
    with opened(tmp_path, packages, version=version) as lab, lab.explaining():
        with pymw.Master("boinc", project=lab.project.folder) as master:
            # The second job needs the processor that a stay would have kept.
            futures = [master.submit(lambda x: x**3, number) for number in (2, 3)]
            client = lab.add_client()
            state = client.folder / "client_state.xml"
            wait_for(lambda: state.exists() and b"pymw_stay_" in state.read_bytes(), "an invitation", 240)
            assert [future.result(timeout=240) for future in futures] == [8, 27]
        assert [host.errors for host in lab.project.hosts()] == [0]


def run(program: str, *words: object) -> str:
    """Return the output of a command from this Python's folder."""
    command = [str(Path(sys.executable).with_name(program)), *map(str, words)]
    done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=120)
    assert done.returncode == 0, done.stderr
    return done.stdout
