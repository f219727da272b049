"""The launcher trusts no file that a compromised server makes a client write into the project folder.

He chooses name and content of files there, before the first start and between two. He cannot make symbolic
links, choose the times of files, or change a signed program.
"""

import hashlib
import shutil
import sys
from collections.abc import Callable
from pathlib import Path

import pytest
from pymw_packager import native_programs

from tests.launcher.application import Application
from tests.launcher.conftest import MakeFake
from tests.launcher.embedded import FILES, VERSION, is_whole, leftovers
from tests.launcher.pythons import forward

pytestmark = pytest.mark.moderate


def trap(application: Application) -> bytes:
    """A program that leaves a file behind if it is run."""
    return f"#!/bin/sh\ntouch '{application.root}/trapped'\nexec '{sys.executable}' \"$@\"\n".encode()


def has_run(application: Application) -> bool:
    """Whether a trap was run."""
    return (application.root / "trapped").exists()


def test_a_launcher_under_another_name_ignores_the_files_beside_it(
    application: Application, fake: MakeFake
) -> None:
    application.path = [fake("python3", forward()).parent]
    application.under_client()
    genuine = application.launcher
    application.launcher = "evil_1"
    shutil.copy2(application.project / genuine, application.project / "evil_1")
    (application.project / "evil_worker.zip").write_bytes(b"PK")
    text = "format = 1\nworker = evil_worker.zip\npython_min = 2.5\n"
    for name in ("evil_1.conf", f"{genuine}.conf"):
        (application.project / name).write_text(text)
    done = application.run()
    facts = application.started()
    assert facts is not None, done.stderr
    assert facts["path"] == str(application.project / "worker.zip")


def test_another_file_in_the_worker_archive_s_place_is_refused(
    application: Application, fake: MakeFake
) -> None:
    application.path = [fake("python3", forward()).parent]
    archive = application.project / "worker.zip"
    archive.write_bytes(archive.read_bytes().replace(b"started.txt", b"STARTED.TXT"))
    done = application.run()
    assert (done.returncode, application.started()) == (206, None)
    assert not (application.slot / "STARTED.TXT").exists()
    assert f"failed to use the worker archive {archive}: it is another file" in done.stderr


def test_a_launcher_without_a_configuration_says_so(application: Application) -> None:
    application.configure("")
    (application.project / f"{application.launcher}.conf").write_text("format = 1\nworker = worker.zip\n")
    done = application.run()
    assert (done.returncode, application.started()) == (206, None)
    assert "failed to find a configuration in this launcher" in done.stderr


def plant(application: Application, source: Path) -> None:
    """Have the client write a runtime like a genuine one, with another Python and all that belongs to it."""
    for path in source.parent.glob("pymw_runtime_*"):
        target = application.project / path.name
        if path.is_symlink():  # as files the server can have them
            target.write_text(str(path.readlink()))
        elif path.is_dir():
            shutil.copytree(path, target)
        else:
            shutil.copyfile(path, target)
    python = trap(application)
    size = len(FILES["python"])
    (application.runtime() / "python").write_bytes(python[:size].ljust(size))


def test_a_runtime_that_was_there_before_the_first_start_is_not_trusted(embedded: Application) -> None:
    embedded.run()
    elsewhere = embedded.root / "another volunteer"
    shutil.copytree(embedded.project, elsewhere, symlinks=True)
    for path in embedded.project.glob("pymw_runtime_*"):
        shutil.rmtree(path) if path.is_dir() else path.unlink()
    plant(embedded, elsewhere / embedded.runtime().name)
    done = embedded.run()
    assert embedded.started() is not None, done.stderr
    assert f"the runtime {embedded.runtime()} is damaged; it is unpacked again" in done.stderr
    assert is_whole(embedded.runtime()) and not has_run(embedded)


def overwrite(application: Application) -> None:
    """Overwrite the Python with another program of the same size."""
    path = application.runtime() / "python"
    path.write_bytes(trap(application)[: path.stat().st_size].ljust(path.stat().st_size))


