"""Puts keys into dictionaries and sets, at a cost that their sender cannot choose.

Texts and bytes have hashes that cannot be predicted (unless PYTHONHASHSEED is set). Those of numbers, and of
tuples of numbers, can be chosen so that each key takes as long as there are keys; which is only seen by the
time it takes. And a tuple that contains one tuple twice, which contains one twice, and so on, has a hash that
takes forever.
"""

from __future__ import annotations

import time
from collections import OrderedDict
from collections.abc import Callable, Iterable
from functools import cache, partial
from itertools import chain, islice
from typing import Any

from pymw.errors import UntrustedResult
from pymw.results.untrusted.limits import OBJECT, Budget, size_of, too_much
from pymw.results.untrusted.nesting import ATOMS
from pymw.results.untrusted.placeholders import refusal

# numpy asks any object for `__array_interface__`, a dictionary with this key, and reads and writes the memory
# that it names. A Series, a DataArray or an OptimizeResult would return it from among its contents.
ARRAY_TYPE = "typestr"

_TEXTS = frozenset({str, bytes})
_LONG = 64  # characters of a text
_FEW = 40  # keys and values
_CHUNK = 64  # keys that are added between two looks at the clock


class Hashing:
    """Fills the dicts and sets of one pickle.

    Attributes:
        children: what a value that can be hashed contains.
        check_key: raises UntrustedResult for a class whose instances must not be hashed, and returns whether
            their contents are hashed as well.
    """

    def __init__(
        self, budget: Budget, children: Callable[[Any], Iterable[Any]], check_key: Callable[[type], bool]
    ) -> None:
        self.guards_arrays = True  # whether the key ARRAY_TYPE is refused
        self._budget = budget
        self._children = children
        self._check_key = cache(check_key)
        self._known: dict[int, str | bytes] = {}  # long texts by id, with the first one that is equal
        self._equal: dict[str | bytes, str | bytes] = {}
        self._kept: list[str | bytes] = []  # so that no other object gets the id of one

    def fill_dict(self, target: dict[Any, Any], items: list[Any]) -> None:
        """Add keys and values, which alternate. Raises UntrustedResult, TypeError, MemoryError."""
        if len(items) % 2:
            raise UntrustedResult("the result is damaged: a key without a value")
        self._budget.take_entries(len(items) // 2)
        if len(items) <= _FEW and type(target) is dict:
            # Most dictionaries are a few names. Preparing for many keys takes longer than adding these.
            rest = iter(items)
            for key in rest:
                if type(key) is not str or len(key) >= _LONG:
                    break
                target[key] = next(rest)
            else:
                if ARRAY_TYPE not in target:
                    return
        keys = items[::2]
        pairs = zip(keys, items[1::2], strict=True)
        # OrderedDict has an update that calls methods; dict's would leave out its order.
        add = self._add_in_order if isinstance(target, OrderedDict) else dict.update
        if self._are_texts(keys):
            add(target, pairs if max(map(len, keys), default=0) < _LONG else self._with_known(pairs))
        else:
            self._fill(partial(add, target), pairs, keys)
        if self.guards_arrays and dict.__contains__(target, ARRAY_TYPE):
            raise refusal("__array_interface__", f"by a dictionary with the key {ARRAY_TYPE!r}")

    def fill_set(self, target: set[Any], items: list[Any]) -> None:
        """Add elements. Raises UntrustedResult, TypeError, MemoryError."""
        self._budget.take_entries(len(items))
        if self._are_texts(items):
            set.update(target, [key for key, _ in self._with_known(zip(items, items, strict=True))])
        else:
            self._fill(partial(set.update, target), items, items)

    @staticmethod
    def _add_in_order(target: Any, pairs: Iterable[tuple[Any, Any]]) -> None:
        for key, value in pairs:
            OrderedDict.__setitem__(target, key, value)

    def _are_texts(self, keys: list[Any]) -> bool:
        if not _TEXTS.issuperset(map(type, keys)):
            return False
        self._budget.spend(
            sum(len(key) if len(key) < _LONG or id(key) not in self._known else 1 for key in keys)
        )
        return True

    def _with_known(self, pairs: Iterable[tuple[Any, Any]]) -> Iterable[tuple[Any, Any]]:
        """Intern long keys, so that a dictionary finds them by identity and need not compare them."""
        for key, value in pairs:
            if len(key) < _LONG:
                yield key, value
                continue
            if id(key) not in self._known:
                self._known[id(key)] = self._equal.setdefault(key, key)
                self._kept.append(key)
            yield self._known[id(key)], value

    def _fill(self, add: Callable[[Any], None], items: Iterable[Any], keys: list[Any]) -> None:
        """Add items chunk by chunk, and look at the clock after each."""
        self._check(keys)
        started = time.thread_time()
        rest = iter(items)
        while chunk := list(islice(rest, _CHUNK)):
            add(chunk)
            now = time.thread_time()
            self._budget.seconds += len(chunk) * self._budget.limits.hashing_per_key - (now - started)
            started = now
            if self._budget.seconds < 0:
                raise too_much("keys whose hashes collide")

    def _check(self, keys: list[Any]) -> None:
        """Charge for hashing keys. Python does not cache a tuple's hash, so shared parts count each time."""
        # Level by level, so that most of the work is done in C.
        for _ in range(self._budget.limits.depth + 1):
            kinds = {kind for kind in set(map(type, keys)) if self._check_key(kind)} - ATOMS
            self._budget.spend(sum(map(size_of, keys)))
            if not kinds:
                return
            keys = self._parts(key for key in keys if type(key) in kinds)
        raise too_much(f"more than {self._budget.limits.depth} containers in each other")

    def _parts(self, keys: Iterable[Any]) -> list[Any]:
        """Return the keys' contents, cut off just beyond what the budget allows."""
        most = self._budget.work // OBJECT + 1
        return list(islice(chain.from_iterable(map(self._children, keys)), most))
