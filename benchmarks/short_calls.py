"""Compares a map of short calls on real BOINC clients with one job for each call.

python benchmarks/short_calls.py --calls 100000 --seconds 0.001
python benchmarks/short_calls.py --calls 100 --seconds 2 --alone
python benchmarks/short_calls.py --calls 8000 --seconds 0.01 --spot-check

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

import psutil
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
    """Measure, and print a line for each map."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--calls", type=int, default=100_000)
    parser.add_argument("--seconds", type=float, default=0.001, help="that a call takes")
    parser.add_argument("--volunteers", type=int, default=2)
    parser.add_argument("--alone", action="store_true", help="each call is a job")
    parser.add_argument("--spot-check", action="store_true", help="compare maps without and with spot checks")
    given = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="pymw-calls-") as folder, ExitStack() as running:
        lab, _ = project(Path(folder), given.volunteers, running)
        if given.spot_check:  # or only the first map would wait for downloads
            with pymw.Master("boinc", project=lab) as master:
                list(master.map(rest, [1.0] * 4 * given.volunteers, chunksize=1))
            measure(lab, given, spot_check=False)
        measure(lab, given, given.spot_check)


def measure(lab: Path, given: argparse.Namespace, spot_check: bool) -> None:
    """Run one map, and print its time, the program's processor time, and its memory after each quarter."""
    times, megabytes = [given.seconds] * given.calls, []
    with pymw.Master("boinc", project=lab, spot_check=spot_check) as master:
        started, used = time.monotonic(), time.process_time()
        for count, value in enumerate(master.map(rest, times, chunksize=1 if given.alone else None), 1):
            assert value == given.seconds
            if count % max(1, given.calls // 4) == 0:
                megabytes.append(psutil.Process().memory_info().rss // 10**6)
        passed, used = time.monotonic() - started, time.process_time() - used
    ideal = given.calls * given.seconds / given.volunteers
    calls = f"{given.calls} calls of {given.seconds:g} s" + (" with spot checks" if spot_check else "")
    print(f"{calls}: {passed:.1f} s, without any cost {ideal:.0f} s; {used:.2f} processor s, {megabytes} MB")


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
