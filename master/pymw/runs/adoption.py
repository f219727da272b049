"""Gives one start's calls of a function the values of its other versions, as `pymw adopt` has allowed.

Each adopted value becomes a finished task of the present version, so later starts find it like any other. A
chunk with such a call is submitted as single calls, now and at later starts: its calls may have been in other
chunks, and each keeps its own version, computer and origin.
"""

from __future__ import annotations

import logging
from collections import Counter
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from itertools import chain
from typing import NamedTuple, NoReturn

from pymw_packager.plurals import counted

from pymw.errors import RunError
from pymw.interfaces.base import Task
from pymw.programs.changes.traits import VARIABLE
from pymw.runs import call_digests, change_lines, record, store
from pymw.runs.call_digests import SavedArguments
from pymw.runs.earlier_values import EarlierValues, Source, Sources
from pymw.runs.input_files import Verdict
from pymw.runs.inputs import Inputs, States
from pymw.runs.rounds import NO_ROUND, Calls, Example, Rounds, has_rounds, names_in
from pymw.runs.store import Store, StoredTask
from pymw.runs.versions import Family, Parts, Traits, Version, differences, has_moved_parameters
from pymw.tasks import log_facts
from pymw.tasks.ending import Ending
from pymw.terminal import visible

log = logging.getLogger("pymw")


class NewTask(NamedTuple):
    """A task that the program is about to submit.

    Attributes:
        stored: Its row in the run, if it has one.
        names_files: Whether its key covers the contents of files.
        files: Their digests.
    """

    task: Task
    row: Traits
    version: Version
    stored: StoredTask | None
    names_files: bool
    files: Parts


class Services(NamedTuple):
    """What the dispatcher does for an adoption.

    Attributes:
        new_number: Returns the number for a new task.
        renew: Makes an ending hold for a task's inputs as they are now.
    """

    inputs: Inputs
    new_number: Callable[[], int]
    renew: Callable[[Task, Ending], None]


_Equal = tuple[int, bytes]  # what equal calls share: the number of their version, and their digest


