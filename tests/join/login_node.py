"""A cluster whose user has installed PyMW in a virtual environment, and runs programs on its shared disk.

The one node is also the login node. Its programs reach the project, which is outside, by its URL.
The node's Python uses the compiled packages of the tests' own, so these tests need the mark `python311`.
"""

import json
import shlex
import shutil
import subprocess
import sys
import sysconfig
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from pymw_packager import task_keys
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project

from tests.embedded.conftest import Lab
from tests.embedded.server import Server, reserved_port
from tests.join.computers import Command, Computer, with_debian
from tests.join.daemons import slurm
from tests.support.once import once
from tests.support.packages import Packages

PYTHON = "3.11"  # of the node's Debian
SITE = f"ada/venv/lib/python{PYTHON}/site-packages"
_SOURCES = ("master", "packager", "platforms", "worker")
# The node's Python is only unpacked, so it has no compiled modules yet.
_PROFILE = """
export PATH=/ada/venv/bin:$PATH PYTHONPYCACHEPREFIX=/ada/compiled
export LAB={url} PYMW_ACCOUNT_KEY={key}
"""
_LAB = """
import os, pymw

def master(**options):
    return pymw.Master(pymw.BOINCInterface(os.environ["LAB"], key="/ada/task.pem"), **options)
"""


@contextmanager
def signed_lab(folder: Path, packages: Packages | None) -> Iterator[Lab]:
    """Yield a served project with the usual settings. Without `packages`, it builds its own app version."""
    with (
        reserved_port() as port,
        Project.create(folder / "lab", name="Lab", url=f"http://127.0.0.1:{port}/pymw/") as project,
    ):
        if packages is not None:
            # With one task key, all these projects can have the same app version.
            keys = Layout(project.folder).task_key.parent
            first_keys = once(
                packages.folder / "task-key", lambda target: shutil.copytree(keys, target / "keys")
            )
            for name in ("task.pem", "task.pub"):
                shutil.copy(first_keys / name, keys)
            key = task_keys.read_public(keys / "task.pub")
            project.add_version(packages.get("x86_64-pc-linux-gnu", prefer="embedded", trust=(key,)))
        server = Server(project.folder, port, builds=packages is None)
        try:
            server.start()
            yield Lab(project, server, folder)
        finally:
            server.kill()


def shared_script(lab: Lab) -> bytes:
    """Return the script of `join-script --shared-disk`, which must say whom its user trusts."""
    words = [sys.executable, "-m", "pymw.project", "join-script", lab.project.folder, "--shared-disk"]
    done = subprocess.run(words, capture_output=True, timeout=500, check=False)
    assert b"can then act as you" in done.stderr and b"can repeat such a call" in done.stderr, done.stderr
    return done.stdout


@contextmanager
def cluster_of(lab: Lab, script: bytes, **settings: str) -> Iterator[Computer]:
    """Yield the cluster. After `. /ada/profile`, a program there opens the project with lab.master()."""
    with with_debian(lab.folder / "node1", more=["python3"]) as node, slurm(node, **settings):
        node.put("join.sh", script)
        node.put("task.pem", Layout(lab.project.folder).task_key.read_bytes())
        node.put(
            "profile", _PROFILE.format(url=lab.project.settings.url, key=lab.project.owner_key()).encode()
        )
        node.run("mkdir -m 1777 /scratch", as_root=True)
        node.run(". /ada/profile && python3 -m venv --without-pip venv")
        folders = [Path(__file__).parents[2] / name for name in _SOURCES] + [
            Path(sysconfig.get_path("purelib"))
        ]
        for folder in folders:
            target = node.root / "opt" / folder.name
            target.mkdir(parents=True)
            node.run("true", before=shlex.join(["mount", "--bind", "-o", "ro", str(folder), str(target)]))
        (node.root / SITE / "pymw.pth").write_text("".join(f"/opt/{folder.name}\n" for folder in folders))
        (node.root / SITE / "lab.py").write_text(_LAB)
        yield node


def start(node: Computer, line: str) -> Command:
    """Start a command in the user's login shell."""
    return node.start(f". /ada/profile && {line}")


def value_of(program: Command) -> Any:
    """Wait for a program, and return the JSON that it has printed after the word "value"."""
    assert program.wait() == 0, program.said()
    (line,) = [line for line in program.said().splitlines() if line.startswith("value ")]
    return json.loads(line.removeprefix("value "))
