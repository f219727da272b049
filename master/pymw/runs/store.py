"""Saves a run's tasks and how they ended in one SQLite database.

The log mode (WAL) allows reading while a program writes. With synchronous=NORMAL a killed program does not
lose committed data; a power failure may lose the last commits, but never damages the rest.

Users may read the database with other tools, so its tables are a format:

    functions  a row for each key of a function
    traits     the user's function in such a row, with its version, and the digests of its parts (versions.py)
    tasks      state is 0 waiting, 1 started, 2 finished or 3 failed; the times are unix times, and elapsed is
               in seconds; handle is the interface's text for the task; arguments is a pickle
    endings    log is JSON, and names the output files (record.py); data is the pickled value or exception;
               origin is "own" or "volunteer", and NULL if an earlier release has written the row
    code       a function's bundle unless it is too large, and the options of its first task as JSON
    uses       the number of the last program that has called a function
    sources    a key of a function's text, by which another Python finds its results
    jobs       the terms that a project's job was made with, by the name in its tasks' handles
    collected  the findings (JSON) and reports of a job whose results wait for a program (collected.py)
    checkpoints  the identifier of an unfinished call with the option shared_disk, by its task's key
    inputs     texts by name about what calls have read (docs/contributors/formats.md)
    split_chunks  the keys of chunks whose calls are single tasks, because some were adopted (adoption.py)
    with_files    for a task that names files: its key without them, its last program, and their digests
    settings   texts by name, such as the workers' hash seed, how the interface was made, and descriptions.py
"""

from __future__ import annotations

import json
import os
import sqlite3
import threading
from collections import defaultdict
from collections.abc import Container, Iterable, Iterator, Mapping
from dataclasses import dataclass
from enum import Enum
from operator import attrgetter
from pathlib import Path
from typing import Any, NamedTuple

from pymw.errors import RunError
from pymw.programs.changes import hash_seed
from pymw.runs import earlier_origins, run_folder
from pymw.runs.run_folder import error_context
from pymw.system import current_folder
from pymw.system.claims import ClaimedConnection
from pymw.system.files import sqlite_address, sync_fully, transaction
from pymw.tasks import call_handles, log_facts
from pymw.tasks.ending import Ending
from pymw.tasks.log_facts import ADOPTED, WRONG_CALLS

WAITING, HANDED, FINISHED, FAILED = range(4)
STATES = {WAITING: "waiting", HANDED: "running", FINISHED: "finished", FAILED: "failed"}
NEEDS_PROGRAM = "needs program"  # the setting with the last program's Dependence, as JSON
SPOT_CHECKS = "spot checks"  # the setting with the line about the last program's spot checks
LARGEST = 1_000_000_000 - 65_536  # bytes of a row: SQLite's own limit, minus some space for the other columns
# The fact `adopted` in the column `log`, or NULL. Only the logs that may have it are parsed.
ADOPTED_IN_SQL = f"""CASE WHEN INSTR(log, '"{ADOPTED}": ') THEN JSON_EXTRACT(log, '$.facts.{ADOPTED}') END"""

_SCHEMA = f"""
BEGIN IMMEDIATE;
CREATE TABLE functions (id INTEGER PRIMARY KEY, key BLOB NOT NULL UNIQUE, name TEXT NOT NULL);
CREATE TABLE tasks (
    number INTEGER PRIMARY KEY,
    key BLOB NOT NULL UNIQUE,
    function INTEGER NOT NULL,
    state INTEGER NOT NULL,
    attempts INTEGER NOT NULL,
    submitted REAL NOT NULL,
    started REAL,
    finished REAL,
    elapsed REAL,
    worker TEXT,
    handle TEXT,
    arguments BLOB NOT NULL
);
CREATE TABLE endings (
    task INTEGER PRIMARY KEY, status TEXT NOT NULL, kind TEXT NOT NULL, message TEXT NOT NULL,
    log TEXT NOT NULL, data BLOB
);
PRAGMA application_id = {run_folder.APPLICATION};
PRAGMA user_version = {run_folder.SCHEMA};
COMMIT;
"""
_BUSY = 30.0  # seconds; other programs lock the database only briefly, for example to restore its log
_LOG_PAGES = 4000  # of 4 KiB; then the log is copied into the database, which costs two syncs

