"""Records what a task puts into objects, and gives the resulting contents of lists and dictionaries.

An evaluation never changes an object, because most are the program's own. It notes each change aside.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from pathlib import PurePath

from pymw.files import strings
from pymw.files.uses import values
from pymw.files.uses.values import (
    DOUBT,
    NUMBER,
    SEQUENCES,
    TABLE,
    UNKNOWN,
    Call,
    OneOf,
    Several,
    Text,
    Unknown,
    is_number,
    is_scalar,
    one_of,
    options,
)

# An object has a slot for each attribute and each known key, and this one for all other elements.
ELEMENT = "[]"
MAX_ELEMENTS = 20_000

_ADDING = frozenset(["append", "add", "insert", "setdefault"])
_REARRANGING = frozenset(["clear", "discard", "pop", "popitem", "remove", "reverse", "sort"])


def is_key(key: object) -> bool:
    """Return whether a value is known, and can be looked up in a dictionary."""
    return isinstance(key, (int, PurePath, str)) and not values.has_wildcard(key)


def slot_of(key: object) -> str:
    """Return the slot of an item."""
    return f"[{key!r}]" if is_key(key) else ELEMENT


class Containers:
    """Remembers the changes of one evaluation.

    Attributes:
        outdated: The slots that were changed after they had been looked up, with the ids of their objects.
    """

    def __init__(self) -> None:
        self.outdated: set[tuple[int, str]] = set()
        self._looked_up: set[tuple[int, str]] = set()
        self._slots: dict[int, dict[str, list[object]]] = {}  # by the ids of their objects
        self._owners: dict[int, object] = {}  # keeping the objects reserves their ids
        self._journal: list[list[object]] = []  # the slot that each change has appended to

    # Changes

    def add(self, owner: object, slot: str, value: object) -> None:
        """Note that the task puts a value into an object."""
        for option in options(owner):
            stands_for_many = option is UNKNOWN or option is NUMBER or option is TABLE
            if stands_for_many or is_scalar(option):
                continue
            self._owners[id(option)] = option
            added = self._slots.setdefault(id(option), {}).setdefault(slot, [])
            added.append(value)
            self._journal.append(added)
            if (id(option), slot) in self._looked_up:
                self.outdated.add((id(option), slot))

    @property
    def change_count(self) -> int:
        """The number of changes so far."""
        return len(self._journal)

    def added_since(self, change_count: int) -> list[object]:
        """Return the latest value of each slot that has changed since then."""
        return [added[-1] for added in self._journal[change_count:]]

    def take_back(self, change_count: int) -> None:
        """Forget the changes since then."""
        while len(self._journal) > change_count:
            self._journal.pop().pop()

    def added_to(self, owner: object, slot: str) -> list[object]:
        """Return the values that the task has put into one slot."""
        self._looked_up.add((id(owner), slot))
        return self._slots.get(id(owner), {}).get(slot, [])

    def added_at(self, owner: object, key: object) -> list[object]:
        """Return the values that the task may have given an item."""
        return [*self.added_to(owner, slot_of(key)), *self.added_to(owner, ELEMENT)]

    def all_added(self, owner: object) -> list[object]:
        """Return the values that the task has put into an object."""
        return [value for added in self._slots.get(id(owner), {}).values() for value in added]

    def latest(self, possible: list[object]) -> object:
        """Return the value of a slot that has had these values. A number that changes may be a counter."""
        value = one_of(possible)
        if len(options(value)) > 1 and all(map(is_number, options(value))):
            return NUMBER
        return value

    # Contents

    def texts_in(self, value: object) -> Iterator[Text]:
        """Yield the texts and paths in a value, with those that the task has put there."""
        return values.texts_in(value, self.all_added)

    def is_settled(self, container: object) -> bool:
        """Return whether a container surely holds what it seems to."""
        if isinstance(container, (tuple, frozenset, range)):
            return True
        if not isinstance(container, (*SEQUENCES, dict)):
            return False
        if isinstance(container, dict) and any(isinstance(key, Unknown) for key in container):
            return False
        # An empty one is there to be filled, perhaps by a library.
        is_changed = self.added_to(container, ELEMENT) or self.all_added(container)
        return len(container) > 0 and not is_changed

    def elements(self, value: object) -> Sequence[object] | None:
        """Return what a loop over a value gets in each round; None if that is not known, or too much."""
        if isinstance(value, range):
            return None if value[MAX_ELEMENTS:] else value
        if self.is_settled(value) and isinstance(value, (*SEQUENCES, dict)):
            return list(value) if len(value) <= MAX_ELEMENTS else None
        return strings.elements_of_array(value, MAX_ELEMENTS)

    def element(self, value: object) -> object:
        """Return a value that stands for all that a loop over a value gets."""
        possible: list[object] = [DOUBT]
        for option in options(value):
            if isinstance(option, (*SEQUENCES, dict)):
                possible += option
            elif isinstance(option, Several):
                possible.append(option.element)
            elif isinstance(option, range):
                possible.append(NUMBER)
            else:
                possible.append(UNKNOWN if isinstance(option, str) else something_in(option))
            if isinstance(option, (*SEQUENCES, Several)):
                possible += self.all_added(option)
        return one_of(possible)

    def contains(self, container: object, value: object) -> bool | None:
        """Return `value in container`; None if it is not known."""
        if isinstance(container, str) and isinstance(value, str):
            return value in container
        elements = self.elements(container)
        if elements is None or not is_scalar(value) or not all(map(is_scalar, elements)):
            return None
        return value in elements

    def values_at(self, owner: dict[object, object], key: object) -> list[object]:
        """Return all that a dictionary may have for a key."""
        if not is_key(key):
            return [*owner.values(), *self.all_added(owner), DOUBT]
        added = self.added_at(owner, key)
        if key in owner:
            return [owner[key], *added]
        possible = [*added, *(value for other, value in owner.items() if isinstance(other, Unknown))]
        return [*possible, DOUBT] if possible else []

    def field_of(self, value: Unknown, key: str) -> list[object]:
        """Return what is left of a value when a key is looked up in an unknown part of it.

        In `for _, row in table.iterrows(): open(row["scan"])`, that is one column, and not the whole table.
        """
        fields: list[object] = []
        pending: list[object] = [value]
        seen = set()
        while pending:
            part = pending.pop()
            if id(part) in seen:
                continue
            seen.add(id(part))
            fields += self.added_at(part, key)
            if isinstance(part, (OneOf, Unknown, Several)):
                pending += part.contents()
            elif isinstance(part, SEQUENCES) and any(isinstance(each, (dict, OneOf)) for each in part):
                pending += part
            else:
                fields.append(strings.item_of(part, key) if strings.has_key(part, key) else part)
        return fields

    # Methods

    def note_method(self, owner: object, call: Call) -> None:
        """Note how a method of a list, a set or a dictionary changes it."""
        if call.name in _ADDING:
            slot = slot_of(call.argument(0)) if isinstance(owner, dict) else ELEMENT
            self.add(owner, slot, call.all[-1] if call.all else UNKNOWN)
        elif call.name == "extend":
            self.add(owner, ELEMENT, self.element(call.argument(0)))
        elif call.name == "update":
            self.add(owner, ELEMENT, Unknown(call.all))
        elif call.name in _REARRANGING:
            self.add(owner, ELEMENT, DOUBT)

    def of_method(self, owner: object, call: Call) -> object:
        """Return the value of such a method."""
        if call.name in ("copy", "keys"):
            return owner
        if not isinstance(owner, dict):
            return self.element(owner) if call.name == "pop" else Unknown([owner])
        if call.name in ("get", "pop", "setdefault"):
            return values.for_each(call.argument(0), lambda key: self._get(owner, key, call.argument(1)))
        if call.name not in ("items", "values"):
            return Unknown([owner])
        pairs = [*owner.items(), *((UNKNOWN, value) for value in self.all_added(owner))]
        view: list[object] = [pair if call.name == "items" else pair[1] for pair in pairs]
        return view if self.is_settled(owner) else Several(self.element(view))

    def of_builtin(self, call: Call) -> object:
        """Return the value of `zip`, `enumerate`, or a function such as `sorted` that keeps the elements."""
        if call.name == "zip":
            return self._zipped(call.args)
        if call.name == "enumerate":
            start = call.argument(1, "start", default=0)
            counter = range(start, start + MAX_ELEMENTS) if isinstance(start, int) else Several(NUMBER)
            return self._zipped([counter, call.args[0]])
        elements = self.elements(call.args[0])
        if elements is None or call.keywords or call.name == "set":
            return Several(self.element(call.args[0]))
        if call.name == "sorted":
            return _sorted(elements)
        return list(reversed(elements) if call.name == "reversed" else elements)

    def _zipped(self, iterables: list[object]) -> object:
        columns = [column for column in map(self.elements, iterables) if column is not None]
        if len(columns) < len(iterables):
            return Several(tuple(map(self.element, iterables)))
        return list(zip(*columns, strict=False))

    def _get(self, owner: dict[object, object], key: object, default: object) -> object:
        possible = self.values_at(owner, key)
        if is_key(key) and key in owner:
            return self.latest(possible)
        if not self.is_settled(owner):
            possible.append(DOUBT)
        return self.latest([*possible, default])


def _sorted(elements: Sequence[object]) -> object:
    """Return a list in order, or one of unknown order if comparing its elements could run any code."""
    texts = [element for element in elements if isinstance(element, str)]
    paths = [element for element in elements if isinstance(element, PurePath)]
    numbers = [element for element in elements if isinstance(element, (int, float))]
    for ordered in (sorted(texts), sorted(paths, key=lambda path: path.parts), sorted(numbers)):
        if len(ordered) == len(elements):
            return ordered
    return Several(one_of([*elements, DOUBT]))


def something_in(value: object, name: str = "") -> Unknown:
    """Return an unknown element of a value, or its attribute of some name."""
    if isinstance(value, Unknown) and not name:
        return value
    if isinstance(value, Unknown) and value is not TABLE:
        return Unknown(value.parts, name)
    return Unknown([value], name)
