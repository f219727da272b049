"""Learns at once that jobs have ended: an embedded project holds a request until one has.

This is only a shortcut. Whatever it misses, the next query for the states of all jobs finds.
"""

from __future__ import annotations

import base64
import html
import itertools
import logging
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from pymw_worker import names

from pymw.boinc.protocol.backend import FinishedJob, Unreachable
from pymw.boinc.protocol.job_names import batch_of
from pymw.boinc.protocol.markup import Fields
from pymw.boinc.remote import replies
from pymw.boinc.remote.http import ReplyTooLarge
from pymw.boinc.remote.job_states import DONE, ERROR, JobStates
from pymw.boinc.remote.replies import LARGEST_ID
from pymw.boinc.remote.rpc import Rpc
from pymw.tasks import log_facts

log = logging.getLogger(__name__)
_MAX_PROCESSORS = 10**7
_FRESH = 10.0  # seconds for which their number is not asked for again


class News:
    """The ends of one program's jobs. One thread may wait for them, while others submit.

    Attributes:
        is_offered: Whether the project has the call: a stock server lacks it.
        free_bytes: The room on its disk, as of its last answer; None if it has not said.
    """

    def __init__(self, rpc: Rpc, jobs: JobStates, folder: Path, is_offered: bool) -> None:
        """Write outputs into `folder`."""
        self.is_offered = is_offered
        self.free_bytes: int | None = None
        self._processors, self._counted = 0, 0.0
        self._rpc = rpc
        self._jobs = jobs
        self._folder = folder
        self._numbers = itertools.count(1)
        self._sequence: int | None = None
        self._submissions = 0  # that are under way
        self._changed = threading.Condition()

    def processors(self) -> int:
        """Return how many processors the project's computers lend; 0 if unknown."""
        if self.is_offered and (not self._processors or time.monotonic() > self._counted + _FRESH):
            self._ask([], 0.0)
        return self._processors

    def _begin(self) -> None:
        """Ask from where on the project's news will count, unless that is known."""
        if self.is_offered and self._sequence is None:
            self._ask([], 0.0)

    @contextmanager
    def submitting(self) -> Iterator[None]:
        """Enclose a submission until its jobs are known here: they may end before the project's reply."""
        self._begin()
        with self._changed:
            self._submissions += 1
        try:
            yield
        finally:
            with self._changed:
                self._submissions -= 1
                self._changed.notify_all()

    def wait(self, seconds: float) -> list[FinishedJob] | None:
        """Wait at most `seconds` for jobs to end, and note their states; None if the project cannot be asked.

        Returns the jobs whose outputs have come with the news.
        """
        self._begin()
        if not self.is_offered or self._sequence is None:
            return None
        with self._changed:
            if not self._changed.wait_for(self._programs, seconds):
                return []
        ended = self._ask(self._programs(), seconds)
        if ended is None:
            return None
        with self._changed:
            self._changed.wait_for(
                lambda: not self._submissions or all(map(self._jobs.status, ended)), seconds
            )
        statuses = {name: fields.text("status", 20) for name, fields in ended.items()}
        self._jobs.update({name: status for name, status in statuses.items() if status in (DONE, ERROR)})
        wanted = [
            name for name in self._jobs.unreported() if name in ended and self._jobs.status(name) == DONE
        ]
        return [job for name in wanted if (job := self._finished(name, ended[name])) is not None]

    def _programs(self) -> list[str]:
        """Return the programs' batches whose jobs are awaited: this one's, and those that it has adopted."""
        return sorted(set(map(batch_of, [*self._jobs.running_batches(), *self._jobs.unreported()])))

    def _ask(self, programs: list[str], seconds: float) -> dict[str, Fields] | None:
        try:
            content = self._rpc.wait_for_jobs(programs, self._sequence or 0, seconds)
        except (Unreachable, ReplyTooLarge) as error:
            log.info("cannot wait for jobs now: %s", error)
            return None
        fields = Fields(content)
        if programs or self._sequence is None:
            self._sequence = fields.integer("sequence", high=LARGEST_ID)
        self._processors = fields.integer("processors", high=_MAX_PROCESSORS)
        self._counted = time.monotonic()
        self.free_bytes = fields.integer("free_bytes", high=LARGEST_ID) if "free_bytes" in fields else None
        return {job.name("job_name"): job for job in replies.elements_named(content, "job")}

    def _finished(self, job: str, fields: Fields) -> FinishedJob | None:
        """Write a job's outputs; return None if they must be fetched."""
        number = next(self._numbers)
        paths = {output: self._folder / f"{job}.{output}.{number}" for output in (names.RESULT, names.LOG)}
        try:
            for output, path in paths.items():
                path.write_bytes(base64.b64decode(fields[output], validate=True))
        except (KeyError, ValueError, OSError):
            for path in paths.values():
                with suppress(OSError):
                    path.unlink()
            return None
        by, has_parts = _by(Fields(fields.get("by", ""))), bool(fields.integer("has_parts"))
        return FinishedJob(job, paths[names.RESULT], paths[names.LOG], by=by, has_parts=has_parts)


def _by(fields: Fields) -> dict[str, str]:
    """Return the facts of a job's computer, as FinishedJob.by."""
    platform = html.unescape(fields.text("platform", 64))
    by = log_facts.of_computer(fields.text("hostid", 64), platform, "join_script" in fields)
    numbers = {name: f"{fields.number(name):.3f}" for name in ("cpu", "elapsed", "fpops")}
    return by | log_facts.of_quorum(fields.text("quorum", 1200).split()) | numbers
