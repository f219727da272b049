"""A scientist's Windows: a CPython with the wheel, which its own pip has installed."""

from __future__ import annotations

import email
import shutil
import zipfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

import pymw_platforms
from pymw_packager import interpreters
from pymw_packager.interpreters import stable_abi

from tests.support.chroot import Chroot
from tests.support.wine import Wine

MACHINE = 0x14C  # 32-bit, as Microsoft numbers them
# From where cryptography takes random numbers. Wine 8 lacks it, and has an older name of the same function.
RANDOM, PRNG = "bcryptprimitives.dll", "advapi32.SystemFunction036"


class Scientist:
    """A scientist's Windows computer.

    Attributes:
        wine: Its Windows.
        folder: Where programs run; the ANSI code page lacks the letters of its name.
    """

    def __init__(self, wine: Wine) -> None:
        self.wine = wine
        self.folder = wine.c / "Данные"
        self.folder.mkdir()

    def run(self, program: str, *arguments: str, timeout: float = 200) -> str:
        """Run `python` or a command that pip has installed, which must succeed; return its output."""
        path = "C:\\python\\python.exe" if program == "python" else f"C:\\python\\Scripts\\{program}.exe"
        done = self.wine.run([path, *arguments], self.folder, timeout=timeout)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout


@contextmanager
def scientist(chroot: Chroot, wheel: Path, packages: Sequence[str] = ()) -> Iterator[Scientist]:
    """Provide a computer for a `with` block, with the wheel and these further packages installed."""
    with chroot.folder() as folder:
        wine = Wine.create(chroot, folder / "windows")
        python = wine.c / "python"
        windows = pymw_platforms.load("windows_intelx86")
        needed = [*requirements(wheel), "pip", *packages]
        interpreters.build(windows, "auto", None, needed, python, lambda text: None)
        (python / RANDOM).write_bytes(stable_abi.leading({"ProcessPrng": PRNG}, MACHINE, RANDOM))
        # Since Python 3.12. It calls VariantToString, at which Wine 8 aborts; `platform` works without it.
        (python / "DLLs/_wmi.pyd").unlink(missing_ok=True)
        shutil.copy(wheel, wine.c)
        computer = Scientist(wine)
        # Without an index: all that the wheel needs on Windows must be there.
        install = ["-m", "pip", "install", "--no-index", "--no-compile", "--quiet"]
        computer.run("python", *install, f"C:\\{wheel.name}")
        yield computer


def requirements(wheel: Path) -> list[str]:
    """Return what the wheel needs, for pip."""
    with zipfile.ZipFile(wheel) as archive:
        (name,) = (name for name in archive.namelist() if name.endswith(".dist-info/METADATA"))
        needed = email.message_from_bytes(archive.read(name)).get_all("Requires-Dist") or []
    return [text for text in needed if "extra ==" not in text]
