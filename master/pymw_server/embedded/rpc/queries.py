"""The web RPCs that change nothing, with the stock server's words."""

from __future__ import annotations

import base64
import html
import sqlite3
import time
from collections.abc import Callable

from pymw.boinc.protocol import endings, jobs, task_messages
from pymw.boinc.protocol.endings import Attempt
from pymw.boinc.protocol.markup import Fields, block, element, elements
from pymw.boinc.protocol.statuses import Outcome, State, Validity
from pymw_packager.names import APP

from pymw_server.embedded.layout import Layout
from pymw_server.embedded.records import (
    failed_calls,
    job_queries,
    messages,
    packaging,
    parts,
    time_shares,
    waiting,
)
from pymw_server.embedded.records.job_queries import Success
from pymw_server.embedded.rpc import batches
from pymw_server.embedded.rpc.batches import Batch
from pymw_server.embedded.settings import Settings
from pymw_server.embedded.validation import comparisons

_LARGEST_ID = 2**62
_MAX_REASONS = 200
_MAX_EXAMINED = 200  # jobs whose failed calls one query looks for
_VALIDITY = {
    Validity.INIT: "Completed, waiting for validation",
    Validity.VALID: "Completed and validated",
    Validity.INVALID: "Completed, marked as invalid",
    Validity.NO_CHECK: "Completed, can't validate",
    Validity.INCONCLUSIVE: "Completed, validation inconclusive",
}
_OUTCOME = {
    Outcome.COULDNT_SEND: "Couldn't send",
    Outcome.CLIENT_ERROR: "Error while computing",
    Outcome.NO_REPLY: "Timed out - no response",
    Outcome.DIDNT_NEED: "Didn't need",
    Outcome.VALIDATE_ERROR: "Validate error",
    Outcome.CLIENT_DETACHED: "Abandoned",
}


class Refusal(Exception):
    """Raised to refuse an RPC; the message goes to the program that has sent it."""

    def __init__(self, message: str, number: int = -1) -> None:
        """`number` is the reply's error_num. BOINC's own RPCs give -1 for nearly everything."""
        super().__init__(message)
        self.number = number


Query = Callable[[sqlite3.Connection, Layout, str], str]


def batch_of(db: sqlite3.Connection, fields: Fields) -> Batch:
    """Return the batch that an RPC names. Raises Refusal."""
    batch = batches.find(db, fields.integer("batch_id", high=_LARGEST_ID), fields.name("batch_name"))
    if batch is None:
        raise Refusal("no such batch")
    return batch


def query_batches(db: sqlite3.Connection, layout: Layout, request: str) -> str:
    """Return all batches."""
    return "".join(block("batch", _batch_elements(batch)) for batch in batches.every(db))


def query_batch(db: sqlite3.Connection, layout: Layout, request: str) -> str:
    """Return a batch and its jobs."""
    batch = batch_of(db, Fields(request))
    rows = db.execute("SELECT id, name, canonical FROM workunit WHERE batch = ? ORDER BY id", (batch.name,))
    return _batch_elements(batch) + "".join(
        block(
            "job",
            element("id", row["id"]),
            element("name", row["name"]),
            element("canonical_instance_id", row["canonical"] or 0),
        )
        for row in rows
    )


def query_batch2(db: sqlite3.Connection, layout: Layout, request: str) -> str:
    """Return the states of the jobs of batches."""
    since = Fields(request).number("min_mod_time")
    text = element("server_time", f"{time.time():.4f}")
    for tag, name in elements(request):
        if tag != "batch_name":
            continue
        if batches.find(db, 0, name.strip()) is None:
            raise Refusal(f"no batch named {html.escape(name.strip())}")
        statuses = batches.statuses(db, name.strip(), since)
        text += element("batch_size", len(statuses))
        for job, status in statuses.items():
            text += block("job", element("job_name", job), element("status", status))
    return text


