"""Calls BOINC's web RPCs for job submission, on the stock server or the embedded project."""

from __future__ import annotations

import hashlib
import html
import itertools
import re
import threading
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext, suppress
from dataclasses import dataclass, replace
from typing import IO, TypeVar
from urllib.parse import urlencode

from pymw_packager.names import APP

from pymw.boinc.protocol import rpc_format, task_messages
from pymw.boinc.protocol.abilities import Advice, FailedCalls, Receipt, StoredPiece
from pymw.boinc.protocol.backend import LimitExceeded, Unreachable
from pymw.boinc.protocol.jobs import Workunit
from pymw.boinc.protocol.markup import Fields, block, element, elements
from pymw.boinc.protocol.task_messages import TaskMessages
from pymw.boinc.protocol.waiting_reasons import Reason
from pymw.boinc.remote import replies
from pymw.boinc.remote.account_key import AccountKey
from pymw.boinc.remote.contents import Content
from pymw.boinc.remote.http import Advance, ForeignAnswer, HttpClient, Reply
from pymw.boinc.remote.replies import LARGEST_ID, Rejected, ResultPage
from pymw.errors import KeyFileError, ProjectError
from pymw.tasks.counts import FunctionCounts, total
from pymw.terminal import in_a_line

T = TypeVar("T")
INIT, ABORTED = 0, 3  # two of the states of a batch
BAD_KEY = "bad authenticator"
HANDLER, JOB_FILE, OUTPUT = "submit_rpc_handler.php", "job_file.php", "get_output.php"
_LONGEST_REASON = 2000
_KEPT_LONGER = "job_file->update() failed"
_PAUSES = (0.5, 1.0, 2.0, 4.0, 8.0, 15.0)  # seconds before a call is repeated; the last one stays


@dataclass(frozen=True)
class BatchStatus:
    """A batch at the project, with BOINC's number for its state."""

    id: int
    name: str
    state: int


@dataclass(frozen=True)
class JobResult:
    """A result of a job: one attempt.

    Attributes:
        id, name: the result's.
        state: in the project's words.
        outputs: how many of its output files the project has.
        host: the computer; 0 if the project does not report it, like a stock server.
    """

    id: int
    name: str
    state: str
    outputs: int
    host: int


