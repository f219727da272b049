"""A Python of the computer that cannot run a job gives way to another one."""

import hashlib
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from pymw_packager import worker_archive
from pymw_worker.formats import bundle

from tests.launcher.application import Application
from tests.worker.job import Job

pytestmark = pytest.mark.slow

FindReal = Callable[[tuple[int, int]], Path]

COMPRESS = "def task():\n    import lzma\n    return lzma.decompress(lzma.compress(b'well'))\n"
# What a Python says that was built without liblzma.
WITHOUT_LZMA = """
import sys
class Finder:
    def find_spec(self, name, path=None, target=None):
        if name == "_lzma":
            raise ModuleNotFoundError("No module named '_lzma'", name="_lzma")
sys.meta_path.insert(0, Finder())
"""
CRASH = "def task():\n    import os\n    os.kill(os.getpid(), 4)\n"


@pytest.fixture
def poor(tmp_path: Path, real: FindReal) -> Path:
    """The folder with a Python 3.9 that has no lzma."""
    folder = tmp_path / "poor"
    subprocess.run([real((3, 9)), "-m", "venv", "--without-pip", folder], check=True)
    (folder / "lib" / "python3.9" / "site-packages" / "sitecustomize.py").write_text(WITHOUT_LZMA)
    return folder / "bin"


class Started(Job):
    """A job that the launcher starts."""

    def __init__(self, application: Application, path: list[Path], source: str, imports: str = "") -> None:
        code = bundle.pack("source", "task", "2.5-", source.encode(), imports=imports.split())
        super().__init__(application.root / "job", source, code=code)
        archive = worker_archive.build_for_this_computer()
        (application.project / "worker.zip").write_bytes(archive)
        application.settings["worker_sha256"] = hashlib.sha256(archive).hexdigest()
        application.configure()
        self._launcher = str(application.project / application.launcher)
        self._variables = {"PATH": ":".join(map(str, path)), "HOME": str(application.home)}

    def run(self, *options: str) -> int:
        assert self.client
        self.process = self.client.start([self._launcher, *options], self._variables)
        return self.wait()

    def explained(self) -> str:
        """Return what the next start would do, as `--explain` has it."""
        command = [self._launcher, "--explain"]
        shown = subprocess.run(
            command, cwd=self.slot, env=self._variables, capture_output=True, text=True, check=True
        )
        return shown.stdout.splitlines()[-1]

    def postponed(self) -> bool:
        """Whether the client is asked to start the job again."""
        return (self.slot / "boinc_temporary_exit").exists()


@pytest.fixture
def start(native: Application) -> Iterator[Callable[..., Started]]:
    made: list[Started] = []

    def one(path: list[Path], source: str, imports: str = "") -> Started:
        made.append(Started(native, path, source, imports))
        return made[-1]

    yield one
    for job in made:
        job.close()


@pytest.mark.fault("a Python that lacks a module")
def test_a_python_that_lacks_a_module_is_replaced_by_the_next_one(
    start: Callable[..., Started], poor: Path
) -> None:
    job = start([poor, Path(sys.executable).parent], COMPRESS)
    assert job.run() == 0
    assert job.postponed() and not job.succeeded(), job.stderr()
    assert job.explained() == f"choice: {Path(sys.executable).parent / 'python3'}"
    assert job.run() == 0
    assert job.succeeded() and job.value() == b"well"


def test_a_python_that_lacks_what_the_bundle_names_is_skipped_at_once(
    start: Callable[..., Started], poor: Path
) -> None:
    job = start([poor, Path(sys.executable).parent], COMPRESS, imports="_lzma")
    assert job.run() == 0
    assert job.succeeded() and job.value() == b"well"
    assert f"skipped {poor}/python3: it lacks _lzma, which the job imports" in job.stderr()


def test_without_another_python_the_last_one_says_why(start: Callable[..., Started], poor: Path) -> None:
    job = start([poor], COMPRESS, imports="_lzma")
    only = ("--python", "3.9")
    assert job.run(*only) == 0
    assert job.postponed(), "it may be able to do without"
    assert job.run(*only) == 206
    *_, reason, kind = job.stderr().splitlines()
    assert reason.endswith("Python 3.9 on this computer does not have: No module named '_lzma'")
    assert kind == "pymw unloadable: module"


@pytest.mark.fault("compiled code for another processor")
def test_an_illegal_instruction_is_first_blamed_on_the_python(
    start: Callable[..., Started], poor: Path
) -> None:
    job = start([poor], CRASH)
    only = ("--python", "3.9")
    assert job.run(*only) == 0 and job.postponed()
    assert job.run(*only) == 206
    assert job.stderr().endswith("pymw unloadable: died\n")
