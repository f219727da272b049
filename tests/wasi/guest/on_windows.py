"""Runs Python programs in the runtime's programs for Windows, which Wine runs."""

from __future__ import annotations

import os
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from pymw_packager import wasi
from pymw_packager.progress import PlainProgress
from pymw_packager.wasi import facts

from tests.reach import roots
from tests.support.wine import Wine
from tests.wasi.host.task import Program, Task


@contextmanager
def windows(platform: str, packages: tuple[str, ...] = ()) -> Iterator[Program]:
    """The program for a Windows platform, in a Wine with the same word size. packages: compiled into it."""
    chroot = roots.wine("bookworm", roots.WINDOWS[platform])
    program = Path(wasi.program(platform, PlainProgress(), packages))
    with chroot.folder() as folder:
        wine = Wine.create(chroot, folder / "windows")
        shutil.copy(program, wine.c)
        requests = wine.c / "requests"
        os.mkfifo(requests)
        script = 'exec "$@" 0<>requests'  # the end of its input would end the task
        command = [*chroot.prefix(wine.c, wine.environment()), "sh", "-c", script, "sh", "wine"]
        yield Program([*command, f"C:\\{program.name}"], wine.path, requests)


@contextmanager
def home(windows: Program, programs: Path, packages: tuple[str, ...] = ()) -> Iterator[Path]:
    """A folder that both systems see, with these programs."""
    assert windows.requests is not None
    folder = windows.requests.parents[2] / "home"
    shutil.copytree(programs, folder / "programs")
    shutil.copy(Path(wasi.program(packages=packages)).with_name(facts.LIBRARY), folder)
    (folder / "work").mkdir()
    yield folder
    shutil.rmtree(folder)


def start(program: Program, home: Path, *arguments: str) -> Task:
    """Start or continue Python in the folder `work` of a home."""
    library = home / facts.LIBRARY
    options = ["--env", "PYTHONHASHSEED=0", "--seed", "job", "--library", program.seen(library)]
    for name, folder in (("task", home / "work"), ("programs", home / "programs")):
        options += ["--folder", f"/{name}={program.seen(folder)}"]
    options += ["--snapshot", program.seen(home / "snapshot")]
    return Task(program.command, arguments, options, program.requests)
