"""Processes reported results: checks their outputs, records how they ended, and settles their workunits."""

from __future__ import annotations

import hashlib
import json
import logging
import sqlite3
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace

from pymw.boinc.protocol import endings, jobs
from pymw.boinc.protocol.exit_statuses import (
    ABORTED_BY_PROJECT,
    DOWNLOAD_FAILED,
    OVERDUE,
    UNSTARTED_LATE,
    Fault,
    fault_of,
)
from pymw.boinc.protocol.jobs import Workunit
from pymw.boinc.protocol.statuses import ErrorMask, Outcome, State
from pymw_worker.boinc.exit_codes import OUT_OF_MEMORY, stated_kill, true_status

from pymw_server.embedded.http.uploads import Digest, Uploads
from pymw_server.embedded.records import (
    damaged_inputs,
    functions,
    hosts,
    messages,
    processor_time,
    sandboxes,
    shared_disks,
)
from pymw_server.embedded.scheduling import paces, volunteer_disk
from pymw_server.embedded.scheduling.request import ReportedResult, SchedulerRequest, UploadedFile
from pymw_server.embedded.settings import Settings
from pymw_server.embedded.validation import causes, comparisons, kills, transitions
from pymw_server.embedded.validation.causes import Cause
from pymw_server.embedded.validation.transitions import Role

log = logging.getLogger("pymw.server")

FILES_UPLOADED = 5  # a result's state in the client: all of its outputs are at the server
_LOST = (Outcome.NO_REPLY, Outcome.CLIENT_DETACHED)
_LATE = (UNSTARTED_LATE, OVERDUE)  # exit statuses

_FIND = """
SELECT result.name, result.id, result.workunit, result.state, result.outcome, result.nonce, result.sent,
    result.deadline, result.host, result.app_version, result.received, result.role, workunit.job,
    workunit.error_mask, workunit.min_quorum, workunit.calls
FROM json_each(:names) CROSS JOIN result ON result.name = value
JOIN workunit ON workunit.id = result.workunit
WHERE result.host = :host OR result.account = (SELECT account FROM host WHERE id = :host)"""
_EXISTING = "SELECT count(*) FROM json_each(?) CROSS JOIN result ON result.name = value"
_END = f"""
UPDATE result SET state = {State.OVER:d}, outcome = ?, fault = ?, digest = ?, host = ?, received = ?,
    exit_status = ?, cpu = ?, elapsed = ?, stderr = ?, problem = ? WHERE id = ?"""
_STOPPED = f"""
UPDATE result SET received = ?, exit_status = {ABORTED_BY_PROJECT}, cpu = ?, elapsed = ? WHERE id = ?"""


def digests(uploads: Uploads, reports: Iterable[ReportedResult]) -> dict[str, Digest]:
    """Return the digests of these reports' files that have arrived. Reads files, which takes time."""
    digests = dict[str, Digest]()
    for report in reports:
        for name in report.files:
            if name.startswith(report.name + "_r") and (digest := uploads.digest(name)):
                digests[name] = digest
    return digests


def take(
    db: sqlite3.Connection,
    request: SchedulerRequest,
    host: int,
    digests: Mapping[str, Digest],
    now: float,
    settings: Settings,
) -> None:
    """Record the results that a computer reports, except repeated ones.

    Call it in a transaction, after processor_time.advance.

    Successes raise the computer's quota. Its identity may have changed since it got a task. The names of the
    outputs then prove that it had the task, because no other computer knows them. A failed task has no
    outputs, so its report is ignored in that case.
    """
    reports = request.reports[request.taken :]
    rows = _results_of_host(db, reports, host)
    successes = 0
    for report in reports:
        # Also from a repeated report: after a stay, only that one may have the stderr.
        sandboxes.note(db, host, report.stderr)
        row = rows.pop(report.name, None)
        if row is None:
            continue
        if row["state"] == State.IN_PROGRESS and report.exit_status == ABORTED_BY_PROJECT:  # overtaken.py
            transitions.take_back(db, row["id"], now)
            _note_stopped(db, row, report, now)
        elif row["state"] == State.IN_PROGRESS and _lacks_shared_disk(row, report):
            shared_disks.take_back(db, row["id"], report.stderr, now)
            _note_stopped(db, row, report, now)
        elif _is_awaited(row, report):
            successes += _take(db, row, host, report, digests, request.authenticator, settings, now)
        elif row["outcome"] == Outcome.DIDNT_NEED and row["received"] is None:
            _note_stopped(db, row, report, now)
    if successes:
        hosts.raise_quota(db, host, successes, settings)


