"""The worker archive, read by the oldest and the newest Pythons of this machine."""

import subprocess
import sys
import zipfile
from pathlib import Path
from typing import cast

import pytest
from pymw_packager import worker_archive
from pymw_packager.errors import FormatError
from pymw_packager.interpreters import library

from tests.support.fixtures import Python

pytestmark = pytest.mark.slow


@pytest.fixture(params=[None, library.RUNNING], ids=["sources", "compiled"])
def embedded(request: pytest.FixtureRequest) -> str | None:
    """The version of an embedded Python."""
    return cast("str | None", request.param)


@pytest.fixture
def archive(tmp_path: Path, embedded: str | None) -> Path:
    name, data = worker_archive.build(embedded)
    path = tmp_path / name
    path.write_bytes(data)
    return path


def test_every_python_imports_the_worker_from_it(pythons: tuple[Python, ...], archive: Path) -> None:
    code = "import sys; sys.path[0] = sys.argv[1]; import pymw_worker; sys.stdout.write(pymw_worker.__file__)"
    assert pythons
    for python in pythons:
        command = [str(python.path), "-E", "-c", code, str(archive)]
        done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
        assert done.stdout.startswith(str(archive)), f"{python}: {done.stderr}"


def test_the_embedded_python_loads_what_was_compiled_for_it(archive: Path, embedded: str | None) -> None:
    code = (
        "import sys; sys.path[0] = sys.argv[1]; import pymw_worker.names; print(pymw_worker.names.__file__)"
    )
    command = [sys.executable, "-E", "-c", code, str(archive)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=True)
    assert done.stdout.strip().endswith("names.pyc" if embedded else "names.py")


@pytest.mark.parametrize("network", [False, True])
def test_a_master_in_a_task_makes_the_same_one(tmp_path: Path, network: bool) -> None:
    """There the worker is itself imported from an archive, which may give tasks the network."""
    name = worker_archive.build()[0]
    source, data = worker_archive.build(network=network)
    (tmp_path / source).write_bytes(data)
    assert source.startswith("pymw_worker_network_") == network
    code = (
        "import sys; sys.path[0] = sys.argv[1]\n"
        "from pymw_packager import worker_archive; print(worker_archive.build()[0])"
    )
    command = [sys.executable, "-c", code, str(tmp_path / source)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=True)
    assert done.stdout.strip() == name


def test_without_a_compiler_only_the_sources_are_packed() -> None:
    said: list[str] = []
    assert worker_archive.build_for("3.99", said.append) == worker_archive.build()
    assert "PATH has no python3.99" in said[0]
    assert worker_archive.build_for("3.7", said.append) == worker_archive.build()
    assert worker_archive.build_for(library.RUNNING, said.append) == worker_archive.build(library.RUNNING)
    assert len(said) == 1


def test_cloudpickle_comes_along(archive: Path) -> None:
    code = "import sys; sys.path.insert(0, sys.argv[1]); import cloudpickle; print(cloudpickle.__file__)"
    command = [sys.executable, "-I", "-c", code, str(archive)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=True)
    assert done.stdout.startswith(str(archive))


def test_the_bytes_are_the_same_each_time_and_hold_no_trace_of_the_machine(
    archive: Path, embedded: str | None
) -> None:
    name, data = worker_archive.build(embedded)
    assert (name, data) == (archive.name, archive.read_bytes())
    with zipfile.ZipFile(archive) as opened:
        members = opened.infolist()
    assert [m.filename for m in members] == sorted(m.filename for m in members)
    assert {(m.date_time, m.compress_type, m.create_system) for m in members} == {
        ((1980, 1, 1, 0, 0, 0), zipfile.ZIP_STORED, 3)
    }
    assert {Path(m.filename).suffix for m in members} == ({".py", ".pyc"} if embedded else {".py"})
    assert str(Path.home()).encode() not in data.replace(b"/proc/self/root", b"")  # which is no home


def test_a_whole_archive_is_good(archive: Path) -> None:
    worker_archive.verify(archive)


def test_a_flipped_bit_is_noticed(archive: Path) -> None:
    data = bytearray(archive.read_bytes())
    data[data.index(worker_archive.MAIN)] ^= 1  # not in a header, where some fields mean nothing
    archive.write_bytes(data)
    with pytest.raises(FormatError, match="holds a damaged"):
        worker_archive.verify(archive)


def test_a_cut_archive_is_noticed(archive: Path) -> None:
    archive.write_bytes(archive.read_bytes()[:-100])
    with pytest.raises(FormatError, match="is not a zip"):
        worker_archive.verify(archive)


def test_an_archive_without_the_worker_is_noticed(tmp_path: Path) -> None:
    path = tmp_path / "pymw_worker_0.zip"
    with zipfile.ZipFile(path, "w") as archive:
        archive.writestr("__main__.py", "")
    with pytest.raises(FormatError, match=r"lacks cloudpickle/__init__.py"):
        worker_archive.verify(path)


COUNT_COMPILATIONS = """
import sys
sys.path[0], paths = sys.argv[1], []
sys.addaudithook(lambda event, arguments: event == "compile" and paths.append(str(arguments[1])))
import pymw_worker.task_process.task as task
print(paths.count(task.__file__), task.__file__[len(sys.path[0]) :])
sys.path.append(sys.argv[2])
import users_module
print(type(users_module.__loader__).__name__)
"""


def test_a_python_for_which_it_is_not_compiled_compiles_a_module_once(pythons, tmp_path: Path) -> None:
    archive, other = tmp_path / "worker.zip", tmp_path / "worker.zip2"
    archive.write_bytes(worker_archive.build()[1])
    with zipfile.ZipFile(other, "w") as users:
        users.writestr("users_module.py", "")
    for python in [sys.executable, *(each.path for each in pythons if each.version >= (3, 8))]:
        command = [python, "-E", "-c", COUNT_COMPILATIONS, archive, other]
        done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=True)
        assert done.stdout.split() == ["1", "/pymw_worker/task_process/task.py", "zipimporter"], python
