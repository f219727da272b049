"""Makes workers create a class again if the program has changed what it was created from.

    class Cell(Slow): ...
    master.submit(simulate, Cell())
    Cell.__bases__ = (Fast,)
    master.submit(simulate, Cell())  # the worker already has a Cell, which is derived from Slow

cloudpickle gives each class that it sends by value a number. A process creates one class for each number, and
later pickles only set its attributes. So a class with another name, other bases or other members needs a new
number.
"""

from __future__ import annotations

from typing import NamedTuple
from weakref import WeakKeyDictionary

from pymw.programs.changes import definition_fields
from pymw.programs.pickles import cloudpickle_layout


class _Header(NamedTuple):
    """The origin of a class.

    Attributes:
        lineage: The id and name of each class in its `__mro__`: a new base needs new subclasses as well.
        members: The digest of an enumeration's values.
    """

    lineage: list[tuple[int, str]]
    members: bytes | None


_sent_headers: WeakKeyDictionary[type, _Header] = WeakKeyDictionary()


def renew_if_changed(cls: type) -> None:
    """Give a class a new number if its header has changed. Call it before the class is pickled by value."""
    lineage = [(id(base), base.__name__) for base in cls.__mro__]
    header = _Header(lineage, definition_fields.digest_of_members(cls))
    if _sent_headers.get(cls, header) != header:
        cloudpickle_layout.forget_class_number(cls)
    _sent_headers[cls] = header
