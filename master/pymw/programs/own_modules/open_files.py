"""Lets the program and its workers write to the same file, which a module has opened with the mode "w".

Workers append to it (pymw_worker/task_api/repeated_imports.py). The program's next line would overwrite
theirs, because its own position in the file has not moved.
"""

from __future__ import annotations

import io
import os
import sys
from collections.abc import Container, Iterable
from contextlib import suppress


def share(modules: Iterable[str], names: Container[str]) -> None:
    """Let the text files in these modules' globals append from now on, if a task's code names them."""
    for module in modules:
        for name, value in getattr(sys.modules.get(module), "__dict__", {}).copy().items():
            if type(value) is io.TextIOWrapper and name in names:
                with suppress(OSError, ValueError):  # it is closed, or has no position
                    _append(value)


def _append(file: io.TextIOWrapper) -> None:
    if sys.platform == "win32" or getattr(file, "mode", "") not in ("w", "wt"):
        return
    import fcntl  # noqa: PLC0415

    if type(file.name) is not str or not os.path.isfile(file.name):  # noqa: PTH113  such as sys.stdout
        return
    file.flush()  # the header goes before the tasks' lines
    if file.tell() == os.fstat(file.fileno()).st_size:  # otherwise the program moves around in it
        fcntl.fcntl(file, fcntl.F_SETFL, fcntl.fcntl(file, fcntl.F_GETFL) | os.O_APPEND)
