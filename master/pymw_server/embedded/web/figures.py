"""Public figures of a project: how much is done, on what kinds of computers, and what taking part costs.

They contain no personal data. Tasks are calls, of which one job may have many. Results are those of jobs.
"""

from __future__ import annotations

import functools
import math
import sqlite3
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from pymw.boinc.protocol import jobs
from pymw_packager import launcher_config, names
from pymw_packager.errors import PackagerError

from pymw_server.embedded.layout import Layout
from pymw_server.embedded.records import app_versions, attendance, bans, functions, gzipped_files, tallies
from pymw_server.embedded.records.app_versions import AppVersion
from pymw_server.embedded.records.schema import HAS_LEFT, HOUR
from pymw_server.embedded.scheduling import pauses, volunteer_disk
from pymw_server.embedded.settings import Settings
from pymw_server.embedded.web import display, listings, plots

DAY = 86_400.0
PLATFORM_DAYS = 30
_PLATFORMS = 8
_TOP = 10
_ACTIVE = "SELECT count(*) FROM host WHERE last_rpc >= ?"
_CONNECTED = f"""
SELECT count(*) FROM host WHERE last_rpc >= :active AND (last_rpc >= :since OR {attendance.IS_ON_TIME})
    AND {bans.IS_ADMITTED}"""
_BY_PLATFORM = """
SELECT platform, count(*) AS n FROM host WHERE last_rpc >= ? GROUP BY platform ORDER BY n DESC, platform"""
_BY_CREDIT = f"""
SELECT host.id, host.platform, host.ncpus, host.credit, account.name
FROM host JOIN account ON account.id = host.account
WHERE host.credit > 0 AND NOT {HAS_LEFT} ORDER BY host.credit DESC, host.id LIMIT {_TOP}"""
# Each layer that a workunit has, with the newest of these workunits, which names the layer's platforms.
_LAYERS = """
SELECT layer.name, nbytes, max(nbytes, disk) AS disk, workunit.job FROM input_file AS layer
    CROSS JOIN workunit ON workunit.id = (SELECT max(workunit) FROM input_use WHERE file = layer.name)
WHERE layer.name GLOB 'large_*' AND disk > 0"""
_DOWNLOADED = """
SELECT total(nbytes) FROM host_file CROSS JOIN input_file ON name = file
WHERE host = ? AND input_file.disk > 0"""
_RECENT = "SELECT id FROM host ORDER BY last_rpc DESC LIMIT 20"
# The results of the tasks that have ended last.
_LATEST = """
SELECT result.received, result.elapsed, host.platform
FROM finished JOIN workunit ON workunit.id = finished.workunit
    JOIN result ON result.id = workunit.canonical JOIN host ON host.id = result.host
WHERE sequence > (SELECT max(sequence) FROM finished) - 20 ORDER BY sequence DESC LIMIT 5"""


@dataclass(frozen=True, slots=True)
class Costs:
    """The bytes that an app version takes to download and on disk, each as (smallest, largest).

    They depend on the system, and on whether the volunteer has a Python.
    """

    download: tuple[int, int]
    disk: tuple[int, int]


@dataclass(frozen=True, slots=True)
class Packages:
    """The most bytes that a computer downloads for tasks' packages, and that they take when unpacked."""

    download: int
    disk: int


def packages_of(db: sqlite3.Connection) -> Packages:
    """Return what the packages of all programs cost, because a computer gets the tasks of each.

    What computers hold counts too: between two maps, a program has no workunits.
    """
    downloads, disks = Counter[str](), Counter[str]()  # by platform
    all_platforms = [row["platform"] for row in db.execute("SELECT DISTINCT platform FROM app_version")]
    for layer in db.execute(_LAYERS).fetchall():
        inputs = [each for each in jobs.read(layer["job"]).inputs if each.file == layer["name"]]
        platforms = {platform for each in inputs for platform in each.platforms or all_platforms}
        downloads.update(dict.fromkeys(platforms, layer["nbytes"]))
        disks.update(dict.fromkeys(platforms, layer["disk"]))
    hosts = [host["id"] for host in db.execute(_RECENT).fetchall()]
    downloaded = [int(db.execute(_DOWNLOADED, (host,)).fetchone()[0]) for host in hosts]
    held = [volunteer_disk.held(db, host) for host in hosts]
    return Packages(max([0, *downloads.values(), *downloaded]), max([0, *disks.values(), *held]))


def costs_of(layout: Layout, versions: Sequence[AppVersion]) -> Costs | None:
    """Return the costs of each platform's newest version; None if there is none.

    Args:
        versions: Sorted with the newest first.
    """
    downloads, disks = list[int](), list[int]()
    for version in app_versions.newest([version for version in versions if not version.runtime]):
        launcher = version.files[0].name
        gzipped = gzipped_files.sizes(layout, [version])
        downloads.append(sum(gzipped.get(file.name, file.nbytes) for file in version.files))
        try:
            unpacked = _unpacked(layout.download(launcher))
        except PackagerError:  # the file cannot be read now
            unpacked = 0
        disks.append(sum(file.nbytes for file in version.files) + unpacked)
    return Costs((min(downloads), max(downloads)), (min(disks), max(disks))) if downloads else None


