"""Makes the layers of numpy, scipy and pandas, and starts tasks in them. Times are processor time.

python benchmarks/environments.py [PLATFORM...]      (this computer's first; exit status 1: a goal is missed)
"""

import os
import resource
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path

from pymw.programs import code_bundle
from pymw_packager import worker_archive
from pymw_worker import arguments, bundle, names, outcome

PLATFORMS = sys.argv[1:] or ("x86_64-pc-linux-gnu", "windows_x86_64", "arm64-apple-darwin")
IMPORT = "import scipy.optimize, pandas"
ROUNDS = 5
# A program's part: prints the bytes that a volunteer downloads, and writes the bundle of the first platform.
PROGRAM = """
import pathlib, sys
from pymw_packager.layers import store
from pymw_packager.layers.planner import Planner
from pymw_packager.layers.targets import Target
from pymw_packager.layers.wanted import Request
from pymw_packager.warn_once import WarnOnce
store.folder = lambda: pathlib.Path("layers").absolute()
here = "{}.{}".format(*sys.version_info)
targets = [Target(name, sys.version.split()[0], takes_layers=True) for name in sys.argv[1:]]
request = Request(here, frozenset(["numpy", "scipy", "pandas"]))
plan = Planner(here, lambda: "", WarnOnce()).plan(request, targets)
print(sum(layer.size for layer in plan.users))
if len(targets) == 1:
    pathlib.Path(sys.argv[1]).write_bytes(plan.added_to(pathlib.Path("plain").read_bytes(), {}))
"""


def task() -> None:
    """Import what a fit needs."""
    import pandas  # noqa: F401, PLC0415
    import scipy.optimize  # noqa: F401, PLC0415


def cpu(*command: str | Path) -> tuple[float, str]:
    """Run a command; return the processor time of all its processes, and what it has printed."""
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    printed = subprocess.run(command, capture_output=True, text=True, check=True).stdout
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime, printed


def starter() -> Callable[[], float]:
    """Return a function that runs the task in the worker."""
    Path("worker.zip").write_bytes(worker_archive.build_for_this_computer())
    code = Path(PLATFORMS[0]).read_bytes()
    call = code_bundle.from_source(task).pack().pickle
    Path(names.ARGUMENTS).write_bytes(arguments.pack(bundle.read(code).digest, "", call))
    command = [sys.executable, "-S", "-c", names.START % "__main__", str(Path("worker.zip").absolute())]

    def start() -> float:
        seconds, _ = cpu(*command, "--bundle", PLATFORMS[0], "--layers", "layers")
        assert outcome.read(names.RESULT).status == outcome.VALUE
        return seconds

    return start


def main() -> int:
    """Print each line when it is known."""
    Path("plain").write_bytes(code_bundle.from_source(task).data)
    missed = False
    print(f"{'':22}{'MB (40)':>9}{'first time, s (20)':>20}")
    for platform in PLATFORMS:
        seconds, size = cpu(sys.executable, "-c", PROGRAM, platform)
        print(f"{platform:22}{int(size) / 1e6:9.1f}{seconds:20.1f}", flush=True)
        missed |= int(size) > 40e6 or seconds > 20
    again = cpu(sys.executable, "-c", PROGRAM, *PLATFORMS)[0]
    print(f"all of them again: {again:.2f} s (0.5)")
    start = starter()
    print(f"the first task unpacks and compiles: {start():.1f} s")
    pairs = [(start(), cpu(sys.executable, "-c", IMPORT)[0]) for _ in range(ROUNDS)]
    warm, plain = map(statistics.median, zip(*pairs, strict=True))
    print(f"later tasks: {warm:.2f} s, {warm / plain:.2f} times `{IMPORT}` in a virtual environment (1.2)")
    return int(missed or again > 0.5 or warm > 1.2 * plain)


if __name__ == "__main__":
    os.environ["OPENBLAS_NUM_THREADS"] = "1"  # as under a client; idle threads would count
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        sys.exit(main())
