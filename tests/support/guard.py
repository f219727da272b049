"""Watches one pytest process, which sends it messages (tests/support/limits.py): `guard.py PID REPORT`.

Each line on stdin has the limits in seconds and bytes, and the test:
`660 4000000000 tests/test_a.py::test_b`.
A line without a test means that pytest is waiting, which has no limit.
"""

import contextlib
import os
import select
import signal
import sys
import time
from collections import defaultdict
from pathlib import Path

import psutil
from pymw_worker.boinc import other_pid
from pymw_worker.posix import census

EVERY = 1.5  # seconds between two checks
SOON = 0.2  # seconds after a message: of many quick tests, only one is examined
GRACE = 60  # seconds that pytest has to end


def descendants_of(process: psutil.Process, strangers: set[int]) -> list[psutil.Process]:
    """Return a process's descendants, and update `strangers`, the ids of all other processes.

    A stranger never becomes a descendant, so it is examined once. psutil would read all of them each time.
    """
    living = set(psutil.pids())
    strangers &= living
    children = defaultdict(list)
    for pid in living - strangers:
        with contextlib.suppress(psutil.Error):
            candidate = psutil.Process(pid)
            children[candidate.ppid()].append(candidate)
    descendants = children.pop(process.pid, [])
    for descendant in descendants:  # the list grows meanwhile
        descendants += children.pop(descendant.pid, [])
    strangers |= living - {descendant.pid for descendant in descendants}
    return descendants


def behind_stand_ins(tree: list[psutil.Process]) -> list[psutil.Process]:
    """Return the processes of the jobs whose stand-ins are in a tree: they are no descendants."""
    found = []
    for stand_in in tree:
        named = other_pid.named_in(f"/proc/{stand_in.pid}/cwd")
        with contextlib.suppress(psutil.Error):
            # The id may be one of another namespace.
            if named and psutil.Process(named).cmdline() == stand_in.cmdline():
                found += [psutil.Process(pid) for pid in census.with_descendants([named])]
    return [process for process in set(found) if process not in tree]


def size_of(process: psutil.Process, exactly: bool) -> int:
    """Return the bytes of a process's memory; the exact count includes only its share of shared memory."""
    try:
        return int(process.memory_full_info().pss if exactly else process.memory_info().rss)
    except psutil.Error:
        return 0


def memory_of(tree: list[psutil.Process], limit: int) -> int:
    """Return the total memory of processes in bytes, exactly if it is near the limit."""
    size = sum(size_of(each, False) for each in tree)
    # The exact size is never larger, but only Linux has it, and takes long to find it.
    return sum(size_of(each, True) for each in tree) if size > limit and sys.platform == "linux" else size


def hurry(tree: list[psutil.Process]) -> None:
    """Give sessions with the lowest priority the usual one: beside other tests, their tasks would stall."""
    for process in tree:
        autogroup = Path(f"/proc/{process.pid}/autogroup")
        with contextlib.suppress(OSError):
            if autogroup.read_bytes().endswith(b" nice 19\n") and os.getsid(process.pid) != os.getsid(
                tree[0].pid
            ):
                autogroup.write_bytes(b"0")


def watch(process: psutil.Process, report: str) -> None:
    """Wait until the process has ended, or end it when it takes too much; nothing that it started stays."""
    name, deadline, memory, unread, tree = "", 0.0, 0, b"", [process]
    last_check, wait = 0.0, EVERY
    strangers: set[int] = set()
    with contextlib.suppress(psutil.NoSuchProcess):
        while process.status() != psutil.STATUS_ZOMBIE:
            if select.select([0], [], [], wait)[0]:
                text = os.read(0, 65536)
                if not text:
                    ends = time.monotonic() + GRACE
                    # Its parent may read our output to the end before it asks for its status.
                    while process.status() != psutil.STATUS_ZOMBIE and time.monotonic() < ends:
                        time.sleep(0.05)
                    break
                *lines, unread = (unread + text).split(b"\n")
                if lines:
                    seconds, nbytes, name = lines[-1].decode().split(" ", 2)
                    memory = int(nbytes)
                    deadline = time.monotonic() + float(seconds)
                if time.monotonic() < last_check + EVERY:
                    wait = SOON
                    continue
            last_check, wait = time.monotonic(), EVERY
            descendants = descendants_of(process, strangers)
            if process.status() == psutil.STATUS_ZOMBIE:  # it has lost its children during this look
                break
            tree = [process, *descendants]
            tree += behind_stand_ins(tree)
            hurry(tree)
            size = memory_of(tree, memory) if name else 0
            if size > memory:
                end(process, name, f"it took {size / 1e9:.1f} GB of memory", report)
                break
            if name and time.monotonic() > deadline:
                end(process, name, "it did not end in its time", report)
                break
    for each in tree:
        with contextlib.suppress(psutil.NoSuchProcess):
            each.kill()


def end(process: psutil.Process, name: str, reason: str, report: str) -> None:
    """Print the reason, and end the process, which first prints its threads' stacks."""
    with Path(report).open("a", encoding="utf-8") as file:
        file.write(f"{name}\t{reason}\n")
    print(f"\ntests: ending {name}: {reason}", file=sys.stderr, flush=True)
    process.send_signal(signal.SIGABRT)
    psutil.wait_procs([process], timeout=5)


if __name__ == "__main__":
    # As an orphan, the guard is not among the children that tests find in their process.
    if os.fork() == 0:
        with contextlib.suppress(psutil.NoSuchProcess):
            watch(psutil.Process(int(sys.argv[1])), sys.argv[2])
