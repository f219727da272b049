"""Finds the platforms whose runtime programs can run here."""

from collections.abc import Callable
from functools import cache

from pymw_packager import wasi

from tests.reach import roots
from tests.wasi.host.task import Task

# BOINC's other platforms whose programs run here, and the processor that QEMU emulates for that.
EMULATED = {
    "i686-pc-linux-gnu": None,
    "aarch64-unknown-linux-gnu": "arm64",
    "arm-unknown-linux-gnueabihf": "armhf",
}
HERE = ""

Start = Callable[..., Task]


@cache
def emulated(platform: str) -> list[str]:
    """Return what starts the runtime's program for another platform."""
    architecture = EMULATED[platform]
    emulator = [] if architecture is None else [str(roots.emulator(architecture))]
    return [*emulator, str(wasi.program(platform))]
