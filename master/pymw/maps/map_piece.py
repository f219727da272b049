"""A piece of a map: some calls of its function, made by one task, or by several where one has failed."""

from __future__ import annotations

import sys
import threading
from collections.abc import Callable
from concurrent.futures import Future as AnyFuture
from contextlib import suppress
from contextvars import Context
from pathlib import Path
from typing import Any, NamedTuple

from pymw_worker.wrappers.calls import load

from pymw import results
from pymw.dispatching.dispatcher import ChunkRefused
from pymw.errors import (
    ArgumentError,
    DoubtError,
    LoadError,
    ModuleMissing,
    ResultLost,
    RunError,
    ValueLost,
    WorkerDied,
)
from pymw.files.returning import file_hints
from pymw.future import PENDING, Future, peek_error
from pymw.maps import call_note
from pymw.maps.chunking import Arguments
from pymw.programs.bundles.several_calls import SeveralCalls, is_result
from pymw.programs.large_data import blobs
from pymw.programs.large_data.stored_data import Stored
from pymw.programs.user_function import PackedCall, shown_name
from pymw.results import call_record, grouped_calls
from pymw.system import thread_state, unread
from pymw.tasks import ending, wrong_values
from pymw.tasks.ending import Ending

Submit = Callable[..., AnyFuture[Any]]
Pack = Callable[[Arguments], Any]

# A single call of a chunk may cause these. Each call then gets its own task, so that only that one fails.
_SHARED = (WorkerDied, ValueLost, ResultLost, LoadError, ModuleMissing)
_CLOSED = (RuntimeError, RunError)  # what a master raises that takes no more tasks
_ENDED: Any = None


class Outcomes(NamedTuple):
    """How some calls have ended. Unless errors are returned, those after a failure may be missing.

    Attributes:
        values: A value for each call; None for one that has failed.
        failures: The exceptions, by the position of their call.
    """

    values: list[Any]
    failures: dict[int, BaseException]


class Tasks:
    """Makes tasks of the calls of one function.

    Attributes:
        chunk: Makes several calls in one task; None if each task makes one.
        context: The program's context variables when the map began.
        name: The function's name, for messages.
        returns_errors: Whether the exception of a call takes the place of its value.
        retry: Submits a call that has had its first attempt in a chunk; None without the option retries.
    """

    def __init__(
        self,
        submit: Submit,
        function: Callable[..., Any],
        chunk: SeveralCalls | None,
        pack: Pack | None,
        returns_errors: bool = False,
        retry: Submit | None = None,
    ) -> None:
        self.retry = retry
        self.returns_errors = returns_errors
        self.chunk = chunk
        self.context = thread_state.present_context()
        self.name = shown_name(function)
        self.is_stopped = False
        self.counting = threading.Lock()  # of the tasks of a piece that have not ended
        self._submit = submit
        self._function = function
        self._pack = pack

    def end(self) -> None:
        """Let go of the master and the function: all calls are made, even if their values are not read."""
        self._submit = self._function = _ENDED
        self.chunk = self._pack = self.retry = None
        self.context = Context()

    def pack(self, call: Arguments) -> Any:
        """Return a call as it is now; one whose arguments cannot be sent is an ArgumentError."""
        if self._pack is None:
            return call
        try:
            return self._pack(call)
        except ArgumentError as error:
            return error

    def together(self, calls: list[Any]) -> AnyFuture[Any]:
        """One task for these calls.

        Raises FunctionError, RuntimeError if the master is closed, RunError, ChunkRefused.
        """
        if self.chunk is None:
            return self._submit(self._function, *calls[0])
        for call in calls:
            if isinstance(call, ArgumentError):
                raise call
        return self._submit(self.chunk, calls)

    def each(self, calls: list[Any], submit: Submit | None = None) -> list[AnyFuture[Any]]:
        """Return a task for each call; one that cannot be sent has failed already.

        Raises RuntimeError if the master is closed, RunError.
        """
        submit = submit or self._submit
        futures: list[AnyFuture[Any]] = []
        for call in calls:
            try:
                if isinstance(call, ArgumentError):
                    raise call
                args, _ = load(call.item if isinstance(call, PackedCall) else call)
                futures.append(submit(self._function, *args))
            except _CLOSED:
                raise
            except Exception as error:
                futures.append(AnyFuture())
                futures[-1].set_exception(error)
        return futures


