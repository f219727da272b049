"""Submits a task that needs numpy, scipy and pandas, beside `pip install` of the same; then starts tasks.

python -m benchmarks.environments [OTHER_PLATFORM...]      (on Linux for x86; exit status 1: a goal is missed)

The project has an app version with a Python and no packages. PyMW and pip both begin with an empty cache.
"""

import os
import resource
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from importlib import metadata
from pathlib import Path
from typing import NamedTuple

import pymw_platforms
from pymw.programs import code_bundle
from pymw_packager import app_version, payload, worker_archive
from pymw_packager.app_version import Recipe
from pymw_packager.layers import store
from pymw_packager.progress import Progress
from pymw_server.embedded.project import Project
from pymw_worker import names
from pymw_worker.formats import arguments, bundle, outcome

LINUX = "x86_64-pc-linux-gnu"
OTHER_PLATFORMS = sys.argv[1:] or ("windows_x86_64", "arm64-apple-darwin")
PACKAGES = [f"{name}=={metadata.version(name)}" for name in ("numpy", "scipy", "pandas")]
IMPORT = "import scipy.optimize, pandas"
ROUNDS = 5
# A user's program. It ends when its standard input does.
SUBMIT = f"""
import sys, pymw
def task():
    {IMPORT}
if __name__ == "__main__":
    with pymw.Master("boinc", project="lab") as master:
        future = master.submit(task)
        sys.stdin.read()
        future.cancel()
"""
# Makes the layers of one platform, prints their bytes, and writes a bundle that uses them.
PREPARE = """
import pathlib, sys
from pymw_packager.layers.planner import Planner
from pymw_packager.layers.targets import Target
from pymw_packager.layers.wanted import Request
from pymw_packager.warn_once import WarnOnce
here = "{}.{}".format(*sys.version_info)
target = Target(sys.argv[1], sys.version.split()[0], takes_layers=True)
request = Request(here, frozenset(["numpy", "scipy", "pandas"]))
plan = Planner(here, lambda: "", WarnOnce()).plan(request, [target])
print(sum(layer.size for layer in plan.users))
pathlib.Path(sys.argv[1]).write_bytes(plan.added_to(pathlib.Path("plain").read_bytes(), {}))
"""


class Seconds(NamedTuple):
    """How long a command takes on the clock, and the processor time of all its processes."""

    clock: float
    processor: float

    def __str__(self) -> str:
        return f"{self.clock:6.2f} s ({self.processor:5.2f})"


def task() -> None:
    """Import what a fit needs."""
    import pandas  # noqa: F401, PLC0415
    import scipy.optimize  # noqa: F401, PLC0415


def time_of_children() -> float:
    """Return the processor time of all processes that have ended so far."""
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def timed(*command: str | Path) -> tuple[Seconds, str]:
    """Run a command; return its times, and what it has printed."""
    began, before = time.perf_counter(), time_of_children()
    printed = subprocess.run(command, capture_output=True, text=True, check=True).stdout
    return Seconds(time.perf_counter() - began, time_of_children() - before), printed


def submission(project: Project) -> Seconds:
    """Start the program, and return the time until the project has its job."""
    began, before = time.perf_counter(), time_of_children()
    with subprocess.Popen([sys.executable, "program.py"], stdin=subprocess.PIPE) as program:
        while not project.counts().results_unsent:
            assert program.poll() is None
            time.sleep(0.02)
        clock = time.perf_counter() - began
    return Seconds(clock, time_of_children() - before)


def compare_with_pip() -> bool:
    """Print the times of a first and a second start; return whether the first is faster than pip's."""
    Path("program.py").write_text(SUBMIT, encoding="utf-8")
    subprocess.run([sys.executable, "-m", "venv", "--without-pip", "venv"], check=True)
    install = [sys.executable, "-m", "pip", "--python", "venv/bin/python", "install", *PACKAGES]
    with Project.create(
        Path("lab").absolute(), unsigned=True, name="Lab", url="http://127.0.0.1/"
    ) as project:
        payload.LEVEL = 3  # its size does not matter here
        recipe = Recipe(
            platform=pymw_platforms.load(LINUX), version="1.00", interpreter="auto", prefer="system"
        )
        project.add_version(app_version.build(recipe, Path("apps").absolute(), Progress()).folder)
        os.environ["XDG_CACHE_HOME"] = str(Path("cache").absolute())
        cold, warm = submission(project), submission(project)
    pip_cold, pip_warm = timed(*install)[0], timed(*install)[0]
    print(f"{'clock (processor)':22}{'cold':>16}{'warm':>20}")
    print(f"{'PyMW has submitted':22}{cold}    {warm}")
    print(f"{'pip install':22}{pip_cold}    {pip_warm}", flush=True)
    return cold.processor < pip_cold.processor


def compare_with_wheels() -> bool:
    """Print the size of each platform's layers; return whether Linux's are smaller than the wheels."""
    layers = int(timed(sys.executable, "-c", PREPARE, LINUX)[1])
    timed(sys.executable, "-m", "pip", "download", "--dest", "wheels", *PACKAGES)
    wheels = sum(wheel.stat().st_size for wheel in Path("wheels").iterdir())
    print(f"{LINUX:22}{layers / 1e6:6.1f} MB; its wheels have {wheels / 1e6:.1f} MB", flush=True)
    for platform in OTHER_PLATFORMS:
        seconds, size = timed(sys.executable, "-c", PREPARE, platform)
        print(f"{platform:22}{int(size) / 1e6:6.1f} MB in {seconds}", flush=True)
    return layers <= wheels


def starter() -> Callable[[], float]:
    """Return a function that runs the task in the worker."""
    Path("worker.zip").write_bytes(worker_archive.build_for_this_computer())
    code = Path(LINUX).read_bytes()
    call = code_bundle.from_source(task).pack().pickle
    Path(names.ARGUMENTS).write_bytes(arguments.write(bundle.read(code).digest, "", call))
    command = [sys.executable, "-S", "-c", names.START % "__main__", str(Path("worker.zip").absolute())]

    def start() -> float:
        seconds, _ = timed(*command, "--bundle", LINUX, "--layers", store.folder())
        assert outcome.read(names.RESULT).status == outcome.VALUE
        return seconds.processor

    return start


def main() -> int:
    """Print each line when it is known."""
    Path("plain").write_bytes(code_bundle.from_source(task).data)
    is_faster = compare_with_pip()
    is_smaller = compare_with_wheels()
    start = starter()
    print(f"the first task unpacks and compiles: {start():.1f} s")
    pairs = [(start(), timed(sys.executable, "-c", IMPORT)[0].processor) for _ in range(ROUNDS)]
    warm, plain = map(statistics.median, zip(*pairs, strict=True))
    print(f"later tasks: {warm:.2f} s, {warm / plain:.2f} times `{IMPORT}` in a virtual environment (1.2)")
    return int(not is_faster or not is_smaller or warm > 1.2 * plain)


if __name__ == "__main__":
    os.environ["OPENBLAS_NUM_THREADS"] = "1"  # as under a client; idle threads would count
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        sys.exit(main())
