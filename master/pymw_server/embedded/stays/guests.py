"""Ends the job that a carrier's worker holds, without a result. Call the functions in a transaction."""

from __future__ import annotations

import sqlite3
from dataclasses import replace

from pymw.boinc.protocol.exit_statuses import ABORTED_BY_PROJECT

from pymw_server.embedded.records import last_requests, stays
from pymw_server.embedded.records.stays import Carrier, HeldJob
from pymw_server.embedded.scheduling import reports
from pymw_server.embedded.scheduling.request import ReportedResult
from pymw_server.embedded.settings import Settings
from pymw_server.embedded.validation import transitions

_TOOK_TOO_LONG = 197  # the exit status with which a client stops a job at its time limit
_COMPUTE_ERROR = 3  # a result's state in the client


def give_back(db: sqlite3.Connection, carrier: Carrier, now: float) -> None:
    """Give a carrier's guest, if it has one, to whichever computer asks next. It counts as no attempt."""
    if carrier.guest is not None:
        transitions.take_back(db, carrier.guest, now)
        stays.change(db, carrier, guest=None)


def fail(
    db: sqlite3.Connection, carrier: Carrier, report: ReportedResult, settings: Settings, now: float
) -> None:
    """Record the failure of the job that a carrier's worker holds, as if its client had reported it."""
    if (request := last_requests.find(db, carrier.host)) is not None:
        reports.take(db, replace(request, reports=[report]), carrier.host, {}, now, settings)


def aborted(job: HeldJob, seconds: float) -> ReportedResult:
    """Return the report that a client sends when it has stopped a job at the project's word."""
    return ReportedResult(job.name, ABORTED_BY_PROJECT, _COMPUTE_ERROR, seconds, seconds, stderr="", files={})


def too_long(job: HeldJob, seconds: float) -> ReportedResult:
    """Return the report that a client sends when it has stopped a job at its time limit."""
    return ReportedResult(job.name, _TOOK_TOO_LONG, _COMPUTE_ERROR, seconds, seconds, stderr="", files={})