def _results_of_host(
    db: sqlite3.Connection, reports: Sequence[ReportedResult], host: int
) -> dict[str, sqlite3.Row]:
    """Return the reported results that this computer was given, by name, and log if it reports others."""
    names = json.dumps([report.name for report in reports])
    outputs = {name for report in reports for name in report.files}
    rows = {
        row["name"]: row
        for row in db.execute(_FIND, {"names": names, "host": host}).fetchall()
        if row["host"] == host or jobs.output_name(row["name"], row["nonce"], 0) in outputs
    }
    # A report of a task that no longer exists is normal: its program has ended, and removed it.
    others = sorted({report.name for report in reports} - rows.keys())
    if others and (foreign := db.execute(_EXISTING, (json.dumps(others),)).fetchone()[0]):
        log.info("ignored: host %d reports tasks that it was not given (%d)", host, foreign)
    return rows


def _note_stopped(db: sqlite3.Connection, row: sqlite3.Row, report: ReportedResult, now: float) -> None:
    """Record for how long a result had run when the project stopped it."""
    db.execute(_STOPPED, (now, report.cpu, report.elapsed, row["id"]))
    processor_time.note_report(db, row["id"], report.elapsed, None, now)


def _lacks_shared_disk(row: sqlite3.Row, report: ReportedResult) -> bool:
    is_refusal = shared_disks.is_refusal(report.exit_status, report.stderr)
    return is_refusal and bool(jobs.read(row["job"]).shared_disk)


def _is_awaited(row: sqlite3.Row, report: ReportedResult) -> bool:
    """Return whether a report decides how its result has ended."""
    if row["outcome"] != Outcome.DIDNT_NEED:
        return row["state"] == State.IN_PROGRESS or row["outcome"] in _LOST
    # The project has stopped it, but it was finished before its computer learned that. The computer of a
    # moved result may have got the workunit again, and must not confirm itself.
    may_count = row["role"] != Role.MOVED.value or row["min_quorum"] == 1
    return may_count and row["received"] is None and report.exit_status == 0


def _take(
    db: sqlite3.Connection,
    row: sqlite3.Row,
    host: int,
    report: ReportedResult,
    digests: Mapping[str, Digest],
    key: str,
    settings: Settings,
    now: float,
) -> bool:
    """Record a reported result; return whether it is a success."""
    status = true_status(report.exit_status, report.stderr)
    report = replace(report, exit_status=OUT_OF_MEMORY if status and stated_kill(report.stderr) else status)
    outcome, digest = Outcome.CLIENT_ERROR, None
    fault = _fault(report, row["deadline"], now)
    if report.exit_status == 0 and report.state == FILES_UPLOADED:
        workunit = jobs.read(row["job"])
        digest = _verified(row["nonce"], workunit, report, digests)
        outcome, fault = Outcome.VALIDATE_ERROR, Fault.HOST
        if digest is not None:
            outcome, fault = Outcome.SUCCESS, Fault.NONE
            _learn(db, row, workunit, host, report, digests, now)
    stderr = report.stderr.replace(key, "(key)") if key else report.stderr
    if digest is None:
        problem = _cause_of_failure(report.exit_status, fault, stderr)
    else:
        problem = _problem_in_output(row, report, digests)
    facts = (report.exit_status, report.cpu, report.elapsed, stderr, problem)
    values = (outcome, fault, digest, host, now, *facts, row["id"])
    outputs = [digests[name] for name in report.files if name in digests]
    times = next((output.times for output in outputs if output.times), None)
    processor_time.note_report(db, row["id"], report.elapsed, times, now)
    db.execute(_END, values)
    if digest is None:
        if problem:
            db.execute("UPDATE host SET failures = failures + 1 WHERE id = ?", (host,))
        _note_failure(db, row, host, report, fault, settings, now)
    else:
        messages.forget(db, row["id"])
        if _is_open(row) and _may_differ(row["nonce"], workunit, report, digests):
            comparisons.wait(db, row["id"], row["workunit"], digest, workunit.by_program)
    transitions.settle(db, row["workunit"], now)
    return digest is not None


def _is_open(row: sqlite3.Row) -> bool:
    """Return whether a result's workunit has not failed or been cancelled."""
    return bool(row["error_mask"] == ErrorMask.NONE)


