"""The run's record of one task: its rows in the database, and the names of its output files.

The names are facts of the task's log, which older versions ignore.
"""

from __future__ import annotations

import itertools
import json
import os
from pathlib import Path
from typing import Any

from pymw_worker import outputs, text

from pymw.dispatching.dispatcher import Settled
from pymw.dispatching.marks import Identity
from pymw.files.file_names import path_of
from pymw.runs import run_folder, store
from pymw.runs.run_folder import error_context
from pymw.runs.store import Store, sqlite_text
from pymw.runs.surroundings import Surroundings
from pymw.tasks import log_facts
from pymw.tasks.ending import Ending
from pymw.tasks.options import Options

_NO_OPTIONS = Options()
_NOWHERE = Surroundings()
_EXAMPLE = 2000  # characters of a message in an example


def note_files(end: Ending, run: Path) -> None:
    """Add a task's output files to its facts; relative to the run's folder, so that it can be moved."""
    if end.files:
        name, path = next(iter(end.files.items()))
        has_left_folder = not path.as_posix().endswith(f"/{name}")  # for a place such as ../results
        folder = Path.cwd() if has_left_folder else path.parents[name.count("/")]
        if folder.is_relative_to(run.absolute()):
            folder = folder.relative_to(run.absolute())
        end.facts = {
            **end.facts,
            log_facts.OUTPUT_FILES: "\n".join(end.files),
            log_facts.OUTPUT_FOLDER: os.fspath(folder),
        }


def find_files(end: Ending, run: Path, options: Options = _NO_OPTIONS) -> bool:
    """Set the output files that `note_files` has saved; return whether all that the task needs exist."""
    if log_facts.OUTPUT_FILES not in end.facts:
        # The program may have learned only since then to ask for them.
        left = dict.fromkeys(filter(None, end.facts.get("left", "").split("\n")))
        return not outputs.chosen(left, options.listed_outputs, {})
    names = end.facts[log_facts.OUTPUT_FILES].split("\n")
    if options.in_place:
        end.files = {name: path_of(name, Path.cwd()) for name in names}
    else:
        folder = run.absolute() / end.facts[log_facts.OUTPUT_FOLDER]
        end.files = {
            name: folder / name if (folder / name).exists() else path_of(name, folder) for name in names
        }
    return all(path.exists() for path in end.files.values())


def output_folder(store: Store, files_to: Path) -> Path:
    """Return a run's own folder in `files_to`, even if runs have the same name. Raises RunError."""
    files_to = files_to.absolute()
    here, setting = str(store.folder.absolute()), f"files in {files_to}"
    name, run = json.loads(store.setting(setting) or "[null, null]")
    if name is not None and (run == here or not run_folder.is_run(Path(run))):  # it was moved, not copied
        folder = files_to / str(name)
    else:
        wanted = files_to / store.folder.absolute().name
        with error_context(store.folder, "written"):
            folder = wanted if name is None and store.has_files_in(wanted) else _new_folder(wanted)
    store.set(setting, json.dumps([folder.name, here]))
    return folder


def _new_folder(wanted: Path) -> Path:
    wanted.parent.mkdir(parents=True, exist_ok=True)
    for number in itertools.count(1):
        folder = wanted if number == 1 else wanted.with_name(f"{wanted.name}-{number}")
        try:
            folder.mkdir()
        except FileExistsError:
            continue
        return folder
    raise AssertionError


class TaskRecord:
    """A run's knowledge about one task.

    Attributes:
        key: 16 bytes that identify the task in the run.
        identity: The parts of the key; None for a task of `pymw retry`.
        is_collected: Whether `pymw collect` has saved its result, which has yet to reach the program.
        is_promised: Whether the user may rely on the project to finish it: only `cancel` ends its job.
        is_repeated: Whether this program has submitted it before, in a loop that it has left.
        overtakes: Whether calls of such a loop were unfinished when it was submitted.
        priority: The one that the program has given it. It has another while it is marked.
        submitted: Unix time of submission.
        function: The id of its function.
        number: The task's id; 0 until it has one.
        arguments: The pickled arguments; None once they are written.
        handle: The text by which the interface finds the task again; "" if there is none.
        handed: Whether an earlier program gave the task to an interface and did not learn how it ended.
        has_value: Whether the run has a value of it that cannot be used now, but must not be lost.
        surroundings: The program's folder and variables when it was submitted.
        missing_input: A file that its saved value has read, and that is missing now; "" for none.
        use: What edits.py knows of its function; None for a task of `pymw retry`.
    """

    __slots__ = (
        "arguments",
        "function",
        "handed",
        "handle",
        "has_value",
        "identity",
        "is_collected",
        "is_promised",
        "is_repeated",
        "key",
        "missing_input",
        "number",
        "overtakes",
        "priority",
        "submitted",
        "surroundings",
        "use",
    )

    def __init__(self, key: bytes, submitted: float, function: int, arguments: bytes) -> None:
        self.key = key
        self.identity: Identity | None = None
        self.is_promised = self.is_repeated = self.overtakes = False
        self.priority = 0.0
        self.submitted = submitted
        self.function = function
        self.number = 0
        self.arguments: bytes | None = arguments
        self.handle = self.missing_input = ""
        self.surroundings = _NOWHERE
        self.use: Any = None
        self.handed = self.has_value = self.is_collected = False


def task_row(record: TaskRecord, state: int, attempts: int) -> store.Row:
    """Return a task's first row, and drop the arguments from its record."""
    arguments, record.arguments = record.arguments, None
    return (record.number, record.key, record.function, state, attempts, record.submitted, arguments)


def times_row(record: TaskRecord, settled: Settled) -> store.Row:
    """Return the row with a task's times and worker."""
    task, _, error, end = settled
    worker: Any = task.worker
    return (
        store.FINISHED if error is None else store.FAILED,
        end.started,
        end.finished,
        elapsed_of(end),
        None if worker is None else sqlite_text(worker),
        record.number,
    )


def elapsed_of(end: Ending) -> float | None:
    """Return a task's run time in seconds, as measured by the worker or this program."""
    try:
        return float(end.log["elapsed"])
    except (KeyError, ValueError):
        return None


def ending_row(record: TaskRecord, settled: Settled) -> store.Row:
    """Return the row about a task's end."""
    _, _, error, end = settled
    return ending_row_of(record.number, end, error)


def ending_row_of(number: int, end: Ending, error: BaseException | None) -> store.Row:
    """Return the same for the task with this number."""
    kind = message = ""
    if error is not None:
        kind = sqlite_text(end.type or type(error).__name__)
        message = sqlite_text((end.message or text.message_of(error))[:_EXAMPLE])
    return (number, end.status, kind, message, store.ending_json(end), end.data, end.origin or None)
