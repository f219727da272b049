"""Decides where a task finds its program's files and folders; pymw_worker/places.py does it in the task.

Only the function's member of a bundle changes. Keys do not cover that, so stored runs keep their results.
"""

from __future__ import annotations

import fnmatch
import os
import pkgutil
import re
from pathlib import Path, PurePosixPath
from typing import Any
from weakref import WeakKeyDictionary, WeakValueDictionary

from pymw_worker import bundle, container, outputs

from pymw.errors import FunctionError
from pymw.programs.bundles.older_workers import running
from pymw.programs.code_bundle import CodeBundle
from pymw.tasks.file_names import is_short, relative_name
from pymw.tasks.options import Options

OURS = ("pymw_files", "pymw_runs", "__pycache__")  # folders that are never the program's data
_MAX_FOLDERS = 10_000
_MAX_KNOWN = 1000  # bundles
_MAX_SEARCHED = 1 << 20  # bytes of a function or module; larger ones hold data
# Code with these names may miss a file without raising an exception.
_LOOKS = re.compile(rb"glob(?!al)|listdir|scandir|iterdir|walk|exists|is_?file|is_?dir|FileNotFoundError")
_SETUP = """
import sys
try:
    from pymw_worker import places
except ImportError:
    places = sys.modules["pymw_worker.places"] = type(sys)("pymw_worker.places")
    exec({source!a}, places.__dict__)
wrap = places.Places(*{plan!a}).load()
"""
_AFTER_SOURCE = """

def pymw_in_places(function):
    names = {{}}
    exec({setup!a}, names)
    return names["wrap"](function, __name__)

{entry} = pymw_in_places({entry})
"""


class TaskFolders:
    """Prepares the bundles of one master."""

    def __init__(self) -> None:
        self._folders: WeakKeyDictionary[Any, dict[Any, tuple[str, ...]]] = WeakKeyDictionary()
        self._looks: dict[str, bool] = {}
        self._bundles: WeakValueDictionary[tuple[Any, ...], CodeBundle] = WeakValueDictionary()

    def placed(self, code: CodeBundle, options: Options, group: object = None) -> CodeBundle:
        """Return a bundle whose function finds the program's files elsewhere. Raises FunctionError.

        The tasks of one group, such as a map, get the same folders, so that they keep sharing their bundle.
        """
        patterns = options.outputs if options.in_place else ()
        if not (options.files or patterns or self._looks_for_files(code)):
            return code
        try:
            home = Path.cwd()
        except FileNotFoundError:  # it was removed
            return code
        known = {} if group is None else self._folders.setdefault(group, {})
        if (folders := known.get((home, patterns))) is None:
            folders = known[home, patterns] = _output_folders(home, patterns)
        key = code.digest, home, options.files, patterns, folders
        wrapped = self._bundles.get(key)
        if wrapped is None:
            wrapped = self._bundles[key] = _wrapped(code, _plan(home, options, patterns, folders))
        return wrapped

    def _looks_for_files(self, code: CodeBundle) -> bool:
        looks = self._looks.get(code.digest)
        if looks is None:
            box = container.read(code.data, bundle.KIND)
            looks = any(
                member.size < _MAX_SEARCHED and _LOOKS.search(box.read(name))
                for name, member in box.members.items()
                if not name.startswith(f"{bundle.MODULES}pymw_")
            )
            if len(self._looks) > _MAX_KNOWN:
                self._looks = {}
            self._looks[code.digest] = looks
        return looks


def _plan(
    home: Path, options: Options, patterns: tuple[str, ...], folders: tuple[str, ...]
) -> tuple[Any, ...]:
    """Return the arguments of Places."""
    links, roots, known = [], {}, set[str]()
    for name, path in dict(options.files).items():
        relative = relative_name(path)
        if relative and relative != name and is_short(name, path):
            links.append((name, relative))
            name = relative  # noqa: PLW2901
        if relative == name:
            known.update(map(str, PurePosixPath(name).parents))
        for other in (os.path.abspath(path), os.path.realpath(path), os.path.normpath(path)):  # noqa: PTH100
            roots[other.replace("\\", "/")] = name
    known.update(folders)
    for pattern in patterns:  # the task may create them
        known.update(map(str, PurePosixPath(pattern).parents))
    known.update(["."] * bool(options.files or patterns))
    homes = [home.as_posix()]
    typed = Path(os.environ.get("PWD", ""))  # as the shell has it, with links
    if typed.is_absolute() and typed != home and typed.resolve() == home:
        homes.append(typed.as_posix())
    return links, roots, homes, folders, sorted(known), patterns


def _output_folders(home: Path, patterns: tuple[str, ...]) -> tuple[str, ...]:
    """Return the program's folders in which outputs may be; volunteers learn no other names."""
    waiting, found = [""] * bool(patterns), list[str]()
    while waiting:
        prefix = waiting.pop()
        for name in next(os.walk(home / prefix), ("", [], []))[1]:
            inside = prefix + name
            if not any(_may_hold(inside, pattern) for pattern in patterns) or is_hidden(inside, patterns):
                continue
            if len(found) > _MAX_FOLDERS:
                raise FunctionError(f"outputs matches more than {_MAX_FOLDERS:,} folders here: name fewer")
            if not (home / inside / "pyvenv.cfg").exists():
                found.append(inside)
                waiting += [f"{inside}/"] * (not (home / inside).is_symlink())
    return tuple(sorted(found))


def _may_hold(folder: str, pattern: str) -> bool:
    for part, wanted in zip(folder.split("/"), pattern.split("/"), strict=False):
        if wanted == "**" or not fnmatch.fnmatchcase(part, wanted):
            return wanted == "**"
    return True


def is_hidden(name: str, patterns: tuple[str, ...]) -> bool:
    """Return whether a path has a part such as .git that no pattern names; as in a shell, * does not."""
    named = [
        part for pattern in patterns for part in pattern.split("/") if not part.startswith(("*", "?", "["))
    ]
    return any(
        (part.startswith(".") or part.lower() in OURS) and not outputs.chosen({part: None}, named, {})
        for part in name.split("/")
    )


def _wrapped(code: CodeBundle, plan: tuple[Any, ...]) -> CodeBundle:
    setup = _SETUP.format(source=(pkgutil.get_data("pymw_worker", "places.py") or b"").decode(), plan=plan)
    source = _AFTER_SOURCE.format(setup=setup, entry=code.entry)
    return code.wrapped(source, running("eval", f"exec({setup!a}) or wrap"))
