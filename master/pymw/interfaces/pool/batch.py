"""Runs many small tasks one after another in a worker process of MulticoreInterface."""

from __future__ import annotations

import logging
import os
import pickle
from functools import partial
from typing import Any, NoReturn

from pymw_worker import text
from pymw_worker.task_api import series
from pymw_worker.task_process import library_settings

from pymw.interfaces.pool import call as calls
from pymw.interfaces.pool import code, reading, shared, source_variables, variables
from pymw.interfaces.pool.call import Outcome, Report
from pymw.interfaces.pool.frames import WorkerEnd
from pymw.interfaces.pool.live import TaskFeedback
from pymw.interfaces.pool.output_files import OutputRequest
from pymw.interfaces.pool.shared import IDLE, SharedState
from pymw.interfaces.pool.streams import Streams
from pymw.interfaces.pool.surroundings import Surroundings
from pymw.system import current_folder

# The meanings of the first byte of a message to the master.
FACTS, REPORTS, DONE, MISSING = b"f", b"r", b"d", b"m"
PRINTED, LOGGED, BROKEN = (b"1", b"2"), b"l", b"b"  # printed to stdout, to stderr
_LONG = 0.1  # seconds after which a batch ends: other workers may be idle
_run_call = partial(calls.run, is_beside_master=True)
Tasks = list[tuple[str, bytes, OutputRequest | None, source_variables.Changes]]
Batch = tuple[int, dict[str, code.Source], str | None, Tasks]


class Runner:
    """Runs batches, and sends the reports of their tasks.

    A batch is a pickle of the first task's position, code bundles by digest that this process may not know, a
    folder for unpacking them, and for each task the digest, the pickled arguments, the files to return and
    its changed environment variables. If the master has set a limit, or time is up, only some of its tasks
    are reported.
    """

    def __init__(
        self,
        connection: WorkerEnd,
        state: SharedState,
        streams: Streams,
        surroundings: Surroundings,
        live: TaskFeedback,
        system: str,
    ) -> None:
        self._connection = connection
        self._state = state
        self._streams = streams
        self._surroundings = surroundings
        self._live = live
        self._system = system
        self._scratch: str | None = None  # a folder for files that functions bring with them
        self._is_copy = False
        self._is_known = False
        self._began: float | None = None  # when the present batch's first task did
        self._is_over = False  # whether that batch must begin no further task
        variables.process.follows_folder = True

    def initialize(
        self,
        initargs: tuple[Any, ...],
        digest: str,
        data: bytes,
        call: bytes | None,
    ) -> bool:
        """Call the program's initializer; return False if it fails, after telling the master.

        Its arguments are the pickled call, or else the inherited `initargs`.
        """
        watched = reading.begin_task(digest, self._scratch)
        try:
            first = code.load(digest, data)
            with first.place():
                args, kwargs = (initargs, {}) if call is None else first.arguments(call)
                first.put_settings()
                folder = current_folder.read()
                with variables.preparing(first.owners):
                    library_settings.keep_changes(partial(first.function, *args, **kwargs))
                if current_folder.read() != folder:
                    variables.process.follows_folder = False
        except BaseException as error:
            # Like the standard library's executors.
            logging.getLogger("concurrent.futures").critical("Exception in initializer:", exc_info=True)
            self._streams.take()
            self._send(BROKEN, f"{type(error).__name__}: {text.message_of(error)}".encode("utf-8", "replace"))
            return False
        if watched:
            reading.text_of(watched)  # the process keeps what it has read, for all its tasks
        self._streams.take()  # this output does not belong to a task
        self._streams.note()
        self._surroundings.note()
        self._introduce()
        return True

    def _introduce(self) -> None:
        """Tell the master the facts about this process, once."""
        if not self._is_known:
            self._is_known = True
            self._send(FACTS, pickle.dumps(calls.facts(self._system)))

    def run(self, message: bytearray) -> None:
        """Run a batch. Raises OSError if the master is gone."""
        batch: Batch = pickle.loads(message)
        first, bundles, scratch, tasks = batch
        if scratch is not None:
            self._scratch = scratch
        self._introduce()
        end = DONE
        try:
            self._run_all(first, bundles, tasks)
        except code.Missing:
            end = MISSING
        self._state.position = IDLE
        self._send(end)

    def _run_all(self, first: int, bundles: dict[str, code.Source], tasks: Tasks) -> None:
        self._began = None
        self._is_over = False
        batch = series.Series(partial(self._attempt, first, bundles, tasks), self._accept)
        following_digests = [digest for digest, _, _, _ in tasks[1:]] + [None]
        try:
            for index, following in enumerate(following_digests):
                if not batch.make(index, tasks[index][0] != following) or self._is_over:
                    break
            batch.settle()
        finally:
            batch.close()

    def _attempt(
        self, first: int, bundles: dict[str, code.Source], tasks: Tasks, index: int
    ) -> tuple[int, Outcome] | None:
        """Run a task, and return its position and outcome; None if the master has taken it back."""
        state, position = self._state, first + index
        digest, arguments, wanted, changed = tasks[index]
        # First publish our position, then read the limit: the master does it in the opposite order.
        self._live.begin()
        state.position = position
        if position >= state.limit:
            self._is_over = True
            return None
        state.clear_words(0)  # the output of tasks that are held must not appear in this one's crash
        state.clear_words(1)
        run_call = partial(source_variables.call_with, changed, _run_call) if changed else _run_call
        outcome: Outcome = self._surroundings.call(
            run_call,
            digest,
            bundles.get(digest),
            arguments,
            self._streams,
            self._live,
            self._scratch,
            wanted,
        )
        if self._is_copy:
            os._exit(0)  # pickling a value forked the process; a function's own forks exit by themselves
        self._check_connection(outcome)
        if self._began is None:
            self._began = outcome.started
        if outcome.finished - self._began > _LONG:
            self._is_over = True
        if closing_seconds := series.current().closing_seconds:
            outcome = outcome._replace(finished=max(outcome.started, outcome.finished - closing_seconds))
        return position, outcome

    def _accept(self, attempt: tuple[int, Outcome] | None) -> bool:
        """Report a task that `_attempt` has run; return False if it has run none."""
        if attempt is None:
            return False
        position, outcome = attempt
        report = outcome.report(self._streams)
        packed = pickle.dumps(report, pickle.HIGHEST_PROTOCOL)
        # The output and logs of a task went through the socket, and must arrive before its end.
        if _has_words(report) or not self._state.add_report(position, packed):
            self._send(REPORTS, shared.pack(position, packed))
        return True

    def _send(self, kind: bytes, *data: bytes) -> None:
        """Send the saved reports, and more data."""
        if not self._connection.is_intact:
            self._give_up()
        kept = b"" if kind == FACTS else self._state.reports()
        self._connection.send(kind, kept, *data)
        if kept:
            self._state.clear_reports()

    def _check_connection(self, outcome: Outcome) -> None:
        if not self._connection.is_open:
            report = outcome.report(self._streams)
            self._state.keep_words(1, calls.ending_of(report, {}).stderr.encode("utf-8", "replace"))
            self._give_up()

    def _give_up(self) -> NoReturn:
        """Exit, because a task has closed the socket to the master."""
        self._state.keep_words(1, b"the task has closed the file descriptors of the process that ran it\n")
        os._exit(1)

    def is_copied(self) -> None:
        """Note that this process was forked by a task, and must not answer the master."""
        self._is_copy = True
        self._streams.pass_on()
        self._connection.close()


def _has_words(report: Report) -> bool:
    """Return whether a task has written to stdout or stderr, or logged something."""
    return len(report) > 4 and bool(report[5] or report[6])
