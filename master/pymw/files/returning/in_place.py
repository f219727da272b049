"""Puts a task's output files into the program's folder, without losing a byte that is there.

    the task …                                            and if the program has that file …
    has only imported a module that writes it             it stays
    has only appended to it                               the new bytes are appended
    had its present contents, or has written it anew      it is replaced
    has written it in a way that cannot be watched        it is replaced, and the old version is kept
    has failed, or depended on contents that it lacked    it stays, and the task's version is kept

A conflict holds back only that file: the task's value and its other files arrive.

Every step is a rename or an append, so a program that is killed leaves no damaged file. The exception is a
file that the program has open for writing: see `_overwrite`.
"""

from __future__ import annotations

import filecmp
import hashlib
import os
import shutil
import sys
import threading
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from enum import Enum, auto
from functools import cached_property
from itertools import islice
from pathlib import Path
from typing import Any, NamedTuple
from weakref import ref

from pymw_worker import outputs
from pymw_worker.files import file_watch, import_writes
from pymw_worker.system import syncing

from pymw import terminal
from pymw.files import companions
from pymw.files.file_names import as_typed, outside_folders, path_of
from pymw.files.returning import file_hints, withheld
from pymw.files.returning.file_report import FileReport, inputs_of
from pymw.files.returning.implied_outputs import given_options, implied_of, listed_patterns, matching
from pymw.files.returning.naming import Naming
from pymw.files.task_folder import is_hidden
from pymw.future import Future
from pymw.tasks import ending
from pymw.tasks.ending import Ending

Task = Future[Any]

_PIECE = 1 << 20  # bytes
_MAX_LISTINGS = 100  # of one report, which may be a stranger's
_UNTRUSTED = ".untrusted"  # no tool runs a file with this suffix


class _Action(Enum):
    MOVE = auto()
    APPEND = auto()
    MOVE_KEEPING_OLD = auto()
    SKIP = auto()  # the program's version is the right one, as when a later task has replaced it
    WITHHOLD = auto()  # it is not trusted, or was not asked for
    REFUSE = auto()  # it is in conflict with what the program has


_KEPT_ASIDE = (_Action.WITHHOLD, _Action.REFUSE)


class _Step(NamedTuple):
    """What happens to one file, and the reason that the user is given."""

    action: _Action
    reason: str = ""


class _Writer(NamedTuple):
    """The task that has last put a file in place, and the Unix times of its submission and of that."""

    task: ref[Task]
    submitted: float
    written: float


@dataclass
class _Delivery:
    """The files of one attempt, by their names in the task; ProgramFolder.put describes the fields."""

    task: Task
    end: Ending
    report: FileReport
    arrived: Mapping[str, Path]
    home: Path
    new_folder: Callable[[], Path]
    steps: dict[str, _Step] = field(default_factory=dict)

    @cached_property
    def inputs(self) -> dict[str, str]:
        return inputs_of(self.task)

    @cached_property
    def kept(self) -> Path:
        return self.new_folder()

    def target(self, name: str) -> Path:
        return path_of(name, self.home)

    def place_to_keep(self, name: str) -> Path:
        """Return the path for a version that has no place in the program's folder. Raises OSError."""
        is_untrusted = self.steps[name].reason in (withheld.CODE, withheld.HIDDEN)
        path = self.kept / (name + _UNTRUSTED * is_untrusted)
        path.parent.mkdir(parents=True, exist_ok=True)
        return path


