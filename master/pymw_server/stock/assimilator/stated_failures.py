"""Turns canonical results that are really failures into errors, so that other computers try.

App versions report a failure as a success, because clients back off after errors, and state their true exit
status in stderr (pymw_worker/boinc/exit_codes.py). BOINC's validators accept such a result. This puts its
workunit back into the state that an error would have left, from which BOINC's transitioner continues.
"""

from __future__ import annotations

from pymw.boinc.protocol.statuses import ErrorMask, Outcome, Validity
from pymw_worker.boinc.exit_codes import INIT_FAILURE, STATED_WITHIN, stated_kill, true_status

from pymw_server.stock.assimilator.failed_jobs import FailedJob, Failure
from pymw_server.stock.database import Database
from pymw_server.stock.track_records import states_failure

# A condition for workunits `w`.
CONDITION = f"EXISTS (SELECT 1 FROM result c WHERE c.id = w.canonical_resultid AND {states_failure('c')})"

_RESULTS = f"""
    SELECT id, RIGHT(stderr_out, {STATED_WITHIN}) FROM result
    WHERE workunitid = %s AND outcome IN ({Outcome.SUCCESS:d}, {Outcome.CLIENT_ERROR:d})"""
_FAIL = f"""
    UPDATE result SET outcome = {Outcome.CLIENT_ERROR:d}, validate_state = {Validity.INVALID:d},
    exit_status = %s WHERE id = %s"""
# Equal failures may have outvoted a true success.
_UNJUDGE = f"""
    UPDATE result SET validate_state = {Validity.INIT:d}
    WHERE workunitid = %s AND outcome = {Outcome.SUCCESS:d}"""
_REOPEN = """
    UPDATE workunit SET canonical_resultid = 0, canonical_credit = 0, assimilate_state = 0,
    error_mask = error_mask | %s, max_error_results = max_error_results + %s,
    max_total_results = max_total_results + %s, transition_time = UNIX_TIMESTAMP() + %s WHERE id = %s"""


def undo(database: Database, workunit: int, canonical: int) -> None:
    """Record the failure of a workunit's canonical result. Raises ProjectError.

    The workunit changes last, so an interrupted call is repeated.
    """
    rows = database.rows(_RESULTS, (workunit,))
    reports = {result: (stderr or b"").decode("latin-1") for result, stderr in rows}
    statuses = {result: true_status(0, stderr) for result, stderr in reports.items()}
    reports.setdefault(canonical, "")
    statuses[canonical] = statuses.get(canonical) or INIT_FAILURE
    failures = {
        result: Failure(status, stated_kill(reports[result]), reports[result])
        for result, status in statuses.items()
        if status
    }
    job = FailedJob(database, workunit, failures)
    step = job.next_step()
    for result, status in step.statuses.items():
        database.change(_FAIL, (status, result))
    database.change(_UNJUDGE, (workunit,))
    is_slowed_down = job.adjust_quotas()
    pause = 0 if is_slowed_down else int(step.pause)  # it would only keep the other computers waiting
    if step.is_repeatable:
        job.release()
    mask = int(ErrorMask.TOO_MANY_ERRORS) if step.has_failed else 0
    database.change(_REOPEN, (mask, int(step.more_errors), int(step.more_results), pause, workunit))
