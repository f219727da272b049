"""Runs the server's file operations in threads, so that the event loop never waits for the disk."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import TypeVar

T = TypeVar("T")
# When several threads sync at the same time, a journalling file system writes its journal only once. More
# than these would make the scheduler wait longer for the GIL.
_THREADS = 4


class Disk:
    """Threads for files, apart from asyncio's own: a slow disk must not delay other work."""

    def __init__(self) -> None:
        self._threads = ThreadPoolExecutor(_THREADS, "pymw-project-disk")

    async def run(self, work: Callable[[], T]) -> T:
        """Call work() in a thread. Raises what it raises."""
        return await asyncio.get_running_loop().run_in_executor(self._threads, work)

    def close(self) -> None:
        """Finish the queued work, and end the threads."""
        self._threads.shutdown()