class ProgramFolder:
    """Takes the files of one master's tasks. Any thread may use it."""

    def __init__(self) -> None:
        self._writers: dict[Path, _Writer] = {}
        self._created: dict[Path, float] = {}  # the Unix time, for those that the program lacked until then
        self._lock = threading.Lock()
        self._naming = Naming()

    def has_written(self, path: Path) -> bool:
        """Return whether a task has put this file in place."""
        return path in self._writers

    def has_created(self, path: Path, since: float) -> bool:
        """Return whether the program lacked this file at a Unix time, and has since got it from a task."""
        return self._created.get(path, 0.0) > since

    def remember(self, task: Task, end: Ending) -> None:
        """Note the files that a task has put in place, perhaps in an earlier program of the run."""
        writer = _Writer(ref(task), task.submitted, time.time())
        self._writers.update(dict.fromkeys((end.files or {}).values(), writer))

    def put(
        self,
        task: Task,
        end: Ending,
        report: FileReport,
        arrived: Mapping[str, Path],
        home: Path,
        new_folder: Callable[[], Path],
    ) -> Ending:
        """Put a task's files in place; return how it has ended then. Raises OSError.

        Args:
            task: A task with the option in_place.
            end: How its attempt has ended.
            report: The report of that attempt.
            arrived: Where its files are, by their names.
            home: The program's current folder when it has submitted the task.
            new_folder: Creates a folder for the versions that must be kept.
        """
        if end.status == ending.EXCEPTION and task.attempts - task.repairs <= task.options.retries:
            return end  # another attempt follows
        chosen = matching(arrived, task.options.listed_outputs)  # a stranger may send any name
        delivery = _Delivery(task, end, report, arrived, home, new_folder)
        with self._lock:
            delivery.steps = {name: self._step(delivery, name) for name in chosen}
            if any(step.action is _Action.REFUSE for step in delivery.steps.values()):
                if end.status != ending.VALUE:
                    return self._refuse(delivery)
                _refuse_other_parts(delivery)
            end.files = {}
            for name, step in delivery.steps.items():
                if step.action is _Action.MOVE and not delivery.target(name).exists():
                    self._created[delivery.target(name)] = time.time()
                _carry_out(delivery, name, step.action)
                if step.action not in (*_KEPT_ASIDE, _Action.SKIP):
                    end.files[name] = delivery.target(name)
            self.remember(task, end)
            _create_folders(delivery)
        self._warn(delivery)
        return end

    def _step(self, delivery: _Delivery, name: str) -> _Step:
        """Decide what happens to one file. Raises OSError."""
        source, target = delivery.arrived[name], delivery.target(name)
        is_asked_for = _is_asked_for(delivery.task, name)
        if reason := withheld.reason(name, source, listed_patterns(delivery.task), is_asked_for):
            return _Step(_Action.WITHHOLD, reason)
        if obstacle := _obstacle(delivery, name):
            return _Step(_Action.REFUSE if is_asked_for else _Action.WITHHOLD, obstacle)
        if not target.exists():
            return _Step(_Action.MOVE)
        if companions.is_rebuilt(name) or _is_only_imported(delivery, name):
            return _Step(_Action.SKIP)
        if not is_asked_for and os.name != "nt" and _is_program(target):
            return _Step(_Action.WITHHOLD, withheld.CODE)
        is_appended = _has_only_appended(delivery, name)
        if not is_appended and _is_same(source, target):
            return _Step(_Action.MOVE)
        if delivery.end.status != ending.VALUE:
            return _Step(_Action.REFUSE, "the task has failed")
        if companions.is_in_use(target):
            return _Step(_Action.REFUSE, "this database is open; close it before you submit the task")
        step = _Step(_Action.APPEND) if is_appended else self._replacing(delivery, name)
        if step.action is _Action.MOVE and not _is_certain(delivery.task, name):
            return _Step(_Action.MOVE_KEEPING_OLD, "the function only hands that path to other code")
        if step.action is _Action.MOVE and name in delivery.report.of_kind(import_writes.CONTINUED):
            return _Step(_Action.MOVE_KEEPING_OLD, "the import of a module begins it anew in each task")
        return step

    def _replacing(self, delivery: _Delivery, name: str) -> _Step:
        """Decide whether a task that has succeeded may replace a file. Raises OSError."""
        target = delivery.target(name)
        kind, had = delivery.report.writing(name).kind, delivery.inputs.get(name)
        if had is not None and had == _sha256(target):
            return _Step(_Action.MOVE)
        if kind != file_watch.ANEW and had is not None:
            return _Step(_Action.REFUSE, "it has changed since the task got it, so that change would be lost")
        if kind == file_watch.UPDATED:
            return _Step(
                _Action.REFUSE,
                "the task has looked for it without having it, so its contents would be lost; "
                "remove it, or send it with files=",
            )
        if step := self._after_other_task(delivery, name, is_fresh=kind == file_watch.ANEW and had is None):
            return step
        if had is not None:
            return _Step(_Action.MOVE_KEEPING_OLD, "it has changed since the task got it")
        if kind != file_watch.ANEW:
            return _Step(_Action.MOVE_KEEPING_OLD, "PyMW cannot see whether the task meant to add to it")
        listings = islice(delivery.report.of_kind(file_watch.LISTED), _MAX_LISTINGS)
        if any(file_watch.fits(name, pattern) for pattern in listings):
            return _Step(_Action.MOVE_KEEPING_OLD, "the task has listed its directory without seeing it")
        return _Step(_Action.MOVE)

    def _after_other_task(self, delivery: _Delivery, name: str, is_fresh: bool) -> _Step | None:
        """Decide about a file that another task has written; `is_fresh` if this one owes nothing to that."""
        task, writer = delivery.task, self._writers.get(delivery.target(name))
        if writer is None or writer.task() is task:
            return None
        shared = "another task has written it with other contents; give each task its own names"
        if _is_asked_for(task, name):
            return _Step(_Action.REFUSE, shared)
        if is_fresh and writer.written > task.submitted:
            return _Step(_Action.SKIP if writer.submitted > task.submitted else _Action.MOVE, shared)
        return None

    def _warn(self, delivery: _Delivery) -> None:
        function = delivery.task.work.name
        for step in dict.fromkeys(step for step in delivery.steps.values() if step.reason):
            names = [name for name, other in delivery.steps.items() if other == step]
            if step.action is _Action.WITHHOLD:
                after = f", which is kept in {delivery.kept} instead, because {step.reason}"
                if step.reason in (withheld.CODE, withheld.HIDDEN):
                    implied = implied_of(delivery.task)
                    of_code = implied.certain if implied else ()
                    line = file_hints.line_for_withheld(names, given_options(delivery.task), of_code)
                    after += f". If you trust the workers, set {line}"
            elif step.action is _Action.REFUSE:
                after = (
                    f", which cannot be put in place: {step.reason}. The task's version is in "
                    f"{delivery.kept} instead, and those of later tasks are in the directories beside it"
                )
            elif step.action is _Action.MOVE_KEEPING_OLD:
                after = f". The old version is kept in {delivery.kept}, because {step.reason}"
            else:
                after = f", but {step.reason}"
            self._naming.warn((function, step.action), f"{function} wrote ", names, after)

    def _refuse(self, delivery: _Delivery) -> Ending:
        """Keep all of a failed task's files aside, and return an ending that says where. Raises OSError."""
        kept = {name: delivery.place_to_keep(name) for name in delivery.steps}
        for name, path in kept.items():
            outputs.move(str(delivery.arrived[name]), str(path))
        name, step = next(pair for pair in delivery.steps.items() if pair[1].action is _Action.REFUSE)
        cause = f" cannot be put in place: {step.reason}. The task's files are in {delivery.kept} instead"
        # Many programs never ask for the values of tasks that only write files.
        function = delivery.task.work.name
        self._naming.warn((function, "failed"), f"{function} wrote ", [name], f", which{cause}")
        message = terminal.in_a_line(f"output file {as_typed(name)}{cause}")
        return replace(delivery.end, files=kept, advice=f"{delivery.end.advice}\nThe {message}".strip())


