"""Tells quickly whether many containers still hold the same objects.

A loop over 20,000 lists takes milliseconds, even inside `map`. The garbage collector lists their elements in
a tenth of that time, and the addresses in two such lists can be compared as bytes.
"""

import gc
import itertools
import operator
import sys

_END = (object(),)  # follows each container, or an element could move to the next one unnoticed
_MANY = 200  # elements; fewer are compared more quickly one by one
_IS_CPYTHON = getattr(getattr(sys, "implementation", None), "name", None) == "cpython"

_readers = []  # has the function that returns the addresses in a list, or None, once it is needed


class Elements(object):
    """The elements of some containers at one moment.

    Args:
        containers: Lists, sets and dictionaries, but no instances of their subclasses.
        views: Anything else that has a length, and iterates over its present elements.

    Attributes:
        size: The number of containers and elements.
    """

    def __init__(self, containers, views):
        self._views = list(views)
        self._with_names = []  # the dictionaries of which the collector lists only the values
        listed = []
        for container in containers:
            if self._is_listed(container):
                listed += container, _END
        self._listed = tuple(listed)
        self._lengths = list(map(len, self._views))
        self._elements = self._elements_now()  # this also keeps other objects from getting their addresses
        self.size = len(self._views) + len(self._elements)
        self._read_addresses = _address_reader() if self.size > _MANY else None
        self._addresses = self._read_addresses and self._read_addresses(self._elements)

    def _is_listed(self, container):
        """Return whether the collector lists a container's elements. Note how to get those that it omits."""
        if type(container) is not dict:
            if not _IS_CPYTHON:
                self._views.append(container)
            return _IS_CPYTHON
        count = len(gc.get_referents(container)) if _IS_CPYTHON else None
        if count == 2 * len(container):
            return True
        if count == len(container):  # all keys are strings
            self._with_names.append(container)
            return True
        self._views += container.keys(), container.values()  # since Python 3.13, an instance may have them
        return False

    def _elements_now(self):
        elements = gc.get_referents(*self._listed)
        elements.extend(itertools.chain.from_iterable(self._with_names))  # novm
        elements.extend(itertools.chain.from_iterable(self._views))  # novm
        return elements

    def are_same(self):
        """Return whether each container has the identical objects, in the same order."""
        elements = self._elements_now()
        if len(elements) != len(self._elements) or list(map(len, self._views)) != self._lengths:
            return False
        if self._read_addresses is None:
            return all(map(operator.is_, elements, self._elements))
        return self._read_addresses(elements) == self._addresses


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
        return ctypes.string_at(array, len(objects) * word)

    probe = [_END] * 7
    if ctypes.c_size_t.from_address(id(probe) + list.__basicsize__ - word).value != len(probe):
        return None
    expected = bytes(ctypes.c_void_p(id(_END))) * len(probe)  # novm
    return read if read(probe) == expected else None