def _note_failure(
    db: sqlite3.Connection,
    row: sqlite3.Row,
    host: int,
    report: ReportedResult,
    fault: Fault,
    settings: Settings,
    now: float,
) -> None:
    """Record why a result has failed, and count it against its computer if that is at fault."""
    if report.exit_status == OUT_OF_MEMORY and (kind := stated_kill(report.stderr)):
        kills.note(db, row, host, kind, settings.one_result_per_account, now)
    elif _note_cause(db, row, host, report) in causes.DAMAGES:
        fault = Fault.UNFIT  # the file may have been damaged here
    if fault == Fault.HOST and _is_open(row) and report.exit_status != ABORTED_BY_PROJECT:
        transitions.count_errors(db, [host], now)
    if fault == Fault.UNFIT:  # one faulty program must not use up the computer's tasks for the day
        hosts.count_sent(db, host, -1, now)


def _fault(report: ReportedResult, deadline: float, now: float) -> Fault:
    if report.exit_status in _LATE and now >= deadline:  # as after a night in which the computer was closed
        return Fault.VOLUNTEER
    if endings.has_damaged_installation(report.exit_status, report.stderr):
        return Fault.HOST
    return fault_of(report.exit_status)


def _cause_of_failure(exit_status: int, fault: Fault, stderr: str) -> str:
    """Return why a result has failed; "" if a volunteer or the project has only stopped it."""
    if fault == Fault.VOLUNTEER or exit_status == ABORTED_BY_PROJECT:
        return ""
    return endings.cause(exit_status, stderr)


def _problem_in_output(row: sqlite3.Row, report: ReportedResult, digests: Mapping[str, Digest]) -> str:
    """Return the problem that a successful result's first file names, such as an exception; "" for none."""
    returned = digests.get(jobs.output_name(report.name, row["nonce"], 0))
    return returned.problem if returned else ""


def _note_cause(db: sqlite3.Connection, row: sqlite3.Row, host: int, report: ReportedResult) -> Cause:
    """Record why a result has failed, and have the files replaced that it found damaged."""
    cause = causes.of(db, row, report.exit_status, report.stderr)
    db.execute("UPDATE result SET cause = ? WHERE id = ?", (cause.value, row["id"]))
    causes.note_lack_of_memory(db, row, report.exit_status)
    if cause in causes.DAMAGES:
        volunteer_disk.note_damage(db, host, causes.damaged_inputs(jobs.read(row["job"]), report.stderr))
    if report.exit_status == DOWNLOAD_FAILED:
        damaged_inputs.suspect(db, causes.damaged_inputs(jobs.read(row["job"]), report.stderr))
    return cause


def _learn(
    db: sqlite3.Connection,
    row: sqlite3.Row,
    workunit: Workunit,
    host: int,
    report: ReportedResult,
    digests: Mapping[str, Digest],
    now: float,
) -> None:
    """Update the estimates of a function from a successful result."""
    outputs = (
        digests.get(jobs.output_name(report.name, row["nonce"], position))
        for position in range(len(workunit.outputs))
    )
    arrived = [digest for digest in outputs if digest is not None]
    memory = max(digest.memory for digest in arrived)
    seconds = min(report.elapsed, now - row["sent"])
    functions.note_work(db, row["workunit"], seconds, row["sent"], now)
    if not arrived[0].problem:  # a task that raises often ends early
        # A slow computer gives back the calls for which its job has had no time.
        finished_calls = max(digest.calls for digest in arrived)
        calls = finished_calls if 0 < finished_calls < row["calls"] else row["calls"]
        paces.note(db, workunit, host, seconds, calls, memory, now)


def _may_differ(
    nonce: int, workunit: Workunit, report: ReportedResult, digests: Mapping[str, Digest]
) -> bool:
    """Return whether a result may agree with unequal ones. Results with several outputs must be equal."""
    first = digests.get(jobs.output_name(report.name, nonce, 0))
    states_agreement = first is not None and first.has_agreement
    has_one_output = sum(output.validated for output in workunit.outputs) == 1
    return has_one_output and (workunit.by_program or states_agreement)


def _verified(
    nonce: int, workunit: Workunit, report: ReportedResult, digests: Mapping[str, Digest]
) -> bytes | None:
    """Return the digest of all validated outputs; None if one is missing or is not what was reported."""
    combined = hashlib.sha256()
    for position, output in enumerate(workunit.outputs):
        name = jobs.output_name(report.name, nonce, position)
        reported, actual = report.files.get(name), digests.get(name)
        if not reported or not actual or reported != UploadedFile(actual.nbytes, actual.md5, refused=False):
            if not output.optional:
                log.info("%s: the output %s is missing, or not what was reported", report.name, name)
                return None
            actual = None
        if output.validated:
            combined.update(actual.sha256 if actual else b"\0" * 32)
    return combined.digest()
