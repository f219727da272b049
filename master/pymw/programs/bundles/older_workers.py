"""Adds lines to a function's text for Python 2 and for workers of earlier releases.

    def simulate(steps):
        pymw_worker.report(1 / steps)
    master.submit(simulate, 4, portable=True)

Under Python 2, `1 / 4` would be 0. And a project keeps its app versions for years, so a volunteer's worker
may be older than `report`. The added lines give the text its meaning in Python 3, and define what is missing.
"""

from __future__ import annotations

import pickle
import pkgutil
import zlib
from collections.abc import Iterable, Sequence
from functools import cache
from types import ModuleType

from pymw_worker import old_paths
from pymw_worker.pickling import added_attributes
from pymw_worker.task_process import (
    blobs,
    call_checks,
    contents,
    library_settings,
    old_copies,
    pool_state,
    program_state,
    task_changes,
    unsent,
)

from pymw.programs.own_modules.module_origin import top_of

_AS_PYTHON_3 = """\
from __future__ import {features}
__metaclass__ = type
try:
    range = xrange
except NameError:
    pass
"""

# Stands in for the functions that the first workers lack. For any Python from 2.5 on.
_STAND_INS = """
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
_NEWER_FUNCTIONS = (b"report", b"every")
# Creates modules or packages of the worker from their sources, unless the worker has them in these versions.
_PROVIDE_MODULES = """
import sys
for wanted, version in {versions!r}:
    try:
        __import__(wanted)
    except ImportError:
        pass
    if getattr(sys.modules.get(wanted), "VERSION", None) != version:
        sources = {sources}[wanted]
        for name, _ in sorted(sources):
            package, _, last = name.rpartition(".")
            sys.modules[name] = type(sys)(name)
            setattr(sys.modules.setdefault(package, type(sys)(package)), last, sys.modules[name])
        for name, source in sources:
            exec(source, sys.modules[name].__dict__)
"""
# In a text for `calling_builtin`: the dictionary of the sources that were `packed`.
UNPACKED = '__import__("pickle").loads(__import__("zlib").decompress(pymw_data))'
PARCELS = "pymw_parcels"  # the name of pymw_worker.files.parcels in a bundle


def adapted(source: str, python: str) -> str:
    """Return the text, after the lines that it needs if a range of versions includes Python 2."""
    if not python.startswith("2."):
        return source
    if source.startswith("from __future__ import annotations"):  # it must stay first, and excludes Python 2
        return source
    if python.startswith("2.5"):
        features = "division, with_statement"
    else:
        features = "division, print_function, with_statement"
    return _AS_PYTHON_3.format(features=features) + source


def source_needs_more(sources: Iterable[bytes]) -> bool:
    """Return whether the text of a function or of its modules may call what older workers lack."""
    for source in sources:
        if b"pymw_worker" in source and any(name in source for name in _NEWER_FUNCTIONS):
            return True
    return False


def pickle_needs_more(imported_modules: Iterable[str]) -> bool:
    """Return whether a pickled function that imports these modules may call what older workers lack."""
    for module in imported_modules:
        # Every pickle imports from task_process, which is not for tasks themselves.
        if top_of(module) == "pymw_worker" and not module.startswith("pymw_worker.task_process"):
            return True
    return False


def with_pickle(function: bytes) -> bytes:
    """Return a function's pickle with stand-ins for the functions that older workers lack."""
    return executing_first(_STAND_INS, function)


def with_source(function: bytes) -> bytes:
    """Return a function's source with the same stand-ins, appended so that its lines keep their numbers."""
    return function + f"\n\nexec({_STAND_INS!r}, {{}})\n".encode()


def has_stand_ins(function: bytes) -> bool:
    """Return whether a pickle or a source has got these stand-ins, because its function may report."""
    return _STAND_INS.encode() in function or repr(_STAND_INS).encode() in function


def with_state(function: bytes) -> bytes:
    """Return a function's pickle with the worker's modules that restore its program's state."""
    of_changes = [call_checks, added_attributes, contents, old_copies, task_changes]
    return providing([*of_changes, library_settings, program_state, unsent, blobs], function)


def with_pool_state(function: bytes) -> bytes:
    """Return a function's pickle with the module that only pools need; `with_state` must follow."""
    return providing([pool_state], function)


def providing(modules: Sequence[ModuleType], function: bytes) -> bytes:
    """Return a function's pickle that first creates those of the worker's modules that an older one lacks.

    Each module has a VERSION, and comes after those that it imports. A package lists its modules in PARTS.
    """
    versions = [(module.__name__, module.VERSION) for module in modules]
    sources = tuple((module.__name__, _sources_of(module)) for module in modules)
    statements = _PROVIDE_MODULES.format(versions=versions, sources=UNPACKED)
    return executing_first(statements, function, packed(sources))


@cache
def packed(sources: tuple[tuple[str, object], ...]) -> bytes:
    """Return pairs of name and source as the data for UNPACKED.

    Few tasks need them. If they were in a text, each task's process would inflate, hash and compile them.
    """
    return zlib.compress(pickle.dumps(dict(sources), 2))


@cache
def _sources_of(module: ModuleType) -> tuple[tuple[str, str], ...]:
    """Return the name and source of a module, or of a package's modules in the order of their import."""
    name = module.__name__
    if not hasattr(module, "PARTS"):
        return ((name, worker_source(name)),)
    parts = [(f"{name}.{part}", worker_source(f"{name}.{part}")) for part in module.PARTS]
    return (*parts, (name, worker_source(f"{name}.__init__")))


def worker_source(module: str) -> str:
    """Return the source text of one of the worker's modules, which may be named by its old path."""
    package, _, last = old_paths.MOVED.get(module, module).rpartition(".")
    return (pkgutil.get_data(package, f"{last}.py") or b"").decode()


def executing_first(statements: str, function: bytes, data: bytes = b"") -> bytes:
    """Return a pickle that executes statements before it loads the function; see `calling_builtin`."""
    protocol, rest = function[:2], function[2:]
    return protocol + calling_builtin("exec", statements, data) + pickle.POP + rest


def calling_builtin(name: str, text: str, data: bytes = b"") -> bytes:
    """Return the instructions of pickle for `exec(text, {})` or `eval(text, {})`.

    Args:
        data: Unless it is empty, the text has it as the global `pymw_data`.
    """
    load_function = pickle.GLOBAL + f"builtins\n{name}\n".encode()
    load_text = _literal(pickle.BINUNICODE, text.encode())
    load_globals = pickle.EMPTY_DICT
    if data:
        load_name = _literal(pickle.BINUNICODE, b"pymw_data")
        load_globals += load_name + _literal(pickle.BINBYTES, data) + pickle.SETITEM
    return load_function + load_text + load_globals + pickle.TUPLE2 + pickle.REDUCE


def _literal(instruction: bytes, contents: bytes) -> bytes:
    return instruction + len(contents).to_bytes(4, "little") + contents


def parcels_source() -> bytes:
    """Return the module that a code bundle needs for calls with files."""
    return worker_source("pymw_worker.parcels").encode()
