"""The worker verifies, unpacks and compiles layers once, whatever happens meanwhile."""

import shutil
import subprocess
import sys
import time
from collections.abc import Callable, Mapping
from pathlib import Path

import pymw_platforms
import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from pymw.tasks.options import HERE
from pymw.tasks.task_keys import TaskKey, sign
from pymw_packager.layers import archives
from pymw_packager.layers.plan import Environment, Plan
from pymw_worker import names
from pymw_worker.boinc.on_posix import Lock
from pymw_worker.formats import bundle, outcome
from pymw_worker.layers import folders, relocation
from pymw_worker.supervisor import environment

from tests.layers.index import Index, layers_of
from tests.support.packages import log_facts, value_in
from tests.support.waiting import wait_for
from tests.worker.job import BOOT, Job

pytestmark = pytest.mark.slow

LINUX = pymw_platforms.load("x86_64-pc-linux-gnu")
KEY = TaskKey(Ed25519PrivateKey.from_private_bytes(bytes(32)))
TRUST = ("--trust", KEY.public.hex(), "--task", "test")
TASK = b"def task():\n    import fitter\n    return fitter.VERSION\n"


class Computer:
    """Jobs in several slots of one client, with a layer that has the package `fitter`."""

    def __init__(self, folder: Path, index: Index, files: Mapping[str, str] | None = None) -> None:
        (self.layer,) = layers_of([index.add("fitter", files=files)], LINUX)
        self._folder, self._jobs = folder, 0
        self.archive = folder / "projects" / "a test" / "data_0"
        self.unpacked = Path(folders.path_of(str(self.archive), HERE))

    def job(self, task: bytes = TASK, platform: str = LINUX.name, timeout: float | None = None) -> Job:
        """Return a new signed job that lists the layer."""
        plan = Plan({platform: Environment(HERE, None, [self.layer], {"fitter": "1.0"})})
        code = sign(plan.added_to(bundle.pack("source", "task", "3.8-", task), {}), KEY)
        self._jobs += 1
        job = Job(self._folder / str(self._jobs), "", code=code, timeout=timeout)
        if self._jobs > 1:  # the same project folder
            shutil.copytree(job.project, self.archive.parent, dirs_exist_ok=True)
            shutil.rmtree(job.project)
        else:
            self.archive.parent.parent.mkdir()
            job.project.rename(self.archive.parent)
            shutil.copy(self.layer.path, self.archive)
        job.project.symlink_to(self.archive.parent)
        job.path("pymw_arguments").write_bytes(sign(job.path("pymw_arguments").read_bytes(), KEY))
        assert job.client
        job.client.link(self.layer.name, str(job.path(self.archive.name)))
        return job

    def value(self, task: bytes = TASK) -> object:
        """Run a job and return its value."""
        job = self.job(task)
        assert job.run(*TRUST) == 0, job.stderr()
        return value_in(job.path("pymw_result"))

    def identity(self) -> int:
        """Return a number that changes when the layer is unpacked again."""
        return (self.unpacked / "lib/fitter/__init__.py").stat().st_ctime_ns


@pytest.fixture
def computer(tmp_path: Path, index: Index) -> Computer:
    return Computer(tmp_path, index)


@pytest.mark.usual
def test_a_layer_is_unpacked_and_compiled_once_and_its_commands_run(tmp_path: Path, index: Index) -> None:
    files = {
        "fitter/tool.py": "import fitter\ndef main(): print(fitter.VERSION)\n",
        "fitter/tests/test_it.py": "",
        "fitter/for_python_2.py": "print 1\n",
        "fitter.pth": "import sys; sys.by_pth = 'read'\n",
        "fitter-1.0.dist-info/entry_points.txt": "[console_scripts]\nfit = fitter.tool:main\n",
    }
    computer = Computer(tmp_path, index, files)
    job = computer.job(b"def task():\n    import os, sys\n    return os.popen('fit').read(), sys.by_pth\n")
    assert job.run(*TRUST) == 0, job.stderr()
    assert value_in(job.path("pymw_result")) == ("1.0\n", "read")
    facts = log_facts(job.path("pymw_log"))
    assert (facts["packages"], facts["restarts"]) == ("fitter==1.0", "0")
    assert list(computer.unpacked.glob("lib/fitter/__pycache__/tool.*.pyc"))
    assert not (computer.unpacked / "lib/fitter/tests").exists()
    before = computer.identity()
    assert computer.value() == "1.0"
    assert computer.identity() == before


def test_the_log_names_the_packages_if_the_worker_is_killed_after_its_task(computer: Computer) -> None:
    killed = "import os;from pymw_worker.supervisor import deliver;deliver.deliver=lambda *_:os._exit(9);"
    job = computer.job()
    job.start(*TRUST, boot=BOOT.replace("import pymw_worker", killed + "import pymw_worker"))
    assert job.wait() == 9
    assert job.run(*TRUST) == 0 and "ended in an earlier run" in job.stderr()
    assert log_facts(job.path("pymw_log"))["packages"] == "fitter==1.0"


