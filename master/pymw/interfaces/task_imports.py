"""Finds the installed modules that a task imports, and which of them it may do without.

import numpy

def fit(table, plot=False):
    import scipy.optimize       # always runs: without scipy the task is not sent
    if plot:
        import matplotlib       # may never run: without it, PyMW only warns
"""

from __future__ import annotations

import dis
import functools
import inspect
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from pymw_packager import hashing
from pymw_packager.errors import PackagerError
from pymw_packager.layers.wanted import Request
from pymw_worker.formats import bundle

from pymw.programs.bundles import mentions
from pymw.programs.code_bundle import CodeBundle
from pymw.programs.own_modules import module_origin, shipped_modules, source_imports
from pymw.programs.own_modules.module_origin import Owner, top_of
from pymw.programs.own_modules.source_imports import Import
from pymw.tasks.options import Options


class TaskImports(NamedTuple):
    """Installed modules, each the first of a, a.b and a.b.c that is not a namespace package."""

    certain: frozenset[str]
    optional: frozenset[str]


def of(code: CodeBundle) -> TaskImports:
    """Return the installed modules that a task may import: also in functions, and in the user's modules."""
    plug_ins = _plug_ins(code)
    code = _with_own(code, plug_ins)
    names = {*code.speaks_of, *plug_ins}
    for statement in _statements(code):
        names.update([statement.module, *statement.taken()])
    certain = _installed([*code.required, *_first_imports(code.function)])
    return TaskImports(certain, _installed(names) - certain)


def identities(code: CodeBundle, options: Options) -> dict[str, list[str]]:
    """Return the version and a hash of the files of each package that a task may use, by name.

    A stated file counts as one more package. Nothing is returned for what cannot be read: the task says so.
    """
    imports = of(code)
    request = Request(code.python, imports.certain, imports.optional, options.packages)
    result: dict[str, list[str]] = {}
    with suppress(PackagerError, OSError):
        if request.has_packages:
            from pymw_packager.layers import needs  # noqa: PLC0415  slow to import

            result |= needs.identities(request)
        if isinstance(options.environment, str):
            file = Path(options.environment)
            result[file.name] = ["", hashing.sha256(file)]
    return result


def with_own_plug_ins(code: CodeBundle) -> CodeBundle:
    """Return the bundle with the user's modules that its task may load as entry points."""
    return _with_own(code, _plug_ins(code))


def _statements(code: CodeBundle) -> Iterator[Import]:
    """Yield the import statements of all code in a bundle."""
    box = bundle.read(code.data)
    if code.form == bundle.SOURCE:
        yield from source_imports.of_text(box.function(), "")
    if not code.modules:  # `pymw retry` has only the bytes
        for path in box.modules():
            if path.endswith(".py"):
                yield from source_imports.of_text(box.module(path), "")
    if code.program is not None:  # `speaks_of` has only first names, which say little of namespaces
        yield from (
            statement for statement in code.program.imports if top_of(statement.module) in code.speaks_of
        )
    elif code.form == bundle.PICKLE and not code.speaks_of:  # then any name may be a module's
        yield from map(Import, mentions.possible_modules(mentions.of_file(code.data)))
    for name in filter(shipped_modules.can_travel, code.modules):
        yield from shipped_modules.imports_of(name)
    # Tasks repeat some statements of the program, such as `register_heif_opener()`.
    for package in ("builtins", *_libraries(code)):
        yield from code.for_settings.get(package, ())


def _first_imports(function: object) -> Iterator[str]:
    """Yield the modules that a function imports before its first branch, loop or `try`."""
    while isinstance(function, functools.partial):
        function = function.func
    if not inspect.isfunction(function):
        return
    bytecode = dis.Bytecode(function)
    guarded = [entry.start for entry in bytecode.exception_entries]  # type: ignore[attr-defined]
    names = set()
    for instruction in bytecode:
        if (
            instruction.opcode in dis.hasjrel
            or instruction.opcode in dis.hasjabs
            or instruction.offset in guarded
        ):
            break
        if instruction.opname == "IMPORT_NAME":
            names.add(instruction.argval)
    # These are absolute: `from .numpy import x` is not about numpy.
    statements = source_imports.of_code(function.__code__, function.__globals__.get("__package__") or "")
    yield from names & {statement.module for statement in statements}


def _installed(names: Iterable[str]) -> frozenset[str]:
    origins = (module_origin.origin_of(name) for name in names if name)
    return frozenset(origin.base for origin in origins if origin and origin.owner is Owner.INSTALLED)


def _libraries(code: CodeBundle) -> set[str]:
    """Return the top-level names of the installed packages that a bundle names."""
    return set(map(top_of, _installed([*code.required, *code.speaks_of])))


def _plug_ins(code: CodeBundle) -> set[str]:
    """Return the modules that a task may load as entry points."""
    libraries = _libraries(code)
    if not libraries and "entry_points" not in code.mentions:
        return set()
    from pymw_packager.layers import projects  # noqa: PLC0415  slow to import

    return projects.entry_modules(code.mentions, libraries)


def _with_own(code: CodeBundle, modules: set[str]) -> CodeBundle:
    """Return the bundle with those of these modules that are the user's own."""
    own = list(filter(shipped_modules.can_travel, modules - code.modules))
    return code.with_modules(own) if own else code
