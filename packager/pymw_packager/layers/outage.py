"""Remembers that a server is out of reach, for one attempt to prepare a task's packages.

A silent server costs 20 seconds. Without this, each package and each platform would wait for it again.
"""

from collections.abc import Iterator
from contextlib import contextmanager

from pymw_packager.errors import NetworkError


class Outage:
    """The first NetworkError of one server, if it has had one. Threads may share it."""

    def __init__(self) -> None:
        self._error: NetworkError | None = None

    @contextmanager
    def watching(self) -> Iterator[None]:
        """Run a block that uses the server; after an earlier NetworkError, raise that instead."""
        if self._error is not None:
            raise self._error
        try:
            yield
        except NetworkError as error:
            self._error = error
            raise
