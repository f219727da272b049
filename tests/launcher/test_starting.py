"""An unpacked Python that this computer does not start: another folder, another Python, or one sentence."""

import os
import shutil
import sys
from pathlib import Path

import pytest

from tests.launcher.application import Application
from tests.launcher.conftest import MakeFake
from tests.launcher.embedded import FILES, VERSION, age, is_whole, leftovers, seal, started_from
from tests.launcher.mounts import mounted
from tests.launcher.pythons import THIS_PYTHON, in_shell

pytestmark = pytest.mark.moderate

DAY = 86_400


def no_execution(folder: Path) -> str:
    """Return the command that lets no program run from a folder."""
    return f"mount --bind '{folder}' '{folder}' && mount -o remount,noexec,bind '{folder}'"


@pytest.fixture
def by_hand(embedded: Application) -> Application:
    """An application that unpacks its Python into the user's cache or the folder for temporary files."""
    (embedded.slot / "init_data.xml").unlink()
    return embedded


def test_a_python_that_may_not_run_in_one_folder_is_unpacked_into_the_next(by_hand: Application) -> None:
    before = mounted(no_execution(by_hand.home))
    done = by_hand.run(before=before)
    temporary = by_hand.temporary / f"pymw-{os.getuid()}"
    assert started_from(by_hand, by_hand.runtime(temporary)), done.stderr
    cache = by_hand.home / ".cache" / "pymw"
    assert not by_hand.runtime(cache).exists() and leftovers(cache) == []
    assert by_hand.run(before=before).stderr == ""


def test_a_python_that_may_run_in_no_folder_is_replaced_by_an_installed_one(
    by_hand: Application, fake: MakeFake
) -> None:
    by_hand.path = [fake("python3", THIS_PYTHON).parent]
    before = mounted(no_execution(by_hand.home), no_execution(by_hand.temporary))
    done = by_hand.run(before=before)
    assert by_hand.started() is not None, done.stderr
    (line,) = done.stderr.splitlines()
    assert f"failed to start the Python of {by_hand.settings['payload'].name}: {by_hand.home}" in line
    assert line.count("Permission denied") == 2
    only_ours = by_hand.run("--python", VERSION, before=before)
    assert only_ours.returncode == 206
    assert only_ours.stderr.splitlines()[-1].endswith(f"Permission denied; install Python {VERSION}")


# What stands as the Python of a payload, and why it does not start.
UNABLE = {
    "another processor": (b"\x7fELF\2\1\1" + bytes(100), "Exec format error"),
    "no loader": (b"#!/no/such/loader\n", "No such file or directory"),
    "an unknown instruction": (b"#!/bin/sh\nkill -ILL $$\n", "signal 4 (Illegal instruction)"),
    "a crash": (b"#!/bin/sh\nkill -SEGV $$\n", "signal 11 (Segmentation fault)"),
    "a missing symbol": (
        b"#!/bin/sh\necho 'version GLIBC_9 not found' >&2\nexit 127\n",
        ": version GLIBC_9 not found",
    ),
    "a message of its own": (
        b"#!/bin/sh\necho '2026-01-02 03:04:05 (6): pymw launcher: no library' >&2\nexit 126\n",
        ": no library",
    ),
    "a status alone": (b"#!/bin/sh\nexit 126\n", "it ended with status 126"),
}


@pytest.mark.parametrize("what", UNABLE)
def test_a_python_that_does_not_start_is_replaced_by_an_installed_one(
    embedded: Application, fake: MakeFake, what: str
) -> None:
    program, reason = UNABLE[what]
    embedded.add_payload({**FILES, "python": program}, VERSION)
    embedded.configure()
    embedded.path = [fake("python3", THIS_PYTHON).parent]
    done = embedded.run()
    assert embedded.started() is not None, done.stderr
    assert f"{embedded.project}: " in done.stderr and reason in done.stderr
    assert not embedded.runtime().exists() and leftovers(embedded.project) == []
    done = embedded.run("--python", VERSION)
    assert (done.returncode, embedded.started()) == (206, None)
    assert reason in done.stderr.splitlines()[-2]
    assert not (embedded.slot / "boinc_temporary_exit").exists()


def attempts(application: Application) -> int:
    """How often the Python of the payload was tried since the last call."""
    log = application.root / "attempts"
    count = len(log.read_text().splitlines()) if log.exists() else 0
    log.unlink(missing_ok=True)
    return count


def refusals(application: Application) -> list[Path]:
    """What is remembered of Pythons that did not start."""
    return [path for path in application.root.rglob("pymw_runtime_*.refused") if path.is_file()]


def test_what_does_not_start_is_retried_after_a_reboot_a_new_payload_or_a_day(
    embedded: Application,
) -> None:
    program = f"#!/bin/sh\necho x >>'{embedded.root}/attempts'\nexit 127\n".encode()
    embedded.add_payload({**FILES, "python": program}, VERSION)
    embedded.configure()
    for expected in (3, 0):  # in each folder once
        embedded.run("--python", VERSION)
        assert attempts(embedded) == expected
    assert len(refusals(embedded)) == 3
    for path in refusals(embedded):
        text = "another-start\n" + path.read_text().split("\n", 1)[1]
        path.write_text(text)
        seal(path, text.encode())
    embedded.run("--python", VERSION)
    assert attempts(embedded) == 3
    for path in refusals(embedded):
        age(path, DAY + 60)
    embedded.run("--python", VERSION)
    assert attempts(embedded) == 3
    embedded.add_payload(FILES, VERSION)
    embedded.configure()
    done = embedded.run("--python", VERSION)
    assert started_from(embedded, embedded.runtime()), done.stderr


