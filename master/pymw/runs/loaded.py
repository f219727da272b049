"""The saved tasks of a run as Python objects, for notebooks and other programs."""

from __future__ import annotations

import threading
import weakref
from collections.abc import Callable, Iterable, Iterator, Sequence
from os import PathLike
from pathlib import Path
from typing import Any, overload

from pymw_packager.plurals import counted

from pymw import results
from pymw.errors import TRUSTED_ADVICE, RunError, UntrustedResult
from pymw.files import parcels
from pymw.runs import flat_table, json_values, record, run_folder, store, table
from pymw.runs.run_folder import error_context
from pymw.runs.saved_doubts import SavedDoubts
from pymw.runs.versions import Numbers
from pymw.tasks import ending, log_facts, wrong_values
from pymw.tasks.ending import Ending

_TASKS = f"""
SELECT number, name, state, attempts, submitted, started, finished, elapsed, worker, function,
    (SELECT {store.ADOPTED_IN_SQL} FROM endings WHERE task = number)
FROM {{tasks}} JOIN functions ON functions.id = function ORDER BY number
"""
_CONTENTS = """
SELECT number, arguments, status, log, data FROM tasks LEFT JOIN endings ON endings.task = number
WHERE number IN ({numbers})
"""
_AT_ONCE = 200  # tasks of one query: a long one would prevent the database from truncating its log

_TRUSTED = "pymw.load_run(..., trusted=True) reads all values, if only your own computers have returned them"


class KeptTask:
    """A task of a run. Its arguments and its value are read on first access.

    Attributes:
        number: The task's number in the run, starting at 1.
        function: The function's name.
        state: "finished", "failed", "running" or "waiting".
        attempts: How often it was started.
        submitted: The Unix time of its submission.
        started: The Unix time of its start; None before. For a volunteer's task, it is counted back from
            `finished`, because that computer's clock may be wrong.
        finished: The Unix time at which the program got its value or error; None before.
        elapsed: Its run time in seconds; None before the end.
        worker: The worker that ran it, such as "computer 7"; None before.
        version: The version of the function that has computed it, starting at 1: each edit creates one.
    """

    def __init__(self, run: Run, row: Sequence[Any]) -> None:
        self._run = run
        self.number: int = row[0]
        self.function: str = row[1]
        self.state: str = store.STATES[row[2]]
        self.attempts: int = row[3]
        self.submitted: float = row[4]
        self.started: float | None = row[5]
        self.finished: float | None = row[6]
        self.elapsed: float | None = row[7]
        self.worker: str | None = row[8]
        self.version: int = run.versions.of(row[9])
        if row[10] is not None:
            _, self.version = log_facts.adopted_from({log_facts.ADOPTED: row[10]})

    @property
    def args(self) -> tuple[Any, ...]:
        """The arguments by position."""
        return tuple(self._run.arguments(self.number)[0])

    @property
    def kwargs(self) -> dict[str, Any]:
        """The arguments by name."""
        return dict(self._run.arguments(self.number)[1])

    @property
    def value(self) -> Any:
        """The function's return value; None if there is none, or if it cannot be read: see `exception`."""
        return self._run.outcome(self.number)[0]

    @property
    def exception(self) -> BaseException | None:
        """The exception that future.result() raises. None if there is a value, or before the end."""
        return self._run.outcome(self.number)[1]

    @property
    def stdout(self) -> str:
        """The end of the task's output."""
        return self._run.ending(self.number).stdout

    @property
    def stderr(self) -> str:
        """The end of the task's output to stderr."""
        return self._run.ending(self.number).stderr

    @property
    def files(self) -> dict[str, Path]:
        """Its output files: their paths by their names in the task. They may have been removed since."""
        return dict(self._run.ending(self.number).files or {})

    @property
    def traceback(self) -> str:
        """The worker's traceback; "" without an exception."""
        return self._run.ending(self.number).traceback

    @property
    def log(self) -> dict[str, str]:
        """Other facts from the worker: host, python, platform, elapsed, cpu and so on.

        See docs/contributors/formats.md.
        """
        return self._run.ending(self.number).log

    def __repr__(self) -> str:
        return f"<task {self.number}: {self.function}, {self.state}>"