# Whether a task had finished before it was handed over again, for example because its files were missing.
_HAS_VALUE = "(finished IS NOT NULL AND (SELECT kind FROM endings WHERE task = number) = '')"
_RELEASED = f"CASE WHEN {_HAS_VALUE} THEN {FINISHED} ELSE {WAITING} END"
_NO_HANDLE = "IFNULL(handle, '') = ''"
_UNFINISHED_JOBS = f"SELECT {call_handles.JOB_IN_SQL} FROM tasks WHERE state = {HANDED} AND handle > ''"
# The tasks whose results have yet to reach a program.
_AWAITED = f"""SELECT number FROM tasks LEFT JOIN endings ON task = number
    WHERE state = {HANDED} OR INSTR(log, '"{log_facts.COLLECTED}": ')"""

_SETTINGS = "CREATE {}TABLE IF NOT EXISTS settings (name TEXT PRIMARY KEY, value TEXT NOT NULL)"
_TRAITS = "CREATE {}TABLE IF NOT EXISTS traits (function INTEGER, name TEXT, version INTEGER, fields TEXT)"
# The last program that called each function. Each version of a function in the program's text is a row.
_USES = "CREATE {}TABLE IF NOT EXISTS uses (function INTEGER PRIMARY KEY, program INTEGER NOT NULL)"
# The tasks of the newest versions: of all functions with the same name, those that the last program called.
# A row without traits has only the name of its callable, which is "partial" for every partial.
_NEWEST = """
CREATE TEMP VIEW newest AS WITH
    known AS (
        SELECT id, functions.name AS entry, traits.name AS own, IFNULL(traits.name, functions.name) AS name,
            IFNULL(program, 0) AS program
        FROM functions LEFT JOIN uses ON uses.function = id LEFT JOIN traits ON traits.function = id),
    by_name AS (SELECT name, MAX(program) AS program FROM known GROUP BY name),
    by_entry AS (SELECT entry, MAX(program) AS latest FROM known GROUP BY entry)
SELECT * FROM tasks WHERE function IN (
    SELECT id FROM known JOIN by_name USING (name, program) JOIN by_entry USING (entry)
    WHERE own IS NOT NULL OR program = latest)
"""
# The tasks of all versions. Each value is there once, in the version that has computed it.
_COMPUTED = f"""
CREATE TEMP VIEW computed AS SELECT * FROM tasks
WHERE NOT EXISTS (SELECT 1 FROM endings WHERE task = number AND {ADOPTED_IN_SQL} IS NOT NULL)
"""
_COPY = f"""INSERT OR REPLACE INTO tasks
    (number, key, function, arguments, state, attempts, submitted, started, finished, elapsed, worker)
SELECT ?, ?, ?, ?, {FINISHED}, attempts, submitted, ?, finished, ?, worker FROM tasks WHERE number = ?"""

Row = tuple[Any, ...]


@dataclass(slots=True)
class StoredTask:
    """A task from an earlier program, with the `handle` by which its interface finds it again."""

    number: int
    state: int
    attempts: int
    worker: str | None
    handle: str | None
    has_value: bool


class Copy(NamedTuple):
    """A task that gets the ending of another one's call."""

    number: int
    key: bytes
    function: int
    arguments: bytes
    end: Ending


class Change(Enum):
    """The kinds of rows that a recorder writes. One write has them in this order: later ones prevail."""

    FUNCTION = "INSERT INTO functions (id, key, name) VALUES (?, ?, ?)"
    CODE = "INSERT OR IGNORE INTO code (function, bundle, options) VALUES (?, ?, ?)"
    USE = "INSERT OR REPLACE INTO uses (function, program) VALUES (?, ?)"
    SOURCE = "INSERT OR IGNORE INTO sources (source, function, python) VALUES (?, ?, ?)"  # by lasting key
    TRAITS = "INSERT INTO traits (function, name, version, fields) VALUES (?, ?, ?, ?)"
    WITH_FILES = "INSERT OR REPLACE INTO with_files (call, task, program, files) VALUES (?, ?, ?, ?)"
    SETTING = "INSERT OR REPLACE INTO settings (name, value) VALUES (?, ?)"
    INPUT = "INSERT OR REPLACE INTO inputs (name, text) VALUES (?, ?)"
    NEW = """INSERT INTO tasks (number, key, function, state, attempts, submitted, arguments)
        VALUES (?, ?, ?, ?, ?, ?, ?)"""
    AGAIN = f"UPDATE tasks SET state = {WAITING} WHERE number = ? AND state = {FAILED}"
    # The handle of a job that has ended or was cancelled must not pass for that of the new one.
    HAND_OVER = f"""UPDATE tasks SET state = {HANDED}, attempts = attempts + ?,
        handle = CASE WHEN state = {HANDED} THEN handle END WHERE number = ?"""
    HANDLE = "UPDATE tasks SET handle = ? WHERE number = ?"
    END = "UPDATE tasks SET state = ?, started = ?, finished = ?, elapsed = ?, worker = ? WHERE number = ?"
    ENDING = """INSERT OR REPLACE INTO endings (task, status, kind, message, log, data, origin)
        VALUES (?, ?, ?, ?, ?, ?, ?)"""
    COLLECTED = "INSERT OR REPLACE INTO collected (job, findings, reports) VALUES (?, ?, ?)"
    # The interface had the task, and there is no end to save.
    RELEASE = f"UPDATE tasks SET state = {_RELEASED} WHERE number = ? AND state = {HANDED}"