class MapPiece:
    """Some calls of a map.

    Attributes:
        size: The number of calls.
        weight: The bytes that it takes in memory; at first those of its arguments.
        refused: Why the arguments of a call cannot be sent.
        first: The index of its first call in the map.
        is_over: Whether all calls have ended.
        seconds: The run time of one call, if it is known.
        sent: The bytes of its arguments.
        stored: The number and size of each of its large arrays.
    """

    def __init__(self, tasks: Tasks, calls: list[Any], first: int, over: Callable[[MapPiece], None]) -> None:
        """Submit the map's calls from the index `first` on. Raises as Tasks.together, but no ArgumentError.

        `over` is called when all have ended, but not before `listen`.
        """
        self.size = len(calls)
        self.seconds: float | None = None
        self.refused: ArgumentError | None = None
        self.is_over = False
        self._tasks = tasks
        self._calls = calls
        self.first = first
        self._notes: dict[int, str] = {}  # for the exceptions, by the position of their call
        self._over = over
        self._files_of_chunk: dict[str, Path] = {}  # if only some of its calls are repeated
        self._is_chunk = tasks.chunk is not None
        try:
            self._futures = [tasks.together(calls)]
        except (ArgumentError, ChunkRefused) as error:
            self.refused = error if isinstance(error, ArgumentError) else None
            self._is_chunk = False
            self._futures = tasks.each(calls)
        packed = getattr(self._futures[0], "call", None)
        own_blobs = sum(blob.size for blob in blobs.of(packed) if not blob.is_shared)
        self.weight = self.sent = len(packed) + own_blobs if isinstance(packed, bytes) else 0
        shared = getattr(packed, "stored", ())
        self.stored = [(array.number, array.size) for array in shared if type(array) is Stored]

    def listen(self) -> None:
        """From now on, notice the ends of the tasks."""
        self._open = len(self._futures)
        for future in list(self._futures):
            if not (isinstance(future, Future) and future._postpone(self._ended_later)):
                future.add_done_callback(self._ended)

    def cancel(self) -> None:
        """Cancel the tasks."""
        for future in self._futures:
            if isinstance(future, Future):
                future.cancel_soon()  # the garbage collector may call this, in any thread
            else:
                future.cancel()

    def tasks(self) -> list[Future[Any]]:
        """Return the tasks that were submitted."""
        return [future for future in self._futures if isinstance(future, Future)]

    def withdraw(self) -> None:
        """Cancel the tasks that no worker has, unless they are promised."""
        for task in self.tasks():
            if not task.owner.is_promised(task):
                task.stop((PENDING,))

    def result_size(self) -> int:
        """Return the approximate size of the values in bytes."""
        size = 0
        for future in self._futures:
            data = getattr(getattr(future, "end", None), "data", None)
            if isinstance(data, bytes):
                size += len(data)
            elif not future.cancelled() and peek_error(future) is None:
                value = future.result()
                size += sum(map(sys.getsizeof, value[0] if self._is_chunk else [value]))
        return size

    def files(self) -> dict[str, Path]:
        """Return the output files of all its calls. Of equal names the last one counts, as in one task."""
        files = dict(self._files_of_chunk)
        for task in self.tasks():
            files.update(task.files)
        return files

    def outcomes(self) -> Outcomes:
        """Return how the calls have ended. Raises CancelledError."""
        outcomes = self._outcomes_of_chunk(self._futures[0]) if self._is_chunk else self._outcomes_of_each()
        for number in self._notes.keys() & outcomes.failures.keys():
            call_note.add(outcomes.failures[number], self._notes[number])
        return outcomes

    def _outcomes_of_each(self) -> Outcomes:
        outcomes = Outcomes([], {})
        for number, future in enumerate(self._futures):
            error = peek_error(future)
            outcomes.values.append(future.result() if error is None else None)
            if error is not None:
                outcomes.failures[number] = error
                if not self._tasks.returns_errors:
                    break
        return outcomes

    def _outcomes_of_chunk(self, future: AnyFuture[Any]) -> Outcomes:
        if (error := peek_error(future)) is not None:
            return Outcomes([None] * self.size, dict.fromkeys(range(self.size), error))
        return self._outcomes_of_result(future.result(), future)

    def _outcomes_of_result(self, result: Any, future: AnyFuture[Any]) -> Outcomes:
        values, failures, *others = result
        outcomes = Outcomes(values, {})
        if failures:
            traces = grouped_calls.tracebacks(others[0] if others else getattr(future, "traceback", ""))
            for number in sorted(failures):
                record = grouped_calls.of_failure(failures[number], traces.get(number, ""))
                end = call_record.ending_of(record, {})
                outcomes.failures[number] = self._exception_of(end, future)
        return outcomes

    def _exception_of(self, end: Ending, future: AnyFuture[Any]) -> BaseException:
        assert isinstance(future, Future)
        _, error = results.value_of(end, future.owner.reader(future.end))
        assert error is not None
        if future.options.files:
            file_hints.explain(error, end.traceback, future.options)
        future.end.advise(error)
        return error

    def _ended_later(self, future: AnyFuture[Any]) -> None:
        """Call `_ended` with the program's context, which it needs to submit further calls."""
        self._tasks.context.copy().run(self._ended, future)

    def _ended(self, future: AnyFuture[Any]) -> None:
        """Note that a task has ended; several threads may call this for one piece."""
        if len(self._futures) > 1:
            with self._tasks.counting:
                self._open -= 1
                if self._open:
                    return
        if self._is_chunk and not future.cancelled():
            self._futures = [_checked(future, self.size)]
            if self._shares_out_doubt(future):
                return
            if self._is_replaced(self._futures[0]):
                if isinstance(future, Future):
                    future.owner.note_repeated(future)
                return
        for number in self._failed_calls():
            position = self.first + number
            self._notes[number] = call_note.describe(self._tasks.name, position, self._calls[number])
        self._calls = []
        self._over(self)

    def _failed_calls(self) -> list[int]:
        """Return the positions of the calls that have failed, except by an error that all share."""
        failed: list[int] = []
        for number, future in enumerate(self._futures):
            if future.cancelled():
                continue
            if peek_error(future) is None:
                failures = future.result()[1] if self._is_chunk else None
                failed += sorted(failures or ())
                continue
            # An interface that refuses tasks gives the same exception to all of them.
            end = future.end if isinstance(future, Future) else None
            is_shared = end is not None and end.error is not None and end.status != ending.EXCEPTION
            if not is_shared and (self.size == 1 or not self._is_chunk):
                failed.append(number)
        return failed if self._tasks.returns_errors else failed[:1]

    def _shares_out_doubt(self, chunk: AnyFuture[Any]) -> bool:
        """If a chunk has raised DoubtError, give one to each call that it concerns, and return True."""
        error = peek_error(chunk)
        if not (
            type(error) is DoubtError and isinstance(chunk, Future) and is_result(error.value, self.size)
        ):
            return False
        outcomes = self._outcomes_of_result(error.value, chunk)
        self._files_of_chunk = self.files()
        self._futures = []
        self._is_chunk = False
        wrong_calls = wrong_values.wrong_calls(chunk.end, self.size)
        for number in range(self.size):
            failure = outcomes.failures.get(number)
            is_made = number < len(outcomes.values)  # a chunk may stop at an exception
            value = outcomes.values[number] if is_made else None
            if failure is None and (number in wrong_calls or not is_made):
                failure = DoubtError(error.args[0], value)
                chunk.owner.note_failure(chunk, failure, chunk.end)
            self._futures.append(AnyFuture())
            if failure is None:
                self._futures[-1].set_result(value)
            else:
                self._futures[-1].set_exception(failure)
        unread.dismiss(error)
        self.listen()
        return True

    def _is_replaced(self, future: AnyFuture[Any]) -> bool:
        """Look at the end of a chunk; returns whether other tasks have taken its place."""
        error = peek_error(future)
        if error is None:
            values, failures, *others = future.result()
            self.seconds = others[1] if others else None
            # The task itself has succeeded, so neither the dispatcher nor a run repeats its failed calls.
            is_repeated = bool(failures) and (self._tasks.retry is not None or _is_saved(future))
            must_split = is_repeated or (self._tasks.returns_errors and len(values) < self.size)
        elif isinstance(future, Future) and future.end.is_function_unloadable:
            must_split = False  # each call would fail in the same way
        else:
            must_split = self.size > 1 and (self._tasks.returns_errors or isinstance(error, _SHARED))
        if must_split and not self._tasks.is_stopped:
            with suppress(*_CLOSED):  # it stays as it is
                self._futures = self._completed(future) if error is None else self._tasks.each(self._calls)
                self._is_chunk = False
                unread.dismiss(error)
                self.listen()
                return True
        return False

    def _completed(self, chunk: AnyFuture[Any]) -> list[AnyFuture[Any]]:
        """Return a future for each call of a chunk: a new task unless the call has returned a value."""
        values, failures, *_ = chunk.result()
        self._files_of_chunk = self.files()
        futures: list[AnyFuture[Any]] = []
        for number, call in enumerate(self._calls):
            if number in failures and not _is_saved(chunk):
                futures += self._tasks.each([call], self._tasks.retry)
            elif number in failures or number >= len(values):
                futures += self._tasks.each([call])
            else:
                futures.append(AnyFuture())
                futures[-1].set_result(values[number])
        return futures


def _is_saved(chunk: AnyFuture[Any]) -> bool:
    """Return whether a finished task has its value from a run, and has not run for this program."""
    return isinstance(chunk, Future) and chunk.end.is_saved


def _checked(chunk: AnyFuture[Any], calls: int) -> AnyFuture[Any]:
    """Return a chunk that has ended; a failed one if a volunteer has returned anything but its calls."""
    if peek_error(chunk) is not None or is_result(chunk.result(), calls):
        return chunk
    failed: AnyFuture[Any] = AnyFuture()
    failed.set_exception(ResultLost("the result is damaged: it does not have the values of the task's calls"))
    return failed
