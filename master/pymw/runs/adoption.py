"""Gives one start's calls of a function the values of its other versions, as `pymw adopt` has allowed.

Each adopted value becomes a finished task of the present version, so later starts find it like any other. A
chunk with such a call is submitted as single calls, now and at later starts: its calls may have been in other
chunks, and each keeps its own version, computer and origin.
"""

from __future__ import annotations

import logging
from collections import Counter
from collections.abc import Callable
from typing import NamedTuple

from pymw_packager.plurals import counted

from pymw.errors import RunError
from pymw.interfaces.base import Task
from pymw.programs.changes.traits import VARIABLE
from pymw.runs import call_digests, change_lines, record, store
from pymw.runs.call_digests import SavedArguments
from pymw.runs.earlier_values import EarlierValues, Source, Sources
from pymw.runs.store import Store, StoredTask
from pymw.runs.versions import Family, Traits, Version, differences, has_moved_parameters
from pymw.tasks import log_facts
from pymw.tasks.ending import Ending
from pymw.terminal import visible

log = logging.getLogger("pymw")


class NewTask(NamedTuple):
    """A task that the program is about to submit.

    Attributes:
        stored: Its row in the run, if it has one.
        names_files: Whether its key covers the contents of files.
    """

    task: Task
    row: Traits
    version: Version
    stored: StoredTask | None
    names_files: bool


class _Found(NamedTuple):
    """A value, and its version; None for a version without traits."""

    source: Source
    version: Version | None