Changes = defaultdict[Change, list[Row]]


class Store:
    """The database of this program's run. One thread writes, others look up tasks.

    Attributes:
        adopts: As given.
        empty: Whether it had no tasks when it was opened.
        next_number: For the first new task.
        program: The number of this program among those that have used the run.
        functions: Ids of the functions by key.
        hash_seed: PYTHONHASHSEED of its workers, from the first program of the run.
        interrupted: By function, when the last call was submitted that the previous program left half done.
    """

    def __init__(self, folder: Path, adopts: bool = False, is_program: bool = True) -> None:
        """Open or create a run. Raises RunError.

        Args:
            adopts: Whether the interface can find tasks again that an earlier program gave to it.
            is_program: Whether the program submits its tasks again; otherwise all tasks are kept.
        """
        run_folder.check(folder)
        self.adopts = adopts
        self._given_folder = folder
        with error_context(folder, "written"):
            self.folder = folder.absolute()  # the program may change its directory
        self._log_path = self.folder / f"{run_folder.DATABASE}-wal"
        self._reading, self._writing = threading.Lock(), threading.Lock()
        self._lock = run_folder.Lock(folder)
        self.interrupted: dict[int, float] = {}
        self._connections: list[sqlite3.Connection] = []
        try:
            with error_context(folder, "written"):
                self._connect()
                self._prepare(adopts, is_program)
        except BaseException:
            self.close()
            raise

    @property
    def shown_folder(self) -> Path:
        """The folder for messages: as the program has named it, as long as that path leads there."""
        here = Path(current_folder.read() or "")
        return self._given_folder if here / self._given_folder == self.folder else self.folder

    def _connect(self) -> None:
        for _ in range(2):
            self._connections.append(_connect(self.folder))
            sync_fully(self._connections[-1])
        self._writer, self._reader = self._connections
        if not self._writer.execute("SELECT COUNT(*) FROM sqlite_master").fetchone()[0]:
            self._writer.executescript(_SCHEMA)
        self._writer.execute("PRAGMA journal_mode = WAL")
        self._writer.execute("PRAGMA synchronous = NORMAL")
        self._writer.execute(f"PRAGMA wal_autocheckpoint = {_LOG_PAGES}")
        self._log = self._log_number()

    def _log_number(self) -> int:
        """Return the inode number of the log; 0 if the file has been deleted."""
        try:
            return self._log_path.stat().st_ino
        except FileNotFoundError:
            return 0

    def _keep_log(self) -> None:
        """Write the logged data into the database if the log file was deleted.

        On Unix, closing any descriptor of a file drops all of the process's POSIX locks on it (fcntl(2)), as
        when the program copies its run's folder. A reader then believes that it is the last connection, and
        deletes the log.
        """
        if self._log_number() == self._log:
            return
        self._writer.execute("PRAGMA wal_checkpoint(TRUNCATE)")
        with self._reading:
            self._disconnect()
            self._connect()

    def _disconnect(self) -> None:
        while self._connections:
            self._connections.pop().close()

    def _prepare(self, adopts: bool, is_program: bool) -> None:
        write = self._writer.execute
        write("BEGIN IMMEDIATE")
        write(_SETTINGS.format(""))
        write("CREATE TABLE IF NOT EXISTS code (function INTEGER PRIMARY KEY, bundle BLOB, options TEXT)")
        write(_USES.format(""))
        write(_TRAITS.format(""))
        write("CREATE TABLE IF NOT EXISTS split_chunks (key BLOB PRIMARY KEY)")
        write("""CREATE TABLE IF NOT EXISTS with_files
            (task BLOB PRIMARY KEY, call BLOB, program INTEGER, files TEXT)""")
        write("CREATE INDEX IF NOT EXISTS with_files_call ON with_files (call, program)")
        write("CREATE TABLE IF NOT EXISTS sources (source BLOB PRIMARY KEY, function INTEGER, python TEXT)")
        write("CREATE TABLE IF NOT EXISTS jobs (name TEXT PRIMARY KEY, terms TEXT NOT NULL)")
        write("CREATE TABLE IF NOT EXISTS checkpoints (key BLOB PRIMARY KEY, identifier TEXT NOT NULL)")
        write("CREATE TABLE IF NOT EXISTS inputs (name TEXT PRIMARY KEY, text TEXT NOT NULL)")
        write("CREATE TABLE IF NOT EXISTS collected (job TEXT PRIMARY KEY, findings TEXT, reports BLOB)")
        if not write("SELECT 1 FROM pragma_table_info('endings') WHERE name = 'origin'").fetchone():
            write("ALTER TABLE endings ADD COLUMN origin TEXT")
        write("INSERT OR IGNORE INTO settings VALUES ('hash seed', ?)", (hash_seed.of_program(),))
        write("COMMIT")  # the reader's connection sees the tables that an older run lacked only from now on
        if is_program:
            self._forget_unfinished(adopts)
        self.next_number = int(write("SELECT IFNULL(MAX(number), 0) + 1 FROM tasks").fetchone()[0])
        self.empty = self.next_number == 1
        self.program = int(write("SELECT IFNULL(MAX(program), 0) + 1 FROM uses").fetchone()[0])
        self.functions: dict[bytes, int] = dict(write("SELECT key, id FROM functions").fetchall())
        self.hash_seed = self.setting("hash seed")

    def _forget_unfinished(self, adopts: bool) -> None:
        """Remove tasks of an ended program: this one submits those that it still needs.

        Tasks stay if volunteers may still have them, or if they had a value before they ran again.
        """
        write = self._writer.execute
        write("BEGIN IMMEDIATE")
        has_no_job = f"(state = {WAITING} OR (state = {HANDED} AND {_NO_HANDLE}))"
        write(f"UPDATE tasks SET state = {FINISHED} WHERE {has_no_job} AND {_HAS_VALUE}")
        lost = 0 if adopts else 1  # whether the tasks that the earlier program handed over are lost
        gone = f"(state = {WAITING} OR (state = {HANDED} AND {lost} AND {_NO_HANDLE}))"
        begun = write(
            f"SELECT name, number FROM tasks JOIN functions ON id = function WHERE {gone} AND attempts > 0"
        ).fetchall()
        if begun:
            self.set("abandoned", json.dumps([*json.loads(self.setting("abandoned") or "[]"), *begun]))
            query = (
                f"SELECT function, MAX(submitted) FROM tasks WHERE {gone} AND attempts > 0 GROUP BY function"
            )
            self.interrupted = dict(write(query).fetchall())
        write(f"DELETE FROM tasks WHERE {gone}")
        write("DELETE FROM with_files WHERE task NOT IN (SELECT key FROM tasks)")
        write(f"DELETE FROM jobs WHERE name NOT IN ({_UNFINISHED_JOBS})")
        write(f"DELETE FROM inputs WHERE name LIKE 'task %' AND SUBSTR(name, 6) + 0 NOT IN ({_AWAITED})")
        write("DELETE FROM settings WHERE name = ?", (NEEDS_PROGRAM,))
        write("COMMIT")

    def by_source(self, source: bytes) -> tuple[bytes, str] | None:
        """Return the key of the function with this lasting key, and its Python. Raises RunError."""
        query = "SELECT key, python FROM sources JOIN functions ON id = function WHERE source = ?"
        return next(iter(self._rows(query, source)), None)

    def code_up_to(self, last: int, name: str) -> list[tuple[bytes, bytes | None, str | None]]:
        """Return key, bundle and options of the first functions, if they have this name. Raises RunError."""
        query = "SELECT key, bundle, options FROM functions LEFT JOIN code ON id = function"
        return self._rows(f"{query} WHERE id <= ? AND name = ? ORDER BY id DESC", last, sqlite_text(name))

    def bundles_up_to(self, last: int, name: str) -> Iterator[bytes]:
        """Yield the bundles of the same functions, one at a time: they may be large. Raises RunError."""
        for (number,) in self._rows(
            "SELECT id FROM functions WHERE id <= ? AND name = ?", last, sqlite_text(name)
        ):
            for (data,) in self._rows("SELECT bundle FROM code WHERE function = ?", number):
                yield data

    def has_results(self, function: bytes) -> bool:
        """Return whether the function with this key has values, or may still get some. Raises RunError."""
        query = f"""SELECT 1 FROM tasks JOIN functions ON id = function
            WHERE functions.key = ? AND state IN ({FINISHED}, {HANDED}) LIMIT 1"""
        return bool(self._rows(query, function))

    def setting(self, name: str) -> str:
        """Return the text that `set` saved under a name; "" if there is none. Raises RunError."""
        rows = self._rows("SELECT value FROM settings WHERE name = ?", name)
        return str(rows[0][0]) if rows else ""

    def set(self, name: str, value: str) -> None:
        """Save a text under a name. Raises RunError."""
        with error_context(self.folder, "written"), self._writing:
            self._writer.execute("INSERT OR REPLACE INTO settings VALUES (?, ?)", (name, value))

    def input_text(self, name: str) -> str:
        """Return a text of the table `inputs`; "" if there is none. Raises RunError."""
        rows = self._rows("SELECT text FROM inputs WHERE name = ?", name)
        return str(rows[0][0]) if rows else ""

    def has_input_texts(self, prefix: str) -> bool:
        """Return whether a name in that table begins with a prefix without wildcards. Raises RunError."""
        return bool(self._rows("SELECT 1 FROM inputs WHERE name GLOB ? LIMIT 1", f"{prefix}*"))

    def keep_blocks(self, names: Container[str]) -> None:
        """Remove all other blocks from the table `inputs`. Raises RunError."""
        blocks = self._rows("SELECT name FROM inputs WHERE name LIKE 'block %'")
        unused = [row for row in blocks if row[0] not in names]
        with error_context(self.folder, "written"), self._writing, transaction(self._writer):
            self._writer.executemany("DELETE FROM inputs WHERE name = ?", unused)

    def add_to_fact(self, number: int, fact: str, line: str) -> None:
        """Add a line to a fact of a task's saved ending. Raises RunError."""
        for (saved,) in self._rows("SELECT log FROM endings WHERE task = ?", number):
            log = json.loads(saved)
            facts = log.setdefault("facts", {})
            facts[fact] = "\n".join([*facts.get(fact, "").splitlines(), line])
            with error_context(self.folder, "written"), self._writing:
                self._writer.execute("UPDATE endings SET log = ? WHERE task = ?", (json.dumps(log), number))

    def save_terms(self, terms: Mapping[str, str]) -> None:
        """Save the terms of jobs, by their names. Raises RunError."""
        with error_context(self.folder, "written"), self._writing, transaction(self._writer):
            self._writer.executemany("INSERT OR REPLACE INTO jobs VALUES (?, ?)", terms.items())

    def terms(self) -> dict[str, str]:
        """Return what `save_terms` has saved. Raises RunError."""
        return dict(self._rows("SELECT name, terms FROM jobs"))

    def checkpoints(self) -> dict[bytes, str]:
        """Return the identifiers of calls' checkpoints, by their tasks' keys. Raises RunError."""
        return dict(self._rows("SELECT key, identifier FROM checkpoints"))

    def save_checkpoints(self, identifiers: Mapping[bytes, str]) -> None:
        """Add to `checkpoints`. Raises RunError."""
        with error_context(self.folder, "written"), self._writing, transaction(self._writer):
            self._writer.executemany("INSERT OR REPLACE INTO checkpoints VALUES (?, ?)", identifiers.items())

    def forget_checkpoints(self, keys: Iterable[bytes]) -> None:
        """Remove from `checkpoints`. Raises RunError."""
        with error_context(self.folder, "written"), self._writing, transaction(self._writer):
            self._writer.executemany("DELETE FROM checkpoints WHERE key = ?", [(key,) for key in keys])

    def collected_jobs(self) -> frozenset[str]:
        """Return the jobs of which `pymw collect` has saved results. Raises RunError."""
        return frozenset(job for (job,) in self._rows("SELECT job FROM collected"))

    def collected_log(self, job: str) -> tuple[str, bytes]:
        """Return the findings and the reports of such a job. Raises RunError."""
        findings, reports = self._rows("SELECT findings, reports FROM collected WHERE job = ?", job)[0]
        return findings, reports

    def forget_collected(self, jobs: Iterable[str]) -> None:
        """Remove from `collected_jobs`. Raises RunError."""
        with error_context(self.folder, "written"), self._writing, transaction(self._writer):
            self._writer.executemany("DELETE FROM collected WHERE job = ?", [(job,) for job in jobs])

    def logs_with(self, fact: str) -> list[str]:
        """Return the logs of the endings that may have a fact. Raises RunError."""
        return [log for (log,) in self._rows("SELECT log FROM endings WHERE INSTR(log, ?)", f'"{fact}": ')]

    def call_seconds(self) -> dict[str, float]:
        """Return the mean run time of the finished tasks, by their functions' names. Raises RunError."""
        finished = f"tasks JOIN functions ON function = id WHERE state = {FINISHED} AND elapsed IS NOT NULL"
        return dict(self._rows(f"SELECT name, AVG(elapsed) FROM {finished} GROUP BY name"))

    def release_all(self) -> None:
        """Record that interfaces have no tasks. Raises RunError."""
        with error_context(self.folder, "written"):
            self._writer.execute(
                f"UPDATE tasks SET state = {_RELEASED}, handle = NULL WHERE state = {HANDED}"
            )

    def write(self, changes: Changes) -> None:
        """Write all changes, or none. Raises RunError."""
        with error_context(self.folder, "written"), self._writing:
            with transaction(self._writer):
                for change in Change:
                    if rows := changes[change]:
                        self._writer.executemany(change.value, rows)
            self._keep_log()

    def sync(self) -> None:
        """Put on the disk what has been written. SQLite does so before it copies its log. Raises RunError."""
        with error_context(self.folder, "written"), self._writing:
            self._writer.execute("PRAGMA wal_checkpoint(PASSIVE)")

    def find(self, key: bytes) -> StoredTask | None:
        """Return a task from the run, if it exists. Raises RunError."""
        query = f"SELECT number, state, attempts, worker, handle, {_HAS_VALUE} FROM tasks WHERE key = ?"
        rows = self._rows(query, key)
        return StoredTask(*rows[0]) if rows else None

    def ending(self, number: int) -> Ending | None:
        """Return how a task ended, with its origin. Raises RunError."""
        query = """SELECT status, log, data, origin, worker, handle, attempts
            FROM endings JOIN tasks ON task = number WHERE task = ?"""
        rows = self._rows(query, number)
        if not rows:
            return None
        status, log, data, origin, worker, handle, attempts = rows[0]
        end = ending_from_row(status, log, data)
        end.origin = origin or earlier_origins.origin_of(end, worker, handle, attempts)
        return end

    def left(self) -> list[str]:
        """Return the interface's handles of tasks that have not ended. Raises RunError."""
        return list(self.handles().values())

    def handles(self) -> dict[int, str]:
        """Return the same by the tasks' numbers. Raises RunError."""
        return dict(self._rows(f"SELECT number, handle FROM tasks WHERE state = {HANDED} AND handle > ''"))

    def left_without_value(self) -> list[tuple[int, str, str, str | None]]:
        """Return number, handle, function and options of those that never had a value. Raises RunError."""
        query = f"""SELECT number, handle, name, options
            FROM tasks JOIN functions ON id = tasks.function LEFT JOIN code ON code.function = id
            WHERE state = {HANDED} AND handle > '' AND {_HAS_VALUE} IS NOT 1 ORDER BY number"""
        return self._rows(query)

    def left_by_function(self) -> list[tuple[int, int, str]]:
        """Return function, number and handle of the tasks that have not ended. Raises RunError."""
        return self._rows(
            f"SELECT function, number, handle FROM tasks WHERE state = {HANDED} AND handle > ''"
        )

    def release(self, tasks: Iterable[int]) -> None:
        """Record that the interface no longer has these tasks. Raises RunError."""
        self.write(defaultdict(list, {Change.RELEASE: [(number,) for number in tasks]}))

    def traits(self) -> list[tuple[int, str, int, int, str | None]]:
        """Return each function's id, name and last program, with its version and traits. Raises RunError."""
        return self._rows("""SELECT id, functions.name, IFNULL(program, 0), version, fields FROM functions
            LEFT JOIN uses ON uses.function = id LEFT JOIN traits ON traits.function = id ORDER BY id""")

    def functions_with_results(self) -> frozenset[int]:
        """Return the ids of the functions that have values, or may still get some. Raises RunError."""
        query = f"""SELECT DISTINCT function FROM tasks
            WHERE state = {FINISHED} OR (state = {HANDED} AND handle > '')"""
        return frozenset(function for (function,) in self._rows(query))

    def finished_by_function(self) -> dict[int, list[int]]:
        """Return the numbers of the tasks that have a value, by their functions' ids. Raises RunError."""
        tasks: dict[int, list[int]] = {}
        # A chunk fails as a whole if only some of its calls have raised DoubtError.
        query = f"""SELECT function, number FROM tasks WHERE state = {FINISHED} OR {_HAS_VALUE}
            OR (SELECT INSTR(log, '"{WRONG_CALLS}": ') FROM endings WHERE task = number) ORDER BY number"""
        for function, number in self._rows(query):
            tasks.setdefault(function, []).append(number)
        return tasks

    def tasks_by_function(self) -> dict[int, list[int]]:
        """Return the same for all tasks. Raises RunError."""
        tasks: dict[int, list[int]] = {}
        for function, number in self._rows("SELECT function, number FROM tasks ORDER BY number"):
            tasks.setdefault(function, []).append(number)
        return tasks

    def arguments(self, number: int) -> bytes:
        """Return the pickle of a task's arguments; b"" if the task is gone. Raises RunError."""
        rows = self._rows("SELECT arguments FROM tasks WHERE number = ?", number)
        return bytes(rows[0][0]) if rows else b""

    def copy_task(self, original: int, copy: Copy, removes_original: bool) -> None:
        """Save a finished task with the worker and the times of another one. Raises RunError."""
        end = copy.end
        elapsed = end.log.get("elapsed")
        ending_row = copy.number, end.status, "", "", ending_json(end), end.data, end.origin or None
        with error_context(self.folder, "written"), self._writing:
            with transaction(self._writer):
                self._writer.execute(_COPY, (*copy[:4], end.started, elapsed, original))
                self._writer.execute(Change.ENDING.value, ending_row)
                self._remove([original] if removes_original and original != copy.number else [])
            self._keep_log()

    def replace_log(self, number: int, end: Ending) -> None:
        """Save an ending's facts again. Raises RunError."""
        with error_context(self.folder, "written"), self._writing:
            self._writer.execute("UPDATE endings SET log = ? WHERE task = ?", (ending_json(end), number))

    def remove_tasks(self, numbers: list[int]) -> None:
        """Remove tasks with their endings. Raises RunError."""
        with error_context(self.folder, "written"), self._writing, transaction(self._writer):
            self._remove(numbers)

    def _remove(self, numbers: list[int]) -> None:
        for number in numbers:
            self._writer.execute("DELETE FROM tasks WHERE number = ?", (number,))
            self._writer.execute("DELETE FROM endings WHERE task = ?", (number,))

    def split_chunks(self) -> frozenset[bytes]:
        """Return the keys that `split_chunk` has saved. Raises RunError."""
        return frozenset(key for (key,) in self._rows("SELECT key FROM split_chunks"))

    def split_chunk(self, key: bytes) -> None:
        """Record that single tasks replace a chunk, and remove its own task. Raises RunError."""
        stored = self.find(key)
        with error_context(self.folder, "written"), self._writing, transaction(self._writer):
            self._writer.execute("INSERT OR IGNORE INTO split_chunks VALUES (?)", (key,))
            self._remove([stored.number] if stored else [])

    def earlier_files(self, call: bytes) -> dict[str, str] | None:
        """Return the files with which an earlier program has got a call's last value. Raises RunError."""
        query = f"""SELECT files FROM with_files JOIN tasks ON key = task
            WHERE call = ? AND program < ? AND state = {FINISHED} ORDER BY program DESC LIMIT 1"""
        rows = self._rows(query, call, self.program)
        return json.loads(rows[0][0]) if rows else None

    def named_files(self, number: int) -> dict[str, str]:
        """Return the digests of the files that a task names, by their labels. Raises RunError."""
        rows = self._rows("SELECT files FROM with_files JOIN tasks ON key = task WHERE number = ?", number)
        return json.loads(rows[0][0]) if rows else {}

    def programs_with_files(self) -> dict[int, int]:
        """Return the last program of each task that names files, by the task's number. Raises RunError."""
        return dict(self._rows("SELECT number, program FROM with_files JOIN tasks ON key = task"))

    def has_files_in(self, folder: Path) -> bool:
        """Return whether a task has output files in this folder. Raises RunError."""
        path = json.dumps(str(folder.absolute()) + os.sep)[1:-1]
        return bool(self._rows("SELECT 1 FROM endings WHERE INSTR(log, ?) LIMIT 1", path))

    def _rows(self, query: str, *values: object) -> list[Any]:
        try:
            with self._reading:
                return self._reader.execute(query, values).fetchall()
        except (sqlite3.Error, OSError):
            with error_context(self.folder, "read"):  # only now: entering it costs as much as a query
                raise

    def close(self) -> None:
        """Let other programs use the run. May be called twice."""
        with self._reading:
            self._disconnect()
        self._lock.release()

    def forget(self) -> None:
        """Leave the run to the parent process, in a fork of the program."""
        self._lock.forget()


