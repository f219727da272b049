"""A separate process that compares results, so that the server is not blocked.

It reads lines of JSON with two paths each, and answers 1 if the results agree and 0 otherwise, until its
master is gone. Reading untrusted results may take much time and memory.
"""

from __future__ import annotations

import json
import os
import queue
import subprocess
import sys
import threading
import time
from contextlib import suppress
from pathlib import Path

from pymw_worker.posix.memory_watch import MemoryWatch

SECONDS = 120.0  # for two results; the largest ones take a few


class Comparer:
    """Compares results in a separate process, which starts on first use. One thread may use it."""

    def __init__(self, seconds: float = SECONDS) -> None:
        """Set the time limit, after which two results count as different."""
        self._seconds = seconds
        self._process: subprocess.Popen[str] | None = None
        self._lock = threading.Lock()
        self._closed = False

    def agree(self, first: Path, second: Path) -> bool:
        """Return whether two results agree; False if the comparison fails. Raises OSError."""
        with self._lock:
            if self._closed:
                return False
            process = self._running()
        assert process.stdin and process.stdout
        late = threading.Timer(self._seconds, process.kill)
        late.start()
        try:
            process.stdin.write(json.dumps([str(first), str(second)]) + "\n")
            process.stdin.flush()
            return process.stdout.readline() == "1\n"
        except (BrokenPipeError, ValueError):  # the process was killed, or closed by another thread
            return False
        finally:
            late.cancel()

    def close(self) -> None:
        """End the process with its current comparison: all later results differ. Any thread may call this."""
        with self._lock:
            self._closed = True
            self._end()

    def _running(self) -> subprocess.Popen[str]:
        if self._process is None or self._process.poll() is not None:
            self._end()
            self._process = subprocess.Popen(
                [sys.executable, "-m", "pymw_server.comparison"],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                encoding="ascii",
            )
        return self._process

    def _end(self) -> None:
        process, self._process = self._process, None
        if process is not None:
            process.kill()
            process.wait()
            for pipe in (process.stdin, process.stdout):
                with suppress(OSError):
                    assert pipe
                    pipe.close()


def serve() -> None:
    """Answer until stdin ends, then exit at once, even during a comparison."""
    from pymw_server.comparison import results  # noqa: PLC0415  a server only needs Comparer

    lines = queue.SimpleQueue[str]()

    def read() -> None:
        for line in sys.stdin:
            lines.put(line)
        os._exit(0)

    threading.Thread(target=read, daemon=True).start()
    threading.Thread(target=_watch_memory, daemon=True).start()
    while True:
        first, second = json.loads(lines.get())
        sys.stdout.write(f"{int(results.agree(Path(first), Path(second)))}\n")
        sys.stdout.flush()


def _watch_memory() -> None:
    """If this process uses up the memory, let Linux kill it instead of the server."""
    watch = MemoryWatch(lambda: [os.getpid()])
    while True:
        watch.look()
        time.sleep(watch.pause())


def compare(first: str, second: str) -> int:
    """Return the exit status for BOINC's script_validator: 0 if two results agree."""
    from pymw_server.comparison import results  # noqa: PLC0415

    late = threading.Timer(SECONDS, os._exit, (1,))  # the validator waits for this process
    late.daemon = True
    late.start()
    return int(not results.agree(Path(first), Path(second)))
