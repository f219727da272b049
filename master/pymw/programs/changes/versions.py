"""Numbers the values that the program has sent of each variable.

A worker keeps what tasks change in variables until the program sends another state. If the program sets a
variable to 1, 2 and 1 again, the third state is another one than the first, although it has the same bytes.
"""

from __future__ import annotations

import hashlib
import itertools
import os
from collections.abc import Container
from typing import Any

_MODULES = "modules"  # stands for all variables of imported modules: a cache in one may depend on another
_PROGRAM = os.urandom(8)  # a run's bundles come from several programs
_numbers = itertools.count(1)
_states: dict[Any, Any] = {}  # by variable
_versions: dict[Any, int] = {}  # by variable, of those that have changed


class Versions:
    """The versions of some variables.

    Attributes:
        of_modules: Differs for each state of the imported modules.
        of_others: Differs for each state of the other variables.
    """

    def __init__(
        self, pickles: dict[Any, bytes], ids: dict[Any, int], modules: Container[str], is_counted: bool
    ) -> None:
        """Note the variables' pickles, and the ids of their mutable values.

        Versions are counted only for workers that run several tasks. For volunteers, equal contents must give
        equal bundles, which they then download once.
        """
        self._keys: dict[Any, None] = {}
        self.of_modules: Any
        if is_counted:
            for variable, data in pickles.items():
                key = _MODULES if variable[0] in modules else variable
                state = hashlib.sha256(data).digest(), ids.get(variable)
                if _states.setdefault(variable, state) != state:
                    _states[variable] = state
                    _versions[key] = next(_numbers)
                self._keys[key] = None
            self.of_modules = _PROGRAM, _versions.get(_MODULES) if _MODULES in self._keys else None
        else:
            of_modules = (repr(one).encode() + data for one, data in pickles.items() if one[0] in modules)
            self.of_modules = hashlib.sha256(b"".join(of_modules)).digest()
        self.of_others = [_versions.get(key) for key in self._keys]

    def are_last(self) -> bool:
        """Return whether the program has not sent other values since."""
        return [*map(_versions.get, self._keys)] == self.of_others
