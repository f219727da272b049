"""Follows the edits of a run's functions in one start: says why saved calls run again, or adopts them."""

from __future__ import annotations

import json
import logging
import sys
import threading
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import cached_property
from typing import Any, NamedTuple

from pymw import results, terminal
from pymw.dispatching.dispatcher import ChunkRefused
from pymw.interfaces.base import Interface, Task
from pymw.programs.changes import traits
from pymw.programs.changes.traits import Wrapped
from pymw.programs.code_bundle import CodeBundle
from pymw.programs.graph.call_arguments import has_only_atoms
from pymw.runs import call_digests, change_lines, row_traits, store, task_keys
from pymw.runs.adoption import Adoption, NewTask
from pymw.runs.adoption import Services as AdoptionServices
from pymw.runs.declarations import Declarations
from pymw.runs.earlier_calls import EarlierCalls
from pymw.runs.earlier_values import EarlierValues
from pymw.runs.record import TaskRecord
from pymw.runs.recorder import Recorder
from pymw.runs.store import Change, Store, StoredTask
from pymw.runs.versions import JOBLIB, Family, Traits, Version, Versions, differences
from pymw.tasks.ending import Ending

log = logging.getLogger("pymw")

_MOST_PROBED = 3  # earlier rows in which each new call is looked for


class Submitted(NamedTuple):
    """A task that has just got its key, with the parts of that key."""

    task: Task
    bundle: CodeBundle
    args: tuple[Any, ...]
    kwargs: Mapping[str, Any]
    call: task_keys.CallParts


class Services(NamedTuple):
    """What the dispatcher does for Edits."""

    find: Callable[[TaskRecord], StoredTask | None]
    reader: Callable[[Ending], results.Reader]
    for_adoption: AdoptionServices


class _Predecessor(NamedTuple):
    """An earlier row whose calls this start may repeat.

    Attributes:
        has_same_form: Whether an equal call with plain arguments has the same parts in its key.
        can_be_adopted: Whether `pymw adopt` would pair its calls with the new ones.
    """

    function: int
    changes: list[str]
    has_same_form: bool
    can_be_adopted: bool


@dataclass
class _Use:
    """A row of `functions` that this start calls."""

    row: Traits
    family: Family
    version: Version
    predecessors: list[_Predecessor]