def query_job(db: sqlite3.Connection, layout: Layout, request: str) -> str:
    """Return the results of a job, and which of their outputs have arrived."""
    identity = Fields(request).integer("job_id", high=_LARGEST_ID)
    workunit = db.execute("SELECT job FROM workunit WHERE id = ?", (identity,)).fetchone()
    if workunit is None:
        raise Refusal("no such job")
    count, text = len(jobs.read(workunit["job"]).outputs), ""
    for row in db.execute("SELECT * FROM result WHERE workunit = ? ORDER BY id", (identity,)):
        outputs = [
            layout.upload(jobs.output_name(row["name"], row["nonce"], position)) for position in range(count)
        ]
        existing = [path for path in outputs if row["state"] == State.OVER and path.is_file()]
        text += block(
            "instance",
            element("name", row["name"]),
            element("id", row["id"]),
            element("state", _state(row)),
            element("hostid", row["host"] or 0),
            *(block("outfile", element("size", path.stat().st_size)) for path in existing),
        )
    return text


def query_completed_job(db: sqlite3.Connection, layout: Layout, request: str) -> str:
    """Return how a job has ended, even if it failed, and its computers' reports."""
    name = Fields(request).name("job_name")
    finished = job_queries.finished(db, layout, [name])
    if not finished:
        raise Refusal("no such job, or it has not ended")
    outcome = finished[0].outcome
    has_parts = element("has_parts", int(finished[0].has_parts))
    if isinstance(outcome, Success):
        canonical = db.execute("SELECT id FROM result WHERE name = ?", (outcome.by.name,)).fetchone()["id"]
        summary = element("error_mask", 0) + element("canonical_resultid", canonical)
        summary += element("quorum", " ".join(map(str, outcome.quorum)))
        return block("completed_job", summary, has_parts, _attempt(outcome.by, outcome.by.stderr))
    ended = endings.failed(name, outcome.mask, outcome.attempts)
    attempt = _attempt(outcome.attempts[-1], ended.stderr) if outcome.attempts else ""
    return block("completed_job", element("error_mask", int(outcome.mask)), has_parts, attempt)


def query_comparisons(db: sqlite3.Connection, layout: Layout, request: str) -> str:
    """Return the results that the program of a batch must compare, and the earlier ones to compare with."""
    prefix = Fields(request).name("batch_name") + "_"
    return "".join(
        block(
            "comparison",
            element("job_name", each.job),
            element("result_name", each.result.name),
            *(element("earlier", earlier.name) for earlier in each.earlier),
        )
        for each in comparisons.waiting(db, by_program=True, prefix=prefix)
    )


def query_messages(db: sqlite3.Connection, layout: Layout, request: str) -> str:
    """Return the new messages of a batch's running tasks."""
    fields = Fields(request)
    last = fields.integer("last_message", high=_LARGEST_ID)
    last, new = messages.since(db, last, fields.name("batch_name") + "_")
    return element("last_message", last) + "".join(
        block("message", element("job_name", job), task_messages.text(message)) for job, message in new
    )


def query_delivered(db: sqlite3.Connection, layout: Layout, request: str) -> str:
    """Return how many calls a program's unfinished jobs have delivered."""
    delivered = parts.delivered_calls(db, Fields(request).name("batch_name") + "_")
    return "".join(
        block("job", element("job_name", job), element("calls", calls)) for job, calls in delivered.items()
    )


def query_failed(db: sqlite3.Connection, layout: Layout, request: str) -> str:
    """Return the positions of the calls of some jobs that have raised or crashed."""
    names = [text.strip() for tag, text in elements(request) if tag == "job_name"]
    return "".join(
        block(
            "job",
            element("job_name", job),
            element("positions", " ".join(map(str, sorted(failed.positions)))),
            element("is_complete", int(failed.is_complete)),
        )
        for job, failed in failed_calls.of_jobs(db, layout, names[:_MAX_EXAMINED]).items()
    )


