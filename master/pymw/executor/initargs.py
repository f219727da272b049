"""Keeps an initializer and its arguments as they were when their pool was created.

    settings = {"rate": 1}
    pool = Pool(initializer=configure, initargs=(settings,), interface="boinc")
    settings["rate"] = 2            # the pool's tasks still have the rate 1

Workers get them much later, with each function. An object that the program has not changed is sent itself,
and not its copy: it may also be a global, through which tasks expect to see what the initializer did to it.
"""

from __future__ import annotations

import copy
from collections.abc import Sequence
from contextlib import suppress
from types import ModuleType
from typing import Any

from pymw.programs.changes.digests import Hash
from pymw.programs.graph import parts
from pymw.programs.graph.pickler import GraphPickler
from pymw.programs.large_data.shared_memory import is_shared, is_shared_array
from pymw.programs.pickles import library_objects
from pymw.programs.settings import handles


class FirstValues:
    """Some of the program's values as they were when this was created."""

    def __init__(self, values: Sequence[Any]) -> None:
        self._values = list(values)
        self._copies = _copies_of(self._values)
        pairs = enumerate(zip(self._values, self._copies, strict=True))
        # By the position of each value that is still the program's own object, and that can change.
        self._digests = {
            position: _digest(value) for position, (value, copied) in pairs if copied is not value
        }

    def now(self) -> list[Any]:
        """Return the values, with copies in the place of those that the program may have changed."""
        for position, digest in list(self._digests.items()):
            if digest is None or digest != _digest(self._values[position]):
                self._values[position] = self._copies[position]
                self._digests.pop(position, None)  # several threads may submit
        return list(self._values)


def _digest(value: Any) -> bytes | None:
    file = Hash()
    return file.of(value, GraphPickler(file))


def _copies_of(values: list[Any]) -> list[Any]:
    """Return deep copies, which have the originals of the parts that cannot be copied, such as locks."""
    every_part = parts.of(values)
    memo = {id(part): part for part in every_part if _has_no_copy(part)}
    with suppress(Exception):
        return copy.deepcopy(values, dict(memo))
    for part in reversed(every_part):  # inner parts first, so that what holds them can be copied
        try:
            copy.deepcopy(part, memo)
        except Exception:
            memo[id(part)] = part
    return copy.deepcopy(values, memo)


def _has_no_copy(value: Any) -> bool:
    """Return whether an object stands for something outside of it, which a pool's processes would share."""
    if type(value) in (list, tuple, dict, set):
        return False
    if (
        isinstance(value, ModuleType)
        or handles.is_opened(value)
        or is_shared(value)
        or is_shared_array(value)
    ):
        return True
    return library_objects.global_name_of(value) is not None
