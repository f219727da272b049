"""Lets the program and its workers write to the same file, which a module has opened with the mode "w".

Workers append to it (pymw_worker/task_api/repeated_imports.py). The program's next line would overwrite
theirs, because its own position in the file has not moved.
"""

from __future__ import annotations

import gc
import io
import os
import sys
from collections.abc import Container, Iterable, Iterator
from contextlib import suppress
from types import BuiltinMethodType, ModuleType
from typing import Any

from pymw_worker.task_api import repeated_imports

_FILES = (io.TextIOWrapper, io.BufferedWriter, io.FileIO)
_MODES = ("w", "wt", "w+", "wb")
_MOST_ATTRIBUTES = 100  # an object with more holds data, and a search would slow down each submit


def share(modules: Iterable[str], names: Container[str]) -> None:
    """Let the files in these modules' globals append from now on, if a task's code names them."""
    for module in modules:
        for name, value in getattr(sys.modules.get(module), "__dict__", {}).copy().items():
            if name in names:
                for file in _files_in(value):
                    with suppress(OSError, ValueError):  # it is closed, or has no position
                        _append(file)


def _files_in(value: Any) -> Iterator[Any]:
    """Yield the file that a value is, or those that it writes to, as a csv.DictWriter does."""
    for part in [value, *_attributes_of(value)]:
        if type(part) in _FILES:
            yield part
        elif type(part) is getattr(sys.modules.get("_csv"), "Writer", None):
            # It has only its file's method `write`, and does not show that.
            methods = [each for each in gc.get_referents(part) if type(each) is BuiltinMethodType]
            yield from (method.__self__ for method in methods if type(method.__self__) in _FILES)


def _attributes_of(value: Any) -> list[Any]:
    try:
        attributes = object.__getattribute__(value, "__dict__")
    except Exception:  # it has none, or is a proxy
        return []
    is_searched = type(attributes) is dict and len(attributes) <= _MOST_ATTRIBUTES
    return list(attributes.values()) if is_searched and not issubclass(type(value), ModuleType) else []


def _append(file: Any) -> None:
    if sys.platform == "win32" or getattr(file, "mode", "") not in _MODES:
        return
    if type(file.name) is not str or not os.path.isfile(file.name):  # noqa: PTH113  such as sys.stdout
        return
    file.flush()  # the header goes before the tasks' lines
    if file.tell() == os.fstat(file.fileno()).st_size:  # otherwise the program moves around in it
        _set_appending(file, True)
        repeated_imports.before_first_seek(file, lambda same_file: _set_appending(same_file, False))


def _set_appending(file: Any, appends: bool) -> None:
    if sys.platform != "win32":
        import fcntl  # noqa: PLC0415

        others = fcntl.fcntl(file, fcntl.F_GETFL) & ~os.O_APPEND
        fcntl.fcntl(file, fcntl.F_SETFL, others | os.O_APPEND if appends else others)