class Run(Sequence[KeptTask]):
    """The tasks of a run at the time of loading: a sequence of KeptTask, in the order of their numbers.

    Attributes:
        folder: The run's directory.
    """

    def __init__(self, folder: Path, read: results.Reader, all_versions: bool) -> None:
        self.folder = folder
        self._read = read
        self._all_versions = all_versions
        self._doubts = SavedDoubts()
        self._lock = threading.Lock()
        self._connection = store.open_to_read(self.folder)
        weakref.finalize(self, self._connection.close)
        self._last = 0, Ending(ending.LOST)  # number and ending of the last task that was read
        with error_context(self.folder, "read"):
            self.versions = Numbers(self._connection)
            tasks = _TASKS.format(tasks="computed" if all_versions else "newest")
            self._tasks = [KeptTask(self, row) for row in self._connection.execute(tasks)]

    @overload
    def __getitem__(self, index: int) -> KeptTask: ...
    @overload
    def __getitem__(self, index: slice) -> list[KeptTask]: ...
    def __getitem__(self, index: int | slice) -> KeptTask | list[KeptTask]:
        return self._tasks[index]

    def __len__(self) -> int:
        return len(self._tasks)

    def __repr__(self) -> str:
        return f"<run {self.folder}: {counted(len(self), 'task')}>"

    def task(self, number: int) -> KeptTask:
        """Return the task with this number. Raises RunError."""
        for task in self._tasks:
            if task.number == number:
                return task
        raise RunError(f"the run {self.folder} has no task {number}")

    def to_pandas(self, *, flat: bool = False) -> Any:
        """Return a pandas.DataFrame with a row for each task.

        The index has the tasks' numbers. The first columns are the arguments: arg1, arg2 and so on, and
        keyword arguments under their names. Then come value, error (a string), state, function, stdout, host,
        elapsed and finished.

        With `flat`, return the table that `pymw export` would write as CSV now, without its apostrophes: a
        row for each call, its parameters under their names, and a column for each key of a returned dict.
        """
        if flat:
            return flat_table.data_frame(table.Table(self.folder, all_versions=self._all_versions))
        import pandas  # type: ignore[import-untyped]  # noqa: PLC0415  the user's own

        rows = []
        for task, data, end in self._contents():
            args, kwargs = self._arguments_in(data)
            given = {f"arg{position}": value for position, value in enumerate(args, 1)} | kwargs
            value, error = self._outcome_of(task.number, end)
            facts = {
                "value": value,
                "error": None if error is None else f"{type(error).__name__}: {error}",
                "state": task.state,
                "function": task.function,
                "stdout": end.stdout,
                "host": end.facts.get("host"),
                "elapsed": task.elapsed,
                "finished": task.finished,
            }
            rows.append({f"{name}_" if name in facts else name: each for name, each in given.items()} | facts)
        frame = pandas.DataFrame(rows, index=pandas.Index([task.number for task in self._tasks], name="task"))
        if rows:
            frame["finished"] = pandas.to_datetime(frame["finished"].astype(float), unit="s", utc=True)
        return frame

    def _contents(self) -> Iterator[tuple[KeptTask, bytes, Ending]]:
        """Yield each task with its pickled arguments and its ending. Raises RunError."""
        for start in range(0, len(self._tasks), _AT_ONCE):
            tasks = self._tasks[start : start + _AT_ONCE]
            query = _CONTENTS.format(numbers=", ".join(str(task.number) for task in tasks))
            with self._lock, error_context(self.folder, "read"):
                rows = {number: columns for number, *columns in self._connection.execute(query)}
            for task in tasks:
                # A program that has started since may have removed an unfinished task.
                data, *of_ending = rows.pop(task.number, (b"", None))
                yield task, data, _ending_in(of_ending)

    # Called by tasks.

    def arguments(self, number: int) -> tuple[Sequence[Any], dict[str, Any]]:
        """Return a task's arguments, with stand-ins for objects that are not plain data."""
        (data,) = self._row("SELECT arguments FROM tasks WHERE number = ?", number) or (b"",)
        return self._arguments_in(data)

    def _arguments_in(self, data: bytes) -> tuple[Sequence[Any], dict[str, Any]]:
        for read in (self._read, json_values.load):
            try:
                args, kwargs = read(parcels.plain(data))
                kwargs.pop("pymw_files", None)  # added by pymw.command
                return args, kwargs
            except Exception:
                continue
        return (), {}

    def outcome(self, number: int) -> tuple[Any, BaseException | None]:
        """Return a task's value and its exception."""
        return self._outcome_of(number, self.ending(number))

    def _outcome_of(self, number: int, end: Ending) -> tuple[Any, BaseException | None]:
        if end.status == ending.LOST and not end.message:
            return None, None
        if end.status == ending.UNREAD:  # its program could not read it, but this one may
            end.status = ending.VALUE
        value, error = results.value_of(end, self._read)
        if isinstance(error, UntrustedResult) and error.asked:
            reason = str(error).removesuffix(TRUSTED_ADVICE)
            error = UntrustedResult(f"{reason}; {_TRUSTED}", error.asked, error.data)
        elif error is None and (reasons := wrong_values.reasons_of(end)) and self._has_failed(number):
            return None, wrong_values.error_for(reasons, value)
        if error is None:
            self._doubts.show(end)
        return value, error

    def _has_failed(self, number: int) -> bool:
        return bool(self._row(f"SELECT 1 FROM tasks WHERE number = ? AND state = {store.FAILED}", number))

    def ending(self, number: int) -> Ending:
        """Return how a task ended; an empty Ending if it has not."""
        last, end = self._last
        if last != number:
            end = _ending_in(self._row("SELECT status, log, data FROM endings WHERE task = ?", number))
            record.find_files(end, self.folder)
            self._last = number, end
        return end

    def _row(self, query: str, number: int) -> Any:
        with self._lock, error_context(self.folder, "read"):
            return self._connection.execute(query, (number,)).fetchone()


def _ending_in(row: Sequence[Any] | None) -> Ending:
    """Return the Ending with a row's status, log and data; an empty one if the task has not ended."""
    return Ending(ending.LOST) if row is None or row[0] is None else store.ending_from_row(*row)


def load_run(
    run: str | PathLike[str],
    *,
    allow: Iterable[Callable[..., Any] | str] = (),
    trusted: bool = False,
    all_versions: bool = False,
) -> Run:
    """Return the tasks of a run, even while a program works on it.

        for task in pymw.load_run("sweep-7"):
            print(task.args, task.value, task.log["host"])

    Values may come from strangers, so they are read like those of volunteers: only plain data, arrays,
    DataFrames and instances of the program's own classes are accepted.

    Args:
        run: The run's name or directory, as in Master's run=.
        allow: More classes, functions and names of libraries, as in Master's allow=.
        trusted: Unpickle all values, which may run any code. Only for your own runs without volunteers.
        all_versions: Also return tasks of earlier versions of edited functions; task.version distinguishes
            them. Otherwise only the versions that the last program called are included.

    Returns:
        A Run, which is a sequence of KeptTask and has the method to_pandas.

    Raises:
        RunError: The run does not exist, or cannot be read.
    """
    read = results.read_trusted if trusted else results.untrusted_reader(allow)
    return Run(run_folder.find(run).absolute(), read, all_versions)
