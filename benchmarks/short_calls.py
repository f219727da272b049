"""Compares a map of short calls on real BOINC clients with one job for each call.

python benchmarks/short_calls.py --calls 100000 --seconds 0.001
python benchmarks/short_calls.py --calls 100 --seconds 2 --alone

Creates a project on the loopback, with volunteers that have one processor each, and stops all its processes
at the end. The clock starts when all volunteers have attached.
"""

import argparse
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

import pymw
import pymw_platforms
from pymw_packager import app_version
from pymw_packager.app_version import Recipe
from pymw_packager.client_process import dies_with_us, free_port
from pymw_packager.progress import Progress
from pymw_server.embedded.project import Project
from pymw_server.embedded.volunteer import Volunteer


def rest(seconds: float) -> float:
    """Take this long without using the processor, which clients share on a small machine."""
    time.sleep(seconds)
    return seconds


def main() -> None:
    """Measure, and print one line."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--calls", type=int, default=100_000)
    parser.add_argument("--seconds", type=float, default=0.001, help="that a call takes")
    parser.add_argument("--volunteers", type=int, default=2)
    parser.add_argument("--alone", action="store_true", help="each call is a job")
    given = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="pymw-calls-") as folder, ExitStack() as running:
        lab, _ = project(Path(folder), given.volunteers, running)
        with pymw.Master("boinc", project=lab) as master:
            started = time.monotonic()
            times = [given.seconds] * given.calls
            assert list(master.map(rest, times, chunksize=1 if given.alone else None)) == times
            passed = time.monotonic() - started
        ideal = given.calls * given.seconds / given.volunteers
        print(f"{given.calls} calls of {given.seconds:g} s: {passed:.0f} s, without any cost {ideal:.0f} s")


def project(folder: Path, count: int, running: ExitStack) -> tuple[Path, list[Volunteer]]:
    """Serve a project with this many volunteers; return its folder and the volunteers."""
    lab, port = folder / "lab", free_port()
    url = f"http://127.0.0.1:{port}/pymw/"
    with Project.create(lab, name="Calls", url=url, next_rpc_delay=2, unsigned=True) as made:
        platform = pymw_platforms.this_host()
        assert platform is not None
        recipe = Recipe(platform=platform, version="1.00", interpreter="none")
        app_version.build(recipe, lab / "apps", Progress())
        key = made.volunteer_key()
    command = [sys.executable, "-m", "pymw.project", "serve", str(lab), "--host", "127.0.0.1"]
    with (folder / "server.log").open("wb") as output:
        server = subprocess.Popen([*dies_with_us(), *command], stdout=output, stderr=output)
    running.callback(server.wait, 20)
    running.callback(server.terminate)
    volunteers = [Volunteer(folder / f"volunteer{number}", url, key) for number in range(count)]
    for volunteer in volunteers:
        volunteer.start()
        running.callback(volunteer.stop, 10)
    with Project.open(lab) as served:
        while served.counts().hosts < count:
            time.sleep(0.1)
    return lab, volunteers


if __name__ == "__main__":
    main()
