"""Saves what each call has read, and compares it when the program submits that call again.

    def rate(year):
        return read_table("rates.csv")[year]    # after a correction of that file, the saved value is wrong

The call's process reports its files, listings and variables (pymw_worker/reads). The fact `inputs` of its
ending then has a line with the program's folder and the digests of those variables, and a line for each
block of entries. Many calls may have read the same files, so a long block is saved once, in the table
`inputs`, and the line has only its name.
"""

from __future__ import annotations

import json
import os
import time
from collections.abc import Callable, Container, Iterable, Iterator
from contextlib import suppress
from functools import lru_cache
from typing import NamedTuple

from pymw_packager.warn_once import WarnOnce
from pymw_worker.errors import FormatError
from pymw_worker.formats import input_list

from pymw import terminal
from pymw.interfaces.base import Task
from pymw.programs.code_bundle import CodeBundle
from pymw.runs import surroundings
from pymw.runs.input_files import Disk, Entry, Verdict, relative_to
from pymw.runs.passed_files import PassedFiles
from pymw.runs.reached_names import ReachedNames
from pymw.runs.record import TaskRecord
from pymw.runs.recorder import Recorder
from pymw.runs.store import Change, Store, sqlite_text
from pymw.system import doubts
from pymw.tasks import ending, log_facts, wrong_values
from pymw.tasks.ending import Ending
from pymw.tasks.reasons import Cause, Reason

_LONGEST_INLINE = 500  # characters of a block
_MOST_KNOWN = 10_000  # blocks that are kept in memory
_MAP_SECONDS = 1.0  # for which the calls of one map share the comparison of a long block
_READ = (input_list.FILE, input_list.CONSUMED)
_NO_FILES = (input_list.VARIABLE, input_list.WROTE, input_list.HOLDER)
_OF_HOLDER = f'[["{input_list.HOLDER}"'
_WORDS = {input_list.LISTED: "listing", input_list.FILES: "directory"}
_SALT = "salt of variables"
_VARIABLE = "$"  # before its name in States

States = frozenset[tuple[str, str]]  # the name of each input, and what a call has found there


class ChangedInput(NamedTuple):
    """An input that differs: a "file", "directory", "listing" or "variable", with its name if known."""

    kind: str
    name: str

    def __str__(self) -> str:
        if not self.name:
            return "a file that it may have read"
        return (
            f"the environment variable {self.name}"
            if self.kind == "variable"
            else f"the {self.kind} {self.name}"
        )


class _Saved(NamedTuple):
    """The fact `inputs`: the program's folder, the digests of variables, and blocks or their names."""

    folder: str
    variables: dict[str, str]
    lines: list[str]


class _Comparison(NamedTuple):
    """The first changed input of a block, and the name of the first that is missing."""

    change: ChangedInput | None = None
    missing: str = ""