class _Overruled(NamedTuple):
    """A task that has got a value although the inputs with these names have changed.

    Attributes:
        files: As in NewTask.
    """

    task: int
    names: set[str]
    files: Parts
    take_back: Callable[[], None]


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
        is_edited_live: Whether the user may change inputs between two calls, as in a notebook.
    """

    def __init__(
        self,
        kept: Store,
        family: Family,
        first: Version,
        values: EarlierValues,
        services: Services,
        is_edited_live: bool,
    ) -> None:
        self._store, self._family, self._first, self._values = kept, family, first, values
        self._services, self._is_edited_live = services, is_edited_live
        self._equal_calls = Counter[tuple[_Equal, States]]()  # so far, in each round
        self._rounds: dict[_Equal, Rounds] = {}  # of the calls that a version has made several times
        self._of_finished: dict[bytes, list[_Equal]] = {}  # the calls in finished tasks, by their keys
        self._overruled: dict[_Equal, list[_Overruled]] = {}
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
            equal = new.version.number, digest
            self._check_inputs(new, equal)
            its_round, candidates = self._round_of(new, equal)
            if is_finished:
                self._of_finished.setdefault(new.task.record.key, []).append(equal)
            elif candidates is None:
                self._refuse(change_lines.other_round(self._family.name))
            elif found is None:
                bound = call.function.args if call.function else new.row.args
                ordinal = self._equal_calls[equal, its_round]
                found = self._find(new, digest, candidates, ordinal, len(bound) + len(call.args))
            self._equal_calls[equal, its_round] += 1
            counted_calls.append((equal, its_round))
        if found is not None and arguments.is_chunk:
            self._equal_calls.subtract(counted_calls)  # they come again
            return True
        if found is not None:
            self._copy(new, found, arguments.is_batch, [equal for equal, _ in counted_calls])
        return False

    def _refuse(self, line: str) -> None:
        if not self.has_refused:
            self.has_refused = True
            log.warning("%s", line)

    def _undescribed(self) -> list[Sources]:
        # Nothing shows which values their variables had.
        return [] if self._family.distinguishing else self._values.of_undescribed()

    def _round_of(self, new: NewTask, equal: _Equal) -> tuple[States, Calls | None]:
        """Return a call's round, and the earlier calls of that; None if only other rounds have any."""
        rounds = self._rounds.get(equal)
        if rounds is None:
            line = self._family.line_of(new.version)
            calls = {version: self._values.of_version(version).get(equal[1], []) for version in line}
            if not has_rounds(calls):
                return NO_ROUND, calls
            rounds = self._rounds[equal] = Rounds(self._store, self._services.inputs, calls)
        found: tuple[States, Calls | None] = NO_ROUND, None
        for its_round, calls in rounds.of_new(new.task, new.files):
            found = its_round, calls
            # Calls that choose their files by chance fit several.
            if self._equal_calls[equal, its_round] < max(map(len, calls.values())):
                break
        return found

    def _find(
        self, new: NewTask, digest: bytes, calls: Calls, ordinal: int, positional: int
    ) -> _Found | None:
        """Return the value of the newest version that has one for a call, after this many equal calls."""
        for version in calls:
            sources = calls[version]
            if version is new.version and not (new.names_files or new.row.makes_calls):
                # These are other tasks of this program, which it finds by their keys.
                sources = [source for source in sources if source.function != new.row.function]
            if ordinal >= len(sources) or not sources[ordinal].has_value:
                continue
            if not has_moved_parameters(version.parameters, new.version.parameters, positional):
                return _Found(sources[ordinal], version)
            self._refuse(change_lines.moved_parameters(self._family.name, version.number))
        rounds = self._rounds.get((new.version.number, digest))
        for of_row in () if rounds and rounds.names else self._undescribed():  # their inputs are unknown
            sources = of_row.get(digest, [])
            if new.names_files and len(sources) > 1:  # nothing shows which of them has had the last files
                return None
            if ordinal < len(sources) and sources[ordinal].has_value:
                return _Found(sources[ordinal], None)
        return None

    def _copy(self, new: NewTask, found: _Found, is_batch: bool, calls: list[_Equal]) -> None:
        source, task = found.source, new.task
        end = self._values.ending(source, wants_list=is_batch)
        if end is None or not record.find_files(end, self._store.folder, task.options):
            return
        version = log_facts.adopted_from(end.facts)[1]
        is_same_task = source.function == new.row.function  # only a file that it names has changed
        if is_same_task and version == source.version:
            del end.facts[log_facts.ADOPTED]
        changed_input = self._services.inputs.change_of(task, end)
        names = self._renew(task, end)
        if new.names_files:
            names.update(differences(new.files, self._store.named_files(source.task)))
        number = new.stored.number if new.stored else self._services.new_number()
        copy = store.Copy(number, task.record.key, new.row.function, task.record.arguments, end)
        self._store.copy_task(source.task, copy, removes_original=is_same_task)
        self._copies.setdefault((new.version, found.version), []).append(number)
        take_back = partial(self._store.remove_tasks, [number])
        self._note_overruled(calls, _Overruled(number, names, new.files, take_back))
        changes = (
            differences(new.version.parts, found.version.parts) if found.version else [change_lines.UNKNOWN]
        )
        if changed_input:
            changes.append(str(changed_input))
        self._count(version, changes or [change_lines.NAMED_FILE if new.names_files else change_lines.FORM])

    def _renew(self, task: Task, end: Ending) -> set[str]:
        """Make an ending hold for the present inputs; return the names of those that have changed."""
        before = self._services.inputs.states_in(end)
        self._services.renew(task, end)
        return names_in(self._services.inputs.states_in(end) - before)

    def keep(self, task: Task, end: Ending, version: Version, change: str) -> bool:
        """Let a saved task hold despite a changed input; return False if it is that of another round."""
        number, calls = task.record.number, self._of_finished.get(task.record.key, [])
        telling = {name for equal in calls if equal in self._rounds for name in self._rounds[equal].names}
        if telling and self._services.inputs.verdict_on(task, end, telling) is not Verdict.SAME:
            self._refuse(change_lines.other_round(self._family.name))
            return False
        take_back = partial(self._store.replace_log, number, replace(end, data=None, facts=dict(end.facts)))
        names = self._renew(task, end)
        self._store.replace_log(number, end)
        self._note_overruled(calls, _Overruled(number, names, {}, take_back))
        is_adopted = log_facts.ADOPTED in end.facts
        computed_by = log_facts.adopted_from(end.facts)[1] if is_adopted else version.number
        self._count(computed_by, [change], task.chunk.calls if task.chunk else 1)
        return True

    def _count(self, version: int, changes: list[str], calls: int = 1) -> None:
        self._counts[version] += calls
        # An older version may have had other values in its variables than the one of the first line.
        if not self._named or any(each.startswith(VARIABLE) for each in set(changes) - self._named):
            self._named.update(changes)
            log.warning("%s", change_lines.adopting(self._family.name, changes))

    # Taking values back.

    def _note_overruled(self, calls: list[_Equal], overruled: _Overruled) -> None:
        if overruled.names and not self._is_edited_live:
            for equal in calls:
                self._overruled.setdefault(equal, []).append(overruled)

    def _check_inputs(self, new: NewTask, equal: _Equal) -> None:
        """Do what `check` does if an overruled input differs between two equal calls of this start."""
        if equal not in self._overruled:
            return
        number, names, files, _ = self._overruled[equal][0]
        earlier = Example.of(self._store, number)._replace(files=files)  # the recorder may still have these
        if earlier.verdict(self._services.inputs, names, new.task, new.files) is not Verdict.CHANGED:
            return
        for overruled in chain.from_iterable(self._overruled.values()):
            overruled.take_back()
        self._overruled.clear()
        self._give_up(f"makes equal calls of {self._family.name} with different inputs")

    def _give_up(self, calls: str) -> NoReturn:
        self._counts.clear()
        raise RunError(
            visible(
                f"the program {calls}, so the run cannot tell to which one the adopted values belong, and "
                "has taken them back: start the program again"
            )
        )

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
        parts = change_lines.listed(sorted(distinguishing))
        self._give_up(f"calls several versions of {self._family.name}, which differ in {parts}")

    def summary(self) -> str:
        """Return what has been adopted; "" if nothing."""
        counts = [
            f"{counted(count, 'value')} from version {each}" for each, count in sorted(self._counts.items())
        ]
        return visible(f"{self._family.name} has adopted {change_lines.listed(counts)}") if counts else ""