def _connect(folder: Path) -> sqlite3.Connection:
    path = folder / run_folder.DATABASE
    return sqlite3.connect(path, timeout=_BUSY, isolation_level=None, check_same_thread=False)


def open_to_read(folder: Path) -> sqlite3.Connection:
    """Return a read-only connection, even while another program writes. Raises RunError.

    Its view `newest` has the tasks of the newest versions of functions, and `computed` those of all.
    """
    run_folder.refuse_project(folder)
    run_folder.check(folder)
    if not run_folder.is_run(folder):
        raise RunError(f"cannot find a run in {folder.absolute()}: {run_folder.IF_NOT_FOUND}")
    with error_context(folder, "read"):
        try:
            connection, tables = _connect_to_read(folder, "mode=ro")
        except sqlite3.OperationalError:
            if (folder / f"{run_folder.DATABASE}-wal").exists():
                raise
            # Another user's closed run: SQLite would first create a log, which is not permitted.
            connection, tables = _connect_to_read(folder, "mode=ro&immutable=1")
    if not tables:
        connection.close()
        raise RunError(f"the run {folder} is empty: the program that created it ended immediately")
    with error_context(folder, "read"):
        for table, creation in (("uses", _USES), ("traits", _TRAITS), ("settings", _SETTINGS)):
            if not connection.execute("SELECT 1 FROM sqlite_master WHERE name = ?", (table,)).fetchone():
                connection.execute(creation.format("TEMP "))  # an earlier version created the run
        connection.execute(_NEWEST)
        connection.execute(_COMPUTED)
    return connection


