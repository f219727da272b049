"""Numbers the states that the program has sent of each variable.

    CACHE = {}                         # tasks fill their process's copy, which keeps what they add
    master.submit(look_up)
    CACHE = {"a": 1}; master.submit(look_up)
    CACHE = {}
    master.submit(look_up)             # as at first, but it must not find the first task's entry

A worker keeps the caches that tasks fill until the program sends another state. So a bundle has the versions
of its variables, and differs from an earlier one even if their pickles are equal.
"""

from __future__ import annotations

import hashlib
import itertools
import os
from collections.abc import Container, Hashable
from typing import NamedTuple

from pymw.programs.graph.variables import Variable

# All variables of imported modules have one version together: a cache in one may depend on another.
_IMPORTED_MODULES = "modules"


class _State(NamedTuple):
    """One state of a variable: its pickle, and which mutable object it has."""

    digest: bytes
    object_id: int | None


class _History:
    """The versions that this program has sent to its workers.

    Attributes:
        program_id: Tells this program from others that have added bundles to the same run.
        versions: By variable, or _IMPORTED_MODULES. What has never changed has no version.
    """

    def __init__(self) -> None:
        self.program_id = os.urandom(8)
        self.versions: dict[Hashable, int] = {}
        self._states: dict[Variable, _State] = {}
        self._numbers = itertools.count(1)

    def record(self, variable: Variable, state: _State, counted_as: Hashable) -> None:
        """Note a variable's state. If the last one was another, `counted_as` gets a new version."""
        if self._states.setdefault(variable, state) != state:
            self._states[variable] = state
            self.versions[counted_as] = next(self._numbers)


_history = _History()


class Versions:
    """The versions of the variables in one bundle.

    Attributes:
        of_imported_modules: Differs for each state of the imported modules.
        of_others: Differs for each state of the other variables.
    """

    def __init__(
        self,
        pickles: dict[Variable, bytes],
        object_ids: dict[Variable, int],
        imported_modules: Container[str],
        is_local: bool,
    ) -> None:
        """Note the variables' pickles, and the ids of their mutable values.

        Versions are counted only for local workers, which run several tasks. For volunteers, equal contents
        must give equal bundles, which they then download once.
        """
        self._counted: dict[Hashable, None] = {}
        self.of_imported_modules: object
        if is_local:
            for variable, data in pickles.items():
                counted_as = _IMPORTED_MODULES if variable.module in imported_modules else variable
                state = _State(hashlib.sha256(data).digest(), object_ids.get(variable))
                _history.record(variable, state, counted_as)
                self._counted[counted_as] = None
            version = _history.versions.get(_IMPORTED_MODULES) if _IMPORTED_MODULES in self._counted else None
            self.of_imported_modules = _history.program_id, version
        else:
            self.of_imported_modules = _digest_of_modules(pickles, imported_modules)
        self.of_others = self._latest()

    def are_latest(self) -> bool:
        """Return whether the program has not sent other states of these variables since."""
        return self._latest() == self.of_others

    def _latest(self) -> list[int | None]:
        return list(map(_history.versions.get, self._counted))


def _digest_of_modules(pickles: dict[Variable, bytes], modules: Container[str]) -> bytes:
    digest = hashlib.sha256()
    for variable, data in pickles.items():
        if variable.module in modules:
            digest.update(repr(tuple(variable)).encode())
            digest.update(data)
    return digest.digest()
