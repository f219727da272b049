"""Tells whether a value still pickles to the same bytes, without keeping many of them."""

from __future__ import annotations

import hashlib
import pickle
from typing import Any

import cloudpickle

_MOST_COPIED = 1 << 22  # bytes


class Hash:
    """A file that keeps only the hash of what a pickler writes.

    Pickle hands a large array's own memory to `write`, so every byte of it is hashed, but none is copied.
    """

    def __init__(self) -> None:
        self.clear()

    def clear(self) -> None:
        """Forget what has been written."""
        self._hash = hashlib.sha256()

    def write(self, data: Any) -> None:
        """Add bytes, or the memory of an array."""
        self._hash.update(data if type(data) is bytes else pickle.PickleBuffer(data).raw())

    def of(self, value: Any, pickler: pickle.Pickler | None = None) -> bytes | None:
        """Return the hash of a value's pickle; None if it cannot be pickled.

        A given pickler must have this object as its file. The default is cloudpickle's.
        """
        if pickler is None:
            pickler = cloudpickle.Pickler(self)
        try:
            pickler.dump(value)
        except (Exception, SystemExit):  # a value's own code may call sys.exit()
            return None
        return self._hash.digest()


class PartlyCopied(Hash):
    """Hashes only what exceeds a few megabytes. Copying and comparing the rest takes a tenth of the time.

    Attributes:
        copies: The pieces that the hash lacks, each with its number among all pieces.
    """

    def __init__(self) -> None:
        super().__init__()
        self.copies: list[tuple[int, bytes]] = []
        self._room = _MOST_COPIED
        self._pieces = 0

    def write(self, data: Any) -> None:
        piece = pickle.PickleBuffer(data).raw()
        self._pieces += 1
        if len(piece) > self._room:
            super().write(data)
        else:
            self._room -= len(piece)
            self.copies.append((self._pieces, bytes(piece)))