def _connect_to_read(folder: Path, how: str) -> tuple[sqlite3.Connection, int]:
    """Return a connection, and the number of tables."""
    address = f"{sqlite_address(folder / run_folder.DATABASE)}?{how}"
    claim = run_folder.claim_to_read(folder)
    try:
        connection = ClaimedConnection(
            address, uri=True, timeout=_BUSY, isolation_level=None, check_same_thread=False
        )
    except BaseException:
        if claim is not None:
            claim.release()
        raise
    if claim is not None:
        connection.hold(claim)
    try:
        return connection, connection.execute("SELECT COUNT(*) FROM sqlite_master").fetchone()[0]
    except BaseException:
        connection.close()
        raise


_LOGGED = ("type", "message", "traceback", "stdout", "stderr", "facts", "started", "finished")
_logged_of = attrgetter(*("log" if name == "facts" else name for name in _LOGGED))


def ending_json(end: Ending) -> str:
    """Return an ending without its status and data as JSON, which supports any text."""
    return json.dumps({name: value for name, value in zip(_LOGGED, _logged_of(end), strict=True) if value})


def ending_from_row(status: str, log: str, data: bytes | None) -> Ending:
    """Return the Ending from its row."""
    return Ending(status, data, **json.loads(log))


def sqlite_text(text: object) -> str:
    """Return text without surrogates, which SQLite rejects."""
    return str(text).encode("utf-8", "backslashreplace").decode()
