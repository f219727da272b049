"""The launcher retries what a busy, full or starved computer refuses, and loses nothing good by it."""

import os
import shutil
import sys
import threading
from pathlib import Path

import pytest

from tests.launcher.application import Application
from tests.launcher.embedded import FILES, VERSION, age, is_whole, leftovers, started_from
from tests.launcher.mounts import mounted, read_only
from tests.launcher.pythons import THIS, THIS_PYTHON, in_shell
from tests.launcher.starts import Start, postponed

pytestmark = pytest.mark.slow


BUNDLE = "PYMW 1 bundle\nimports: {}\n*\n"


@pytest.fixture
def own(native: Application) -> Path:
    """The packages of the only Python that fits, a real program; the application runs under a client."""
    home = native.root / "python"
    packages = home / "lib" / "python{}.{}".format(*THIS) / "site-packages"
    packages.mkdir(parents=True)
    (home / "bin").mkdir()
    shutil.copy2(Path(sys.executable).resolve(), home / "bin" / "python3")
    (home / "pyvenv.cfg").write_text(f"home = {Path(sys.executable).resolve().parent}\n")
    (packages / "only_here.py").touch()
    native.settings["modules"] = ("only_here",)
    native.configure()
    native.path = [home / "bin"]
    native.under_client()
    return packages


@pytest.mark.fault("a Python that hangs")
def test_the_only_python_is_probed_again_after_it_was_slow_once(native: Application, own: Path) -> None:
    slow = native.root / "slow"
    slow.touch()
    (own / "slow.pth").write_text("import slow_once\n")
    (own / "slow_once.py").write_text(
        f"import os, time\nif os.path.exists({str(slow)!r}):\n"
        f"    os.remove({str(slow)!r})\n    time.sleep(600)\n"
    )
    done = native.run()
    assert native.started() is not None, done.stderr
    assert "did not answer in 5 s" in done.stderr


def test_a_module_is_found_once_it_has_been_installed(native: Application, own: Path) -> None:
    (own / "only_here.py").rename(own / "later.py")
    assert native.run().returncode == 206
    (own / "later.py").rename(own / "only_here.py")
    done = native.run()
    assert native.started() is not None, done.stderr


def test_a_python_that_cannot_be_started_for_lack_of_processes_is_probed_again(
    native: Application, own: Path
) -> None:
    refuse = ["strace", "-qq", "-e", "trace=fork,vfork,clone,clone3"]
    refuse += ["-e", "inject=fork,vfork,clone,clone3:error=EAGAIN", "-o", str(native.root / "trace")]
    done = native.run(before=refuse)
    assert (done.returncode, native.started()) == (0, None), done.stderr
    assert "Resource temporarily unavailable" in postponed(native)
    done = native.run()
    assert native.started() is not None, done.stderr


@pytest.mark.fault("the disk is full while the runtime is unpacked")
def test_a_full_disk_blames_no_payload_and_causes_no_fallback(embedded: Application) -> None:
    (embedded.slot / "pymw_bundle").write_text(BUNDLE.format("no_such_module"))
    embedded.path = [Path(sys.executable).parent]
    full = [f"mount -t tmpfs -o size=300k none '{path}'" for path in (embedded.home, embedded.temporary)]
    done = embedded.run(before=mounted(read_only(embedded.project), *full))
    assert (done.returncode, embedded.started()) == (0, None), done.stderr
    assert "less than 2 MB free" in postponed(embedded)
    done = embedded.run()
    assert started_from(embedded, embedded.runtime()), done.stderr


def slot_without_room(application: Application, pages: int) -> list[str]:
    """Return the commands that leave this many pages of memory free for new files in the slot."""
    slot = application.slot
    return [
        f"mount -t tmpfs -o size=64k none '{slot}' && cd '{slot}'",
        "echo '<app_init_data>' >init_data.xml",
        f"dd if=/dev/zero of=filler bs=4096 count={15 - pages} status=none",
    ]


