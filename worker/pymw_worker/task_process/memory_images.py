"""Shows that containers have not changed, by a copy of the memory in which CPython keeps them.

Listing the elements of 20,000 dictionaries takes milliseconds. But the rows of a table lie side by side, so
a few calls of memcmp cover them all. Equal bytes prove that the containers hold the same objects. Different
bytes prove nothing, because counts of references and other objects lie between them.

A container has a *head* at its id, which stays there while it lives. That may point to *storage*, which a
change can free. So storage is read only if the heads are as before, and within the same call of compiled
code, during which no other thread runs.
"""

import itertools
import sys

_WORD = 8  # bytes
_GAP = 512  # bytes between two ranges that are read with them. It is less than a page, so they are mapped.
_MOST_VIEWS = 128  # of an image; more take longer than listing the elements
_MANAGED_DICT = 1 << 4  # the flag of a class whose instances have their dictionary four words before their id
_HEAP_TYPE = 1 << 9  # the flag of a class that was made at run time
_STORAGE_WORD = {list: 3, set: 5, dict: 4}  # which word of a head points to the storage
_VALUES_WORD = 5  # of a dictionary; it is not 0 if that shares its keys, and has its values elsewhere
# Until then, each change of a dictionary gives its head a new number (PEP 509), and an instance leaves its
# attributes to its dictionary.
_HAS_VERSIONS = sys.version_info < (3, 13)
_NEWEST_KNOWN = (3, 15)

_memories = []  # has the _Memory, or None, once it is needed


class _Memory(object):
    """All addresses of this process. Reading one that is not mapped would end the process."""

    def __init__(self):
        import ctypes

        everything = (ctypes.c_char * (1 << 60)).from_address(_WORD)  # a buffer must not begin at 0
        self._bytes = memoryview(everything).cast("B")  # novm
        self._words = self._bytes.cast("Q")

    def word(self, obj, number):
        """Return a word of an object's head."""
        return self._words[id(obj) // _WORD + number - 1]

    def views(self, ranges):
        """Return few memoryviews that cover some pairs of a first address and an end."""
        joined = []
        for start, end in sorted(ranges):
            if not joined or start > joined[-1][1] + _GAP:
                joined.append([start, end])
            elif end > joined[-1][1]:
                joined[-1][1] = end
        if joined and joined[-1][1] > len(self._bytes):
            raise ValueError("this system has tags in its addresses")
        return [self._bytes[start - _WORD : end - _WORD] for start, end in joined]


class Image(object):
    """The memory of some containers at one moment. Raises ValueError if a copy is impossible or useless."""

    def __init__(self, memory, containers):
        self._containers = containers  # their heads must stay
        heads = memory.views(map(_head_of, containers))
        of_heads = list(map(bytes, heads))  # novm
        storage = memory.views(filter(None, [_storage_of(memory, each) for each in containers]))
        if len(heads) + len(storage) > _MOST_VIEWS:
            raise ValueError("the containers are scattered")
        # These iterators are lazy, so that one call compares the heads and copies the storage.
        verdict = map(all, [map(bytes.startswith, of_heads, heads)])  # novm
        readable = itertools.chain.from_iterable(itertools.compress([storage], verdict))  # novm
        self._copies = of_heads + list(map(bytes, readable))  # novm
        self._views = heads + storage
        if len(self._copies) != len(self._views):
            raise ValueError("another thread has used a container")

    def is_current(self):
        """Return whether the memory has the same bytes. Unlike `==`, `startswith` compares them in bulk."""
        return all(map(bytes.startswith, self._copies, self._views))  # novm


def can_show(kind):
    """Return whether it is known where the instances of a class have all that they hold."""
    if kind in (list, set, dict):
        return True
    if kind.__module__ == "collections" and kind.__name__ in ("defaultdict", "Counter"):
        return True
    if kind.__dictoffset__ and (kind.__itemsize__ or not _HAS_VERSIONS):  # its attributes follow its head
        return False
    return all([base in (object, tuple) or _is_defined_in_python(base) for base in kind.__mro__])


def _is_defined_in_python(kind):
    """Return False for a compiled class, which may have storage of its own."""
    has_compiled_new = type(vars(kind).get("__new__")) is type(len)
    return bool(kind.__flags__ & _HEAP_TYPE) and not has_compiled_new


def of(containers):
    """Return an Image of containers whose classes `can_show` accepts; None if there can be none now."""
    if not _memories:
        _memories.append(_known_memory())
    try:
        return _memories[0] and Image(_memories[0], containers)
    except ValueError:
        return None


def _head_of(container):
    kind = type(container)
    # Otherwise it begins with the class, after the count of references.
    start = id(container) + (-4 * _WORD if kind.__flags__ & _MANAGED_DICT else _WORD)
    return start, id(container) + kind.__basicsize__


def _storage_of(memory, container):
    """Return the range of a container's storage; None if its head shows each change."""
    kind = base = type(container)
    if issubclass(kind, dict):
        if _HAS_VERSIONS:
            return None
        if memory.word(container, _VALUES_WORD):
            raise ValueError("a dictionary shares its keys")
        base = dict
    if base not in _STORAGE_WORD:
        return None
    size = base.__sizeof__(container) - kind.__basicsize__
    start = memory.word(container, _STORAGE_WORD[base])
    return (start, start + size) if size > 0 else None


def _known_memory():
    """Return the _Memory; None unless this is a usual build of CPython, with 64 bits and the GIL."""
    try:
        is_known = sys.implementation.name == "cpython" and sys.version_info[:2] <= _NEWEST_KNOWN  # novm
        # Builds for debugging and those without the GIL have larger heads.
        sizes = [kind.__basicsize__ // _WORD for kind in (object, list, dict, set)]
        if not is_known or sizes != [2, 5, 6, 25]:
            return None
        memory = _Memory()
        return memory if _shows_changes(memory) else None
    except Exception:  # this Python has no ctypes
        return None


def _shows_changes(memory):
    for container in [None], {0: None}:
        image = Image(memory, [container])
        was_current = image.is_current()
        container[0] = True
        if image.is_current() or not was_current:
            return False
    return True
