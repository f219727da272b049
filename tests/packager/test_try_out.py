"""`pymw-package --try` runs all that this computer can run. test_next_steps.py has Wine."""

import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest
from pymw.tasks import task_keys
from pymw_packager import app_version, cli, client_programs, native_programs, payload, worker_archive
from pymw_packager.debian import choice
from pymw_packager.try_out import contents
from pymw_platforms import BROWSER

from tests.packager.interpreters import small_wheels
from tests.support.require import require
from tests.support.soak import more, only_soaking
from tests.support.wine import as_installed

pytestmark = pytest.mark.slow

LINUX, LINUX_32, ARM = "x86_64-pc-linux-gnu", "i686-pc-linux-gnu", "aarch64-unknown-linux-gnu"
ARM_32 = "arm-unknown-linux-gnueabihf"
RAN = r"3\.\d+\.\d+ (\(/.*\) )?ran a task in \d+\.\d s"
KERNEL = tuple(map(int, re.findall(r"\d+", os.uname().release)[:2]))


@pytest.fixture(autouse=True)
def programs(tmp_path, monkeypatch):
    """Enters a new folder, and returns a function that leaves only some programs on PATH."""
    path = os.environ["PATH"]
    (tmp_path / "bin").mkdir()
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path / "config"))

    def only(*names):
        monkeypatch.setenv("PATH", str(tmp_path / "bin"))
        for name in names:
            require(shutil.which(name, path=path), name)
            (tmp_path / "bin" / name).symlink_to(shutil.which(name, path=path))

    return only


@pytest.fixture
def package(capsys):
    def run(line, status=0):
        actual = cli.main(line.split())
        printed = capsys.readouterr()
        assert actual == status, printed
        return printed

    return run


def bare(*platforms):
    return "--interpreter none " + " ".join(f"--platform {name}" for name in platforms)


@pytest.mark.usual
def test_the_client_of_this_machine_runs_a_task(boinc_client, package, tmp_path, monkeypatch):
    package(bare(LINUX))
    # Before the real client starts, this one does what client 8.2 does.
    client = f'[ "$1" = --version ] || {{ docker run; podman run; }}; exec {shutil.which("boinc")} "$@"'
    container = f"touch {tmp_path}/container"
    for name, script in {"boinc": client, "docker": container, "podman": container}.items():
        Path("bin", name).write_text(f"#!/bin/sh\n{script}\n")
        Path("bin", name).chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path / "bin"), prepend=os.pathsep)
    (facts,) = json.loads(package("--try apps --json").out)
    assert (facts["succeeded"], facts["exit_status"], facts["embedded"]) == (True, 0, False)
    assert facts["client"].startswith("BOINC client") and facts["elapsed_seconds"] > 0
    assert not Path("container").exists()


def test_the_client_is_found_in_program_files(boinc_client, package, programs, tmp_path, monkeypatch):
    package(bare(LINUX))
    installed = tmp_path / "Program Files" / "BOINC"
    installed.mkdir(parents=True)
    for name in ("boinc", "boinccmd"):
        (installed / name).symlink_to(shutil.which(name))
    programs("python3")
    monkeypatch.setenv("ProgramFiles", str(installed.parent))
    monkeypatch.setattr(client_programs, "sys", SimpleNamespace(platform="win32"))
    (facts,) = json.loads(package("--try apps --json").out)
    assert facts["succeeded"] and facts["client"].startswith("BOINC client")
    assert "writing" in facts["sandbox_stops"]


@pytest.mark.parametrize("prefer", ["system", *more("embedded")])
def test_both_pythons_run_without_boinc(prefer, package, packages, programs, tmp_path, monkeypatch):
    folder = packages.get(LINUX_32, prefer=prefer)
    programs()
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    title, embedded, system = package(f"--try {folder}").out.splitlines()
    assert title == f"{folder}: works on this computer, without BOINC"
    assert re.fullmatch(f"  embedded Python: {RAN}", embedded)
    assert re.fullmatch(f"  system's Python: {RAN}", system)
    assert not (tmp_path / "cache").exists()


@pytest.mark.only_if(KERNEL >= (6, 7), reason="earlier kernels let only root register an emulator")
@pytest.mark.parametrize(
    ("interpreter", "pythons"), [("none", {"system"}), *more(("auto", {"system", "embedded"}))]
)
def test_qemu_runs_another_processors_programs(interpreter, pythons, package, packages, programs):
    folder = packages.get(ARM, interpreter)
    programs("qemu-aarch64", "unshare", "sh", "mount")
    (facts,) = json.loads(package(f"--try {folder} --json").out)
    assert facts["emulator"] and set(facts["tasks"]) == pythons


@pytest.fixture
def broken(tmp_path, monkeypatch):
    """The wheel of a package that cannot be imported. Builds compress quickly."""
    monkeypatch.setattr(payload, "LEVEL", 1)
    return small_wheels.make(tmp_path, "broken", files={"broken/__init__.py": "import absent"})


