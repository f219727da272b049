"""A guest whose user has installed PyMW, for the tests in which a program or a server is on the guest."""

import subprocess
import sys
from pathlib import Path

from tests.machines.machine import SECONDS, Machine

ROOT = Path(__file__).parents[2]
ENVIRONMENT = "/opt/pymw"
PYTHON = f"{ENVIRONMENT}/bin/python"
VERSION = "3.11"  # of Debian 12's Python


def environment_disk(wheel: Path, folder: Path, python: Path) -> Path:
    """Return a disk with a virtual environment that has the wheel. Inside a guest, pip would take minutes.

    `python` has the guest's version, and compiles the modules: each process there would do that again.
    """
    environment = folder / "environment"
    pip = [sys.executable, "-m", "pip", "install", "--quiet", "--disable-pip-version-check", "--no-deps"]
    packages = environment / f"lib/python{VERSION}/site-packages"
    pip += ["--no-compile", "--python-version", VERSION, "--target", packages]
    subprocess.run([*pip, wheel], check=True, timeout=SECONDS)
    subprocess.run([*pip, "--requirement", ROOT / "requirements-demo.lock"], check=True, timeout=SECONDS)
    subprocess.run([python, "-m", "compileall", "-q", packages], check=True, timeout=SECONDS)
    (environment / "pyvenv.cfg").write_text("home = /usr/bin\ninclude-system-site-packages = false\n")
    (environment / "bin").mkdir()
    (environment / "bin/python").symlink_to("/usr/bin/python3")
    disk = folder / "disk"
    subprocess.run(["/sbin/mke2fs", "-q", "-d", environment, disk, "1G"], check=True, timeout=SECONDS)
    return disk


def install(machine: Machine) -> None:
    """Mount that disk, also at later boots."""
    machine.run(
        f"echo /dev/vdb {ENVIRONMENT} ext4 ro >>/etc/fstab && mkdir {ENVIRONMENT} && mount -a && sync"
    )


def save(machine: Machine, path: str, text: str) -> None:
    """Write a private file of the user to the disk."""
    machine.run_as_user(f"umask 077 && cat >{path} && sync {path}", text.encode())