def _refuse_other_parts(delivery: _Delivery) -> None:
    """Keep the parts of one format together: a database's journal would damage another version of it."""
    steps = delivery.steps
    names = {delivery.arrived[name]: name for name in steps}
    for path in names:
        parts = [names[part] for part in (path, *companions.known(path)) if part in names]
        if refusal := next((steps[part] for part in parts if steps[part].action is _Action.REFUSE), None):
            steps.update({part: refusal for part in parts if steps[part].action not in _KEPT_ASIDE})


def _carry_out(delivery: _Delivery, name: str, action: _Action) -> None:
    """Raises OSError."""
    source, target = delivery.arrived[name], delivery.target(name)
    if action in _KEPT_ASIDE:
        outputs.move(str(source), str(delivery.place_to_keep(name)))
    elif action is _Action.APPEND:
        with source.open("rb") as new, target.open("ab") as file:
            new.seek(delivery.report.writing(name).size_before)
            shutil.copyfileobj(new, file, _PIECE)
    elif action is not _Action.SKIP:
        if action is _Action.MOVE_KEEPING_OLD:
            sync(Path(shutil.copy2(target, delivery.place_to_keep(name))))
        if target.exists():
            sync(source)  # or a power failure could leave neither version
            if _is_open_for_writing(target):
                _overwrite(delivery, name)
                return
            shutil.copymode(target, source)
        target.parent.mkdir(parents=True, exist_ok=True)
        outputs.move(str(source), str(target))


def _is_open_for_writing(path: Path) -> bool:
    """Return whether this program can still write to a file, as through a log or a memory map."""
    if sys.platform == "win32":  # it refuses to replace such a file
        return False
    import fcntl  # noqa: PLC0415

    status = path.stat()
    for entry in Path("/dev/fd").glob("*"):
        descriptor = int(entry.name)
        with suppress(OSError):  # another thread has closed it
            is_same_file = os.path.samestat(os.fstat(descriptor), status)
            if is_same_file and fcntl.fcntl(descriptor, fcntl.F_GETFL) & (os.O_WRONLY | os.O_RDWR):
                return True
    return False


