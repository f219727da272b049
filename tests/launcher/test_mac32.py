"""The launcher for 32-bit Macs runs tasks and unpacks its Python, on an emulated Mac (tests/mac32)."""

import random
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from pymw_packager import interpreters
from pymw_packager.errors import InterpreterError
from pymw_packager.interpreters import archive
from pymw_platforms import load

from tests.launcher.application import Application
from tests.launcher.embedded import (
    FILES,
    VERSION,
    age,
    flip,
    is_whole,
    leftovers,
    prefer_payload,
    rot,
    started_from,
)
from tests.launcher.embedded_job import EmbeddedJob

pytestmark = pytest.mark.slow

DAY = 86_400
RUNNING = "{}.{}".format(*sys.version_info[:2])


@pytest.fixture
def embedded(mac32: Application) -> Application:
    """An application under a client that prefers its payload."""
    return prefer_payload(mac32)


@pytest.mark.usual
def test_it_runs_a_task_in_the_real_worker(embedded: Application) -> None:
    """The payload starts this computer's Python: the emulator cannot run a Mac's to its end."""
    job = EmbeddedJob(embedded, "def task(number):\n    return number * 7\n", 6)
    assert job.run() == 0
    assert job.value() == 42


def test_it_unpacks_its_python_once(embedded: Application) -> None:
    first, second = embedded.run("one", "two words"), embedded.run()
    assert started_from(embedded, embedded.runtime()), second.stderr
    assert ["unpacked" in done.stderr for done in (first, second)] == [True, False]
    assert leftovers(embedded.project) == []
    # These systems have no name for their start, so all is on the disk before the marker is written.
    assert (embedded.runtime() / ".pymw_read").read_text() == "synced\n"


def test_started_several_times_at_once_it_unpacks_once(embedded: Application) -> None:
    starts = [
        subprocess.Popen(
            embedded.argv(), cwd=embedded.slot, env=embedded.environment(), stderr=subprocess.PIPE, text=True
        )
        for _ in range(3)
    ]
    said = [start.communicate(timeout=120)[1] for start in starts]
    assert [start.returncode for start in starts] == [0] * 3, said
    assert sum("unpacked" in text for text in said) == 1
    assert is_whole(embedded.runtime())


def test_a_flipped_bit_is_noticed_by_the_next_full_read_and_repaired(embedded: Application) -> None:
    embedded.run()
    rot(embedded, "lib/007")
    age(embedded.runtime() / ".pymw_read", DAY)
    done = embedded.run()
    assert started_from(embedded, embedded.runtime()), done.stderr
    assert "is damaged; it is unpacked again" in done.stderr


def test_a_damaged_payload_is_reported_in_one_sentence(embedded: Application) -> None:
    flip(next(embedded.project.glob("*.zst")), random.Random(1))
    done = embedded.run("--python", VERSION)  # so that no Python of this machine can stand in
    assert (done.returncode, embedded.started()) == (206, None)
    assert "it is damaged" in done.stderr


def test_where_its_python_does_not_start_an_installed_one_is_used(embedded: Application) -> None:
    embedded.add_payload({**FILES, "python": b"#!/no/such/interpreter\n"}, RUNNING)
    embedded.path = [Path(sys.executable).parent]
    embedded.configure()
    done = embedded.run()
    facts = embedded.started()
    assert facts is not None and "pymw_runtime" not in facts["executable"], done.stderr
    assert "No such file or directory" in done.stderr


@pytest.fixture(scope="module")
def python37(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A runtime of the real Python 3.7 for these Macs, with little of its library."""
    folder = tmp_path_factory.mktemp("python37")
    library = folder / "Python-3.7.17" / "Lib"
    (library / "importlib").mkdir(parents=True)
    (library / "importlib" / "_bootstrap_external.py").write_text(
        "MAGIC_NUMBER = (3394).to_bytes(2, 'little')\n"
    )
    (library / "os.py").write_text('"""Help."""\nname = "posix"  # comment\n')
    (library.with_name("LICENSE")).write_text("as it says")
    return interpreters.build(
        load(archive.MAC32), str(library.parent), None, [], folder / "runtime", lambda text: None
    ).folder


def test_the_last_python_for_these_macs_reaches_its_main_function(mac32: Application, python37: Path) -> None:
    assert (python37 / "LICENSE.txt").read_text() == "as it says"
    names = ("python", "libpython3.7.dylib", "lib/python37.zip", "lib/python3.7/os.py")
    mac32.settings["prefer"] = "embedded"
    mac32.add_payload({name: (python37 / name).read_bytes() for name in names}, "3.7")
    mac32.configure()
    mac32.under_client()
    done = mac32.run("an argument")
    facts = mac32.started()
    assert facts is not None, done.stderr
    # Python itself is this machine's, called in the place of the function that the library has.
    assert facts["environment"]["MAC32_LIBRARY"] == str(mac32.runtime() / "libpython3.7.dylib")
    assert facts["argv"][1:3] == ["--retry", "--mark"] and facts["argv"][4:] == ["an argument"]


def test_a_library_that_needs_what_this_release_lacks_is_refused(tmp_path: Path) -> None:
    (tmp_path / "Lib/importlib").mkdir(parents=True)
    (tmp_path / "Lib/importlib/_bootstrap_external.py").write_text("MAGIC_NUMBER = (3394)\n")
    optional = "from _struct import pack\ntry:\n    from posix import absent\nexcept ImportError:\n    pass\n"
    (tmp_path / "Lib/a.py").write_text(optional)
    (tmp_path / "Lib/b.py").write_text(
        "import sys\ndef limit():\n    return sys.get_int_max_str_digits()  # since 3.7.14\n"
    )
    with pytest.raises(
        InterpreterError, match=r"^b\.py .* sys\.get_int_max_str_digits, .*Python-3\.7\.6\.tgz"
    ):
        interpreters.build(
            load(archive.MAC32), str(tmp_path), None, [], tmp_path / "runtime", lambda text: None
        )


def test_a_framework_for_these_macs_becomes_a_runtime(python37: Path, tmp_path: Path) -> None:
    home = tmp_path / "Python.framework" / "Versions" / "3.7"
    (home / "bin").mkdir(parents=True)
    (home / "lib" / "python3.7").mkdir(parents=True)
    shutil.copy2(python37 / "python", home / "bin" / "python3.7")
    shutil.copy2(python37 / "libpython3.7.dylib", home / "Python")
    (home / "lib" / "libpython3.7.dylib").symlink_to("../Python")
    (home / "lib" / "python3.7" / "os.py").write_text("")
    made = interpreters.build(
        load(archive.MAC32), str(home), None, [], tmp_path / "runtime", lambda text: None
    )
    assert made.version == "3.7.6"
    files = {path.relative_to(made.folder).as_posix() for path in made.folder.rglob("*") if path.is_file()}
    assert {"python", "libpython3.7.dylib", "lib/python3.7/os.py"} <= files
