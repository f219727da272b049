"""Tells quickly whether many containers still hold the same objects.

A loop over 20,000 lists takes milliseconds, even inside `map`. The garbage collector lists their elements in
a tenth of that time, and the addresses in two such lists can be compared as bytes.
"""

import gc
import operator
import sys

_END = (object(),)  # follows each container, or an element could move to the next one unnoticed
_MANY = 200  # elements; fewer are compared more quickly one by one
_BLOCK = (
    1024  # containers that are read at once. Longer lists would each need fresh memory, and miss the cache.
)
_IS_CPYTHON = getattr(getattr(sys, "implementation", None), "name", None) == "cpython"

_readers = []  # has the function that returns the addresses in a list, or None, once it is needed


def new_by_type(objects, atoms, seen):
    """Return lists of the objects by their type, except for atoms and for the ids in `seen`, which grows."""
    groups = {}
    if not atoms.issuperset(map(type, objects)):  # quick for a million numbers
        for obj in objects:
            if type(obj) not in atoms and id(obj) not in seen:
                seen.add(id(obj))
                groups.setdefault(type(obj), []).append(obj)
    return groups


class Elements(object):
    """The elements of some containers at one moment.

    Args:
        containers: Lists, sets, dictionaries, cells, and instances, which contain their class and attributes.
            An instance of a subclass of dict must not have its own `__iter__`.
        views: Anything else that has a length, and iterates over its present elements.

    Attributes:
        size: The number of containers and elements.
    """

    def __init__(self, containers, views):
        self._views = list(views)
        self._blocks = []
        containers = sorted(containers, key=id)  # most of the time goes into reading memory
        for start in range(0, len(containers), _BLOCK):
            self._add_block(containers[start : start + _BLOCK])
        for start in range(0, len(self._views), _BLOCK):
            self._blocks.append(((), self._views[start : start + _BLOCK]))
        self._lengths = list(map(len, self._views))
        # This also keeps other objects from getting their addresses.
        self._elements = list(map(_elements_of, self._blocks))
        self.size = len(self._views) + sum(map(len, self._elements))
        self._read_addresses = _address_reader() if self.size > _MANY else None
        self._addresses = self._read_addresses and list(map(self._read_addresses, self._elements))

    def _add_block(self, containers):
        """Add what the collector lists the elements of, and the dictionaries whose keys it may omit."""
        listed, with_names = [], []
        for container in containers:
            kind = type(container)
            if kind is dict:
                count = len(gc.get_referents(container)) if _IS_CPYTHON else None
                if count == len(container):  # all keys are strings
                    with_names.append(container)
                elif count != 2 * len(container):  # since Python 3.13, an instance may have the values
                    self._views += container.keys(), container.values()
                    continue
            elif not _IS_CPYTHON and kind in (list, set):
                self._views.append(container)
                continue
            elif issubclass(kind, dict):
                with_names.append(container)
            listed += container, _END
        self._blocks.append((tuple(listed), with_names))

    def are_same(self):
        """Return whether each container has the identical objects, in the same order."""
        if list(map(len, self._views)) != self._lengths:
            return False
        for number, block in enumerate(self._blocks):
            elements = _elements_of(block)
            if len(elements) != len(self._elements[number]):
                return False
            if self._read_addresses is None:
                if not all(map(operator.is_, elements, self._elements[number])):
                    return False
            elif self._read_addresses(elements) != self._addresses[number]:
                return False
        return True


def _elements_of(block):
    listed, iterated = block
    elements = gc.get_referents(*listed)
    any(map(elements.extend, iterated))  # three times as quick as itertools.chain
    return elements


def _address_reader():
    if not _readers:
        try:
            _readers.append(_new_address_reader() if _IS_CPYTHON else None)
        except Exception:  # this Python has no ctypes
            _readers.append(None)
    return _readers[0]


def _new_address_reader():
    """Return a function that copies a list's array of pointers; None if lists have an unknown layout.

    A PyListObject ends with the address of that array, and with its capacity.
    """
    import ctypes

    word = ctypes.sizeof(ctypes.c_void_p)

    def read(objects):
        array = ctypes.c_void_p.from_address(id(objects) + list.__basicsize__ - 2 * word).value
        return objects and ctypes.string_at(array, len(objects) * word) or None

    probe = [_END] * 7
    if ctypes.c_size_t.from_address(id(probe) + list.__basicsize__ - word).value != len(probe):
        return None
    expected = bytes(ctypes.c_void_p(id(_END))) * len(probe)  # novm
    return read if read(probe) == expected else None
