"""Compares the time of a task that does nothing, from the launcher's start to its end, with alternatives.

    python -m benchmarks.starts [--rounds N]

A first task has an empty cache, so the launcher searches for Pythons, or unpacks the embedded one. The same
worker also runs as a single file of PyInstaller's, which unpacks itself at each start. All of these take
turns, so that a busy moment affects all of them, and the medians count.
"""

import argparse
import importlib.metadata
import os
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

import pymw_platforms
import pymw_worker
from pymw.programs import code_bundle
from pymw_packager import app_version
from pymw_packager.app_version import AppVersion, Recipe
from pymw_packager.interpreters import freeze
from pymw_packager.progress import Progress
from pymw_worker import names
from pymw_worker.formats import outcome
from pymw_worker.supervisor import environment

from benchmarks.pools import PATH_OF_SERVICE, new_bench
from benchmarks.tables import print_head, print_row


def nothing() -> None:
    """A task that does nothing."""


class Contestant(NamedTuple):
    """A way to start the worker, and the bytes that a volunteer downloads for it."""

    title: str
    command: tuple[str | Path, ...]
    download: int


def file_of(built: AppVersion, role: str) -> Path:
    """Return the file of an app version whose role begins like this."""
    return next(built.folder / file.name for file in built.files if file.role.startswith(role))


def task(command: Sequence[str | Path], computer: Path) -> float:
    """Return the duration of a task whose worker this command starts. `computer` has its cache."""
    slot = Path(tempfile.mkdtemp(dir=computer))
    code = code_bundle.from_source(nothing)
    (slot / names.BUNDLE).write_bytes(code.data)
    (slot / names.ARGUMENTS).write_bytes(code.arguments("start", ()))
    variables = environment.common_variables(os.environ, False)
    variables |= {"XDG_CACHE_HOME": str(computer), "TMPDIR": str(computer), "PATH": PATH_OF_SERVICE}
    took = seconds(command, slot, variables)
    assert outcome.read(str(slot / names.RESULT)).status == outcome.VALUE
    return took


def seconds(command: Sequence[str | Path], folder: Path, environment: dict[str, str] | None = None) -> float:
    """Return the duration of a command."""
    began = time.perf_counter()
    done = subprocess.run(command, cwd=folder, env=environment, check=False, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return time.perf_counter() - began


def one_file(work: Path) -> Path:
    """Freeze a Python that accepts the usual arguments, which the worker needs to start its task."""
    places = [f"--{name}path={work / name}" for name in ("dist", "work", "spec")]
    options = ["--onefile", "--name", "onefile", "--log-level", "ERROR", "--noconfirm", *places]
    options += ["--paths", str(Path(pymw_worker.__file__).parents[1]), "--collect-submodules", "pymw_worker"]
    modules = [f"--hidden-import={name}" for name in freeze.extension_modules()]
    # The worker imports libraries such as numpy if a task has them. They would make the file unfairly large.
    libraries = importlib.metadata.packages_distributions().keys() - {"pymw_worker", "PyInstaller"}
    modules += [f"--exclude-module={name}" for name in sorted(libraries) if name.isidentifier()]
    main = Path(freeze.__file__).with_name("frozen_main.py")
    seconds([sys.executable, "-m", "PyInstaller", *options, *modules, main], work)
    return work / "dist" / "onefile"


def contestants(folder: Path) -> list[Contestant]:
    """Build what is compared."""
    platform = pymw_platforms.this_host()
    assert platform is not None, "BOINC has no name for this host"
    bare = app_version.build(
        Recipe(platform=platform, version="1.00", interpreter="none"), folder, Progress()
    )
    full = app_version.build(Recipe(platform=platform, version="1.01", prefer="embedded"), folder, Progress())
    frozen = one_file(folder)
    start_frozen = (frozen, "-E", "-c", names.START % "__main__", file_of(full, "worker"))
    return [
        Contestant("the system's Python, with none embedded", (file_of(bare, "launcher"),), bare.download),
        Contestant("the embedded Python", (file_of(full, "launcher"),), full.download),
        Contestant("PyInstaller's one-file build", start_frozen, frozen.stat().st_size),
    ]


def main() -> None:
    """Measure, and print a table."""
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("--rounds", type=int, default=5, metavar="N", help="default: %(default)s")
    rounds = parser.parse_args().rounds
    with new_bench() as bench:
        compared = contestants(bench.folder)
        first: dict[Contestant, list[float]] = {each: [] for each in compared}
        later: dict[Contestant, list[float]] = {each: [] for each in compared}
        for each in compared * rounds:
            with new_bench() as computer:
                first[each].append(task(each.command, computer.folder))
                later[each].append(task(each.command, computer.folder))
    print_head("the worker runs on", "download", "the first task", "a later task")
    for each in compared:
        medians = [f"{statistics.median(times[each]):.2f} s" for times in (first, later)]
        print_row(each.title, f"{each.download / 1e6:.1f} MB", *medians)


if __name__ == "__main__":
    main()
