"""Knows which of a run's functions are versions of one another.

The table `functions` has a row for each key: so also for each partial, and for the chunks of a function. The
table `traits` says what is inside such a row. All rows with the same wrapped function are a *family*, and
those in which no part differs are one *version*.

    for RATE in (0.1, 0.2):
        master.map(simulate, seeds)

These are two versions, but the second does not replace the first. A part that has differed within one start
*distinguishes*: only versions in which it is equal succeed one another. So does the code of lambdas.
"""

from __future__ import annotations

import json
import sqlite3
from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from types import FunctionType
from typing import NamedTuple
from weakref import WeakKeyDictionary

from pymw.programs.changes.traits import FILE, OWN_CODE, SETTING, VARIABLE, Wrapped
from pymw.runs import store
from pymw.runs.store import Change, Store

OPTION = "the option "
JOBLIB = "__call__"  # the name of the rows of joblib's batches

_DISTINGUISHING = "distinguishing parts of "  # begins the name of a setting
_RECENT = 8  # versions with which a row is compared part by part: a loop may make thousands
# Other parts come and go with a call's arguments, such as the code of their classes.
_COUNT_IF_MISSING = (SETTING, FILE, OPTION)

Parts = dict[str, str]
Rows = list[tuple[Change, store.Row]]

# What a function had at its first call, by the run's folder: a loop may open a master in each round.
_first_parts: WeakKeyDictionary[FunctionType, dict[Path, Parts]] = WeakKeyDictionary()


class Traits(NamedTuple):
    """A wrapped function in a row of `functions`. A row of joblib may have several.

    Attributes:
        function: The row's id.
        name, full_name: As in traits.Wrapped.
        own_code: The digest of its code if it is anonymous, or else "".
        args, keywords: The digests of the bound arguments.
        parts: Digests by their labels.
        makes_calls: Whether its tasks are chunks.
        is_joblib: Whether each call has the function among its arguments.
        parameters: As in traits.Wrapped.
    """

    function: int
    name: str
    full_name: str
    own_code: str
    args: list[str]
    keywords: dict[str, str]
    parts: Parts
    makes_calls: bool
    is_joblib: bool
    parameters: Sequence[str] = ()

    @property
    def binding(self) -> str:
        """A string that is equal for equal bound arguments."""
        return json.dumps([self.args, self.keywords], sort_keys=True)


@dataclass(eq=False)
class Version:
    """Rows in which no part differs.

    Attributes:
        number: Its position among the versions of all functions with its name.
        rows: By their binding.
        parameters: As in Traits.
        last_use: The number of the last start before this one that has called it; 0 if none has.
        is_in_use: Whether this start has called it.
    """

    number: int
    parts: Parts = field(default_factory=dict)
    rows: defaultdict[str, list[Traits]] = field(default_factory=lambda: defaultdict(list))
    parameters: Sequence[str] = ()
    last_use: int = 0
    is_in_use: bool = False

    def all_rows(self) -> list[Traits]:
        """Return its rows, whatever they bind."""
        return [row for rows in self.rows.values() for row in rows]


def differences(one: Mapping[str, str], other: Mapping[str, str]) -> list[str]:
    """Return the labels of the parts that differ."""
    changed = [label for label, digest in one.items() if other.get(label, digest) != digest]
    return changed + sorted(
        label for label in one.keys() ^ other.keys() if label.startswith(_COUNT_IF_MISSING)
    )


def has_moved_parameters(one: Sequence[str], other: Sequence[str], arguments: int) -> bool:
    """Return whether this many positional arguments fill other parameters; a new name alone is no move."""
    pairs = zip(one[:arguments], other[:arguments], strict=False)
    return any(name != other_name and (name in other or other_name in one) for name, other_name in pairs)


class Family:
    """The versions of one wrapped function.

    Attributes:
        versions: By their numbers, in the order in which they came.
        distinguishing: The labels of the parts that have differed within one start.
        first: The first version that this start has called.
    """

    def __init__(self, name: str, full_name: str, distinguishing: Iterable[str], run: Path) -> None:
        self._run = run
        self.name, self.full_name = name, full_name
        self.versions: dict[int, Version] = {}
        self.distinguishing = frozenset(distinguishing)
        self.first: Version | None = None
        self._by_parts: dict[int, Version] = {}  # by the hash of a row's parts
        self._by_variant: defaultdict[tuple[str | None, ...], list[Version]] = defaultdict(list)

    def version_with(self, parts: Parts) -> Version | None:
        """Return the version that a row with these parts belongs to, if there is one."""
        same = self._by_parts.get(hash(frozenset(parts.items())))
        recent = (
            version for _, version in zip(range(_RECENT), reversed(self.versions.values()), strict=False)
        )
        candidates = filter(None, [same, *recent])
        return next((each for each in candidates if not differences(each.parts, parts)), None)

    def add(self, row: Traits, number: int) -> Version:
        """Add a row to the version with this number, and return that."""
        if number not in self.versions:
            self.versions[number] = Version(number, dict(row.parts), parameters=row.parameters)
            self._by_variant[self._variant(row.parts)].append(self.versions[number])
        version = self.versions[number]
        version.parts.update(row.parts)
        version.rows[row.binding].append(row)
        self._by_parts[hash(frozenset(row.parts.items()))] = version
        return version

    def _variant(self, parts: Parts) -> tuple[str | None, ...]:
        return tuple(map(parts.get, sorted(self.distinguishing)))

    def note_use(self, version: Version, is_interactive: bool, wrapped: Wrapped) -> Rows:
        """Note that this start calls a version; return the rows that save what this shows."""
        version.is_in_use = True
        self.first = self.first or version
        labels = set(differences(self.first.parts, version.parts))
        if is_interactive:  # people edit code between two cells of a notebook
            is_lambda = wrapped.is_anonymous and self.name == "<lambda>"
            labels = {
                each for each in labels if each.startswith(VARIABLE) or (is_lambda and each == OWN_CODE)
            }
        elif type(wrapped.function) is FunctionType:
            first = _first_parts.setdefault(wrapped.function, {}).setdefault(self._run, version.parts)
            labels.update(each for each in differences(first, version.parts) if each.startswith(VARIABLE))
        if labels <= self.distinguishing:
            return []
        self.distinguishing |= labels
        self._by_variant.clear()
        for each in self.versions.values():
            self._by_variant[self._variant(each.parts)].append(each)
        return [(Change.SETTING, (_DISTINGUISHING + self.full_name, json.dumps(sorted(self.distinguishing))))]

    def line_of(self, version: Version) -> list[Version]:
        """Return the versions that succeed one another, including this one; the newest comes first."""
        line = self._by_variant[self._variant(version.parts)]
        return sorted(line, key=lambda each: (each.is_in_use, each.last_use, each.number), reverse=True)


