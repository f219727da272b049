"""Finds the saved value of an equal call in another version of a function, and copies it to a new task.

A copy keeps its origin, so a volunteer's value stays untrusted. Its fact `adopted` names the version that has
computed it. The original stays for the version that it belongs to.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Container, Iterator
from functools import lru_cache
from itertools import chain, pairwise
from typing import Any, NamedTuple

from pymw import results
from pymw.interfaces.pool import returned
from pymw.programs.bundles import several_calls
from pymw.programs.changes import traits
from pymw.runs import call_digests, store
from pymw.runs.call_digests import Call, SavedArguments
from pymw.runs.store import Store
from pymw.runs.versions import JOBLIB, Family, Traits, Version, Versions
from pymw.tasks import ending, log_facts, wrong_values
from pymw.tasks.ending import Ending

_CHUNKS_IN_MEMORY = 2


class Source(NamedTuple):
    """Where a run has a call.

    Attributes:
        function: The id of the task's row in `functions`.
        position: That of the call in a chunk; None if the task is not a chunk.
        in_list: The same for a batch of joblib, whose value is a list.
        has_value: False if it has failed, or is unfinished.
    """

    task: int
    function: int
    version: int
    position: int | None
    in_list: int | None
    has_value: bool


Sources = dict[bytes, list[Source]]  # by the digest of their call; equal calls are separate tasks


def in_order(sources: list[Source]) -> list[Source]:
    """Leave out the failed calls that may be one of the others, made with another chunksize."""
    rows = {source.function for source in sources if source.has_value and source.position is None}
    return [source for source in sources if source.has_value or source.function in rows]


class EarlierValues:
    """The values that a run has of one family. Its methods raise RunError."""

    def __init__(
        self, kept: Store, versions: Versions, family: Family, reader: Callable[[Ending], results.Reader]
    ) -> None:
        """Only the tasks count that the run has now."""
        self._store, self._versions, self._family, self._reader = kept, versions, family, reader
        self._tasks = kept.tasks_by_function()
        self._finished = {function: set(tasks) for function, tasks in kept.finished_by_function().items()}
        self._programs = kept.programs_with_files()
        self._of_versions: dict[Version, Sources] = {}
        self._undescribed: list[Sources] | None = None
        self._value_of = lru_cache(_CHUNKS_IN_MEMORY)(self._read)

    def has_any(self, version: Version) -> bool:
        """Return whether a version has finished tasks."""
        return any(row.function in self._finished for row in version.all_rows())

    def of_version(self, version: Version) -> Sources:
        """Return the calls of a version."""
        if version not in self._of_versions:
            sources = self._of_versions[version] = defaultdict(list)
            for row in version.all_rows():
                for digest, source in self._of_row(row.function, version.number, row):
                    sources[digest].append(source)
            if self._programs:
                sources.update({digest: self._of_newest_files(each) for digest, each in sources.items()})
        return self._of_versions[version]

    def _of_newest_files(self, sources: list[Source]) -> list[Source]:
        """Return those of the last start: earlier ones have made the call with other versions of files."""
        last = max((self._programs.get(source.task, 0) for source in sources if source.has_value), default=0)
        return [source for source in sources if self._programs.get(source.task, 0) == last]

    def of_undescribed(self) -> list[Sources]:
        """Return the values of each row without traits, the newest first; none if their order is unclear."""
        if self._undescribed is None:
            self._undescribed = self._read_undescribed()
        return self._undescribed

    def _read_undescribed(self) -> list[Sources]:
        of_joblib = self._versions.undescribed[JOBLIB]
        last_uses = self._versions.undescribed[self._family.name] | of_joblib
        found: dict[int, Sources] = {}
        forms: defaultdict[bool, list[int]] = defaultdict(list)
        for function in sorted(last_uses):
            sources, is_chunk = defaultdict(list), False
            for digest, source in self._of_row(function, self._versions.position(function), None):
                sources[digest].append(source)
                is_chunk = source.position is not None
            sources.update({digest: in_order(each) for digest, each in sources.items()})
            has_values = any(source.has_value for source in chain.from_iterable(sources.values()))
            if has_values or function not in of_joblib:
                found[function] = sources
                forms[is_chunk].append(last_uses[function])
        # Rows that one start has used side by side may differ in a variable, or be different lambdas.
        if any(earlier >= later for starts in forms.values() for earlier, later in pairwise(starts)):
            return []
        return [found[each] for each in sorted(found, key=lambda each: (last_uses[each], each), reverse=True)]

    def _of_row(self, function: int, version: int, row: Traits | None) -> Iterator[tuple[bytes, Source]]:
        bound = (row.args, row.keywords) if row else ([], {})
        finished = self._finished.get(function, ())
        for task in self._tasks[function] if finished else ():
            data = self._store.arguments(task)
            try:
                arguments = SavedArguments(data, row.makes_calls if row else None)
                calls = list(arguments.calls())
            except Exception:  # for example, the program no longer has one of their classes
                continue
            with_values: Container[int] = ()
            if task in finished:
                with_values = self._returned(task, len(calls)) if arguments.is_chunk else range(len(calls))
            for position, call in enumerate(calls):
                if self._is_of(row, call) and (digest := call_digests.of(call, *bound)):
                    in_chunk = position if arguments.is_chunk else None
                    in_list = position if arguments.is_batch else None
                    yield digest, Source(task, function, version, in_chunk, in_list, position in with_values)

    def _is_of(self, row: Traits | None, call: Call) -> bool:
        """Return whether a call is one of this family, and of this row's function: joblib mixes them."""
        if call.function is None:
            return True
        if call.function.full_name != self._family.full_name:
            return False
        if not call.function.is_anonymous:
            return True
        return row is not None and row.own_code == traits.of_own_code(call.function.function)

    def _returned(self, task: int, count: int) -> set[int]:
        """Return the positions of the calls in a chunk that have returned a value."""
        value, end = self._value_of(task), self._store.ending(task)
        if end is None or not several_calls.is_result(value, count):
            return set()
        wrong = wrong_values.wrong_calls(end, count) if log_facts.WRONG_CALLS in end.facts else ()
        return {each for each in range(len(value[0])) if each not in value[1] and each not in wrong}

    def _read(self, task: int) -> Any:
        """Return the value of a task, read as its origin demands; None if that is impossible."""
        end = self._store.ending(task)
        return None if end is None else results.value_of(end, self._reader(end))[0]

    def ending(self, source: Source, wants_list: bool) -> Ending | None:
        """Return the ending of one call; None if its value cannot be taken out of its task's.

        Args:
            wants_list: Whether the new task is a batch of joblib.
        """
        end = self._store.ending(source.task)
        if end is None:
            return None
        if log_facts.ADOPTED not in end.facts:
            end.facts |= {log_facts.ADOPTED: f"{source.function} {source.version}"}
        if source.position is None and source.in_list is None and not wants_list:
            return end
        try:
            return self._with_own_value(end, source, wants_list)
        except Exception:  # a volunteer may have returned anything in the place of joblib's list
            return None

    def _with_own_value(self, end: Ending, source: Source, wants_list: bool) -> Ending | None:
        if source.position is not None:
            value = self._value_of(source.task)[0][source.position]
            end.facts.pop("elapsed", None)  # it is that of all its calls
            end.started = None
            if end.facts.pop(log_facts.WRONG_CALLS, None):  # it is not one of these
                del end.facts[log_facts.WRONG]
        elif source.in_list is not None and wants_list:  # a run's batches have one call
            return end
        else:
            value, error = results.value_of(end, self._reader(end))
            if error is not None:
                return None
            value = value if source.in_list is None else value[source.in_list]
        # The reader for volunteers' values accepts only the form in which they write them.
        end.data = returned.dumps([value] if wants_list else value, portable=end.origin == ending.VOLUNTEER)
        return end if len(end.data) <= store.LARGEST else None
