"""The launcher needs neither links nor locks, although the project's folder is the only place for it."""

import hashlib
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.launcher.application import Application
from tests.launcher.embedded import VERSION, age, leftovers, started_from
from tests.launcher.mounts import mounted, read_only

pytestmark = [pytest.mark.moderate, pytest.mark.fault("a file system without links or locks")]

WITHOUT_LINKS = "symlink,symlinkat:error=EPERM"  # as exFAT
WITHOUT_LOCKS = "flock:error=ENOSYS"
NOWHERE_ELSE = {"HOME": "/proc/nothing", "TMPDIR": "/proc/nothing"}


def start(application: Application, *lacks: str) -> str:
    """Start the worker on a file system that lacks something; return what the launcher has said."""
    before = ["strace", "-qq", "-o", "/dev/null", "-e", "trace=symlink,symlinkat,flock"]
    before += [word for lack in lacks for word in ("-e", f"inject={lack}")]
    done = application.run("--python", VERSION, environment=NOWHERE_ELSE, before=before)
    assert done.returncode == 0 and not (application.slot / "boinc_temporary_exit").exists(), done.stderr
    return done.stderr


@pytest.mark.parametrize("lacks", [[WITHOUT_LINKS], [WITHOUT_LOCKS], [WITHOUT_LINKS, WITHOUT_LOCKS]])
def test_the_runtime_is_unpacked_once_and_repaired(embedded: Application, lacks: list[str]) -> None:
    assert "unpacked " in start(embedded, *lacks)
    assert start(embedded, *lacks) == "" and started_from(embedded, embedded.runtime())
    (embedded.runtime() / "lib" / "001").unlink()
    assert "is damaged" in start(embedded, *lacks) and started_from(embedded, embedded.runtime())
    assert start(embedded, *lacks) == ""
    assert len(list(embedded.project.glob("pymw_runtime_*.seal*"))) == 1


def test_a_file_system_that_reports_no_sizes_is_not_taken_for_full(embedded: Application) -> None:
    mounts = mounted(read_only(embedded.project), f"mount -t ramfs none '{embedded.temporary}'")
    done = embedded.run("--python", VERSION, environment={"HOME": NOWHERE_ELSE["HOME"]}, before=mounts)
    assert embedded.started(), done.stderr


def test_without_links_a_server_still_cannot_forge_a_marker(embedded: Application) -> None:
    start(embedded, WITHOUT_LINKS)
    (seal,) = embedded.project.glob("pymw_runtime_*.seal*")
    assert ".." in seal.name, "a client refuses such names"
    marker = embedded.runtime() / ".pymw_complete"
    (embedded.runtime() / "evil").mkdir()
    marker.write_text(marker.read_text().replace("folder ", "folder evil\nfolder ", 1))
    forged = hashlib.sha256(marker.read_bytes()).hexdigest()
    seal.write_text(forged)
    for name in (".seal", f".seal.{forged}"):
        embedded.runtime().with_name(embedded.runtime().name + name).write_text(forged)
    assert "is damaged" in start(embedded, WITHOUT_LINKS)
    assert not (embedded.runtime() / "evil").exists()


@pytest.mark.slow
def test_without_locks_only_one_of_many_launchers_unpacks(embedded: Application) -> None:
    with ThreadPoolExecutor(8) as pool:
        said = list(pool.map(lambda _: start(embedded, WITHOUT_LINKS, WITHOUT_LOCKS), range(8)))
    assert "".join(said).count("unpacked ") == 1 and leftovers(embedded.project) == []


def test_without_locks_a_killed_launcher_does_not_block_the_others_for_long(embedded: Application) -> None:
    token = embedded.runtime().with_name(f"{embedded.runtime().name}.lock.held")
    token.touch()
    age(token, 600)
    assert "unpacked " in start(embedded, WITHOUT_LOCKS)
    assert not token.exists()
