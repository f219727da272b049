"""An application and Pythons on a Windows of the test bench."""

import os
import shutil
import subprocess
import sys
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from pymw_packager import native_programs

from tests.launcher.application import Application
from tests.support.wine import Wine

PLATFORM = "windows_intelx86"
# Launchers in one slot wait for each other.
_ANOTHER_SLOT = """
def another_slot():
    import shutil, tempfile
    slot = tempfile.mkdtemp(dir=os.path.abspath(".."))
    shutil.copyfile("init_data.xml", os.path.join(slot, "init_data.xml"))
    return slot
"""


@dataclass(kw_only=True)
class WindowsApplication(Application):
    """An application whose launcher runs under Wine.

    Attributes:
        wine: the Windows; the application's root is on one of its drives.
    """

    wine: Wine

    def program(self) -> str:
        """Return the launcher's path as Windows sees it."""
        return self.wine.path(self.project / self.launcher)

    def variables(self, more: Mapping[str, str] | None = None) -> dict[str, str]:
        """Return the variables of a start; PATH is that of Windows."""
        return {"WINEPATH": ";".join(map(str, self.path)), **(more or {})}

    def run(
        self, *arguments: str, environment: Mapping[str, str] | None = None, before: Sequence[str] = ()
    ) -> "subprocess.CompletedProcess[str]":
        """Start it and wait for its end; `before` is put before the command."""
        (self.slot / "started.txt").unlink(missing_ok=True)
        argv = [*before, self.program(), *arguments]
        return self.wine.run(argv, self.slot, self.variables(environment), timeout=120)

    def drive(self, python: Path, code: str, *arguments: str, timeout: float = 120) -> dict[str, Any]:
        """Run code in a Windows Python, in the slot, and return what it puts into `result`.

        The code finds the launcher's command in `command`; `another_slot()` makes a folder for a second one.
        """
        script = self.root / "drive.py"
        begin = "import ctypes, os, subprocess, sys, time\ncommand, result = sys.argv[1:], {}\n"
        # Wine 8 aborts at CopyFile2, which shutil calls since Python 3.12 if it is there.
        begin += "import _winapi\nvars(_winapi).pop('CopyFile2', None)\n"
        end = "\nopen('driven.txt', 'w', encoding='utf-8').write(ascii(result))\n"
        script.write_text(begin + _ANOTHER_SLOT + code + end, encoding="utf-8")
        argv = [self.wine.path(python / "python.exe"), self.wine.path(script), self.program(), *arguments]
        done = self.wine.run(argv, self.slot, self.variables(), timeout=timeout)
        assert done.returncode == 0, done.stderr
        found = eval((self.slot / "driven.txt").read_text(encoding="utf-8"), {"__builtins__": {}})
        assert isinstance(found, dict)
        return found


def application_in(wine: Wine, root: Path, folder: str = "project") -> WindowsApplication:
    """An application in a folder of a Windows."""
    made = WindowsApplication(root, f"pymw_1.00_{PLATFORM}.exe", folder=folder, wine=wine)
    made.install(native_programs.launcher(PLATFORM))
    made.settings = {"modules": ("zlib", "ctypes")}
    made.configure()
    return made


def embed(windows: WindowsApplication, runtime: Path, more: Mapping[str, bytes] | None = None) -> None:
    """Make the runtime, with more files, the application's payload, under a client."""
    files = {p.relative_to(runtime).as_posix(): p.read_bytes() for p in runtime.rglob("*") if p.is_file()}
    version = "{}.{}".format(*sys.version_info[:2])
    windows.add_payload({**files, **(more or {})}, version, "python.exe")
    windows.configure()
    windows.under_client()


def install_python(runtime: Path, target: Path) -> Path:
    """Put a Python into a folder, with its own program; the rest is shared with the runtime."""
    shutil.copytree(runtime, target, copy_function=os.link)
    program = target / "python.exe"
    program.unlink()
    shutil.copy2(runtime / "python.exe", program)
    return target


def user_cache(windows: WindowsApplication) -> Path:
    """Where a runtime is unpacked if the project folder cannot hold it."""
    said = windows.wine.run(["cmd", "/c", "echo %LOCALAPPDATA%"]).stdout.strip()
    return windows.wine.c.joinpath(*said.split("\\")[1:], "pymw", "Cache")
