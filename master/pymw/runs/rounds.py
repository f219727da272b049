"""Tells equal calls apart by what they have read, for `pymw adopt`.

    for text in ("wet", "dry"):
        Path("state.txt").write_text(text)
        master.submit(simulate, 1).result()

An adoption overrules changed inputs, but the second value must never go to the first round. So an input that
has differed between equal calls counts like an argument, as versions.py has it for variables. Equal calls in
which these inputs are the same are one *round*, and only they pair by their order.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Set
from itertools import chain
from typing import NamedTuple

from pymw.interfaces.base import Task
from pymw.runs.earlier_values import Source, in_order
from pymw.runs.input_files import Verdict
from pymw.runs.inputs import Inputs, States
from pymw.runs.store import Store
from pymw.runs.versions import Parts, Version, differences
from pymw.tasks import ending
from pymw.tasks.ending import Ending

_FARTHEST = 100  # rounds before and after the last call's that a call is compared with: there may be millions

NO_ROUND: States = frozenset()  # of equal calls that nothing tells apart

Calls = dict[Version, list[Source]]  # equal ones; the newest version comes first


def names_in(states: Iterable[tuple[str, str]]) -> set[str]:
    """Return the names of these inputs."""
    return {name for name, _ in states}


class Example(NamedTuple):
    """What a saved task has read: its ending, and the digests of the files that it names."""

    end: Ending
    files: Parts

    @classmethod
    def of(cls, kept: Store, number: int) -> Example:
        """Return that of the task with this number. Raises RunError."""
        end = kept.ending(number) or Ending(ending.LOST)
        return cls(Ending(end.status, facts=end.facts, finished=end.finished), kept.named_files(number))

    def verdict(self, inputs: Inputs, names: Set[str], task: Task, files: Parts) -> Verdict:
        """Return what has become of some inputs for a new task, which names these files. Raises RunError."""
        if names.isdisjoint(differences(self.files, files)):
            return inputs.verdict_on(task, self.end, names)
        return Verdict.CHANGED


def has_rounds(calls: Calls) -> bool:
    """Return whether a version has made a call several times, and has a value of it."""
    return any(len(sources) > 1 and any(each.has_value for each in sources) for sources in calls.values())


class Rounds:
    """The rounds of some equal calls. Its methods raise RunError.

    Attributes:
        names: Of the inputs that have differed between the calls of a version.
    """

    def __init__(self, kept: Store, inputs: Inputs, calls: Calls) -> None:
        self._inputs = inputs
        saved = {source: Example.of(kept, source.task) for source in chain(*calls.values())}
        states = {
            source: inputs.states_in(end).union(files.items()) for source, (end, files) in saved.items()
        }
        self.names = {name for sources in calls.values() for name in _differing(sources, states)}
        self._calls: dict[States, Calls] = {}
        examples: dict[States, Example] = {}  # of the rounds that have a value
        for version, sources in calls.items():
            for source in in_order(sources):
                its_round = frozenset(state for state in states[source] if state[0] in self.names)
                self._calls.setdefault(its_round, {}).setdefault(version, []).append(source)
                if source.has_value:
                    examples.setdefault(its_round, saved[source])
        self._examples = list(examples.items())
        self._last = 0

    def of_new(self, task: Task, files: Parts) -> Iterator[tuple[States, Calls]]:
        """Yield the rounds whose inputs a new task would find, each with its calls."""
        last = self._last
        near = range(max(0, last - _FARTHEST), min(len(self._examples), last + _FARTHEST))
        for index in sorted(near, key=lambda each: abs(each - last)):
            its_round, example = self._examples[index]
            if not self.names or example.verdict(self._inputs, self.names, task, files) is Verdict.SAME:
                self._last = index
                yield its_round, self._calls[its_round]


def _differing(sources: list[Source], states: Mapping[Source, States]) -> set[str]:
    """Return the names of the inputs that some of these calls have not had like the others."""
    finished = [states[source] for source in sources if source.has_value]
    if not finished:
        return set()
    common = frozenset.intersection(*finished)
    # A failed call may not have come to read all that the others have.
    return names_in(state for source in sources for state in states[source] - common)
