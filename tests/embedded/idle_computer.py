"""A /proc/stat that shows a client only its own processes, as on a computer with nothing else to do."""

import os
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

_PERIOD = 0.1  # seconds between updates; a client reads the file every ten


def ticks(pid: int) -> int:
    """Return the CPU time of a process and all its descendants, living or ended, in clock ticks."""
    total = 0
    with suppress(OSError):  # it has ended, and soon counts for its parent
        times = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[11:15]
        total += int(times[0]) + int(times[2])  # BOINC takes only user time from /proc/stat
        for thread in Path(f"/proc/{pid}/task").iterdir():
            total += sum(ticks(int(child)) for child in (thread / "children").read_text().split())
    return total


@contextmanager
def counting(file: Path, root: Callable[[], int | None]) -> Iterator[None]:
    """Keep a file in the format of /proc/stat up to date, for the tree of the process that `root` returns."""
    ending = threading.Event()
    descriptor = os.open(file, os.O_WRONLY | os.O_CREAT)

    def write(total: int) -> None:
        # In place, because the client keeps the file open.
        os.pwrite(descriptor, f"cpu  {total:015d} 0 0 0 0 0 0 0 0 0\n".encode(), 0)

    def update() -> None:
        total = 0
        while not ending.wait(_PERIOD):
            pid = root()
            # A process that is reaped during a walk may be counted twice.
            total = max(total, min(ticks(pid), ticks(pid)) if pid else 0)
            write(1 + total)

    write(1)  # 0 would be taken for an error
    thread = threading.Thread(target=update)
    thread.start()
    try:
        yield
    finally:
        ending.set()
        thread.join()
        os.close(descriptor)
