"""Lets a task load its program's paths on another system, where they become paths of that system.

    master.map(count_lines, Path("data").glob("*.csv"))  # Windows cannot instantiate a PosixPath

The pickles stay as they are, because the keys of runs cover some of them, and because an object may pickle
its own parts. Instead, the task's class for the program's paths makes native ones, and derives from the
native class, which makes the program's own subclasses native too. The statements for that travel with the
function, so they work in app versions of any age. Pure paths keep their class.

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
    pymw_foreign, pymw_native = pathlib.{kind}Path, type(pathlib.Path())
    def pymw_new(cls, *args, **kwargs):
        text = pathlib.Pure{kind}Path(*args).as_posix()
        return pymw_native(text) if cls is pymw_foreign else pymw_native.__new__(cls, text)
    def pymw_init(self, *args):
        pymw_native.__init__(self, pathlib.Pure{kind}Path(*args).as_posix())
    pymw_foreign.__bases__ = (pymw_native,)
    pymw_foreign.__new__ = staticmethod(pymw_new)
    pymw_foreign.__reduce__ = lambda self: (type(self), (self.as_posix(),))
    if sys.version_info >= (3, 12):
        pymw_foreign.__init__ = pymw_init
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
