"""Tells cheaply whether a value still pickles to the same bytes."""

from __future__ import annotations

import hashlib
import pickle
from collections.abc import Callable
from contextlib import suppress
from types import SimpleNamespace
from typing import Any

import cloudpickle


def of(value: Any, *picklers: Callable[[Any], pickle.Pickler]) -> bytes | None:
    """Return the hash of a value's pickle; None if it has none. Large arrays are not copied.

    Args:
        value: Any object.
        picklers: Each makes a pickler for a file; the first that succeeds counts. By default cloudpickle's.
    """
    for make in picklers or (cloudpickle.Pickler,):
        digest = hashlib.sha256()
        file = SimpleNamespace(write=lambda data, to=digest: to.update(pickle.PickleBuffer(data).raw()))
        with suppress(Exception, SystemExit):  # a value's own code may call sys.exit()
            make(file).dump(value)
            return digest.digest()
    return None