@functools.lru_cache(maxsize=100)
def _unpacked(launcher: Path) -> int:
    """Return the bytes of the Python that a launcher unpacks; 0 if it has none. Raises PackagerError."""
    payload = launcher_config.of_launcher(launcher).payload
    return payload.size if payload else 0


@dataclass(frozen=True, slots=True)
class Latest:
    """A recently returned result.

    Attributes:
        received: Its unix time.
        elapsed: The seconds that the task took.
    """

    received: float
    elapsed: float
    platform: str


@dataclass(frozen=True, slots=True)
class TopComputer:
    """One of the computers with the most credit; `account` is "" if the settings hide names."""

    id: int
    platform: str
    ncpus: int
    credit: float
    account: str


@dataclass(frozen=True, slots=True)
class Figures:
    """A snapshot of a project's statistics.

    Attributes:
        at: The unix time of the snapshot.
        unfinished: How many tasks wait or run. Telling these apart would read every result in progress.
        active: How many computers were seen in the last day.
        day: How many results came in the last day.
        total: How many ever came, including those that programs have fetched and removed.
        platforms: Readable names with their numbers of computers in the last 30 days, most first.
        top: Computers by credit.
        latest: Results, the newest first.
    """

    at: float
    unfinished: int
    plot: plots.Plot
    active: int
    day: int
    total: int
    platforms: list[tuple[str, int]]
    top: list[TopComputer]
    latest: list[Latest]


def active(db: sqlite3.Connection, now: float, seconds: float = DAY) -> int:
    """Return how many computers have recently contacted the scheduler."""
    return int(db.execute(_ACTIVE, (now - seconds,)).fetchone()[0])


def connected(db: sqlite3.Connection, settings: Settings, now: float) -> int:
    """Return how many computers have just asked, or are in the pause that they were given."""
    since = now - max(30.0, 3 * settings.next_rpc_delay)
    times = {"active": now - pauses.silence(settings.next_rpc_delay), "since": since, "now": now}
    return int(db.execute(_CONNECTED, times).fetchone()[0])


def of_everybody(db: sqlite3.Connection, settings: Settings, now: float) -> dict[str, object]:
    """Return the totals of all volunteers, and the progress of the newest batch that browsers can help."""
    unfinished = (row for row in listings.batches(db, "").rows if row["done"] + row["failed"] < row["jobs"])
    row = next((row for row in unfinished if _runs_in_browsers(db, row["batch"])), None)
    work = None
    if row is not None:
        progress = functions.progress(db, [row["batch"]], now)[row["batch"]]
        work = {"name": display.batch(row["batch"]), "ended": progress.ended, "calls": progress.tasks}
    return {
        "connected": connected(db, settings, now),
        "results": tallies.totals(db)[0],
        "credit": db.execute("SELECT total(credit) FROM host WHERE credit > 0").fetchone()[0],
        "work": work,
    }


def _runs_in_browsers(db: sqlite3.Connection, batch: str) -> bool:
    row = db.execute("SELECT job FROM workunit WHERE batch = ? ORDER BY id DESC LIMIT 1", (batch,)).fetchone()
    return row is not None and jobs.read(row["job"]).runtime == names.WASI


def results_of_day(db: sqlite3.Connection, now: float) -> int:
    """Return how many good results have come in the last 24 hours."""
    return sum(hour.good for hour in tallies.periods(db, HOUR, 24, now))


def read(db: sqlite3.Connection, account_names: bool, now: float) -> Figures:
    """Return the current figures."""
    return Figures(
        at=now,
        unfinished=sum(function.waiting for function in functions.summaries(db, math.inf, now)),
        plot=plots.read(db, now),
        active=active(db, now),
        day=results_of_day(db, now),
        total=tallies.totals(db)[0],
        platforms=_platforms(db, now),
        top=[
            TopComputer(
                row["id"],
                display.platform(row["platform"]),
                row["ncpus"],
                row["credit"],
                display.line(row["name"], 40) if account_names else "",
            )
            for row in db.execute(_BY_CREDIT)
        ],
        latest=[
            Latest(row["received"], row["elapsed"], display.platform(row["platform"]))
            for row in db.execute(_LATEST)
        ],
    )


def _platforms(db: sqlite3.Connection, now: float) -> list[tuple[str, int]]:
    """Count computers by platform. A client may claim any name, so all rare ones are counted together."""
    rows = db.execute(_BY_PLATFORM, (now - PLATFORM_DAYS * DAY,)).fetchall()
    named = [(display.platform(row["platform"]), row["n"]) for row in rows[:_PLATFORMS]]
    rest = sum(row["n"] for row in rows[_PLATFORMS:])
    return [*named, ("others", rest)] if rest else named