class Edits:
    """Any thread may use it. Its methods raise RunError."""

    def __init__(
        self, kept: Store, recorder: Recorder, interface: Interface, services: Services, is_program: bool
    ) -> None:
        self._store, self._recorder, self._interface, self._services = kept, recorder, interface, services
        self._lock = threading.RLock()
        self._versions = Versions(kept)
        self._keys = {number: key for key, number in kept.functions.items()}  # of earlier starts
        self._split_chunks = set(kept.split_chunks())
        self.earlier_calls = EarlierCalls(kept, interface, is_program and kept.adopts)
        self._uses: dict[object, _Use] = {}  # by the row's id; for joblib, with the function
        self._adoptions: dict[Family, tuple[object, Adoption]] = {}  # each with its declaration
        self._explained: set[Family] = set()
        self._declarations = Declarations(kept)
        self._is_program = is_program

    def open(self) -> None:
        """Take the declarations, once the interface is open: a start that fails before that has used none."""
        if self._is_program:
            self._declarations.open()

    @property
    def is_adopting(self) -> bool:
        """Whether new tasks may have got values."""
        return bool(self._adoptions)

    def look_at(self, new: Submitted) -> None:
        """Say why a task runs again, or save an adopted value for it. Raises ChunkRefused, too."""
        task = new.task
        if task.record.key in self._split_chunks:
            raise ChunkRefused
        use = self._uses.get(task.record.function)
        if use is None or self._declarations.names:
            use = self._begin(new)
        task.record.use = use
        if adoption := self._adoption_of(use):
            self._adopt(new, use, adoption)
        elif use.family not in self._explained and use.predecessors:
            self._explain_edit(new, use)
        if new.call.files or call_digests.FILES_KEYWORD in new.kwargs:
            self._note_named_files(new, use)

    # The first call of a function.

    def _begin(self, new: Submitted) -> _Use:
        wrapped, is_joblib = row_traits.wrapped_in(new.task, new.args)
        function = new.task.record.function
        key = (function, getattr(wrapped.function, "__code__", wrapped.full_name)) if is_joblib else function
        declaration = self._declarations.use(wrapped.full_name, wrapped.name)
        if declaration is not None and (key not in self._uses or new.task.record.is_repeated):
            self._recorder.flush()  # the run must have the function and its tasks before it gets copies
        with self._lock:
            family = self._versions.family(wrapped.name, wrapped.full_name)
            is_declared = (
                declaration is not None and self._adoptions.get(family, [None])[0] is not declaration
            )
            if key in self._uses and not is_declared:
                return self._uses[key]
            row, version = self._described(new, wrapped, is_joblib)
            is_interactive = hasattr(sys, "ps1") or terminal.ipython_shell() is not None
            is_edited_live = is_interactive or self._declarations.has_new  # some notebooks have no shell
            if is_declared:
                self._begin_adoption(family, version, declaration, is_edited_live)
            self._recorder.write(*family.note_use(version, is_edited_live, wrapped))
            use = _Use(row, family, version, [])
            use.predecessors = self._predecessors(use, new.bundle.entry)
            if (adoption := self._adoption_of(use)) and not is_interactive:
                adoption.check()
            self._follow_earlier_calls(use, adoption)
            self._uses[key] = use
            return use

    def _described(self, new: Submitted, wrapped: Wrapped, is_joblib: bool) -> tuple[Traits, Version]:
        key = new.task.record.function, wrapped.full_name, row_traits.own_code(wrapped)
        if self._versions.find(*key) is None:
            row = row_traits.of(new.task, new.bundle, wrapped, is_joblib, self._interface)
            self._recorder.write(*self._versions.describe(row, new.bundle.entry))
        found = self._versions.find(*key)
        assert found is not None
        return found

    def _begin_adoption(self, family: Family, version: Version, declaration: object, is_live: bool) -> None:
        self._end_adoption(family)
        family.first = None  # what a notebook has called before is now an earlier version
        self._explained.discard(family)
        services = self._services
        values = EarlierValues(self._store, self._versions, family, services.reader)
        adoption = Adoption(self._store, family, version, values, services.for_adoption, is_live)
        self._adoptions[family] = declaration, adoption

    def _adoption_of(self, use: _Use) -> Adoption | None:
        if use.family not in self._adoptions:
            return None
        _, adoption = self._adoptions[use.family]
        return adoption if adoption.covers(use.version) else None

    def _follow_earlier_calls(self, use: _Use, adoption: Adoption | None) -> None:
        family, calls = use.family, self.earlier_calls
        calls.note_use(use.row.function, adoption is not None and adoption.has_values_for(use.version))
        if not (left := set(calls.functions)):
            return
        replaced = set() if family.distinguishing else set(self._versions.undescribed[family.name])
        for version in family.versions.values():
            changes = differences(version.parts, use.version.parts)
            if not (version.is_in_use or family.distinguishing.issuperset(changes)):
                replaced.update(row.function for row in version.all_rows())
        calls.postpone(family.name, left & replaced)

    # Why calls run again.

    @cached_property
    def _with_results(self) -> frozenset[int]:
        return self._store.functions_with_results()

    def _predecessors(self, use: _Use, entry: str) -> list[_Predecessor]:
        found = self._rows_in(use.family.line_of(use.version), use, can_be_adopted=True)
        is_new = not use.version.last_use
        if not found and is_new and use.family.first is use.version:
            found = self._of_other_lines(use)
        if not found and use.row.function not in self._keys:
            names = {entry, use.family.name}
            rows = {function: name for name in names for function in self._versions.undescribed[name]}
            found = [
                _Predecessor(
                    function, [change_lines.UNKNOWN], True, rows[function] in (use.family.name, JOBLIB)
                )
                for function in sorted(rows.keys() & self._with_results, reverse=True)
            ]
        return found[:_MOST_PROBED]

    def _of_other_lines(self, use: _Use) -> list[_Predecessor]:
        """Return the rows that may be this one's, as if one of several lambdas has been edited."""
        variables = {label for label in use.family.distinguishing if label.startswith(traits.VARIABLE)}
        found = []
        for other in self._rows_in(list(use.family.versions.values())[::-1], use, can_be_adopted=False):
            # A loop's new round is no edit, and the rounds that follow it may still have values to adopt.
            if changes := [label for label in other.changes if label not in variables]:
                can_be_adopted = use.family.distinguishing.isdisjoint(changes)
                found.append(other._replace(changes=changes, can_be_adopted=can_be_adopted))
        return [other for other in found if other.can_be_adopted] or found

    def _rows_in(self, versions: list[Version], use: _Use, can_be_adopted: bool) -> list[_Predecessor]:
        found, binding = [], use.row.binding
        for version in versions:
            for row in () if version is use.version else version.rows.get(binding, ()):
                if version.is_in_use or row.function in self._with_results:
                    changes = differences(use.version.parts, version.parts)
                    has_same_form = not (row.makes_calls or row.is_joblib)
                    found.append(_Predecessor(row.function, changes, has_same_form, can_be_adopted))
        return found

    def _explain_edit(self, new: Submitted, use: _Use) -> None:
        stored = self._services.find(new.task.record)
        if stored is not None and stored.state == store.FINISHED:
            return
        # Other keys change with the code of the arguments' classes, with files, or with the chunks' borders.
        is_plain = has_only_atoms(new.args, new.kwargs) and not new.call.files
        for earlier in use.predecessors:
            is_certain = is_plain and earlier.has_same_form and earlier.function in self._keys
            if self._has_call(earlier.function, new.call) or not (is_certain or use.version.last_use):
                self._explain(use, earlier.changes, earlier.can_be_adopted)
                return

    def _has_call(self, function: int, call: task_keys.CallParts) -> bool:
        if function not in self._keys:
            return False
        stored = self._store.find(task_keys.of_task(task_keys.of_call(self._keys[function], call), 0))
        return stored is not None and stored.state in (store.FINISHED, store.HANDED)

    def _note_named_files(self, new: Submitted, use: _Use) -> None:
        """Explain a call that an earlier start has made with other contents of the files that it names."""
        call = task_keys.without_files(new.task.record.function, new.call, new.args, new.kwargs)
        files = row_traits.of_files(new.task, new.kwargs)
        is_quiet = self._store.empty or use.family in self._explained or self._adoption_of(use)
        earlier = None if is_quiet else self._store.earlier_files(call)
        if earlier is not None and self._services.find(new.task.record) is None:
            self._explain(use, differences(files, earlier) or [change_lines.NAMED_FILE])
        self._recorder.write(
            (Change.WITH_FILES, (call, new.task.record.key, self._store.program, json.dumps(files)))
        )

    def _explain(self, use: _Use, changes: list[str], can_be_adopted: bool = True) -> None:
        with self._lock:
            if use.family in self._explained:
                return
            self._explained.add(use.family)
            word = self._versions.shortest_name(use.family) if can_be_adopted else ""
        log.warning(
            "%s", change_lines.computing_again(use.family.name, changes, self._store.shown_folder, word)
        )

    def overrules(self, task: Task, end: Ending, change: str) -> bool:
        """Return whether a saved value holds despite a changed input; otherwise say why it runs again."""
        use = task.record.use
        if use is None:  # `pymw retry`
            return False
        if (adoption := self._adoption_of(use)) is None:
            self._explain(use, [change])
            return False
        with self._lock:
            return adoption.keep(task, end, use.version, change)

    # Adopting.

    def _adopt(self, new: Submitted, use: _Use, adoption: Adoption) -> None:
        task = new.task
        stored = self._services.find(task.record)
        names_files = bool(new.call.files) or call_digests.FILES_KEYWORD in new.kwargs
        files = row_traits.of_files(task, new.kwargs) if names_files else {}
        with self._lock:
            has_doubts = any(
                not other.can_be_adopted or change_lines.UNKNOWN in other.changes
                for other in use.predecessors
            )
            is_unclear = has_doubts and not adoption.has_values_for(use.version) and not use.version.last_use
            if is_unclear and use.family not in self._explained:
                self._explained.add(use.family)
                log.warning("%s", change_lines.unclear(use.family.name))
            if adoption.offer(NewTask(task, use.row, use.version, stored, names_files, files)):
                self._store.split_chunk(task.record.key)
                self._split_chunks.add(task.record.key)
                raise ChunkRefused

    def _end_adoption(self, family: Family) -> None:
        if family not in self._adoptions:
            return
        _, adoption = self._adoptions.pop(family)
        if summary := adoption.summary():
            log.warning("%s", summary)
        elif family not in self._explained and not adoption.has_refused:
            log.warning("%s", change_lines.nothing_adopted(family.name))

    def forget(self) -> None:
        """Leave the declarations to the parent process, in a fork."""
        self._declarations.forget()
        self._adoptions = {}
        self._lock = threading.RLock()

    def close(self) -> None:
        """Say what has been adopted. May be called twice."""
        self._declarations.close()
        with self._lock:
            for family in list(self._adoptions):
                self._end_adoption(family)
