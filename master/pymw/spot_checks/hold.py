"""Linux: keeps the program's Python threads still while a new fork has the program's descriptors.

A lock lasts until all copies of its descriptor are closed. So a thread that closed a locked file in that time
would still find it locked.
"""

from __future__ import annotations

import ctypes
import os
import select
import struct
from collections.abc import Callable
from functools import partial

_TIMEOUT = 10_000  # milliseconds; a fork hangs if it needs a lock that a thread of a C library has held


class Hold:
    """A pipe for whose end the program waits with the GIL.

    Attributes:
        descriptor: The writing end. The fork closes it as soon as it has no others of the program.
    """

    def __init__(self) -> None:
        """Raises OSError."""
        self._reader, self.descriptor = os.pipe()

    def steps_of_program(self) -> list[Callable[[], object]]:
        """Return built-in functions that drop this process's writing end, and wait for the fork's."""
        libc = ctypes.PyDLL(None)  # unlike CDLL, it keeps the GIL
        request = ctypes.create_string_buffer(struct.pack("ihh", self._reader, select.POLLIN, 0))
        drop = partial(libc.dup2, self._reader, self.descriptor)  # so that `close` is right in any case
        return [drop, partial(libc.poll, request, ctypes.c_ulong(1), _TIMEOUT)]

    def close(self) -> None:
        """In the program: close the pipe."""
        os.close(self._reader)
        os.close(self.descriptor)
