"""Decides which of a function's absolute paths its tasks get translated; the worker's moved_paths.py does it.

    GRID = "/scratch/study/grid.h5"                 # a variable: the task gets the file's place instead
    def regrid(path):                               # and so for an argument
        return h5py.File(GRID), h5py.File(path), h5py.File("/scratch/study/mask.h5")

A path that is written in the code cannot be changed. The function may compare it with others, so the paths
above and below it stay as well. `generic` warns of all that stay.

On the way back, the task's folder is replaced in values and in text files, so a checksum that the task has
computed of such a file no longer matches. In bytes and in binary files the path stays, with a warning.
Compressed files and exceptions are not searched. Under Python 2 the worker only warns, and only of values.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Mapping
from pathlib import Path, PurePosixPath
from typing import NamedTuple

from pymw.files import strings
from pymw.programs.code_bundle import CodeBundle
from pymw.programs.own_modules import imported
from pymw.programs.own_modules.module_origin import top_of


class Translation(NamedTuple):
    """The arguments of pymw_worker.files.moved_paths.Paths, which documents them."""

    origins: dict[str, str]
    returned: tuple[str, ...]
    moves: bool = False
    fixed: tuple[str, ...] = ()
    variables: dict[str, str] | None = None
    suspects: list[str] | None = None


def of_results(
    code: CodeBundle, home: Path, roots: Mapping[str, str], returned: tuple[str, ...]
) -> Translation:
    """Return the translation that only gives results the program's paths.

    Args:
        home: The program's current folder.
        roots: The name in the task's folder of each file or folder that is sent, by the program's paths.
        returned: The patterns of the output files.
    """
    origins = {".": str(home)}
    for path, name in roots.items():
        if Path(path).is_absolute() and Path(path) != home / name:
            origins.setdefault(name, str(Path(path)))
        elif _is_beside(path):  # as for abspath("../results/1.txt")
            origins[path] = str(home.parent / path.removeprefix("../"))
    modules = code.program.snapshot.modules.imported if code.program else ()
    for module in modules:
        record = imported.of(module)
        if record is not None and Path(record.root) != home:
            for name in (top_of(module), f"{top_of(module)}.py"):
                origins.setdefault(name, str(Path(record.root, name)))
    return Translation(origins, returned)


def for_compiled_code(
    results: Translation, code: CodeBundle, roots: Mapping[str, str], is_rehearsal: bool
) -> Translation:
    """Return a translation that also gives variables and arguments the task's paths."""
    in_variables = _absolute(_in_variables(code))
    in_code = _absolute(strings.of_function(code)) - in_variables
    if code.program is not None:
        in_code |= _absolute(
            strings.in_values(reached.code for reached in code.program.snapshot.reached.codes)
        )
    names = _names_of(in_variables, roots, Path(results.origins["."]))
    staying = {path for path in in_code | (in_variables - names.keys()) if _is_related(path, roots)}
    while True:
        stuck = {path for path in names if _is_related(path, staying)}
        if not stuck:
            break
        staying |= stuck
        names = {path: name for path, name in names.items() if path not in stuck}
    suspects = sorted(path.replace("\\", "/") for path in (in_code | in_variables) - names.keys())
    return results._replace(
        moves=bool(roots),
        fixed=tuple(sorted(Path(path).as_posix() for path in staying)),
        variables=dict(sorted(names.items())),
        suspects=suspects if is_rehearsal else None,
    )


def _names_of(paths: set[str], roots: Mapping[str, str], home: Path) -> dict[str, str]:
    """Return the name in the task's folder for each of these paths that has one."""
    names = {path: name for path in paths if (name := _name_of(path, roots))}
    if any(map(_is_beside, roots)):  # as in ROOT / "data"; task_folder.py puts that folder there
        names |= {path: ".." for path in paths - names.keys() if Path(os.path.normpath(path)) == home.parent}
    return names


def _is_beside(path: str) -> bool:
    """Return whether a relative path goes exactly one step up."""
    return path.startswith("../") and not path.startswith("../..")


def _in_variables(code: CodeBundle) -> Iterable[str]:
    """Return the strings in the variables that a task can read, including `__file__` and a partial's."""
    if code.program is None:
        return ()
    readable = code.program.snapshot.variables.readable
    values = [value for variable, value in code.program.sent.items() if variable in readable]
    return strings.in_values(values, with_code=False)


def _absolute(texts: Iterable[str]) -> set[str]:
    paths = {text for text in texts if os.path.isabs(text) and "\n" not in text}  # noqa: PTH117  any string
    return {path for path in paths if Path(path) != Path(path).parent}


def _name_of(path: str, roots: Mapping[str, str]) -> str:
    """Return the name in the task's folder for a path at or below one of the roots; "" for any other."""
    whole = Path(os.path.normpath(path))
    for root in (whole, *whole.parents):
        if root.as_posix() in roots:
            return str(PurePosixPath(roots[root.as_posix()], whole.relative_to(root).as_posix()))
    return ""


def _is_related(path: str, others: Iterable[str]) -> bool:
    """Return whether a path is one of the others, or above or below one."""
    return any(Path(path).is_relative_to(other) or Path(other).is_relative_to(path) for other in others)