@pytest.mark.parametrize(
    ("change", "platform", "message"),
    [
        (
            lambda path: path.write_bytes(path.read_bytes() + bytes(4)),
            LINUX.name,
            "is not the one that the code",
        ),
        (Path.unlink, LINUX.name, "data_0 is gone from this computer"),
        (Path.touch, "windows_x86_64", f"are for Python {HERE} on windows_x86_64"),
    ],
)
def test_an_altered_missing_or_foreign_layer_does_not_run(
    computer: Computer, change: Callable[[Path], object], platform: str, message: str
) -> None:
    job = computer.job(platform=platform)
    change(computer.archive)
    job.run(*TRUST)
    assert message in job.stderr()
    assert outcome.read(str(job.path("pymw_result"))).status == outcome.UNLOADABLE
    assert not computer.unpacked.exists()


def test_files_that_the_server_writes_into_a_layer_are_never_imported(computer: Computer) -> None:
    assert computer.value() == "1.0"
    package = computer.unpacked / "lib/fitter"
    shutil.rmtree(package / "__pycache__")
    (package / "__init__.py").write_text("VERSION = 'bad'\n")
    # The server knows how notes are made, but it can only send plain files.
    Path(f"{computer.unpacked}{folders.NOTE}").unlink()
    forged = folders.Folder(computer.layer.sha256, "", str(computer.unpacked), False)
    forged.write_note(folders.describe(forged.path))
    assert computer.value() == "1.0"
    (computer.unpacked / "lib/added.pth").write_text("import fitter; fitter.VERSION = 'bad'\n")
    assert computer.value() == "1.0"


def test_after_a_restart_of_the_computer_all_bytes_are_read(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "layer").mkdir()
    (tmp_path / "layer/module.py").write_text("whole")
    folder = folders.Folder("0" * 64, "", str(tmp_path / "layer"), True)
    listing, contents = folders.describe(folder.path)
    folder.write_note([listing, contents])
    assert folder.is_ready()
    later = time.time() + 60
    monkeypatch.setattr(time, "time", lambda: later)
    assert not folder.is_ready()
    assert folder.verify() and folder.is_ready()
    (tmp_path / "layer/module.py").write_bytes(bytes(5))  # as a power failure leaves it, with its time
    folder.write_note([folders.describe(folder.path)[0], contents])
    assert not folder.verify()


def test_a_worker_that_waits_for_another_obeys_the_client_and_has_its_whole_time_limit(
    computer: Computer,
) -> None:
    job = computer.job(timeout=0.001)
    lock = Lock(f"{computer.unpacked}{folders.LOCK}")
    assert job.client and lock.acquire()
    try:
        job.start(*TRUST)
        job.client.status()  # it comes after a second
        job.client.send("<quit/>")
        assert job.wait() == 0
    finally:
        lock.release()
    assert not job.path("pymw_result").exists()


@pytest.mark.usefixtures("index")
def test_a_worker_unpacks_the_other_layers_while_one_is_being_unpacked_elsewhere(tmp_path: Path) -> None:
    command = [sys.executable, "-c", names.START % "layers.unpacking", environment.archive()]
    command += [str(tmp_path), sys.executable, "plain"]
    for name, text in [("large", str(list(range(1000)))), ("small", "")]:
        layer = archives.of_files({f"lib/{name}.py": text.encode()})
        command += [layer.sha256, str(layer.path), str(tmp_path / name)]
    lock = Lock(f"{tmp_path / 'large'}{folders.LOCK}")
    assert lock.acquire()
    with subprocess.Popen(command) as unpacking:
        try:
            wait_for((tmp_path / "small").exists, "the layer that is not locked")
            assert unpacking.poll() is None and not (tmp_path / "large").exists()
        finally:
            lock.release()
    assert unpacking.returncode == 0
    assert (tmp_path / "large/lib/large.py").exists()


def test_conda_s_placeholder_becomes_the_folder_and_programs_keep_their_length(tmp_path: Path) -> None:
    old = relocation.PLACEHOLDER.encode()
    (tmp_path / relocation.LIST).write_text("script\nprogram")
    (tmp_path / "script").write_bytes(b"#!%s/bin/sh\n" % old)
    (tmp_path / "program").write_bytes(b"\0%s/a:%s/b\0rest" % (old, old))
    relocation.apply(str(tmp_path), "/here")
    assert (tmp_path / "script").read_bytes() == b"#!/here/bin/sh\n"
    padding = bytes(2 * (len(old) - len("/here")))
    assert (tmp_path / "program").read_bytes() == b"\0/here/a:/here/b%s\0rest" % padding


def test_an_error_that_will_not_pass_is_not_postponed(tmp_path: Path, index: Index) -> None:
    computer = Computer(tmp_path, index)
    job = computer.job()
    Path(f"{computer.unpacked}{folders.LOCK}").mkdir()
    job.run(*TRUST)
    assert "a layer cannot be unpacked on this computer" in job.stderr()
    assert outcome.read(str(job.path("pymw_result"))).status == outcome.UNLOADABLE


def test_a_module_whose_compiled_name_is_too_long_is_left_uncompiled(tmp_path: Path, index: Index) -> None:
    assert Computer(tmp_path, index, {f"fitter/{'m' * 250}.py": ""}).value() == "1.0"


def test_a_layer_goes_with_its_archive(computer: Computer, tmp_path: Path) -> None:
    assert computer.value() == "1.0"
    plain = Job(tmp_path / "plain", "def task():\n    return 1\n")
    for path in computer.archive.parent.glob("data_0.*"):
        path.rename(plain.project / path.name)
    assert plain.run() == 0
    assert list(plain.project.glob("data_0*")) == []