def query_pieces(db: sqlite3.Connection, layout: Layout, request: str) -> str:
    """Return the next pieces of some jobs' parts."""
    wanted = [Fields(text) for tag, text in elements(request) if tag == "job"]
    after = {job.name("job_name"): job.integer("after", high=_LARGEST_ID) for job in wanted}
    return "".join(
        block(
            "piece",
            element("job_name", piece.job),
            element("number", piece.number),
            element("part", piece.part),
            element("is_last", int(piece.is_last)),
            element("hostid", piece.host),
            element("platform", html.escape(piece.platform)),
            "<join_script/>\n" if piece.is_scripts else "",
            element("data", base64.b64encode(piece.data).decode()),
        )
        for piece in parts.pieces(db, after)
    )


def query_reasons(settings: Settings, db: sqlite3.Connection, layout: Layout, request: str) -> str:
    """Return why jobs have not ended."""
    names = [name.strip() for tag, name in elements(request) if tag == "job_name"][:_MAX_REASONS]
    reasons = waiting.of_workunits(db, settings, names, time.time())
    return "".join(
        block(
            "reason",
            element("job_name", name),
            element("kind", reason.kind),
            element("text", html.escape(reason.text)),
            element("can_be_mended", int(reason.is_fixable)),
            element("is_running", int(bool(reason.is_running))),
        )
        for name, reason in reasons.items()
    )


def query_advice(db: sqlite3.Connection, layout: Layout, request: str) -> str:
    """Return what most of a program's time goes to, if its author can change that."""
    advice = time_shares.advice(db, Fields(request).name("batch_name"))
    if advice is None:
        return ""
    return element("advice", html.escape(advice.text)) + element("cause", advice.cause)


def query_packaging(settings: Settings, db: sqlite3.Connection, layout: Layout, request: str) -> str:
    """Return the command that builds the next app versions, or the remedy for the named ones."""
    if folders := {name.strip() for tag, name in elements(request) if tag == "app_version"}:
        return element("remedy", html.escape(packaging.remedy(db, layout, settings, folders)))
    return element("command", html.escape(packaging.replacing(db, layout, settings)))


def server_status(db: sqlite3.Connection) -> str:
    """Return how many results wait or are in progress."""
    counts = job_queries.counts(db)
    return block(
        "job_counts",
        element("results_ready_to_send", counts.results_unsent),
        element("results_in_progress", counts.results_in_progress),
    )


def _batch_elements(batch: Batch) -> str:
    ended = batch.failed + batch.succeeded
    return (
        element("id", batch.id)
        + element("create_time", int(batch.created))
        + element("expire_time", int(batch.expires))
        + element("njobs", batch.jobs)
        + element("fraction_done", ended / batch.jobs if batch.jobs else 0)
        + element("nerror_jobs", batch.failed)
        + element("state", int(batch.state))
        + element("name", batch.name)
        + element("app_name", APP)
    )


def _state(row: sqlite3.Row) -> str:
    if row["state"] == State.UNSENT:
        return "Unsent"
    if row["state"] == State.IN_PROGRESS:
        return "In progress"
    if row["outcome"] == Outcome.SUCCESS:
        return _VALIDITY[Validity(row["validity"])]
    return _OUTCOME.get(Outcome(row["outcome"]), "Unknown")


def _attempt(attempt: Attempt, stderr: str) -> str:
    status = "" if attempt.exit_status is None else element("exit_status", attempt.exit_status)
    return (
        status
        + element("elapsed_time", attempt.elapsed)
        + element("cpu_time", attempt.cpu)
        + element("hostid", attempt.host)
        + ("<join_script/>\n" if attempt.is_scripts else "")
        + element("platform", html.escape(attempt.platform))
        + f"<stderr_out><![CDATA[\n{html.escape(stderr)}]]></stderr_out>\n"
    )


QUERIES: dict[str, Query] = {
    "query_batches": query_batches,
    "query_batch": query_batch,
    "query_batch2": query_batch2,
    "query_job": query_job,
    "query_completed_job": query_completed_job,
    "query_comparisons": query_comparisons,
    "query_messages": query_messages,
    "query_delivered": query_delivered,
    "query_failed": query_failed,
    "query_pieces": query_pieces,
    "query_advice": query_advice,
}