class Rpc:
    """The RPCs of one project for one account. Any thread may use it.

    The methods raise Unreachable if the project does not answer, and Rejected or ProjectError if it rejects
    the call. Calls that can safely be repeated are repeated for `retry_seconds` seconds, until `closing` is
    set.

    Attributes:
        interruption: returns a context that shows the user why a call is being repeated.
    """

    def __init__(
        self,
        http: HttpClient,
        key: AccountKey,
        closing: threading.Event,
        retry_seconds: float,
        renew: Callable[[], AccountKey] | None = None,
    ) -> None:
        """Use `key` until the project rejects it; then `renew` returns the user's current one."""
        self.interruption: Callable[[str], AbstractContextManager[object]] = nullcontext
        self._renew = renew
        self._http = http
        self._key = key
        self._closing = closing
        self._retry_seconds = retry_seconds

    def create_batch(self, name: str, expires: float) -> int:
        """Create a batch that expires at a unix time, and return its id. Never repeated."""
        content = self._call(
            "create_batch",
            element("app_name", APP),
            element("batch_name", name),
            element("expire_time", int(expires)),
        )
        return Fields(content).integer("batch_id", high=LARGEST_ID)

    def submit_batch(self, batch: int, workunits: Iterable[Workunit], app: str) -> None:
        """Submit the jobs of a batch in the state INIT. Never repeated."""
        self._call("submit_batch", rpc_format.batch(batch, workunits, app))

    def batches(self, prefix: str) -> list[BatchStatus]:
        """Return the account's batches whose names begin with a prefix, except retired ones."""
        content = self._query("query_batches")
        return [
            BatchStatus(fields.integer("id", high=LARGEST_ID), fields.name(), fields.integer("state"))
            for fields in replies.elements_named(content, "batch")
            if fields.name().startswith(prefix)
        ]

    def job_ids(self, batch: int) -> dict[str, int]:
        """Return the ids of a batch's jobs by their names."""
        content = self._query("query_batch", element("batch_id", batch))
        jobs = replies.elements_named(content, "job")
        return {fields.name(): fields.integer("id", high=LARGEST_ID) for fields in jobs}

    def statuses(self, batches: Sequence[str], since: float) -> tuple[float, dict[str, str]]:
        """Return the server's time, and the status of each job that has changed since an earlier time.

        Args:
            batches: names of the batches whose jobs count.
            since: unix time by the server's clock; 0 for all jobs.

        The status is UNSENT, IN_PROGRESS, DONE or ERROR.
        """
        query = "".join(element("batch_name", name) for name in batches) + element("min_mod_time", int(since))
        content = self._query("query_batch2", query)
        jobs = replies.elements_named(content, "job")
        statuses = {fields.name("job_name"): fields.text("status", 20) for fields in jobs}
        return Fields(content).number("server_time"), statuses

    def completed_job(self, name: str) -> Fields:
        """Return the project's report about a finished job: error_mask, exit_status, stderr_out...

        For a failed job, the stock server sends the error_mask, and then breaks off with status 500.
        """

        def ask() -> str:
            with self._foreign_answer_as_outage():
                reply = self._post("query_completed_job", (element("job_name", name),), HANDLER)
                return self._content(reply, "query_completed_job")

        return Fields(replies.first_element(self.again(ask), "completed_job"))

    def results(self, job: int) -> list[JobResult]:
        """Return the results of the job with this id."""
        content = self._query("query_job", element("job_id", job))
        results = [(Fields(text), text) for tag, text in elements(content) if tag == "instance"]
        return [
            JobResult(
                fields.integer("id", high=LARGEST_ID),
                fields.name(),
                fields.text("state"),
                text.count("<outfile>"),
                fields.integer("hostid", high=LARGEST_ID),
            )
            for fields, text in results
        ]

    def comparisons(self, batch: str) -> list[tuple[str, str, list[str]]]:
        """Return the results that a batch's program must compare: names of job, result and earlier results.

        Only embedded projects support this call and end_comparison.
        """
        content = self._query("query_comparisons", element("batch_name", batch))
        comparisons = []
        for tag, text in elements(content):
            if tag == "comparison":
                earlier = [name.strip() for each, name in elements(text) if each == "earlier"]
                comparisons.append((Fields(text).name("job_name"), Fields(text).name("result_name"), earlier))
        return comparisons

    def messages(self, batch: str, last: int) -> tuple[int, list[tuple[str, TaskMessages]]]:
        """Return new messages of running tasks in a program's batch after a given one, with the jobs' names.

        The first value is the number for the next call. Only embedded projects support this call.
        """
        arguments = element("batch_name", batch), element("last_message", last)
        content = self._query("query_messages", *arguments)
        messages = [
            (Fields(text).name("job_name"), task_messages.read(text))
            for tag, text in elements(content)
            if tag == "message"
        ]
        return Fields(content).integer("last_message", last, high=LARGEST_ID), messages

    def delivered_calls(self, batch: str) -> dict[str, int]:
        """Ask an embedded project what Backend.delivered_calls returns."""
        content = self._query("query_delivered", element("batch_name", batch))
        return {job.name("job_name"): job.integer("calls") for job in replies.elements_named(content, "job")}

    def failed_calls(self, names: Sequence[str]) -> dict[str, FailedCalls]:
        """Ask an embedded project what Backend.failed_calls returns."""
        content = self._query("query_failed", *(element("job_name", name) for name in names))
        failed = {}
        for job in replies.elements_named(content, "job"):
            numbers = re.findall("[0-9]{1,9}", job.text("positions", len(content)))
            positions = frozenset(map(int, numbers))
            failed[job.name("job_name")] = FailedCalls(positions, bool(job.integer("is_complete")))
        return failed

    def pieces(self, after: Mapping[str, int]) -> list[StoredPiece]:
        """Ask an embedded project what Backend.pieces returns."""
        wanted = [
            block("job", element("job_name", job), element("after", number)) for job, number in after.items()
        ]
        content = self._query("query_pieces", *wanted)
        return [replies.piece(fields) for fields in replies.elements_named(content, "piece")]

    def wait_for_jobs(self, programs: Iterable[str], sequence: int, seconds: float) -> str:
        """Wait until jobs of these programs' batches have ended after `sequence`; see news.py.

        Only embedded projects support this call.
        """
        batches = (element("batch_name", name) for name in programs)
        return self._query(
            "wait_for_jobs", *batches, element("sequence", sequence), element("seconds", seconds)
        )

    def reasons(self, names: Sequence[str]) -> dict[str, Reason]:
        """Return why jobs have not ended. Only embedded projects support this call."""
        jobs = (element("job_name", name) for name in names)
        content = self._query("query_reasons", *jobs)
        reasons = {}
        for fields in replies.elements_named(content, "reason"):
            sentence = in_a_line(html.unescape(fields.text("text", _LONGEST_REASON)))
            is_fixable = fields.integer("can_be_mended") == 1
            is_running = fields.integer("is_running") == 1
            reason = Reason(fields.name("kind"), sentence, is_fixable, is_running=is_running)
            reasons[fields.name("job_name")] = reason
        return reasons

    def packaging_command(self) -> str:
        """Return the command that builds the next app versions. Only embedded projects support this call."""
        command = Fields(self._query("query_packaging")).text("command", _LONGEST_REASON)
        return in_a_line(html.unescape(command))

    def app_version_remedy(self, folders: Sequence[str]) -> str:
        """Ask an embedded project what Backend.app_version_remedy returns."""
        content = self._query("query_packaging", *(element("app_version", folder) for folder in folders))
        return in_a_line(html.unescape(Fields(content).text("remedy", _LONGEST_REASON)))

    def end_comparison(self, result: str, agrees_with: str) -> None:
        """Report the earlier result that one agrees with; "" for none. Both are names."""
        names = element("result_name", result) + element("earlier", agrees_with)
        self._query("end_comparison", names)

    def note_calls(
        self, batch: str, functions: Mapping[str, FunctionCounts], earlier: Sequence[str]
    ) -> Receipt:
        """Tell an embedded project how far a batch's program is."""
        sums = total(functions.values())
        arguments = (
            element("batch_name", batch),
            element("ended", sums.ended),
            element("calls", sums.submitted),
            rpc_format.counts(functions),
            element("earlier_programs", " ".join(earlier)),
        )
        fields = Fields(self._call("note_calls", *arguments))
        return Receipt(fields.integer("success") == 1, fields.integer("cancelled") == 1)

    def advice(self, program: str) -> Advice | None:
        """Return what an embedded project advises a program's author, if anything."""
        fields = Fields(self._call("query_advice", element("batch_name", program)))
        text = in_a_line(html.unescape(fields.text("advice", _LONGEST_REASON)))
        return Advice(fields.name("cause"), text) if text else None

    def output(self, result: str, number: int, file: IO[bytes], max_nbytes: int) -> None:
        """Download an output file of a result.

        Args:
            result: name of the result.
            number: position of the file in the output template.
            file: receives the content.
            max_nbytes: maximum size.
        """
        # It uses a hash of the key: unlike with the other ways, the key does not appear in the server's log.
        key_hash = hashlib.md5((self._key.text + result).encode(), usedforsecurity=False).hexdigest()
        query = urlencode(
            {"cmd": "result_file", "result_name": result, "file_num": number, "auth_str": key_hash}
        )

        def download() -> None:
            file.seek(0)
            file.truncate()
            with self._foreign_answer_as_outage():
                reply = self._http.download(f"{OUTPUT}?{query}", file, max_nbytes)
                replies.check_download(reply, result, self._http.url)

        self.again(download)

    def result_page(self, result: int) -> ResultPage:
        """Return the content of the web page of the result with this id, if there is one."""
        # Like a browser that is logged in to the account: most projects show the page to no other visitors.
        cookie = {"Cookie": f"auth={self._key.text}"}
        path = f"result.php?resultid={result}"
        try:
            reply = self.again(lambda: self._http.ask("GET", path, None, cookie))
        except Unreachable:
            raise
        except ProjectError:
            return ResultPage(None, None, "")
        return replies.result_page(reply.body.decode("utf-8", "replace") if reply.status == 200 else "")

    def abort_jobs(self, names: Iterable[str]) -> None:
        """Stop jobs. The project must have all of them."""
        jobs = "".join(element("job_name", name) for name in names)
        self._query("abort_jobs", jobs)

    def recall_jobs(self, names: Sequence[str]) -> set[str]:
        """Ask an embedded project to do what Backend.recall does."""
        content = self._query("recall_jobs", *(element("job_name", name) for name in names))
        unbegun = {text.strip() for tag, text in elements(content) if tag == "job_name"}
        return unbegun.intersection(names)

    def postpone_jobs(self, names: Sequence[str]) -> None:
        """Ask an embedded project to do what Backend.postpone does."""
        self._query("postpone_jobs", *(element("job_name", name) for name in names))

    def remove_batch(self, batch: int) -> None:
        """Stop the unfinished jobs of a batch, and let the project remove its files."""
        self._end_batch("abort_batch", batch)
        self.retire_batch(batch)

    def retire_batch(self, batch: int) -> None:
        """Let the project remove the files of a batch."""
        self._end_batch("retire_batch", batch)

    def _end_batch(self, command: str, batch: int) -> None:
        try:
            self._query(command, element("batch_id", batch))
        except Rejected as error:
            if error.reason != "no such batch":  # an earlier call succeeded, but its reply was lost
                raise

    def absent_files(self, names: Sequence[str], keep_until: float) -> list[str]:
        """Return the input files that the project lacks. It keeps the others until this unix time."""
        query = _files(names, keep_until)
        for attempt in range(len(names) + 1):
            try:
                content = self._query("query_files", query, path=JOB_FILE)
                break
            except Rejected as error:
                # The stock server reports this success as a failure, once for each extended file.
                if _KEPT_LONGER not in error.reason or attempt == len(names):
                    raise
        absent = elements(replies.first_element(content, "absent_files"))
        numbers = [int(text) for tag, text in absent if tag == "file" and text.isdecimal()]
        return [names[number] for number in numbers if number < len(names)]

    def release_files(self, names: Sequence[str]) -> list[str]:
        """Let an embedded project remove input files; return those that no unfinished job has named."""
        content = self._query("release_files", _files(names, 0), path=JOB_FILE)
        released = {text.strip() for _, text in elements(replies.first_element(content, "released_files"))}
        return [name for name in names if name in released]

    def release_jobs(self, names: Sequence[str]) -> list[str]:
        """Let an embedded project remove the files of collected jobs; return those that it is done with."""
        content = self._query("release_jobs", *(element("job_name", name) for name in names))
        released = {text.strip() for tag, text in elements(content) if tag == "job_name"}
        return [name for name in names if name in released]

    def upload_files(self, files: Mapping[str, Content], keep_until: float, advance: Advance) -> None:
        """Upload input files that the project lacks. Never repeated."""
        request = self._request("upload_files", (_files(files, keep_until),))
        with self._foreign_answer_as_outage():
            reply = self._without_key(self._http.upload(JOB_FILE, {"request": request}, files, advance))
            self._content(reply, "upload_files")

    def accepts_file(self, nbytes: int) -> bool:
        """Return whether a stock server accepts an input file of this size. It stores nothing.

        PHP checks its own limits first, and then the form's MAX_FILE_SIZE, which this file exceeds.
        """
        files = {"pymw_probe": bytes(nbytes + 1)}
        fields = {"request": self._request("upload_files", (_files(files, 1),)), "MAX_FILE_SIZE": str(nbytes)}
        try:
            with suppress(Rejected), self._foreign_answer_as_outage():
                reply = self._without_key(self._http.upload(JOB_FILE, fields, files, lambda _: None))
                self._content(reply, "upload_files")
        except LimitExceeded:
            return False
        return True

    def counts(self) -> dict[str, int]:
        """Return the numbers of all programs' jobs and results at the project, by the project's names."""
        reply = self.again(lambda: self._http.ask("GET", "server_status.php?counts=1"))
        content = replies.first_element(reply.body.decode("utf-8", "replace"), "job_counts")
        return {tag: int(number) for tag, number in elements(content) if number.isdecimal()}

    def again(
        self,
        call: Callable[[], T],
        passing: tuple[type[ProjectError], ...] = (Unreachable,),
        retry_seconds: float | None = None,
    ) -> T:
        """Repeat a call until it succeeds, with pauses. Raises the last error.

        Args:
            call: must be safe to repeat.
            passing: errors after which to repeat it.
            retry_seconds: seconds for which to repeat it; None: as for all calls.
        """
        deadline = time.monotonic() + (self._retry_seconds if retry_seconds is None else retry_seconds)
        pauses = itertools.chain(_PAUSES, itertools.repeat(_PAUSES[-1]))
        with ExitStack() as shown:
            for attempt, pause in enumerate(pauses):
                try:
                    return call()
                except passing as error:
                    if time.monotonic() + pause > deadline:
                        raise
                    if attempt == 0:
                        shown.enter_context(self.interruption(str(error)))
                    if self._closing.wait(pause):
                        raise
        raise AssertionError("there is always a next pause")

    def _query(self, command: str, *arguments: str, path: str = HANDLER) -> str:
        """Make a call that is safe to repeat, until the project answers."""
        return self.again(lambda: self._call(command, *arguments, path=path))

    def _call(self, command: str, *arguments: str, path: str = HANDLER) -> str:
        with self._foreign_answer_as_outage():
            reply = self._post(command, arguments, path)
            content = self._content(reply, command)
        if reply.status != 200:
            raise Unreachable(f"{self._http.url} answers {command} with status {reply.status}")
        return content

    @contextmanager
    def _foreign_answer_as_outage(self) -> Iterator[None]:
        """Raise Unreachable if something else answers at a URL that has worked: the project may come back."""
        try:
            yield
        except ForeignAnswer as error:
            if self._http.has_worked:
                raise Unreachable(error.finding) from error
            raise

    def _content(self, reply: Reply, command: str) -> str:
        """Return the content of a reply. Raises the errors of replies.reply_content.

        If a key that used to work is rejected, wait: its owner has replaced it, or restored a backup.
        """
        try:
            return replies.reply_content(reply, command, self._http.url)
        except Rejected as error:
            if self._renew is None or error.reason != BAD_KEY:
                raise
            with suppress(KeyFileError):
                self._key = self._renew()
            raise Unreachable(
                f"{self._http.url} does not know this account key any more: add the new one with "
                f"`pymw account add {self._http.url}`"
            ) from error

    def _post(self, command: str, arguments: Iterable[str], path: str) -> Reply:
        form = urlencode({"request": self._request(command, arguments)}).encode("ascii")
        headers = {"Content-Type": "application/x-www-form-urlencoded"}
        return self._without_key(self._http.ask("POST", path, form, headers))

    def _without_key(self, reply: Reply) -> Reply:
        # The stock server quotes input that it does not understand; messages must not show the key.
        return replace(reply, body=reply.body.replace(self._key.text.encode(), b"(the account key)"))

    def _request(self, command: str, arguments: Iterable[str]) -> str:
        return block(command, element("authenticator", self._key.text), *arguments)


def _files(names: Iterable[str], keep_until: float) -> str:
    # Files of a batch other than 0 need a table that the stock server lacks.
    head = element("batch_id", 0) + element("delete_time", int(keep_until))
    return head + "".join(element("phys_name", name) for name in names)
