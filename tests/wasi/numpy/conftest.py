"""Programs of numpy in the runtime, on this computer and on others that are emulated here."""

from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from pymw_packager import wasi
from pymw_packager.progress import PlainProgress
from pymw_packager.wasi import facts

from tests.reach import roots
from tests.wasi.host.task import Task

PROGRAMS = Path(__file__).with_name("programs")
# BOINC's platforms whose programs run on this machine's processor, or on one that QEMU emulates.
EMULATED = {
    "x86_64-pc-linux-gnu": None,
    "i686-pc-linux-gnu": None,
    "aarch64-unknown-linux-gnu": "arm64",
    "arm-unknown-linux-gnueabihf": "armhf",
}

Start = Callable[..., Task]


def command(platform: str) -> tuple[list[str], Path]:
    """Return what starts the runtime of a platform here, and its library."""
    program = wasi.program(platform, PlainProgress(), ("numpy",))
    architecture = EMULATED[platform]
    emulator = [] if architecture is None else [str(roots.emulator(architecture))]
    return [*emulator, str(program)], program.with_name(facts.LIBRARY)


@pytest.fixture
def start(tmp_path: Path) -> Iterator[Start]:
    """Starts one of the programs of this folder in the folder `work` of the test."""
    (tmp_path / "work").mkdir()

    def start_one(
        name: str, *arguments: str, platform: str = "x86_64-pc-linux-gnu", snapshot: str = "snapshot"
    ) -> Task:
        runtime, library = command(platform)
        options = ["--library", str(library), "--folder", f"/work={tmp_path / 'work'}", "--seed", "job"]
        options += ["--read", f"program={PROGRAMS / name}", "--snapshot", str(tmp_path / snapshot)]
        options += ["--env", "PYTHONHASHSEED=0"]
        return Task(runtime, ["/in/program", *arguments], options)

    yield start_one
