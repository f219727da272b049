"""The host with a small guest inside, compiled for this machine."""

import itertools
import os
import shutil
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from pymw_packager.progress import Progress
from pymw_packager.wasi import native
from pymw_platforms import load

from tests.support.chroot import Chroot
from tests.support.require import require
from tests.support.wine import Wine
from tests.wasi.host.task import Bench, Program, compiled_guest


@pytest.fixture(scope="session")
def wasi_guest(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The guest, compiled for WebAssembly."""
    return compiled_guest(tmp_path_factory.mktemp("guest"))


def host_in(folder: Path, platform: str, guest: Path) -> Path:
    """Put the host for a platform, with the guest inside, into a folder where it can be started."""
    built = native.build(load(platform), guest, Progress())
    program = Path(shutil.copy(built, folder))
    program.chmod(0o755)
    return program


@pytest.fixture(scope="session")
def program(wasi_guest: Path) -> Program:
    """The host for this machine."""
    require(sys.platform == "linux", "a Linux machine")
    return Program([str(host_in(wasi_guest.parent, "x86_64-pc-linux-gnu", wasi_guest))])


@pytest.fixture
def bench(program: Program, tmp_path: Path) -> Bench:
    """A folder for a guest."""
    return Bench(program, tmp_path)


@pytest.fixture(scope="session")
def on_windows(wasi_guest: Path, chroot: Chroot) -> Iterator[Program]:
    """The host for a Windows, under Wine."""
    with chroot.folder() as folder:
        wine = Wine.create(chroot, folder / "windows")
        program = host_in(wine.c, "windows_intelx86", wasi_guest)
        requests = wine.c / "requests"
        os.mkfifo(requests)
        script = 'exec "$@" 0<>requests'  # the end of its input would end the task
        system = chroot.prefix(wine.c, wine.environment())
        plain = ["wine", f"C:\\{program.name}"]
        yield Program([*system, "sh", "-c", script, "sh", *plain], wine.path, requests, system, plain)


_numbers = itertools.count()


@pytest.fixture(params=["linux", "windows"])
def anywhere(request: pytest.FixtureRequest, wasi_guest: Path, tmp_path: Path) -> Bench:
    """A folder for a guest on each system."""
    if request.param == "linux":
        return Bench(request.getfixturevalue("program"), tmp_path)
    program: Program = request.getfixturevalue("on_windows")
    assert program.requests is not None
    return Bench(program, program.requests.with_name(f"home {next(_numbers)}"))