@pytest.mark.only_if(KERNEL >= (6, 7), reason="earlier kernels let only root register an emulator")
@only_soaking("builds and emulates another platform")
def test_debian_13_s_qemu_runs_32_bit_arm_and_imports_its_packages(broken, package, programs):
    package(f"--platform {ARM_32} --package {broken}")
    (emulators,) = choice.for_client("amd64", print).fetch(["qemu-user"])
    extract = f"dpkg-deb --fsys-tarfile {emulators} | tar x --occurrence --strip=2 ./usr/bin/qemu-arm"
    subprocess.run(extract, shell=True, check=True, timeout=300)
    programs("unshare", "sh", "mount")
    printed = package("--try apps", status=1)
    assert "broken cannot be imported (ModuleNotFoundError: No module named 'absent')" in printed.err
    assert re.search(f"system's Python: {RAN}", printed.out)


@only_soaking("builds numpy in, and sets up another Windows")
def test_wine_s_gaps_and_a_package_that_only_came_along_are_named(
    broken, package, chroot, chroot_folder, monkeypatch
):
    wanted = small_wheels.make(broken.parent, "wanted", needs=["broken"])
    package(f"--platform windows_intelx86 --package {wanted} {broken} numpy")
    for name, value in as_installed(chroot, chroot_folder).items():
        monkeypatch.setenv(name, value)
    monkeypatch.setattr("tempfile.tempdir", None)
    printed = package("--try apps").out
    assert "works in Wine, without broken, numpy" in printed
    assert "this Wine lacks ucrtbase.dll.crealf" in printed and "No module named 'absent'" in printed


def test_the_wasi_runtime_must_import_its_numpy(package, packages, programs, tmp_path, monkeypatch):
    """A runtime with numpy takes minutes to compile, except for browsers. So a plain one gets their list."""
    for_browsers = packages.get(BROWSER, "none", runtime="wasi", runtime_packages=("numpy",))
    folder = packages.get(LINUX, "none", runtime="wasi")
    programs()
    package(f"--try {folder}")
    (archive,) = for_browsers.glob("*.tar.gz")
    monkeypatch.setattr(contents, "unpack", lambda _, tree, real=contents.unpack: real(archive, tree))
    assert "numpy cannot be imported" in package(f"--try {folder}", status=1).err


def test_the_others_are_checked_and_say_what_they_need(package, programs):
    for platform in ("windows_intelx86", "i686-apple-darwin"):
        package(bare(platform))
    programs()
    printed = package("--try apps", status=2)
    assert "wine32" in printed.out and "It needs a computer with macOS" in printed.out
    assert "no task has run" in printed.err
    package(bare(LINUX_32))
    assert package("--try apps/pymw/1.00").out.count("not run, but its files are good") == 2
    (worker,) = Path().glob("apps/pymw/1.00/*darwin/*.zip")
    worker.write_bytes(b"damaged")
    assert f"{worker.name} is damaged" in package("--try apps", status=1).err


@pytest.mark.parametrize(
    ("script", "status", "verdict"),
    [("exit 127", 0, "works on this computer"), ('test "$1" = --version', 1, "failed in the BOINC client")],
)
def test_a_broken_client_does_not_end_the_trial(script, status, verdict, package, programs):
    for platform in (LINUX_32, LINUX):
        package(bare(platform))
    programs()
    for name in ("boinc", "boinccmd"):
        Path("bin", name).write_text(f"#!/bin/sh\n{script}\n")
        Path("bin", name).chmod(0o755)
    assert package("--try apps", status).out.count(verdict) == 2


def test_a_task_that_fails_ends_with_1_and_the_reason(package, programs, monkeypatch):
    def sources(name, real=worker_archive.sources):
        return {**real(name), f"{name}/__main__.py": b"raise SystemExit('a planted fault')"}

    monkeypatch.setattr(worker_archive, "sources", sources)
    package(bare(LINUX))
    programs()
    printed = package("--try apps", status=1)
    assert "a planted fault" in printed.out and "the task failed" in printed.err


def test_the_systems_python_does_not_hide_a_broken_embedded_one(package, programs, monkeypatch):
    def broken(recipe, folder, progress):
        folder.mkdir()
        (folder / "python").write_bytes(
            native_programs.interpreter_host(LINUX).read_bytes()
        )  # it lacks all else
        (folder / "python").chmod(0o755)
        return app_version.Runtime(folder, "python", "{}.{}.0".format(*sys.version_info))

    monkeypatch.setattr(app_version, "_runtime", broken)
    package(f"--platform {LINUX}")
    programs()
    printed = package("--try apps", status=1).out
    assert "embedded Python: failed" in printed and re.search(f"system's Python: {RAN}", printed)


def test_a_signed_build_needs_its_private_key(package, programs, monkeypatch):
    key = task_keys.create(Path("mine.pem"), "secret")
    task_keys.create()
    programs()
    assert "--try apps --key mine.pem\n" in package(f"{bare(LINUX)} --key mine.pub").out
    assert f"It needs the private key {key.id}" in package("--try apps", status=2).out
    assert "set PYMW_PASSPHRASE" in package("--try apps --key mine.pem", status=2).err
    monkeypatch.setenv("PYMW_PASSPHRASE", "secret")
    package("--try apps --key mine.pub")
    for name in ("mine.pem", "mine.pub"):
        shutil.move(name, task_keys.folder())
    package("--try apps")