class Inputs:
    """The inputs of one run's calls. Any thread may use it, and its methods raise RunError."""

    def __init__(self, kept: Store, recorder: Recorder) -> None:
        self._store = kept
        self._recorder = recorder
        salt = kept.setting(_SALT)
        if not salt:
            salt = os.urandom(16).hex()
            kept.set(_SALT, salt)
        self._program = surroundings.Observer(salt)
        self._disk = Disk(kept, recorder)
        self._passed = PassedFiles(kept, recorder)
        self._reached = ReachedNames()
        self._doubts = doubts.Doubts()
        self._warnings = WarnOnce()
        self._blocks: dict[str, str] = {}  # the long ones that the run has, by name
        self._of_maps: dict[tuple[str, ...], tuple[float, _Comparison]] = {}
        self._may_have_unused = False

    def note_submission(self, task: Task, bundle: CodeBundle) -> None:
        """Note the folder and the variables that a new task gets. In a map, they are not the present ones."""
        record, sent = task.record, bundle.program
        self._reached.note(record.function, bundle)
        if sent is None or sent.environment is None:
            record.surroundings = self._program.as_sent(None, task.variables)
        else:
            record.surroundings = self._program.as_sent(sent.folder, sent.environment)

    # Saving.

    def note_hand_over(self, tasks: Iterable[Task]) -> None:
        """Save the surroundings of calls on a shared disk, whose results a later program may get."""
        names: dict[surroundings.Surroundings, str] = {}
        for task in tasks:
            if task.options.shared_disk:
                submitted = task.record.surroundings
                if submitted not in names:
                    text = json.dumps([submitted.folder, submitted.digests()])
                    names[submitted] = f"environment {input_list.name_of(text)}"
                    self._recorder.write((Change.INPUT, (names[submitted], text)))
                row = f"task {task.record.number}", f"{self._store.program} {names[submitted]}"
                self._recorder.write((Change.INPUT, row))

    def take_arrival(self, task: Task, end: Ending) -> bool:
        """If an earlier program has left this call on a shared disk, do what `save` does, and return True."""
        program, _, name = self._store.input_text(f"task {task.record.number}").partition(" ")
        if program in ("", str(self._store.program)) or log_facts.READS not in end.facts:
            return False
        folder, digests = json.loads(self._store.input_text(name))
        self._save(task, end, folder, lambda variable: digests.get(variable, ""))
        return True

    def save(self, task: Task, end: Ending) -> None:
        """Turn what a call's process has reported into the fact `inputs`."""
        if log_facts.READS not in end.facts:
            return
        if end.origin == ending.VOLUNTEER and not task.options.shared_disk:  # it has only what was sent
            end.facts = {name: fact for name, fact in end.facts.items() if name != log_facts.READS}
            return
        submitted = task.record.surroundings
        self._save(task, end, submitted.folder, submitted.digest_of)

    def _save(self, task: Task, end: Ending, folder: str, digest_of: Callable[[str], str]) -> None:
        record = task.record
        end.facts = dict(end.facts)  # other calls may share them
        blocks = [
            block for block in end.facts.pop(log_facts.READS).split("\n") if self._counts(block, record)
        ]
        names = [entry.name for entry in _entries_of(input_list.VARIABLE, blocks)]
        variables = {name: digest_of(name) for name in names if surroundings.counts(name)}
        end.facts[log_facts.INPUTS] = self._fact(folder, variables, blocks)
        for entry in _entries_of(input_list.FILE, blocks if self._passed.has_any else ()):
            if not self._passed.note_reader(record, entry):
                self._note_other_round(task, end, _shown(entry.name, folder))
        for entry in _entries_of(input_list.WROTE, blocks):
            self._passed.note_writer(record, entry, entry.name, is_saved=False)

    def _note_other_round(self, task: Task, end: Ending, name: str) -> None:
        """Mark a value as wrong, so that the next start computes it again."""
        message = (
            f"{task.work.name} has read {name} as a later call has left it, because the run has returned the "
            "saved value of the call that writes it first. Start the program again, which computes both"
        )
        wrong_values.note(end, [*wrong_values.reasons_of(end), Reason(Cause.EARLIER_CHANGE, message)], None)
        end.facts.pop(log_facts.WRONG_CALLS, None)
        if task.options.doubts == wrong_values.WARN:
            with doubts.Collecting(end.doubts):
                self._doubts.warn(terminal.visible(message), topic=(task.work.name, "round"))

    def _counts(self, block: str, record: TaskRecord) -> bool:
        """Return False for what the call's process has kept in a place that the call cannot reach."""
        if not block.startswith(_OF_HOLDER):
            return True
        holder = _entries_in(block)[0]
        return holder.kind != input_list.HOLDER or self._reached.may_use(record.function, *holder[1:3])

    def _fact(self, folder: str, variables: dict[str, str], blocks: list[str]) -> str:
        head = json.dumps([folder, variables]) if variables else _head_of(folder)
        return "\n".join([head, *map(self._line_of, blocks)])

    def _line_of(self, block: str) -> str:
        if len(block) <= _LONGEST_INLINE and block.startswith("["):
            return block
        name = f"block {_name_of(block)}"
        if name not in self._blocks:
            self._recorder.write((Change.INPUT, (name, sqlite_text(block))))
            self._remember(name, block)
        return name

    def _remember(self, name: str, block: str) -> None:
        if len(self._blocks) >= _MOST_KNOWN:
            self._blocks = {}
        self._blocks[name] = block

    def _block_of(self, line: str) -> str:
        if line.startswith("["):
            return line
        block = self._blocks.get(line, "")
        if not block and (block := self._store.input_text(line)):
            self._remember(line, block)
        return block

    # Comparing.

    def change_of(self, task: Task, end: Ending) -> ChangedInput | None:
        """Return an input of a saved call that differs now that the program has submitted it again."""
        if (saved := _saved_in(end)) is None:
            return None
        record = task.record
        for name, digest in saved.variables.items():
            if record.surroundings.digest_of(name) != digest:
                return ChangedInput("variable", name)
        for line in saved.lines:
            change, missing = self._comparison_of(line, saved.folder, task, end)
            record.missing_input = record.missing_input or missing
            if change is not None:
                self._may_have_unused |= any(not line.startswith("[") for line in saved.lines)
                return change
        return self._overwritten(record, saved, end.finished or 0.0)

    def _overwritten(self, record: TaskRecord, saved: _Saved, finished: float) -> ChangedInput | None:
        """Return a file that a saved call must write again for the next step of its pipeline."""
        outputs = list(_entries_of(input_list.WROTE, map(self._block_of, saved.lines)))
        here = record.surroundings.folder
        for entry in outputs if outputs and self._passed.is_outdated(record, finished) else ():
            names = entry.names_after_move(saved.folder, here)[:1]
            if self._disk.verdict(entry, names) is Verdict.CHANGED:
                return ChangedInput("file", _shown(names[0], here))
        return None

    def _comparison_of(self, line: str, folder: str, task: Task, end: Ending) -> _Comparison:
        """Compare a block. All calls of a map may have read the same thousand files."""
        if line.startswith("[") or not task.work.map_name:
            return self._compare(line, folder, task.record, end)
        key = line, folder, task.work.map_name
        expiry, comparison = self._of_maps.get(key, (0.0, _Comparison()))
        if time.monotonic() > expiry:
            comparison = self._compare(line, folder, task.record, end)
            if len(self._of_maps) >= _MOST_KNOWN:
                self._of_maps = {}
            self._of_maps[key] = time.monotonic() + _MAP_SECONDS, comparison
        return comparison

    def _compare(self, line: str, folder: str, record: TaskRecord, end: Ending) -> _Comparison:
        here, missing = record.surroundings.folder, ""
        for entry in _entries_in(self._block_of(line)):
            if entry.kind in _NO_FILES:
                continue
            names = entry.names_after_move(folder, here) if entry.name else [""]
            verdict = self._disk.verdict(entry, names)
            if verdict is Verdict.SAME or self._was_passed(record, entry, names, end):
                continue
            shown = _shown(names[-1], here)
            if verdict is Verdict.CHANGED:
                return _Comparison(ChangedInput(_WORDS.get(entry.kind, "file"), shown))
            missing = missing or shown
        return _Comparison(None, missing)

    def _was_passed(self, record: TaskRecord, entry: Entry, names: list[str], end: Ending) -> bool:
        """Return whether a saved call has read what the last saved one would have left in a scratch file."""
        return entry.kind in _READ and self._passed.has_had(record, entry, names[0], end.finished or 0.0)

    def _files_in(self, saved: _Saved) -> Iterator[Entry]:
        for line in saved.lines:
            yield from (entry for entry in _entries_in(self._block_of(line)) if entry.kind not in _NO_FILES)

    def states_in(self, end: Ending) -> States:
        """Return what a saved call has read."""
        if (saved := _saved_in(end)) is None:
            return frozenset()
        variables = {(_VARIABLE + name, digest) for name, digest in saved.variables.items()}
        files = {
            (entry.name, f"{entry.kind} {entry.state or entry.detail}") for entry in self._files_in(saved)
        }
        return frozenset(variables | files)

    def verdict_on(self, task: Task, end: Ending, names: Container[str]) -> Verdict:
        """Return what has become of the inputs with these names in `states_in`."""
        if (saved := _saved_in(end)) is None:
            return Verdict.SAME
        record, now, verdict = task.record, task.record.surroundings, Verdict.SAME
        for name, digest in saved.variables.items():
            if _VARIABLE + name in names and now.digest_of(name) != digest:
                return Verdict.CHANGED
        for entry in self._files_in(saved):
            paths = entry.names_after_move(saved.folder, now.folder) if entry.name else [""]
            if entry.name not in names or self._was_passed(record, entry, paths, end):
                continue
            of_entry = self._disk.verdict(entry, paths)
            if of_entry is Verdict.CHANGED or self._passed.is_of_other_round(record, entry, paths[0]):
                return Verdict.CHANGED
            if of_entry is Verdict.MISSING:
                verdict = of_entry
        return verdict

    def accept(self, task: Task, end: Ending) -> None:
        """Note that a saved value is used, after `change_of`."""
        if (saved := _saved_in(end)) is None:
            return
        record = task.record
        if record.missing_input and not self._warnings.has_warned("missing"):
            message = (
                f"{record.missing_input} is missing now: the run keeps the saved values of "
                f"{task.work.name} and all others whose input files are missing"
            )
            self._warnings.warn(terminal.visible(message), topic="missing")
        for entry in _entries_of(input_list.WROTE, map(self._block_of, saved.lines)):
            path = entry.names_after_move(saved.folder, record.surroundings.folder)[0]
            self._passed.note_writer(record, entry, path, is_saved=True)

    def renew(self, task: Task, end: Ending) -> None:
        """Make a saved ending hold for its files and variables as they are now."""
        if (saved := _saved_in(end)) is None:
            return
        now = task.record.surroundings
        blocks = []
        for line in saved.lines:
            entries = [entry for entry in _entries_in(self._block_of(line)) if entry.name]
            renewed = [self._renewed(entry, saved.folder, task.record, end) for entry in entries]
            blocks += input_list.write([entry for entry in renewed if entry is not None])
        variables = {name: now.digest_of(name) for name in saved.variables}
        end.facts = {**end.facts, log_facts.INPUTS: self._fact(now.folder, variables, blocks)}

    def _renewed(self, entry: Entry, folder: str, record: TaskRecord, end: Ending) -> Entry | None:
        names = entry.names_after_move(folder, record.surroundings.folder)
        if self._was_passed(record, entry, names, end):  # the disk has the last round's contents
            return entry._replace(name=names[0])
        return self._disk.renewed(entry, names)

    def remove_unused(self) -> None:
        """Remove the blocks of values that were computed again, when all tasks have ended."""
        if self._may_have_unused:
            self._recorder.flush()
            facts = (json.loads(log).get("facts", {}) for log in self._store.logs_with(log_facts.INPUTS))
            self._store.keep_blocks(
                {line for each in facts for line in each.get(log_facts.INPUTS, "").split("\n")}
            )


