"""A real embedded Python on machines that lack something, or preload a library into every process."""

import json
import subprocess
import sys
from pathlib import Path

import pytest
from pymw_packager import native_programs

from tests.launcher.application import Application
from tests.launcher.embedded import VERSION
from tests.launcher.embedded_job import EmbeddedJob
from tests.launcher.mounts import mounted
from tests.support.chroot import Chroot
from tests.support.soak import more

pytestmark = pytest.mark.slow

ZIG = [sys.executable, "-m", "ziglang", "cc", "-target", "x86_64-linux-gnu", "-nostdlib", "-shared"]
MINOR = "{}.{}".format(*sys.version_info[:2])
PRELOAD = b"/etc/ld.so.preload"


def embed(application: Application, python: Path, **changed: bytes) -> None:
    """Make a real Python, with some files changed, the payload of an application under a client."""
    files = {p.relative_to(python).as_posix(): p.read_bytes() for p in python.rglob("*") if p.is_file()}
    application.settings["prefer"] = "embedded"
    application.add_payload({**files, **changed}, MINOR)
    application.configure()
    application.under_client()


def runs_in_runtime(application: Application) -> bool:
    """Whether the worker was started by the Python that was unpacked into the project folder."""
    facts = application.started()
    return facts is not None and facts["executable"].endswith(f"/{application.runtime().name}/python")


