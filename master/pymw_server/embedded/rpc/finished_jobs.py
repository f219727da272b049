"""The RPC wait_for_jobs, which stock servers lack: it answers as soon as a job of a program has ended.

Small outputs come with the answer. pymw/boinc/remote/news.py reads it.
"""

from __future__ import annotations

import base64
import html
import sqlite3
import time
from collections.abc import Sequence
from functools import partial

from pymw.boinc.protocol.markup import Fields, block, element, elements
from pymw.system.files import free_bytes
from pymw_worker import names

from pymw_server.embedded.http.news import News
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.records import job_queries
from pymw_server.embedded.records.job_queries import Finished, Success
from pymw_server.embedded.scheduling import pauses
from pymw_server.embedded.settings import Settings
from pymw_server.embedded.web.owner import Reader

_LONGEST_WAIT = 10.0  # seconds
_MAX_PROGRAMS = 100  # whose jobs a request asks for
_MAX_EXAMINED = 5000  # jobs of any program in a query
_MAX_JOBS = 100  # in an answer
_SMALL = 50_000  # bytes of a job's outputs
_ENDED = f"""
SELECT finished.sequence, workunit.name FROM finished JOIN workunit ON workunit.id = finished.workunit
WHERE finished.sequence > ? ORDER BY finished.sequence LIMIT {_MAX_EXAMINED}"""


class FinishedJobs:
    """Answers wait_for_jobs."""

    def __init__(self, layout: Layout, settings: Settings, read: Reader, news: News) -> None:
        self._layout = layout
        self._settings = settings
        self._read = read
        self._news = news

    async def answer(self, request: str) -> str:
        """Return the jobs that have ended after the request's `sequence`, and the number for the next one."""
        fields = Fields(request)
        programs = [name.strip() for tag, name in elements(request) if tag == "batch_name"][:_MAX_PROGRAMS]
        prefixes = tuple(f"{name}_" for name in programs)
        sequence = fields.integer("sequence", high=2**62)
        end = time.monotonic() + fields.number("seconds", high=_LONGEST_WAIT)
        while True:
            seen, before = self._news.sequence, sequence
            sequence, jobs = await self._read(partial(self._ended, prefixes=prefixes, sequence=sequence))
            if jobs or time.monotonic() >= end:
                break
            if sequence == before:  # else more jobs of other programs may follow
                await self._news.wait_for_end(seen, end - time.monotonic())
        since = time.time() - pauses.silence(self._settings.next_rpc_delay)
        processors = await self._read(partial(job_queries.processors, since=since))
        room = await self._read(lambda _: free_bytes(self._layout.folder, self._settings.disk_reserve * 1e6))
        facts = (
            element("sequence", sequence) + element("processors", processors) + element("free_bytes", room)
        )
        return facts + "".join(jobs)

    def _ended(
        self, db: sqlite3.Connection, prefixes: tuple[str, ...], sequence: int
    ) -> tuple[int, list[str]]:
        """Return how far it has looked, and the jobs whose names have one of the prefixes."""
        if not prefixes:
            return job_queries.last_sequence(db), []
        # A restored project has lower numbers.
        sequence = min(sequence, job_queries.last_sequence(db))
        wanted = []
        for row in db.execute(_ENDED, (sequence,)).fetchall():
            sequence = row["sequence"]
            if row["name"].startswith(prefixes):
                wanted.append(row["name"])
            if len(wanted) == _MAX_JOBS:
                break
        return sequence, [_job(each) for each in job_queries.finished(db, self._layout, wanted)]


def _job(finished: Finished) -> str:
    outcome = finished.outcome
    status = element("job_name", finished.name) + element("has_parts", int(finished.has_parts))
    if not isinstance(outcome, Success):
        return block("job", status, element("status", "ERROR"))
    return block("job", status, element("status", "DONE"), *_outputs(outcome))


def _outputs(success: Success) -> Sequence[str]:
    """Return the elements with a job's outputs and its computer; none if the program must fetch them."""
    files = success.files
    if files.keys() != {names.RESULT, names.LOG}:
        return ()
    try:
        if sum(path.stat().st_size for path in files.values()) > _SMALL:
            return ()
        contents = {name: base64.b64encode(path.read_bytes()).decode() for name, path in files.items()}
    except OSError:
        return ()
    return [*(element(name, content) for name, content in contents.items()), _computer(success)]


def _computer(success: Success) -> str:
    attempt = success.by
    return block(
        "by",
        element("hostid", attempt.host),
        element("platform", html.escape(attempt.platform)),
        "<join_script/>\n" if attempt.is_scripts else "",
        element("quorum", " ".join(map(str, success.quorum))),
        element("fpops", attempt.fpops),
        element("cpu", attempt.cpu),
        element("elapsed", attempt.elapsed),
    )