def _overwrite(delivery: _Delivery, name: str) -> None:
    """Write into the program's file, as a direct call would have. Raises OSError.

    After a rename, the program would continue with a file that has no name, and lose all that it writes.
    If it is killed meanwhile, both versions are among the kept files.
    """
    target = delivery.target(name)
    folder = delivery.new_folder()
    old, new = folder / f"old_{target.name}", folder / f"new_{target.name}"
    shutil.copy2(target, old)
    sync(old)
    outputs.move(str(delivery.arrived[name]), str(new))
    with new.open("rb") as contents, target.open("r+b") as file:
        shutil.copyfileobj(contents, file, _PIECE)
        file.truncate()
    sync(target)
    shutil.rmtree(folder)


def _create_folders(delivery: _Delivery) -> None:
    """Create the empty folders that a task has left among its outputs. Raises OSError."""
    names = [name.rstrip("/") for name in delivery.report.of_kind(file_watch.CHANGED) if name.endswith("/")]
    for name in matching(names, delivery.task.options.listed_outputs):
        is_plain = all(part.replace("-", "_").isidentifier() or part.isdigit() for part in name.split("/"))
        if is_plain and not _is_hidden(name) and not _obstacle(delivery, name):
            with suppress(OSError):  # the warning about what the task has left names it then
                delivery.target(name).mkdir(parents=True)


def _obstacle(delivery: _Delivery, name: str) -> str:
    """Return why nothing can be written to a file's place; "" if it can. Raises OSError."""
    target = delivery.target(name)
    # The way to a listed folder elsewhere may have links, as /scratch often is one.
    listed = [
        folder for folder in outside_folders(listed_patterns(delivery.task)) if name.startswith(f"{folder}/")
    ]
    depth = name.count("/") - max((folder.count("/") + 1 for folder in listed), default=0)
    for path in (target, *target.parents[:depth]):
        # resolve() also sees the junctions of Windows.
        if path.is_symlink() or path.resolve() != path.parent.resolve() / path.name:
            return f"{path} is a link"
        if path.exists() and not (path.is_file() if path == target else path.is_dir()):
            return f"{path} is in the way"
    return ""


def _is_only_imported(delivery: _Delivery, name: str) -> bool:
    """Return whether a file has only what an import has written. A call's bytes may be flushed late."""
    return delivery.report.of_kind(import_writes.IMPORTED).get(name) == delivery.arrived[name].stat().st_size


def _has_only_appended(delivery: _Delivery, name: str) -> bool:
    """Return whether a file consists of what the task got, if anything, and what it has appended."""
    kind, size = delivery.report.writing(name)
    if kind != file_watch.APPENDED:
        return False
    # After a checkpoint, the file may have lines of the task's own from before.
    return not size or delivery.inputs.get(name) == _sha256(delivery.arrived[name], size)


def _is_certain(task: Task, name: str) -> bool:
    """Return whether the user or the code says that this file is written."""
    implied = implied_of(task)
    return implied is None or bool(matching([name], (*implied.listed, *implied.certain)))


def _is_asked_for(task: Task, name: str) -> bool:
    """Return whether the user's own patterns match a file, and not only those of `files=True`."""
    return bool(matching([name], listed_patterns(task)))


def _is_hidden(name: str) -> bool:
    return is_hidden(name, ())


def _is_program(path: Path) -> bool:
    """Return whether a file is a script or a program. On some disks every file is marked as executable."""
    return os.access(path, os.X_OK) and bool(withheld.reason("file", path, (), is_asked_for=False))


def _is_same(first: Path, second: Path) -> bool:
    filecmp.clear_cache()  # it trusts sizes and times
    return filecmp.cmp(first, second, shallow=False)


def _sha256(path: Path, size: int | None = None) -> str:
    """Return the digest of a file, or of its first bytes. Raises OSError."""
    digest = hashlib.sha256()
    remaining = path.stat().st_size if size is None else size
    with path.open("rb") as file:
        while piece := file.read(min(remaining, _PIECE)):
            digest.update(piece)
            remaining -= len(piece)
    return digest.hexdigest()


def sync(path: Path) -> None:
    """Wait until a file's contents are on the disk. Raises OSError."""
    syncing.sync_contents(str(path))