def test_after_a_python_died_before_it_ran_the_worker_the_next_start_takes_another(
    embedded: Application, fake: MakeFake
) -> None:
    changed = embedded.root / "changed"  # such as a library that is preloaded from now on
    program = f"#!/bin/sh\n[ -e '{changed}' ] && exit 127\n{THIS_PYTHON}\n".encode()
    embedded.add_payload({**FILES, "python": program}, VERSION)
    embedded.configure()
    embedded.path = [fake("python3", THIS_PYTHON).parent]
    for _ in range(2):
        assert embedded.run().returncode == 0
    changed.touch()
    assert embedded.run().returncode == 127
    done = embedded.run()
    assert embedded.started() is not None, done.stderr
    assert "it ended with status 127" in done.stderr


def test_explain_tells_which_python_does_not_start(embedded: Application) -> None:
    embedded.add_payload({**FILES, "python": b"#!/bin/sh\nexit 3\n"}, VERSION)
    embedded.configure()
    embedded.run("--python", VERSION)
    done = embedded.run("--python", VERSION, "--explain")
    assert f"{embedded.runtime()}  does not start: it ended with status 3" in done.stdout
    assert (done.returncode, done.stdout.splitlines()[-1]) == (206, "choice: none fits")


def test_execute_bits_that_were_lost_are_restored(embedded: Application) -> None:
    embedded.run()
    (embedded.runtime() / "python").chmod(0o644)  # as a backup does that keeps none
    done = embedded.run()
    assert started_from(embedded, embedded.runtime()), done.stderr
    assert "is damaged; it is unpacked again" in done.stderr
    assert embedded.run().stderr == ""


@pytest.mark.parametrize("mask", ["0000", "0177", "0777"])
def test_any_umask_leaves_a_runtime_that_runs_and_reaches_the_worker(
    embedded: Application, mask: str
) -> None:
    (embedded.slot / "init_data.xml").unlink()
    done = embedded.run(before=in_shell(f"umask {mask}"))
    runtime = embedded.runtime(embedded.home / ".cache" / "pymw")
    assert started_from(embedded, runtime), done.stderr
    for path in (runtime, *runtime.rglob("*")):
        mode = path.stat().st_mode
        assert mode & 0o400 and not mode & 0o002
        assert mode & 0o100 or not path.is_dir()
    assert (embedded.slot / "started.txt").stat().st_mode & 0o777 == 0o666 & ~int(mask, 8)


def test_a_limit_of_file_sizes_is_an_error_that_names_it(embedded: Application, fake: MakeFake) -> None:
    limited = in_shell("ulimit -f 8")
    done = embedded.run("--python", VERSION, before=limited)
    assert done.returncode == 206
    assert "File too large; raise the limit of file sizes (ulimit -f)" in done.stderr.splitlines()[-2]
    assert leftovers(embedded.project) == []
    embedded.path = [fake("python3", THIS_PYTHON).parent]
    assert embedded.run(before=limited).returncode == 0
    assert embedded.started() is not None


def test_a_python_of_the_machine_that_no_longer_starts_is_skipped(
    native: Application, fake: MakeFake
) -> None:
    first = native.root / "bin" / "python3"
    first.parent.mkdir()
    shutil.copy2(Path(sys.executable).resolve(), first)
    native.path = [first.parent, fake("python3", THIS_PYTHON).parent]
    native.run()
    facts = native.started()
    assert facts is not None and facts["executable"] == str(first)
    before = first.stat()
    with first.open("r+b") as program:
        program.write(b"XXXX")
    os.utime(first, ns=(before.st_atime_ns, before.st_mtime_ns))
    done = native.run()
    facts = native.started()
    assert facts is not None, done.stderr
    assert facts["executable"] != str(first)
    assert f"failed to start {first}: Exec format error" in done.stderr


def test_where_the_folder_is_read_only_and_noexec_the_runtime_goes_elsewhere(by_hand: Application) -> None:
    by_hand.run()
    cache = by_hand.home / ".cache" / "pymw"
    options = f"mount --bind '{cache}' '{cache}' && mount -o remount,ro,noexec,bind '{cache}'"
    done = by_hand.run(before=mounted(options))
    temporary = by_hand.temporary / f"pymw-{os.getuid()}"
    assert started_from(by_hand, by_hand.runtime(temporary)), done.stderr
    assert is_whole(by_hand.runtime(cache))


@pytest.mark.parametrize("limit", ["umask 0777", "ulimit -f 8"])
@pytest.mark.slow
def test_no_umask_or_limit_keeps_a_python_of_the_machine_from_starting(
    application: Application, fake: MakeFake, limit: str
) -> None:
    application.path = [fake("python3", THIS_PYTHON).parent]
    application.under_client()
    done = application.run(before=in_shell(limit))
    assert (done.returncode, done.stderr) == (0, "")
    mode = (application.slot / "started.txt").stat().st_mode & 0o777
    assert mode == (0 if limit == "umask 0777" else 0o644)