@pytest.fixture(scope="module")
def newer(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A library that needs a newer C library than any program here has."""
    folder = tmp_path_factory.mktemp("newer")
    (folder / "libc.c").write_text("int newer(void) { return 0; }\n")
    (folder / "versions").write_text("GLIBC_9.99 { newer; };\n")
    (folder / "newer.c").write_text("int newer(void); int use(void) { return newer(); }\n")
    libc = ["-Wl,-soname,libc.so.6", "-Wl,--version-script=versions", "-o", "libc.so.6", "libc.c"]
    subprocess.run([*ZIG, *libc], cwd=folder, check=True)
    subprocess.run([*ZIG, "-o", "newer.so", "newer.c", "./libc.so.6"], cwd=folder, check=True)
    (folder / "libc.so.6").unlink()
    assert subprocess.run(["true"], env={"LD_PRELOAD": str(folder / "newer.so")}, check=False).returncode != 0
    return folder / "newer.so"


@pytest.mark.parametrize("name", ["LD_PRELOAD", *more("LD_AUDIT")])
def test_a_library_preloaded_by_a_variable_does_not_reach_it(
    native: Application, linux_python: Path, newer: Path, name: str
) -> None:
    embed(native, linux_python)
    for _ in range(2):
        done = native.run(environment={name: str(newer)})
        assert runs_in_runtime(native), done.stderr
        assert "failed" not in done.stderr


def preloaded(newer: Path) -> list[str]:
    """Return what runs a command where each program is given the library by /etc/ld.so.preload."""
    etc = newer.with_name("etc")
    etc.mkdir(exist_ok=True)
    (etc / "ld.so.preload").write_text(f"{newer}\n")
    return mounted(f"mount --bind '{etc}' /etc")


def test_a_library_preloaded_by_the_machine_does_not_reach_it(
    native: Application, linux_python: Path, newer: Path
) -> None:
    embed(native, linux_python)
    done = native.run(before=preloaded(newer))
    assert runs_in_runtime(native), done.stderr


def test_a_python_that_a_preloaded_library_breaks_is_reported_in_one_sentence(
    native: Application, linux_python: Path, newer: Path
) -> None:
    loader = (linux_python / "lib" / "ld.so").read_bytes()
    assert PRELOAD not in loader
    files = {"lib/ld.so": Path("/lib64/ld-linux-x86-64.so.2").read_bytes()}
    assert PRELOAD in files["lib/ld.so"]
    embed(native, linux_python, **files)
    done = native.run(before=preloaded(newer))
    assert (done.returncode, native.started()) == (206, None)
    last = done.stderr.splitlines()[-2]
    assert "failed to start the Python of " in last
    assert "version `GLIBC_9.99' not found" in last


def test_without_proc_shared_memory_or_an_entry_in_passwd_it_runs(
    empty_chroot: Chroot, native: Application, linux_python: Path
) -> None:
    (empty_chroot.path / "proc").rmdir()
    inside = Application(empty_chroot.path / "tmp" / "app", native.launcher)
    inside.install(native.project / native.launcher)
    embed(inside, linux_python)
    for _ in range(2):
        done = empty_chroot.run(inside.argv(), inside.slot, {"HOME": "/nowhere"})
        assert (done.returncode, runs_in_runtime(inside)) == (0, True), done.stderr


SINES = """
import math, os, ssl, sys, zoneinfo
def task():
    sines = [math.sin(n / 7.0) for n in range(5000)]
    zoneinfo.reset_tzpath([])
    maps = open("/proc/self/maps").read()
    libm = [line.split()[-1] for line in maps.splitlines() if "libm.so" in line][0]
    authorities = ssl.create_default_context().cert_store_stats()["x509_ca"]
    return sines, str(zoneinfo.ZoneInfo("Europe/Berlin")), libm, os.environ.get("SSL_CERT_FILE"), authorities
"""


@pytest.mark.parametrize("agreement", ["", "portable"])
def test_a_portable_task_computes_by_the_embedded_libm_without_fma(
    native: Application, linux_python: Path, agreement: str
) -> None:
    embed(native, linux_python)
    job = EmbeddedJob(native, SINES, agreement=agreement)
    try:
        assert job.run("--python", MINOR) == 0, job.stderr()
        sines, zone, libm, certificates, authorities = job.value()
    finally:
        job.close()
    assert (zone, native.runtime().name in libm) == ("Europe/Berlin", True)
    assert (authorities > 0) == bool(certificates)
    # On a processor without FMA, this one's Debian computes the same: its libm is of the same version.
    plain = "import math; print([math.sin(n / 7.0) for n in range(5000)])"
    tunables = "glibc.cpu.hwcaps=-FMA,-AVX2,-FMA4,-FMA_Usable,-AVX2_Usable"
    environment = {"GLIBC_TUNABLES": tunables} if agreement else {}
    expected = subprocess.check_output([sys.executable, "-c", plain], env=environment)
    assert sines == json.loads(expected)


@pytest.mark.parametrize("how", ["--symlinks", "--copies"])
def test_it_makes_virtual_environments(linux_python: Path, tmp_path: Path, how: str) -> None:
    subprocess.run([linux_python / "python", "-B", "-m", "venv", "--without-pip", how, tmp_path], check=True)
    for command in (tmp_path / "bin" / "python", "python3"):
        argv = [command, "-B", "-c", "import ssl, sys; print(sys.prefix)"]
        prefix = subprocess.check_output(argv, env={"PATH": str(tmp_path / "bin")}, text=True)
        assert prefix == f"{tmp_path}\n"


COMMAND = """
import subprocess, sys
def task():
    libraries = [line for line in open("/proc/self/maps") if "libc.so" in line]
    return subprocess.check_output(["greet"]), all(sys.prefix in line for line in libraries)
"""


def test_with_a_colon_in_its_path_it_finds_its_libraries_and_commands(
    tmp_path: Path, linux_python: Path
) -> None:
    application = Application(tmp_path / "a:b", "launcher")
    application.install(native_programs.launcher("x86_64-pc-linux-gnu"))
    files = {
        p.relative_to(linux_python).as_posix(): p.read_bytes() for p in linux_python.rglob("*") if p.is_file()
    }
    application.add_payload({**files, "bin/greet": b"#!/bin/sh\necho hello\n"}, VERSION)
    job = EmbeddedJob(application, COMMAND)
    try:
        assert job.run() == 0, job.stderr()
        assert job.value() == (b"hello\n", True)
    finally:
        job.close()
