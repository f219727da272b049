"""A project's figures for Prometheus, in its text format."""

from __future__ import annotations

import shutil
import sqlite3
import time
from collections.abc import Mapping
from pathlib import Path

from pymw_server.embedded.records import tallies, waiting
from pymw_server.embedded.settings import Settings

MEDIA_TYPE = "text/plain; version=0.0.4; charset=utf-8"
_DAY = 86_400.0
_COMPUTERS = "SELECT count(*), total(ncpus), max(last_rpc) FROM host WHERE last_rpc >= ?"


def read(db: sqlite3.Connection, settings: Settings, folder: Path) -> str:
    """Return the current figures."""
    now = time.time()
    tally, (good, bad) = tallies.tally(db), tallies.totals(db)
    computers, processors, last = db.execute(_COMPUTERS, (now - _DAY,)).fetchone()
    unfinished = tally.workunits - tally.succeeded - tally.failed
    delay = waiting.of_project(db, settings, now)
    return "".join(
        [
            _family(
                "pymw_tasks",
                "gauge",
                "Jobs that the project has, by state. A job may hold many calls.",
                {'state="open"': unfinished, 'state="done"': tally.succeeded, 'state="failed"': tally.failed},
            ),
            _family(
                "pymw_results",
                "gauge",
                "Copies of jobs that wait for a computer, or that a computer has.",
                {'state="waiting"': tally.unsent, 'state="in_progress"': tally.in_progress},
            ),
            _family(
                "pymw_results_received_total",
                "counter",
                "Results of jobs received from computers.",
                {'outcome="success"': good, 'outcome="error"': bad},
            ),
            _family("pymw_computers", "gauge", "Computers that have asked in the last day.", {"": computers}),
            _family("pymw_processors", "gauge", "Processors of these computers.", {"": processors}),
            _family(
                "pymw_last_request_timestamp_seconds",
                "gauge",
                "Time of the last request from a computer; 0 if there was none in the last day.",
                {"": last or 0},
            ),
            _family(
                "pymw_gives_tasks",
                "gauge",
                "Whether computers ask and get tasks; 0 if the project needs attention.",
                {"": delay is None},
            ),
            _family(
                "pymw_disk_free_bytes",
                "gauge",
                "Free space on the project's disk.",
                {"": shutil.disk_usage(folder).free},
            ),
        ]
    )


def _family(name: str, kind: str, meaning: str, values: Mapping[str, float]) -> str:
    """Format a metric for Prometheus; `values` maps labels to numbers."""
    samples = (f"{name}{{{labels}}}" if labels else name for labels in values)
    lines = [f"{sample} {value:.15g}" for sample, value in zip(samples, values.values(), strict=True)]
    return "\n".join([f"# HELP {name} {meaning}", f"# TYPE {name} {kind}", *lines, ""])