class Versions:
    """The families of one run. Callers must hold a lock. Its methods raise RunError.

    Attributes:
        undescribed: The rows to which no start has given traits, as those of PyMW 1.x: by their names, the
            ids with the numbers of their last starts.
    """

    def __init__(self, kept: Store) -> None:
        self._store = kept
        self._families: dict[str, Family] = {}
        self._full_names: defaultdict[str, set[str]] = defaultdict(set)  # by name
        self._rows: dict[tuple[int, str, str], tuple[Traits, Version]] = {}
        self._highest = Counter[str]()  # version, by name
        self._positions: dict[int, int] = {}  # of undescribed rows, among those with their name
        self.undescribed: defaultdict[str, dict[int, int]] = defaultdict(dict)
        for function, entry, last_use, number, fields in kept.traits():
            if fields is None:
                self.undescribed[entry][function] = last_use
                self._positions[function] = len(self.undescribed[entry])
                self._highest[entry] = max(self._highest[entry], self._positions[function])
            else:
                version = self._add(Traits(**json.loads(fields)), number)
                version.last_use = max(version.last_use, last_use)

    def family(self, name: str, full_name: str) -> Family:
        """Return the family of a wrapped function; a new one is empty."""
        if full_name not in self._families:
            distinguishing = json.loads(self._store.setting(_DISTINGUISHING + full_name) or "[]")
            self._families[full_name] = Family(name, full_name, distinguishing, self._store.folder)
            self._full_names[name].add(full_name)
        return self._families[full_name]

    def full_names(self, word: str) -> list[str]:
        """Return the full names of the functions that have this name, such as "fit" or "Model.fit"."""
        if word in self._families:
            return [word]
        qualified = {full_name for full_name in self._families if full_name.endswith("." + word)}
        return sorted(self._full_names.get(word) or qualified)

    def names(self) -> list[str]:
        """Return the names of all described functions."""
        return sorted(self._full_names)

    def shortest_name(self, family: Family) -> str:
        """Return a name that only this family has."""
        return family.name if len(self._full_names[family.name]) == 1 else family.full_name

    def find(self, function: int, full_name: str, own_code: str) -> tuple[Traits, Version] | None:
        """Return a row's traits and its version, if it has them."""
        return self._rows.get((function, full_name, own_code))

    def position(self, function: int) -> int:
        """Return the version of an undescribed row."""
        return self._positions[function]

    def describe(self, row: Traits, entry: str) -> Rows:
        """Give a row of `functions`, whose name is `entry`, its traits; return the rows that save them."""
        last_use = self.undescribed[entry].get(row.function, 0)
        known = self.family(row.name, row.full_name).version_with(row.parts)
        if known is not None:
            number = known.number
        elif entry == row.name and row.function in self.undescribed[entry]:
            number = self._positions[row.function]
        else:
            earlier = len(self.undescribed[JOBLIB].keys() - {row.function}) if row.is_joblib else 0
            number = max(self._highest[row.name], earlier) + 1
        self.undescribed[entry].pop(row.function, None)
        version = self._add(row, number)
        version.last_use = max(version.last_use, last_use)
        fields = json.dumps(row._asdict(), separators=(",", ":"))
        return [(Change.TRAITS, (row.function, store.sqlite_text(row.name), number, fields))]

    def _add(self, row: Traits, number: int) -> Version:
        version = self.family(row.name, row.full_name).add(row, number)
        self._rows[row.function, row.full_name, row.own_code] = row, version
        self._highest[row.name] = max(self._highest[row.name], number)
        return version


class Numbers:
    """The versions of a run's tasks, for its readers."""

    def __init__(self, connection: sqlite3.Connection) -> None:
        """Read them all. Raises sqlite3.Error."""
        self._of_rows: dict[int, int] = {}
        self._by_name: dict[tuple[int, str], int] = {}
        undescribed = Counter[str]()
        query = """SELECT id, functions.name, traits.name, version
            FROM functions LEFT JOIN traits ON function = id ORDER BY id"""
        for function, entry, name, version in connection.execute(query).fetchall():
            undescribed[entry] += version is None
            self._of_rows.setdefault(function, version or undescribed[entry])
            self._by_name.setdefault((function, name), version or undescribed[entry])

    def has(self, function: int) -> bool:
        """Return whether it knows the row of `functions` with this id."""
        return function in self._of_rows

    def of(self, function: int, name: str = "") -> int:
        """Return the version of a row. That of joblib may depend on the name of the called function."""
        return self._by_name.get((function, name)) or self._of_rows[function]
