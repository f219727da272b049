"""Lets a task load its program's paths on another system, where they become paths of that system.

    master.map(count_lines, Path("data").glob("*.csv"))  # Windows cannot instantiate a PosixPath

The pickles stay as they are, because the keys of runs cover some of them, and because an object may pickle
its own parts. Instead, the task's class for the program's paths makes native ones. The statements for that
travel with the function, so they work in app versions of any age. Pure paths keep their class.

The way back is `make_path` in pymw_worker/pickling/reducers.py.
"""

from __future__ import annotations

import os

from pymw.programs.bundles import older_workers

# For any Python from 2.5 on. pathlib is slow to import, so a task on the program's own system does not.
_STATEMENTS = """
import os, sys
if os.name != {system!r} and sys.version_info >= (3, 4):
    import pathlib
    def pymw_new(cls, *args, **kwargs):
        if cls is not pathlib.{kind}Path:
            raise NotImplementedError("cannot instantiate %r, a {kind}Path" % cls.__name__)
        return pathlib.Path(pathlib.Pure{kind}Path(*args).as_posix())
    pathlib.{kind}Path.__new__ = staticmethod(pymw_new)
"""


def statements(system: str = os.name) -> str:
    """Return what a task executes if its program runs on a system with this `os.name`."""
    return _STATEMENTS.format(system=system, kind="Windows" if system == "nt" else "Posix")


def with_pickle(function: bytes) -> bytes:
    """Return a function's pickle that first prepares the task for the program's paths."""
    return older_workers.executing_first(statements(), function)


def with_source(function: bytes) -> bytes:
    """Return a function's source with the same, appended so that its lines keep their numbers."""
    return function + f"\n\nexec({statements()!r}, {{}})\n".encode()


def without(source: bytes) -> bytes:
    """Return a bundle's source without what `with_source` has added."""
    return source.replace(with_source(b""), b"")
