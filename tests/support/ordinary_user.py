"""Runs commands as a user without root, on this system as it would be without BOINC.

Each command has a private mount namespace, in which BOINC's files and dpkg's records of them are gone.
"""

import os
import random
import shlex
import shutil
import stat
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

from tests.support.require import require

ROOT = Path(__file__).parents[2]
PACKAGES = ("boinc-client", "libboinc7")
STATUS = Path("/var/lib/dpkg/status")


@dataclass(frozen=True)
class User:
    """A user with an empty home folder, and with this environment's commands on PATH."""

    number: int
    home: Path
    preparation: str

    def start(self, command: str, **options) -> subprocess.Popen[str]:
        """Start a shell's command in the home folder; the options are Popen's."""
        kept = {
            name: value for name, value in os.environ.items() if name.startswith(("PIP_", "SSL_", "CONDA_"))
        }
        variables = {**kept, "HOME": str(self.home), "PATH": f"{Path(sys.executable).parent}:/usr/bin:/bin"}
        become = f"setpriv --reuid={self.number} --regid={self.number} --clear-groups --pdeathsig KILL"
        script = f"set -e\n{self.preparation}\nexec {become} {command}"
        return subprocess.Popen(
            ["unshare", "--mount", "bash", "-c", script], cwd=self.home, env=variables, text=True, **options
        )

    def processes(self) -> list[int]:
        """Return the ids of the user's processes, except those that have ended."""
        running = []
        for folder in Path("/proc").glob("[0-9]*"):
            with suppress(OSError):
                if folder.stat().st_uid == self.number and (folder / "cmdline").read_bytes():
                    running.append(int(folder.name))
        return running

    def hurry(self) -> None:
        """Give the user's processes the usual priority: BOINC's lowest would stall beside other tests."""
        with suppress(ProcessLookupError):
            os.setpriority(os.PRIO_USER, self.number, 0)


@contextmanager
def ordinary_user() -> Iterator[User]:
    require(os.geteuid() == 0 and STATUS.exists(), "root on Debian or Ubuntu")
    number = random.SystemRandom().randrange(1_000_000, 2_000_000)  # no account has it
    with tempfile.TemporaryDirectory(prefix="pymw-user-", dir="/tmp") as name:
        folder = Path(name)
        folder.chmod(0o755)
        (folder / "home").mkdir()
        os.chown(folder / "home", number, number)
        yield User(number, folder / "home", "\n".join([*_without_boinc(folder), *_with_python()]))


def _without_boinc(folder: Path) -> Iterator[str]:
    records = STATUS.read_text(encoding="utf-8").split("\n\n")
    others = [
        record for record in records if record.partition("\n")[0].removeprefix("Package: ") not in PACKAGES
    ]
    (folder / "status").write_text("\n\n".join(others), encoding="utf-8")
    yield f"mount --bind {folder}/status {STATUS}"
    programs = filter(None, map(shutil.which, ("boinc", "boinccmd")))
    for file in {Path(path).resolve() for path in [*programs, *Path("/usr/lib").glob("*/libboinc*.so*")]}:
        yield f"mount --bind /dev/null {file}"


def _with_python() -> Iterator[str]:
    """Let the user reach this Python and PyMW, although they may be in root's home folder."""
    # The environment knows its Python by a path that may lead through a link.
    folders = {Path(path) for path in (sys.base_prefix, sys.prefix, ROOT)}
    needed = sorted(folders | {folder.resolve() for folder in folders})
    closed = set()
    for descriptor, path in enumerate(needed, 20):
        yield f"exec {descriptor}< {shlex.quote(str(path))}"
        closed |= {parent for parent in path.parents if not parent.stat().st_mode & stat.S_IXOTH}
    for parent in sorted(closed, reverse=True):
        yield f"mount -t tmpfs -o mode=755 none {shlex.quote(str(parent))}"
    for descriptor, path in enumerate(needed, 20):
        if closed.intersection(path.parents):
            yield f"mkdir -p {shlex.quote(str(path))}"
            yield f"mount --no-canonicalize --bind /proc/self/fd/{descriptor} {shlex.quote(str(path))}"
        yield f"exec {descriptor}<&-"