def overwrite_all(application: Application) -> None:
    """Overwrite the Python, and forge a matching marker and a file in the place of its seal."""
    overwrite(application)
    marker, path = application.runtime() / ".pymw_complete", application.runtime() / "python"
    lines = marker.read_text(encoding="utf-8").splitlines()
    (index,) = [index for index, line in enumerate(lines) if line.endswith(" python")]
    size, checksum, _, name = lines[index].split(" ")
    lines[index] = f"{size} {checksum} {path.stat().st_ctime_ns} {name}"
    marker.write_text("\n".join(lines) + "\n", encoding="utf-8")
    seal = application.runtime().with_name(application.runtime().name + ".seal")
    seal.unlink()
    seal.write_text(hashlib.sha256(marker.read_bytes()).hexdigest())


def add(name: str) -> Callable[[Application], None]:
    """Add a file to the runtime, and the folders above it."""

    def write(application: Application) -> None:
        path = application.runtime() / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text("raise SystemExit(9)\n")

    return write


@pytest.mark.parametrize(
    "change",
    [
        overwrite,
        overwrite_all,
        add("sitecustomize.py"),
        add("lib/json.py"),
        add("lib/json/__init__.py"),
        add("lib/with a space/__pycache__/json.pyc"),
        add(".pymw_evil.pth"),
    ],
)
@pytest.mark.slow
def test_a_write_into_a_runtime_between_two_starts_counts_as_damage(
    embedded: Application, change: Callable[[Application], None]
) -> None:
    embedded.run()
    change(embedded)
    done = embedded.run()
    assert embedded.started() is not None, done.stderr
    assert "is damaged; it is unpacked again" in done.stderr
    assert is_whole(embedded.runtime()) and not has_run(embedded)
    assert leftovers(embedded.project) == []
    assert embedded.run().stderr == ""


def test_a_planted_cache_of_pythons_is_not_trusted(native: Application) -> None:
    native.under_client()
    native.path = [Path(sys.executable).parent]
    native.run()
    cache = native.project / "pymw_pythons.txt"
    cache.write_text(cache.read_text().replace("python 3", "python 2"))
    done = native.run("--python", "{}.{}".format(*sys.version_info[:2]))
    facts = native.started()
    assert facts is not None, done.stderr
    assert facts["executable"] == str(Path(sys.executable).with_name("python3"))


def test_a_planted_refusal_of_the_runtime_is_not_trusted(embedded: Application) -> None:
    boot = Path("/proc/sys/kernel/random/boot_id").read_text()
    refused = embedded.runtime().with_name(embedded.runtime().name + ".refused")
    refused.write_text(f"{boot}no reason\n")
    done = embedded.run("--python", VERSION)
    assert embedded.started() is not None, done.stderr
    assert is_whole(embedded.runtime())


def test_a_folder_in_the_lock_s_place_sends_the_runtime_elsewhere(embedded: Application) -> None:
    embedded.runtime().with_name(embedded.runtime().name + ".lock").mkdir()
    done = embedded.run()
    assert embedded.started() is not None, done.stderr
    assert is_whole(embedded.runtime(embedded.home / ".cache" / "pymw"))


@pytest.mark.parametrize("mode", [0o770, 0o707])
def test_a_folder_that_others_may_write_in_has_no_runtime(embedded: Application, mode: int) -> None:
    (embedded.slot / "init_data.xml").unlink()
    cache = embedded.home / ".cache" / "pymw"
    cache.mkdir(parents=True)
    cache.chmod(mode)
    done = embedded.run()
    assert embedded.started() is not None, done.stderr
    assert list(cache.iterdir()) == []


def test_a_job_that_asks_to_verify_another_folder_leaves_it_as_it_is(embedded: Application) -> None:
    embedded.run()
    other = shutil.copytree(embedded.runtime(), embedded.root / "mine")
    before = sorted(path.relative_to(other) for path in other.rglob("*"))
    done = embedded.run("--verify", str(other))
    assert done.returncode == 206
    assert f"failed to verify {other}: it is not a runtime of this launcher;" in done.stderr
    assert sorted(path.relative_to(other) for path in other.rglob("*")) == before
    assert embedded.run("--verify", str(embedded.runtime())).returncode == 0
    assert embedded.run().stderr == ""


def test_the_unconfigured_launcher_starts_nothing(native: Application) -> None:
    native.install(native_programs.launcher("x86_64-pc-linux-gnu"))
    done = native.run()
    assert (done.returncode, native.started()) == (206, None)