class Adoption:
    """One declaration for one family. Callers must hold a lock. Its methods raise RunError.

    Attributes:
        has_refused: Whether it has said why some values don't pair.

    Args:
        first: The first version that the program calls after the declaration.
        new_number: Returns the number for a new task.
        renew: Makes an ending hold for a task's inputs as they are now.
    """

    def __init__(
        self,
        kept: Store,
        family: Family,
        first: Version,
        values: EarlierValues,
        new_number: Callable[[], int],
        renew: Callable[[Task, Ending], None],
    ) -> None:
        self._store, self._family, self._first, self._values = kept, family, first, values
        self._new_number, self._renew = new_number, renew
        self._equal_calls = Counter[tuple[int, bytes]]()  # so far, by version and digest
        self._counts = Counter[int]()  # adopted values, by the version that has computed them
        self._copies: dict[tuple[Version, Version | None], list[int]] = {}  # by their new and old version
        self.has_refused = False
        self._named: set[str] = set()  # the changes that a line has told

    def covers(self, version: Version) -> bool:
        """Return False for a version that a notebook has made by a further edit."""
        return self._family.distinguishing.issuperset(differences(self._first.parts, version.parts))

    def has_values_for(self, version: Version) -> bool:
        """Return whether other versions have values that this one may get."""
        others = (each for each in self._family.line_of(version) if each is not version)
        return any(map(self._values.has_any, others)) or any(self._undescribed())

    def offer(self, new: NewTask) -> bool:
        """Save a value for a task if there is one; return True for a chunk that must become single calls."""
        try:
            arguments = SavedArguments(new.task.record.arguments, new.row.makes_calls)
            calls = list(arguments.calls())
        except Exception:  # a worker would fail to load them, too
            return False
        is_finished = new.stored is not None and new.stored.state == store.FINISHED
        counted_calls, found = [], None
        for call in calls:
            is_foreign = call.function is not None and call.function.full_name != self._family.full_name
            digest = None if is_foreign else call_digests.of(call, new.row.args, new.row.keywords)
            if digest is None:
                continue
            key = new.version.number, digest
            if found is None and not is_finished:
                bound = call.function.args if call.function else new.row.args
                found = self._find(new, digest, self._equal_calls[key], len(bound) + len(call.args))
            self._equal_calls[key] += 1
            counted_calls.append(key)
        if found is not None and arguments.is_chunk:
            self._equal_calls.subtract(counted_calls)  # they come again
            return True
        if found is not None:
            self._copy(new, found, arguments.is_batch)
        return False

    def _undescribed(self) -> list[Sources]:
        # Nothing shows which values their variables had.
        return [] if self._family.distinguishing else self._values.of_undescribed()

    def _find(self, new: NewTask, digest: bytes, ordinal: int, positional: int) -> _Found | None:
        """Return the value of the newest version that has one for a call, after this many equal calls."""
        for version in self._family.line_of(new.version):
            sources = self._values.of_version(version).get(digest, [])
            if version is new.version and not (new.names_files or new.row.makes_calls):
                # These are other tasks of this program, which it finds by their keys.
                sources = [source for source in sources if source.function != new.row.function]
            if ordinal >= len(sources):
                continue
            if not has_moved_parameters(version.parameters, new.version.parameters, positional):
                return _Found(sources[ordinal], version)
            if not self.has_refused:
                self.has_refused = True
                log.warning("%s", change_lines.moved_parameters(self._family.name, version.number))
        for of_row in self._undescribed():
            sources = of_row.get(digest, [])
            if new.names_files and len(sources) > 1:  # nothing shows which of them has had the last files
                return None
            if ordinal < len(sources):
                return _Found(sources[ordinal], None)
        return None

    def _copy(self, new: NewTask, found: _Found, is_batch: bool) -> None:
        source, task = found.source, new.task
        end = self._values.ending(source, wants_list=is_batch)
        if end is None or not record.find_files(end, self._store.folder, task.options):
            return
        version = log_facts.adopted_from(end.facts)[1]
        is_same_task = source.function == new.row.function  # only a file that it names has changed
        if is_same_task and version == source.version:
            del end.facts[log_facts.ADOPTED]
        self._renew(task, end)
        number = new.stored.number if new.stored else self._new_number()
        copy = store.Copy(number, task.record.key, new.row.function, task.record.arguments, end)
        self._store.copy_task(source.task, copy, removes_original=is_same_task)
        self._copies.setdefault((new.version, found.version), []).append(number)
        if found.version is None:
            self._count(version, [change_lines.UNKNOWN])
        else:
            changes = differences(new.version.parts, found.version.parts)
            self._count(
                version, changes or [change_lines.NAMED_FILE if new.names_files else change_lines.FORM]
            )

    def count_kept(self, end: Ending, version: Version, change: str, calls: int) -> None:
        """Count the calls of a saved task that holds despite a changed input."""
        is_adopted = log_facts.ADOPTED in end.facts
        self._count(log_facts.adopted_from(end.facts)[1] if is_adopted else version.number, [change], calls)

    def _count(self, version: int, changes: list[str], calls: int = 1) -> None:
        self._counts[version] += calls
        # An older version may have had other values in its variables than the one of the first line.
        if not self._named or any(each.startswith(VARIABLE) for each in set(changes) - self._named):
            self._named.update(changes)
            log.warning("%s", change_lines.adopting(self._family.name, changes))

    def check(self) -> None:
        """Take back values that may belong to another of this start's versions, and then raise RunError."""
        distinguishing = self._family.distinguishing
        unclear = [
            (new, old)
            for new, old in self._copies
            if distinguishing
            and (old is None or distinguishing.intersection(differences(new.parts, old.parts)))
        ]
        if not unclear:
            return
        self._store.remove_tasks([number for pair in unclear for number in self._copies.pop(pair)])
        self._counts.clear()
        parts = change_lines.listed(sorted(distinguishing))
        raise RunError(
            visible(
                f"the program calls several versions of {self._family.name}, which differ in {parts}, so the "
                "run cannot tell to which one the adopted values belong, and has taken them back: start the "
                "program again"
            )
        )

    def summary(self) -> str:
        """Return what has been adopted; "" if nothing."""
        counts = [
            f"{counted(count, 'value')} from version {each}" for each, count in sorted(self._counts.items())
        ]
        return visible(f"{self._family.name} has adopted {change_lines.listed(counts)}") if counts else ""
