"""Marks each line of PyMW that a process runs, for `make coverage`.

The marks are bytes in a shared memory map. Unlike a data file that is written at exit, that outlasts what
our workers go through: the sandbox, closed descriptors, forks, `os._exit` and `kill -9`. This file runs at
the start of every Python, so it imports next to nothing.
"""

import mmap
import os
import sys

MAX_LINES = 2048  # of a file


def start(marks_path, modules):
    """Mark lines from now on. Each of the modules, such as "pymw/future.py", has MAX_LINES bytes."""
    try:
        with open(marks_path, "r+b") as file:  # noqa: PTH123
            # mmap keeps a copy of the descriptor, under the lowest free number. Tasks must not see it.
            copy = os.dup(file.fileno())
            os.close(copy)
            marks = mmap.mmap(file.fileno(), 0)
            os.close(copy)
    except OSError:  # a process that a task has started in the sandbox
        return
    offsets = {module: number * MAX_LINES for number, module in enumerate(modules)}
    monitoring = sys.monitoring

    def mark(code, line):
        # By the end of the path, because workers run from an archive.
        path = "/" + code.co_filename
        offset = offsets.get(path[path.rfind("/pymw", 0, path.rfind("/")) + 1 :])
        if offset is not None and line < MAX_LINES:
            marks[offset + line] = 1
        return monitoring.DISABLE  # each line costs once

    monitoring.use_tool_id(monitoring.COVERAGE_ID, "pymw")
    monitoring.register_callback(monitoring.COVERAGE_ID, monitoring.events.LINE, mark)
    monitoring.set_events(monitoring.COVERAGE_ID, monitoring.events.LINE)
