"""Compares what the processes of a replaced pool report: pymw_worker/task_process/pool_state.py."""

from __future__ import annotations

from collections.abc import Hashable, Iterator, Sequence
from typing import NamedTuple

from pymw_worker.task_process import pool_state

_MAX_REMEMBERED = 10_000  # of one kind: a volunteer can write any number of reports
_MAX_SETTINGS = 100
_MAX_WORD = 200  # characters

_SAME_NUMBERS = (
    "{function} draws from a random generator ({name}) that the pool's initializer seeds. Workers run the "
    "initializer in each of their many processes, so calls repeat the same numbers: remove the seed from the "
    "initializer, and pass each call its own"
)
_LOST_CHANGE = (
    "{function} uses {name}, which another call of the pool has changed. Workers start new processes, which "
    "lack that change: pass the value as an argument instead"
)
_LOST_SETTING = (
    "{function} runs without a setting that another call of the pool has made ({name}), because workers "
    "start new processes: make the setting in the initializer, or in each call"
)


class Difference(NamedTuple):
    """A reason to warn.

    Attributes:
        topic: Equal for two warnings that say the same.
        template: The message, with the fields `function` and `name`.
        function: The name of the function whose calls differ.
        name: The thing that differs, as a volunteer has written it.
    """

    topic: Hashable
    template: str
    function: str
    name: str


class _Processes:
    """Remembers which processes have reported something. Two of each function tell as much as all."""

    def __init__(self) -> None:
        self._by_subject: dict[str, dict[str, str]] = {}  # the function's name, by the process's token

    def add(self, subject: str, token: str, function: str) -> None:
        if subject not in self._by_subject and len(self._by_subject) >= _MAX_REMEMBERED:
            del self._by_subject[next(iter(self._by_subject))]
        functions = self._by_subject.setdefault(subject, {})
        if list(functions.values()).count(function) < 2:
            functions[token] = function

    def functions(self, subject: str, except_of: str | None = None) -> list[str]:
        """Return the functions of the processes that have reported this, except the one with this token."""
        functions = self._by_subject.get(subject, {})
        return [function for token, function in functions.items() if token != except_of]


class PoolFindings:
    """The reports of one pool's processes so far. Jobs may end in any order.

    Attributes:
        has_one_process: Whether the replaced pool would make all calls in the same process.
    """

    def __init__(self) -> None:
        self.has_one_process = False
        self._readers = _Processes()  # by variable
        self._changers = _Processes()  # by variable
        self._drawers = _Processes()  # by the digest of a generator's state
        self._settings: set[str] = set()  # those that calls have made

    def take(self, function: str, reports: Sequence[tuple[str, str]]) -> Iterator[Difference]:
        """Yield the differences that one job shows, given its findings with the text after each."""
        parsed = [(finding, [word[:_MAX_WORD] for word in text.split(" ")]) for finding, text in reports]
        # Changes are noted first, because they tell how the job's function uses a variable.
        for finding, (token, *words) in parsed:
            if finding == pool_state.CHANGE and len(words) == 1:
                self._changers.add(words[0], token, function)
        for finding, (token, *words) in parsed:
            if finding == pool_state.START:
                yield from self._take_start(function, token, words)
            elif finding == pool_state.CHANGE and len(words) == 1:
                yield from self._take_change(token, *words)
            elif finding == pool_state.DRAW and len(words) == 2:
                yield from self._take_draw(function, token, *words)
        if any(finding == pool_state.START for finding, _ in reports):
            settings = {text[:_MAX_WORD] for finding, text in reports if finding == pool_state.SETTING}
            yield from self._take_settings(function, settings)

    def _take_start(self, function: str, token: str, variables: list[str]) -> Iterator[Difference]:
        for variable in variables:
            self._readers.add(variable, token, function)
            if self._changers.functions(variable, except_of=token) and self._may_miss(function, variable):
                yield Difference((pool_state.CHANGE, variable), _LOST_CHANGE, function, variable)

    def _take_change(self, token: str, variable: str) -> Iterator[Difference]:
        for reader in self._readers.functions(variable, except_of=token):
            if self._may_miss(reader, variable):
                yield Difference((pool_state.CHANGE, variable), _LOST_CHANGE, reader, variable)

    def _may_miss(self, reader: str, variable: str) -> bool:
        """Return whether a function may rely on the changes of a variable by other calls.

        One that changes it too, such as the buffers of the initializer's model, cannot rely on them in a
        pool of several processes: chance decides which calls have run in its process.
        """
        return self.has_one_process or reader not in self._changers.functions(variable)

    def _take_draw(self, function: str, token: str, generator: str, digest: str) -> Iterator[Difference]:
        self._drawers.add(digest, token, function)
        if self._drawers.functions(digest, except_of=token):
            yield Difference(pool_state.DRAW, _SAME_NUMBERS, function, generator)

    def _take_settings(self, function: str, settings: set[str]) -> Iterator[Difference]:
        """Compare with earlier jobs only: many functions make settings, and few mean them for later ones."""
        for setting in sorted(self._settings - settings):
            yield Difference((pool_state.SETTING, setting), _LOST_SETTING, function, setting)
        self._settings.update(sorted(settings)[: _MAX_SETTINGS - len(self._settings)])
