"""Chooses the reader for an ending's pickles by where they have come from.

A volunteer's bytes outlive the interface that has received them, as in a run that continues on this computer.
So an interface's own reader is right only for the bytes of its own kind of workers.
"""

from __future__ import annotations

from functools import cached_property
from typing import Any, Protocol

from pymw import results
from pymw.results import Reader
from pymw.tasks import ending
from pymw.tasks.ending import Ending


class _Interface(Protocol):
    allow: tuple[Any, ...]
    trusted: bool

    @property
    def distrusts_values(self) -> bool: ...

    def read(self, data: bytes) -> Any: ...


class Readers:
    """The readers of one master."""

    def __init__(self, interface: _Interface) -> None:
        self._interface = interface
        self._origin = ending.VOLUNTEER if interface.distrusts_values else ending.OWN

    def note_origin(self, end: Ending) -> None:
        """Give an ending that the interface has just reported its origin, unless it has one."""
        end.origin = end.origin or self._origin

    def of(self, end: Ending) -> Reader:
        """Return the reader for an ending's value or exception, and for all pickles inside these."""
        if end.origin in ("", self._origin):
            return self._interface.read
        if end.origin == ending.OWN or self._interface.trusted:
            return results.read_trusted
        return self._untrusted

    @cached_property
    def _untrusted(self) -> Reader:
        return results.untrusted_reader(self._interface.allow)  # only now, because it imports numpy