def was_on_shared_disk(kept: Store, number: int) -> bool:
    """Return whether `Inputs.note_hand_over` has noted the task of this number. Raises RunError."""
    return bool(kept.input_text(f"task {number}"))


def _saved_in(end: Ending) -> _Saved | None:
    fact = end.facts.get(log_facts.INPUTS)
    return None if fact is None else _parsed(fact)  # it has read nothing, or an earlier release has saved it


@lru_cache(maxsize=16)
def _parsed(fact: str) -> _Saved | None:
    head, *lines = fact.split("\n")
    with suppress(ValueError):
        match json.loads(head):
            case [str(folder), dict(variables)]:
                return _Saved(folder, variables, lines)
    return None  # a volunteer of an earlier release could choose any name for a fact


@lru_cache(maxsize=8)
def _head_of(folder: str) -> str:
    return json.dumps([folder, {}])


@lru_cache(maxsize=1000)
def _name_of(block: str) -> str:
    return str(input_list.name_of(block))


@lru_cache(maxsize=1000)
def _entries_in(block: str) -> list[Entry]:
    """Return the entries of a block. A damaged one may have had any."""
    try:
        return [Entry(*fields) for fields in input_list.read(block)]
    except FormatError:
        return _entries_in(input_list.INCOMPLETE)


def _entries_of(kind: str, blocks: Iterable[str]) -> Iterator[Entry]:
    for block in blocks:
        if f'["{kind}"' in block:  # most need not be parsed
            yield from (entry for entry in _entries_in(block) if entry.kind == kind and entry.name)


def _shown(path: str, folder: str) -> str:
    """Return a path for a message: relative if it is in the program's folder."""
    relative = relative_to(path, folder) if path and folder else path
    return path if relative.startswith("..") else relative
