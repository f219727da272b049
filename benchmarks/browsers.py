"""Compares the wasi runtime in volunteers' browsers with the native one: CPU time of the programs of wasi.py.

    python -m benchmarks.browsers [BROWSER...] [--rounds N]
    python -m benchmarks.browsers [BROWSER...] --round-trips [--rounds N] [--no-stays]

A project on the loopback gives the programs to the browser as tasks. All processes of the browser count. They
take turns with the native runtime, the least time of each counts, and that of an empty program is subtracted
on both sides. The goals: at most 1.6 times the native runtime's time in Chromium and 2 times in Firefox; a
new volunteer's first task begins within 10 s, and at most 5 MB are downloaded for it.

With --round-trips, it measures instead how long a program waits for an empty call, and for a map of empty
calls, one after the other. The browser lends all processors.
"""

import argparse
import statistics
import tempfile
import time
import timeit
from collections.abc import Callable
from pathlib import Path

import psutil
import pymw
from pymw_packager import task_keys, wasi
from pymw_packager.wasi import facts
from pymw_platforms import BROWSER
from pymw_server.embedded.layout import Layout
from rich.console import Console
from rich.table import Table

from benchmarks.wasi import PROGRAMS, seconds
from tests.embedded.browser import chromium
from tests.embedded.conftest import Lab, opened
from tests.embedded.firefox import firefox
from tests.support.packages import Packages
from tests.support.waiting import wait_for

BROWSERS = {"chromium": (chromium, 1.6), "firefox": (firefox, 2.0)}
PRESS = """
if (document.getElementById("switch").disabled) return false;
document.getElementById("processors").value = 1;
document.getElementById("share").value = 1;
document.getElementById("switch").click();
return true;
"""
PRESS_FOR_ALL = PRESS.replace(
    '"processors").value = 1', '"processors").value = navigator.hardwareConcurrency'
)
CALLS = 32  # of a map


def run(source: str) -> None:
    """The task: run a program."""
    exec(source, {})


def cpu_time(processes: list[psutil.Process]) -> float:
    """Return the CPU time of processes and of all that they have started."""
    tree = [each for process in processes for each in (process, *process.children(recursive=True))]
    return sum(sum(each.cpu_times()[:4]) for each in tree)


def measure(name: str, lab: Lab, native: Callable[[str], float], rounds: int) -> Table:
    """Return a table of the programs' times in a browser, and print how its first visit went."""
    start, most = BROWSERS[name]
    table = Table("", "native, s", f"{name}, s", "times", title="CPU time, the least of each")
    others = psutil.Process().children()
    with start() as browser, pymw.Master("boinc", project=lab.project.folder, runtime="wasi") as master:
        processes = [process for process in psutil.Process().children() if process not in others]
        first = master.submit(run, "")
        browser.open(f"{lab.project.settings.url}browser/")
        pressed = time.monotonic()
        wait_for(lambda: browser.script(PRESS), "the page's script", 20, str)
        first.result(600)
        print(f"{name}: the first result came {time.monotonic() - pressed:.1f} s after the press")

        def in_browser(source: str) -> float:
            before = cpu_time(processes)
            master.submit(run, source).result(600)
            return cpu_time(processes) - before

        def least(source: str) -> list[float]:
            turns = [(native(source), in_browser(source)) for _ in range(rounds)]
            return [min(column) for column in zip(*turns, strict=True)]

        empty = least("")
        for program, source in PROGRAMS.items():
            ours, theirs = (time - idle for time, idle in zip(least(f"if 1:{source}"), empty, strict=True))
            verdict = "" if theirs / ours <= most else f" (more than {most})"
            table.add_row(program, f"{ours:.2f}", f"{theirs:.2f}", f"{theirs / ours:.2f}{verdict}")
    table.add_row("a start", *(f"{time:.2f}" for time in empty), "")
    return table


def round_trips(name: str, lab: Lab, rounds: int) -> Table:
    """Return a table of the times that a program waits for empty calls in a browser."""
    start, _ = BROWSERS[name]
    table = Table("", "least, s", "median, s", "most, s", title=f"Round trips in {name}")
    with start() as browser, pymw.Master("boinc", project=lab.project.folder, runtime="wasi") as master:
        first = master.submit(run, "")
        browser.open(f"{lab.project.settings.url}browser/")
        wait_for(lambda: browser.script(PRESS_FOR_ALL), "the page's script", 20, str)
        first.result(600)
        rows: dict[str, Callable[[], object]] = {
            "an empty call": lambda: master.submit(run, "").result(600),
            f"a map of {CALLS}": lambda: list(master.map(run, [""] * CALLS, timeout=600)),
        }
        for title, one_round in rows.items():
            times = timeit.repeat(one_round, number=1, repeat=rounds)
            table.add_row(title, *(f"{figure(times):.2f}" for figure in (min, statistics.median, max)))
    return table


def main() -> None:
    """Measure, and print a table for each browser."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("browsers", nargs="*", metavar="BROWSER", help="chromium, firefox (default: both)")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--round-trips", action="store_true", help="measure the wait for empty calls")
    parser.add_argument("--no-stays", action="store_true", help="send all jobs through the scheduler")
    options = parser.parse_args()
    settings = {"stay_seconds": 0} if options.no_stays else {}
    program = Path(wasi.program())
    runtime = [
        str(program),
        "--library",
        str(program.with_name(facts.LIBRARY)),
        "--env",
        "PYTHONHASHSEED=0",
        "--",
    ]
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        packages = Packages(folder)
        with opened(folder, packages, signed=True, **settings) as lab:
            key = task_keys.read_public(Layout(lab.project.folder).task_key.with_suffix(".pub"))
            version = packages.get(BROWSER, "none", trust=(key,), runtime="wasi", version="1.05")
            lab.project.add_version(version)
            nbytes = sum(file.stat().st_size for file in version.iterdir())
            print(f"download: {nbytes / 1e6:.1f} MB")
            for browser in options.browsers or BROWSERS:
                if options.round_trips:
                    Console().print(round_trips(browser, lab, options.rounds))
                    continue
                table = measure(browser, lab, lambda text: seconds([*runtime, "-c", text])[0], options.rounds)
                Console().print(table)


if __name__ == "__main__":
    main()
