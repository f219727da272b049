"""Finds the data files of the program's own packages that a bundle has, but that tasks are not given.

    lab/units.json        travels: the code names it, or importing lab has read it
    lab/patients.json     stays, unless `files=` or `modules=` asks for it

A bundle keeps all of them until it leaves this computer, so processes on the program's own cores have them,
and the keys of a run cover them.
"""

from __future__ import annotations

import inspect
import os
import textwrap
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path, PurePosixPath

from pymw_packager.private_files import named_data
from pymw_worker.formats import bundle, container

from pymw.files import companions, module_listings, strings
from pymw.programs.code_bundle import ASKED_DATA, CodeBundle
from pymw.programs.graph.dependencies import FunctionCode
from pymw.programs.graph.names import names_of
from pymw.programs.own_modules import module_origin, named_modules, read_by_import
from pymw.programs.own_modules.module_origin import Owner
from pymw.tasks.options import Options

_IMPORTING_BY_NAME = frozenset([*named_modules.IMPORTERS, "walk_packages", "entry_points"])


def unnamed(code: CodeBundle) -> set[str]:
    """Return the names of these files in the task's folder."""
    contents = bundle.read(code.data)
    asked = container.read(code.data, bundle.KIND).facts.get(ASKED_DATA, "").split("\n")
    names = [name for name in contents.modules() if "/" in name and _is_own(name)]
    if all(map(named_data.is_code, names)):
        return set()
    left = named_data.unnamed(names, templates_in(code))
    paths = {name: path.resolve() for name in names if (path := path_beside_modules(name))}
    needed = set(map(Path, read_by_import.paths_of(_importable(code))))
    for name in paths.keys() - left:
        if not named_data.is_code(name):
            needed.update(part.resolve() for part in companions.known(paths[name]))
    prefixes = tuple(f"{name}/" for name in asked)
    return {name for name in left if paths.get(name) not in needed and not f"{name}/".startswith(prefixes)}


def unlisted(names: set[str], options: Options) -> set[str]:
    """Return those of these files that the option `files` has neither by themselves nor in a folder."""
    listed = [Path(path).resolve() for _, path in options.matched_files()] if names else []
    if not listed:
        return names
    paths = {name: path.resolve() for name in names if (path := path_beside_modules(name))}
    return names - {name for name, path in paths.items() if any(map(path.is_relative_to, listed))}


def templates_in(code: CodeBundle) -> frozenset[str]:
    """Return the strings and paths of the code that a task can run, and of the variables that it can read."""
    templates = named_data.templates_in(tuple(_sources(code)))
    if code.program is None:  # `pymw retry` has only a pickle
        return templates if code.form == bundle.SOURCE else templates | code.mentions
    values = set(strings.in_values(strings.values_of(code), with_code=False))
    without_source = [each.code for each in _reached_codes(code) if not _source_of(each.code)]
    return templates | values | set(strings.in_values(without_source))


def lists_only_modules(code: CodeBundle) -> bool:
    """Return whether the code that a task can run lists directories, but only to find modules."""
    if code.program is None and code.form != bundle.SOURCE:  # `pymw retry` has only a pickle
        return False
    for reached in _reached_codes(code):
        may_list = not module_listings.LISTING.isdisjoint(names_of(reached.code).all)
        if may_list and reached.module not in code.modules and not _source_of(reached.code):
            return False
    return module_listings.finds_only_modules(_sources(code))


def path_beside_modules(name: str) -> Path | None:
    """Return where a module or one of its files is on this computer; None if that is not known."""
    top, _, rest = name.partition("/")
    module = top.partition(".")[0]
    spec = module_origin.spec_of(module) if module.isidentifier() else None
    if spec is None:
        return None
    folders = spec.submodule_search_locations or ()
    paths = [Path(folder, rest) for folder in folders] if rest else [Path(spec.origin or "")]
    return next(filter(os.path.isfile, paths), None)


def _is_own(name: str) -> bool:
    """Return False for a file of an installed package, whose author has chosen its data."""
    top = PurePosixPath(name).parts[0]
    return top.isidentifier() and not module_origin.is_owned_by(top, Owner.INSTALLED)


def _importable(code: CodeBundle) -> dict[str, str]:
    """Return the paths in a bundle of the modules that a task may import, by their names."""
    may_import_any = not code.modules or not _IMPORTING_BY_NAME.isdisjoint(code.mentions)
    paths = {}
    for path in bundle.read(code.data).modules():
        module = path.removesuffix(".py").removesuffix("/__init__").replace("/", ".")
        if path.endswith(".py") and (may_import_any or module in code.modules):
            paths[module] = path
    return paths


def _sources(code: CodeBundle) -> Iterator[bytes]:
    """Yield the texts of the function, and of the modules that it may import."""
    contents = bundle.read(code.data)
    if code.form == bundle.SOURCE:
        yield bytes(contents.function())
    for path in _importable(code).values():
        yield bytes(contents.module(path))
    for reached in _reached_codes(code):
        if reached.module not in code.modules:
            yield _source_of(reached.code)


def _reached_codes(code: CodeBundle) -> Iterable[FunctionCode]:
    """Return the program's functions that a task can run; none if the bundle has come without its program."""
    return code.program.snapshot.reached.codes if code.program else ()


def _source_of(code: object) -> bytes:
    """Return the text of a function's code; b"" if it is unknown, or only a part of a statement."""
    if getattr(code, "co_name", "<").startswith("<"):  # such as a lambda
        return b""
    with suppress(OSError, TypeError, SyntaxError):
        text = textwrap.dedent(inspect.getsource(code))  # type: ignore[arg-type]
        return b"" if text[:1].isspace() else text.encode()
    return b""