@pytest.mark.fault("the disk is full while the runtime is unpacked")
@pytest.mark.parametrize("pages", [1, 0])
def test_a_full_disk_has_room_for_the_temporary_exit_file(embedded: Application, pages: int) -> None:
    full = [f"mount -t tmpfs -o size=300k none '{path}'" for path in (embedded.home, embedded.temporary)]
    commands = [read_only(embedded.project), *full, *slot_without_room(embedded, pages)]
    if pages == 0:  # nothing could be reserved: it is tried until there is some room
        commands.append("(sleep 1; rm filler) &")
    look = ["sh", "-c", '"$@"; echo "status $?"; cat boinc_temporary_exit; ls', "sh"]
    done = embedded.run("--python", VERSION, before=[*mounted(*commands), *look])
    status, seconds, reason, *names = done.stdout.splitlines()
    assert (status, int(seconds) > 0) == ("status 0", True), done.stderr
    assert "less than 2 MB free" in reason
    expected = {"boinc_temporary_exit", "init_data.xml", "pymw_postponed_0"}
    assert set(names) - {"filler", "trickle_up.xml"} == expected


def touch(folder: Path) -> None:
    """Change what `chown -R` or a backup changes: the time at which anything was changed."""
    for path in folder.rglob("*"):
        path.chmod(path.stat().st_mode)


@pytest.mark.fault("the runtime is deleted while in use")
def test_running_tasks_have_all_files_while_their_runtime_is_unpacked_again(
    embedded: Application, waiting: Start
) -> None:
    process = waiting()
    touch(embedded.runtime())
    before = embedded.runtime().stat().st_ino
    module, ended, missed = embedded.runtime() / "lib" / "059", threading.Event(), []

    def look() -> None:
        while not ended.is_set():
            if not os.path.exists(module):  # noqa: PTH110 - looks more often
                missed.append(module)

    looking = threading.Thread(target=look)
    looking.start()
    try:
        done = embedded.run()
    finally:
        ended.set()
        looking.join()
    assert "is damaged; it is unpacked again" in done.stderr
    assert embedded.runtime().stat().st_ino != before
    assert missed == []
    assert started_from(embedded, embedded.runtime()) and leftovers(embedded.project) == []
    assert process.poll() is None


def test_a_runtime_that_cannot_be_unpacked_again_leaves_the_old_one(embedded: Application) -> None:
    embedded.run()
    touch(embedded.runtime())
    payload = embedded.project / embedded.settings["payload"].name
    payload.rename(embedded.root / "payload")
    assert embedded.run("--python", VERSION).returncode == 206
    assert is_whole(embedded.runtime())


@pytest.mark.fault("the runtime is deleted or damaged between two starts")
@pytest.mark.parametrize("most", range(4, 8))
def test_too_few_open_files_are_not_taken_for_damage(embedded: Application, most: int) -> None:
    embedded.run()
    age(embedded.runtime() / ".pymw_read", 7200)  # it is read through
    before = embedded.runtime().stat().st_ino
    limit = f"ulimit -n {most}"
    done = embedded.run("--python", VERSION, before=in_shell(limit))
    assert "damaged" not in done.stderr
    assert done.returncode == 0 or embedded.started() is None
    assert embedded.runtime().stat().st_ino == before
    (embedded.slot / "boinc_temporary_exit").unlink(missing_ok=True)
    done = embedded.run("--python", VERSION)
    assert started_from(embedded, embedded.runtime()), done.stderr


def test_an_embedded_python_has_no_packages_from_the_volunteer(embedded: Application) -> None:
    real = Path(sys.executable).resolve()  # one in a virtual environment has none of them anyway
    embedded.add_payload({**FILES, "python": f"#!/bin/sh\nexec '{real}' \"$@\"\n".encode()}, VERSION)
    embedded.configure()
    packages = embedded.home / ".local" / "lib" / "python{}.{}".format(*THIS) / "site-packages"
    packages.mkdir(parents=True)
    (packages / "volunteer.pth").write_text(f"import os; open({str(embedded.root / 'ran')!r}, 'w')\n")
    for arguments in ((), ("--python", VERSION)):
        assert embedded.run(*arguments).returncode == 0
        assert embedded.started() is not None
        assert not (embedded.root / "ran").exists()


def test_a_python_that_lacks_memory_once_is_not_refused_for_a_day(embedded: Application) -> None:
    short = embedded.root / "short"
    short.touch()
    says = "error while loading shared libraries: libm.so.6: cannot map it: Cannot allocate memory"
    program = f"#!/bin/sh\n[ -e '{short}' ] && echo '{says}' >&2 && exit 127\n{THIS_PYTHON}\n".encode()
    embedded.add_payload({**FILES, "python": program}, VERSION)
    embedded.configure()
    done = embedded.run("--python", VERSION)
    assert (done.returncode, embedded.started()) == (0, None), done.stderr
    assert "Cannot allocate memory" in postponed(embedded)
    short.unlink()
    done = embedded.run("--python", VERSION)
    assert embedded.started() is not None, done.stderr
