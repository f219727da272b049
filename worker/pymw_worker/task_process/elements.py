"""Tells quickly whether many containers still hold the same objects.

A loop over 20,000 lists takes milliseconds, even inside `map`. The garbage collector lists their elements in
a tenth of that time, and the addresses in two such lists can be compared as bytes. Containers that are
compared again and again are listed only where their memory has changed (memory_images.py).
"""

import gc
import operator
import sys

from pymw_worker.task_process import memory_images

_END = (object(),)  # follows each container, or an element could move to the next one unnoticed
_MANY = 200  # elements; fewer are compared more quickly one by one
_BLOCK = 256  # containers that are read at once. Any write between them makes their image useless.
_WORTH_IMAGE = 16  # comparisons of a block, which together take longer than making its image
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
        kinds = set(map(type, containers))
        shown = set(filter(memory_images.can_show, kinds if _IS_CPYTHON else ()))
        if shown != kinds:
            self._add_blocks([each for each in containers if type(each) not in shown], False)
            containers = [each for each in containers if type(each) in shown]
        self._add_blocks(containers, True)
        for start in range(0, len(self._views), _BLOCK):
            self._blocks.append(_Block((), self._views[start : start + _BLOCK], False))
        self._lengths = list(map(len, self._views))
        self.size = len(self._views) + sum([len(block.elements) for block in self._blocks])
        if self.size > _MANY and _address_reader():
            for block in self._blocks:
                block.note_addresses()

    def _add_blocks(self, containers, may_have_images):
        for start in range(0, len(containers), _BLOCK):
            self._add_block(containers[start : start + _BLOCK], may_have_images)

    def _add_block(self, containers, may_have_image):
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
        self._blocks.append(_Block(tuple(listed), with_names, may_have_image))

    def are_same(self):
        """Return whether each container has the identical objects, in the same order."""
        if list(map(len, self._views)) != self._lengths:
            return False
        return all(map(_Block.is_same, self._blocks))


class _Block(object):
    """Some containers, and their elements at one moment.

    Args:
        listed: Those whose elements the collector lists, each followed by _END.
        iterated: Those whose elements a loop yields.
        may_have_image: Whether an image of `listed` would show all their changes.
    """

    def __init__(self, listed, iterated, may_have_image):
        self._listed = listed
        self._iterated = iterated
        self._for_image = listed[::2] if may_have_image else ()
        self.elements = self._elements_now()  # this also keeps other objects from getting their addresses
        self._addresses = None
        self._image = None  # of a moment at which the containers had these elements
        self._comparisons = 0  # since the last image
        self._pause = _WORTH_IMAGE  # how many of them the next image waits for
        self._spared = 0  # how many of them that image has answered

    def note_addresses(self):
        """Prepare for quicker comparisons."""
        self._addresses = _readers[0](self.elements)

    def is_same(self):
        """Return whether the containers have the same elements."""
        self._comparisons += 1
        image = self._image  # another thread may compare, too
        if image is not None and image.is_current():
            self._spared += 1
            return True
        self._image = None
        image = self._new_image()
        if not self._has_same_elements():
            return False
        if image is not None and image.is_current():
            self._image = image
        return True

    def _new_image(self):
        """Return an image if one is due. They become rare while they don't repay their cost."""
        if self._comparisons < self._pause or not (self._for_image and self._addresses):
            return None
        self._pause = _WORTH_IMAGE if self._spared >= _WORTH_IMAGE else 2 * self._pause
        self._comparisons = self._spared = 0
        return memory_images.of(self._for_image)

    def _has_same_elements(self):
        elements = self._elements_now()
        if len(elements) != len(self.elements):
            return False
        if self._addresses is None:
            return all(map(operator.is_, elements, self.elements))
        return _readers[0](elements) == self._addresses

    def _elements_now(self):
        elements = gc.get_referents(*self._listed)
        any(map(elements.extend, self._iterated))  # three times as quick as itertools.chain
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
