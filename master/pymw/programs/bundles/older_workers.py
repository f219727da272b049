"""Adds lines to a function's text for Python 2 and for workers of earlier releases.

The first give a source text for Python 3 the same meaning under Python 2. The others define functions that
the worker of an older app version lacks: these then do nothing.
"""

from __future__ import annotations

import pickle
import pkgutil
from collections.abc import Iterable

from pymw_worker.task_process import library_settings, program_state

_AS_PYTHON_3 = """\
from __future__ import {features}
__metaclass__ = type
try:
    range = xrange
except NameError:
    pass
"""

# For any Python from 2.5 on.
_SOURCE = """
import sys, time, pymw_worker
from pymw_worker import checkpoint
if not hasattr(pymw_worker, "report"):
    pymw_worker.report = lambda value: None
    sys.modules["pymw_worker.reports"] = pymw_worker
if not hasattr(checkpoint, "every"):
    due = [time.time() + 60]
    def every(seconds=0, name=""):
        if time.time() < due[0]:
            return False
        due[0] = time.time() + max(seconds, 60)
        return True
    checkpoint.every = every
"""
_NEWER = (b"report", b"every")
# The pickle imports this module, and creates it first if the worker lacks it in this version.
_MAKES_MODULE = """
import sys
try:
    import {name} as module
except ImportError:
    module = None
if getattr(module, "VERSION", None) != {version}:
    package = sys.modules.setdefault("{package}", type(sys)("{package}"))
    module = package.{last} = sys.modules["{name}"] = type(sys)("{name}")
    exec({source!r}, module.__dict__)
"""


def adapted(source: str, python: str) -> str:
    """Return the text, after the lines that it needs if a range of versions includes Python 2."""
    # Python 2 does not support that import at all, and it must come first.
    if not python.startswith("2.") or source.startswith("from __future__ import annotations"):
        return source
    features = ["division", "with_statement"]
    if not python.startswith("2.5"):
        features.insert(1, "print_function")
    return _AS_PYTHON_3.format(features=", ".join(features)) + source


def needs_more(function: bytes, modules: Iterable[bytes]) -> bool:
    """Return whether a function's pickle or source, or its modules, may call what older workers lack."""
    return any(
        b"pymw_worker" in content and any(name in content for name in _NEWER)
        for content in (function, *modules)
    )


def with_state(function: bytes) -> bytes:
    """Return the pickle of a function that is called with its program's state, for any worker."""
    for module in (program_state, library_settings):
        package, _, last = module.__name__.rpartition(".")
        source = (pkgutil.get_data(package, f"{last}.py") or b"").decode()
        words = {"name": module.__name__, "version": module.VERSION, "package": package, "last": last}
        function = with_pickle(function, _MAKES_MODULE.format(source=source, **words))
    return function


def with_pickle(function: bytes, text: str = _SOURCE) -> bytes:
    """Return a function's pickle with the parts that older workers lack. It begins with its protocol."""
    return function[:2] + running("exec", text) + pickle.POP + function[2:]


def running(function: str, text: str) -> bytes:
    """Return the instructions of pickle for `exec(text, {})` or `eval(text, {})`."""
    source = text.encode()
    given = pickle.BINUNICODE + len(source).to_bytes(4, "little") + source + pickle.EMPTY_DICT
    return pickle.GLOBAL + f"builtins\n{function}\n".encode() + given + pickle.TUPLE2 + pickle.REDUCE


def with_source(function: bytes) -> bytes:
    """Return a function's source with the same parts, appended so that its lines keep their numbers."""
    return function + b"\n\nexec(" + repr(_SOURCE).encode() + b", {})\n"
