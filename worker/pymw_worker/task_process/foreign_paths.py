"""Lets a task load its program's paths on another system, where they become paths of that system.

    master.map(count_lines, Path("data").glob("*.csv"))  # Windows cannot instantiate a PosixPath

The pickles stay as they are, because the keys of runs cover some of them, and because an object may pickle
its own parts. Instead, the task's class for the program's paths makes native ones, and derives from the
native class, which makes the program's own subclasses native too. Pure paths keep their class.

The way back is `make_path` in pickling/reducers.py.
"""

import os
import sys


def accept(system):
    """Prepare for the paths of a program on a system with this `os.name`. Bundles call this first."""
    if system == os.name or sys.version_info < (3, 4):
        return
    import pathlib  # novm  it is slow to import

    native = type(pathlib.Path())
    if system == "nt":
        foreign, pure = pathlib.WindowsPath, pathlib.PureWindowsPath
    else:
        foreign, pure = pathlib.PosixPath, pathlib.PurePosixPath

    def new(cls, *args, **kwargs):
        path = pure(*args).as_posix()
        return native(path) if cls is foreign else native.__new__(cls, path)

    def initialize(self, *args):
        native.__init__(self, pure(*args).as_posix())

    foreign.__bases__ = (native,)
    foreign.__new__ = staticmethod(new)
    foreign.__reduce__ = lambda self: (type(self), (self.as_posix(),))
    if sys.version_info >= (3, 12):
        foreign.__init__ = initialize
