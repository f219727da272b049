"""A running task moves from one computer to another of a different kind, in the middle of its loop.

Two unmodified BOINC clients on this computer stand for the two: one runs PyMW's own Python for 64-bit Linux,
the other that for 32-bit Linux. The function `walk` is all there is of the task; it saves nothing itself.
"""

import argparse
import math
import pickle
import random
import shutil
import sys
import tempfile
from pathlib import Path

import pymw
import pymw_platforms
import pymw_worker
from pymw.programs.code_bundle import from_source
from pymw_packager import app_version, progress
from pymw_packager.app_version import Recipe
from pymw_packager.client_folder import Job
from pymw_packager.errors import PackagerError
from pymw_packager.trial import Trial
from pymw_worker import names
from pymw_worker.formats import outcome

# The files in the slot folder that let a task continue (docs/contributors/worker.md).
KEPT = (names.STATE, names.SAVED, names.TASK_FOLDER)


def walk(steps: int) -> float:
    """Take a random walk, whose last bits depend on each step."""
    draw = random.Random(1)
    place = 0.0
    for step in range(steps):
        for _ in range(10_000):
            place += math.sin(place) + draw.gauss(0, 1)
        pymw_worker.progress(step / steps)
    return place


def main() -> int:
    """Do all of it; return the exit status."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--steps", type=int, default=1000, help="of the walk, 10,000 draws each")
    parser.add_argument("platforms", nargs="*", default=["x86_64-pc-linux-gnu", "i686-pc-linux-gnu"])
    options = parser.parse_args()
    try:
        with tempfile.TemporaryDirectory(prefix="pymw-moving-") as folder:
            value = move(Path(folder), options.platforms, options.steps)
    except PackagerError as error:
        print(error, file=sys.stderr)
        return 1
    with pymw.Master("generic", runtime="wasi") as master:
        in_one_go = master.submit(walk, options.steps).result()
    print(f"The walk ended at {value!r}; without the moves, on one computer, at {in_one_go!r}.")
    return 0 if value == in_one_go else 1


def move(folder: Path, platforms: list[str], steps: int) -> float:
    """Run the task on one client after the other, and return its value."""
    code = from_source(walk)
    inputs = {names.BUNDLE: code.data, names.ARGUMENTS: code.arguments("walk", (steps,))}
    job = Job(inputs, (names.RESULT, names.LOG), "--task walk")
    before: Path | None = None
    for number, platform in enumerate(platforms, 1):
        client = Trial(folder / f"computer{number}", package(platform, folder / "apps"), job)
        slot = client.folder / "slots" / "0"
        with client:
            client.wait_for(lambda: client.status().checkpoint_cpu_seconds > 0, 60, "save the task")  # noqa: B023
            if before is not None:
                client.stop()
                take_over(before, slot)
                client.start()
            if number == len(platforms):
                ended = client.wait(600)
                break
            goal = number / len(platforms)
            client.wait_for(lambda: client.status().fraction_done > goal, 600, "come so far")  # noqa: B023
            print(f"{platform}: stopped after {client.status().fraction_done:.0%} of the task")
        before = slot
    print(f"{platform}: ended it")
    return float(pickle.loads(outcome.read(str(ended.outputs[names.RESULT])).value_bytes))


def package(platform: str, folder: Path) -> Path:
    """Build the app version with the runtime; return its folder."""
    recipe = Recipe(
        platform=pymw_platforms.load(platform), version="1.00", interpreter="none", runtime="wasi"
    )
    return app_version.build(recipe, folder, progress.for_stderr()).folder


def take_over(before: Path, slot: Path) -> None:
    """Put what one computer has saved of the task in the place of what another has."""
    for name in KEPT:
        if (slot / name).is_dir():
            shutil.rmtree(slot / name)
            shutil.copytree(before / name, slot / name)
        else:
            shutil.copy(before / name, slot / name)


if __name__ == "__main__":
    sys.exit(main())
