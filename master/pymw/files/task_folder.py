"""Decides where a task finds its program's files and folders; the worker's redirection.py does it.

    def convert(name):
        text = Path("data/raw", name).read_text()
        Path("results", name).write_text(text.upper())
    master.submit(convert, "a.txt", files=["data/raw/a.txt"], outputs="results/*")

A bundle has the file as a.txt, and a volunteer has no folder `results`. So the function is wrapped in code
that gives the file its path and creates the folder. Only the function's member of a bundle changes. Keys do
not cover that, so stored runs keep their results.
"""

from __future__ import annotations

import fnmatch
import os
import re
import sys
from collections.abc import Iterator
from contextlib import suppress
from functools import lru_cache
from pathlib import Path, PurePosixPath
from typing import Any, NamedTuple
from weakref import WeakKeyDictionary, WeakValueDictionary

from pymw_worker import outputs
from pymw_worker.files import file_watch, redirection
from pymw_worker.formats import bundle, container

from pymw.errors import FunctionError
from pymw.files import absolute_paths, data_files, strings
from pymw.files.absolute_paths import Translation
from pymw.files.file_names import (
    OUR_FOLDERS,
    is_outside,
    name_in_home,
    outside_folders,
    path_of,
    program_folders,
    relative_name,
    second_name,
    spellings,
)
from pymw.programs.bundles import worker_calls
from pymw.programs.code_bundle import CodeBundle
from pymw.programs.own_modules.module_origin import is_own, top_of
from pymw.tasks.options import Options

_OF_PYMW = ("pymw", "cloudpickle")
# A path one step up, unless a worker or a process pool may have such a name there.
_BESIDE = re.compile(r"\.\./(?!\.\.|pymw|boinc|(files|task)(/|\Z)).+")
_MAX_FOLDERS = 10_000
_MAX_CACHED_BUNDLES = 1000
_MAX_SEARCHED_BYTES = 1 << 20  # of a function or module; larger ones hold data
# Code with these names may miss a file without raising an exception, or find one that volunteers lack,
# or learn the path of the task's folder, or leave a file there.
_LOOKS_FOR_FILES = re.compile(
    rb"glob(?!al)|listdir|scandir|iterdir|walk|exists|is_?file|is_?dir|FileNotFoundError"
    rb"|\bopen\b|read_text|read_bytes|expanduser|\bhome\b|\b(access|l?stat|getsize|get[amc]time)\b"
    rb"|\b(get_data|resources|pkg_resources)\b"
    rb"|write_text|write_bytes|\b(touch|shutil|basicConfig|\w*FileHandler)\b"
    rb"|abspath|realpath|cwd|\b(absolute|resolve|__file__|mkdtemp|mkstemp|subprocess|popen|system)\b"
    # These parts of the standard library open a file by its name.
    rb"|[Cc]onfig[Pp]arser|\b(zipfile|ZipFile|tarfile|(Gzip|BZ2|LZMA|Zstd)File|fileinput|linecache|netrc)\b"
    rb"|\b(FileIO|mailbox|ElementTree|minidom|urlretrieve|dump_stats)\b"
)
# These open files with Python's functions, so tasks that use no other libraries keep the program's paths.
_REDIRECTED_LIBRARIES = frozenset(["PIL", "matplotlib", "numpy", "pandas", "scipy"])
# Standard modules that give paths to compiled code.
_COMPILED = ("ctypes", "sqlite3")
_AFTER_SOURCE = """

def pymw_in_places(function):
    names = {{}}
    {load}
    return names["value"](function, __name__)

{entry} = pymw_in_places({entry})
"""


class _Outputs(NamedTuple):
    """The program's current folder, and the patterns of the files that tasks write back into it."""

    home: Path
    patterns: tuple[str, ...]


class ImpliedOutputs(NamedTuple):
    """The outputs of a call that come back because of `files=True`.

    Attributes:
        patterns: All of them, as the option `outputs` has them.
        certain: Those that the code is known to write; it hands the others to a library or a program.
        folders: The program's folders that the task needs, and that its inputs do not bring.
        room: The bytes that they may have together.
        listed: The patterns that the user has added, as in `outputs=[True, "*.pkl"]`.
        elsewhere: The paths outside of the program's folder that the code writes. They serve only for advice.
        are_others_scratch: Whether the user has said `outputs=False`.
    """

    patterns: tuple[str, ...] = ()
    certain: tuple[str, ...] = ()
    folders: tuple[str, ...] = ()
    room: int = 0
    listed: tuple[str, ...] = ()
    elsewhere: tuple[str, ...] = ()
    are_others_scratch: bool = False


class _Layout(NamedTuple):
    """The arguments of pymw_worker.files.redirection.Places, which documents them."""

    links: list[tuple[str, str]]
    roots: dict[str, str]
    homes: list[str]
    folders: tuple[str, ...]
    known: list[str]
    outputs: tuple[str, ...]
    in_home: list[tuple[str, str]]
    modules: list[str]
    room: int | None = None
    has_outputs: bool = False
    symlinks: tuple[tuple[str, str], ...] = ()


class TaskFolders:
    """Prepares the bundles of one master.

    Args:
        has_worker: Whether its tasks run in the volunteers' worker.
        on_volunteers: Whether that worker runs on other computers.
    """

    def __init__(self, has_worker: bool = False, on_volunteers: bool = False) -> None:
        self._has_worker = has_worker
        self._is_rehearsal = has_worker and not on_volunteers
        self._folders_by_group: WeakKeyDictionary[Any, dict[_Outputs, tuple[str, ...]]] = WeakKeyDictionary()
        self._looks_by_digest: dict[str, bool] = {}
        self._bundles: WeakValueDictionary[tuple[Any, ...], CodeBundle] = WeakValueDictionary()

    def placed(
        self, code: CodeBundle, options: Options, group: object = None, implied: ImpliedOutputs | None = None
    ) -> CodeBundle:
        """Return a bundle whose function finds the program's files elsewhere. Raises FunctionError.

        The tasks of one group, such as a map, get the same folders, so that they keep sharing their bundle.
        """
        patterns = options.outputs_in_place
        # A library may look for its data in the user's home, and raise any exception if it is not there.
        may_miss_home = self._has_worker and not options.runtime and _libraries(code)
        if not (options.files or options.outputs or may_miss_home or self._looks_for_files(code)):
            return code
        try:
            wanted = _Outputs(Path.cwd(), patterns)
        except FileNotFoundError:  # the current folder was removed
            return code
        folders = self._folders_for(wanted, group)
        room = None
        if implied is not None:
            folders = tuple(sorted({*folders, *self._folders_of_call(wanted.home, implied, group)}))
            if implied.patterns:  # these differ from call to call, and the calls must share their bundle
                wanted, room = _Outputs(wanted.home, ("**",)), implied.room
        key = code.digest, options.files, options.outputs, wanted, folders, room
        wrapped = self._bundles.get(key)
        if wrapped is None:
            layout = _layout(code, options, wanted, folders)._replace(room=room)
            wrapped = self._bundles[key] = self._with_layout(code, options, layout, wanted.home)
        return wrapped

    def _with_layout(self, code: CodeBundle, options: Options, layout: _Layout, home: Path) -> CodeBundle:
        returned = layout.outputs or options.listed_outputs
        if options.files or self._looks_for_files(code):
            layout.modules.extend(["glob", "pathlib"])
        translation = absolute_paths.of_results(code, home, layout.roots, returned)
        if self._has_worker and (layout.roots or self._is_rehearsal) and _opens_files_unseen(code):
            translation = absolute_paths.for_compiled_code(
                translation, code, layout.roots, self._is_rehearsal
            )
        return _wrapped(code, layout._replace(has_outputs=bool(returned)), translation)

    def _folders_of_call(self, home: Path, implied: ImpliedOutputs, group: object) -> tuple[str, ...]:
        """Return the program's folders in which a call's outputs may be."""
        # A search for each call of a map would list the folder of all their outputs again and again.
        wide = [pattern for pattern in implied.certain if _may_have_folders(home, pattern)]
        with suppress(FunctionError):  # too many; the task's note then names the option
            return (*implied.folders, *self._folders_for(_Outputs(home, tuple(wide)), group))
        return implied.folders

    def _folders_for(self, wanted: _Outputs, group: object) -> tuple[str, ...]:
        if group is None:
            return _output_folders(wanted)
        cache = self._folders_by_group.setdefault(group, {})
        if wanted not in cache:
            cache[wanted] = _output_folders(wanted)
        return cache[wanted]

    def _looks_for_files(self, code: CodeBundle) -> bool:
        looks = self._looks_by_digest.get(code.digest)
        if looks is None:
            looks = _mentions_file_search(code)
            if len(self._looks_by_digest) > _MAX_CACHED_BUNDLES:
                self._looks_by_digest = {}
            self._looks_by_digest[code.digest] = looks
        return looks


def _mentions_file_search(code: CodeBundle) -> bool:
    """Return whether the function's code, or the source of a module that is sent with it, looks for files."""
    names = {code.entry, *code.speaks_of}
    if code.program is not None:
        names |= code.program.snapshot.code.names
    if _LOOKS_FOR_FILES.search(" ".join(names).encode("utf-8", "replace")):
        return True
    box = container.read(code.data, bundle.KIND)
    for name, member in box.members.items():
        is_pickle = name == "function" and code.form == bundle.PICKLE
        if is_pickle or name.startswith(f"{bundle.MODULES}pymw_") or member.size >= _MAX_SEARCHED_BYTES:
            continue
        if _LOOKS_FOR_FILES.search(box.read(name)):
            return True
    return False


def _libraries(code: CodeBundle) -> frozenset[str]:
    """Return the packages that a function uses and that may open files: installed ones, and _COMPILED."""
    return _libraries_among(code.speaks_of | code.modules)


@lru_cache(maxsize=_MAX_CACHED_BUNDLES)
def _libraries_among(modules: frozenset[str]) -> frozenset[str]:
    packages = set(map(top_of, modules)) - sys.stdlib_module_names.difference(_COMPILED)
    return frozenset(name for name in packages if not is_own(name) and not name.startswith(_OF_PYMW))


def _links_in_folders(code: CodeBundle) -> list[tuple[str, str]]:
    """Return the name of a file that is sent and another name of it, for each link in the listed folders."""
    box = container.read(code.data, bundle.KIND)
    member = bundle.FILES + data_files.LINKS
    lines = os.fsdecode(box.read(member)).split("\n") if member in box.members else []
    return [(source, link) for source, _, link in (line.partition("\t") for line in lines)]


def _symlinks(code: CodeBundle, second_names: list[tuple[str, str]]) -> Iterator[tuple[str, str]]:
    """Yield the path of a file in the task's folder, and that of a symbolic link to it, for each sent link.

    A link leads to the file's path as the program has it, because there the file has all its neighbours.
    """

    def paths_of(name: str) -> list[str]:
        others = [
            path + name.removeprefix(short)
            for short, path in second_names
            if f"{name}/".startswith(f"{short}/") and not path.startswith("../")
        ]
        return [name, *others]

    lines = container.read(code.data, bundle.KIND).facts.get(bundle.SYMLINKS, "")
    for line in filter(None, lines.split("\n")):
        target, _, link = line.partition("\t")
        for path in paths_of(link):
            yield paths_of(target)[-1], path


def _layout(code: CodeBundle, options: Options, wanted: _Outputs, folders: tuple[str, ...]) -> _Layout:
    layout = _Layout(_links_in_folders(code), {}, [], folders, [], wanted.patterns, [], [], None)
    layout.homes.extend(spelling.as_posix() for spelling in spellings(wanted.home))
    known_folders = set(folders)
    in_folders = len(layout.links)
    for name, path in dict(options.matched_files()).items():
        known_folders.update(_add_listed(layout, name, path, options))
    layout = layout._replace(symlinks=tuple(_symlinks(code, layout.links[in_folders:])))
    if options.sends_named_files:
        layout.roots.update(_roots_of_program(wanted.home))
    for pattern in wanted.patterns:  # the task may create these folders
        known_folders.update(_parents(pattern))
    layout = _with_outputs_outside(layout, options, wanted.home)
    if _opens_files_unseen(code):
        layout = _with_folders_beside(layout, options)
    if options.files or layout.outputs:
        known_folders.add(".")
    layout.known.extend(sorted(known_folders))
    if layout.roots or layout.outputs:
        layout.modules.extend(sorted(_libraries(code).intersection(_COMPILED)))
    return layout


def _add_listed(layout: _Layout, name: str, path: str, options: Options) -> list[str]:
    """Give a listed file or folder its places; return the program's folders that it is in."""
    relative_path = relative_name(path)
    other_name = second_name(name, path, options.listed_outputs)
    if other_name and other_name != name:
        layout.links.append((name, other_name))
        name = other_name
    # The program's own folder is often in the home folder, but libraries don't look there.
    if (home_path := name_in_home(path)) and (not relative_path or relative_path == home_path):
        layout.in_home.append((name, home_path))
    layout.roots.update(dict.fromkeys(_spellings_of(path), name))
    return _parents(name) if name == relative_path else []


def _with_outputs_outside(layout: _Layout, options: Options, home: Path) -> _Layout:
    """Return a layout in which the task's folder has the places outside that `outputs` lists."""
    patterns = tuple(filter(is_outside, options.listed_outputs))
    folders = set(layout.folders)
    for name in outside_folders(patterns):
        path = path_of(name, home)
        layout.roots.update(dict.fromkeys(_spellings_of(str(path)), name))
        folders.update(each for each in (name, *_parents(name)[:-1]) if path_of(each, home).is_dir())
    return layout._replace(folders=tuple(sorted(folders)), outputs=(*layout.outputs, *patterns))


def _with_folders_beside(layout: _Layout, options: Options) -> _Layout:
    """Return a layout in which a listed folder such as ../data is beside the task's, for compiled code.

    The sandbox allows no symbolic links, and no changes further up.
    """
    folders = list(layout.folders)
    read = {Path(path).resolve() for _, path in options.matched_files()}
    written = outside_folders(options.listed_outputs)
    for root, name in layout.roots.items():
        is_folder = Path(root).is_dir() or not (Path(root).exists() or Path(root).suffix)
        if not (_BESIDE.fullmatch(root) and is_folder):
            continue
        if name in written:
            folders += [
                root,
                *(root + each[len(name) :] for each in layout.folders if each.startswith(f"{name}/")),
            ]
        if Path(root).resolve() in read:
            layout.links.append((name, root))
    return layout._replace(folders=tuple(folders))


def _spellings_of(path: str) -> list[str]:
    """Return the paths by which a program may name a file that is listed."""
    paths = [os.path.abspath(path), os.path.realpath(path), os.path.normpath(path)]  # noqa: PTH100
    if not relative_name(path):
        with suppress(ValueError):  # it is on another drive of Windows
            paths.append(os.path.relpath(path))
    return [each.replace("\\", "/") for each in paths]


def _roots_of_program(current: Path) -> dict[str, str]:
    """Return the names of the program's folders in the task, by their absolute paths and those with `..`."""
    roots = {}
    for folder, name in program_folders().items():
        roots[folder.as_posix()] = name
        if folder in current.parents:
            roots[Path(os.path.relpath(folder)).as_posix()] = name
    return roots


def _parents(path: str) -> list[str]:
    return [str(parent) for parent in PurePosixPath(path).parents]


def _output_folders(wanted: _Outputs) -> tuple[str, ...]:
    """Return the program's folders in which outputs may be; volunteers learn no other names."""
    home, patterns = wanted
    if not patterns:
        return ()
    folders: list[str] = []
    prefixes = ["", *(f"{name}/" for name in outside_folders(patterns))]
    while prefixes:
        prefix = prefixes.pop()
        for name in _subfolders(path_of(prefix, home)):
            folder = prefix + name
            if not any(_may_hold(folder, pattern) for pattern in patterns) or is_hidden(folder, patterns):
                continue
            if len(folders) > _MAX_FOLDERS:
                raise FunctionError(
                    f"outputs matches more than {_MAX_FOLDERS:,} directories here: name fewer"
                )
            if (path_of(folder, home) / "pyvenv.cfg").exists():
                continue
            folders.append(folder)
            if not path_of(folder, home).is_symlink():
                prefixes.append(f"{folder}/")
    return tuple(sorted(folders))


def _may_have_folders(home: Path, pattern: str) -> bool:
    """Return whether a pattern is a folder, or has wildcards in the place of one."""
    folder = pattern.rpartition("/")[0]
    return file_watch.escaped(folder) != folder or os.path.isdir(home / pattern)  # noqa: PTH112  any string


def _subfolders(folder: Path) -> list[str]:
    """Return the names of the folders in a folder; none if it cannot be read."""
    for _, subfolders, _ in os.walk(folder):
        return subfolders
    return []


def _may_hold(folder: str, pattern: str) -> bool:
    """Return whether files that match a pattern may be in this folder, or below it."""
    for part, pattern_part in zip(folder.split("/"), pattern.split("/"), strict=False):
        if pattern_part == "**":
            return True
        if not fnmatch.fnmatchcase(part, pattern_part):
            return False
    return True


def is_hidden(name: str, patterns: tuple[str, ...]) -> bool:
    """Return whether a path has a part such as .git that no pattern names; as in a shell, * does not."""
    pattern_parts = [part for pattern in patterns for part in pattern.split("/")]
    explicit_parts = [part for part in pattern_parts if not part.startswith(("*", "?", "["))]
    for part in name.split("/"):
        is_special = part.startswith(".") or part.lower() in OUR_FOLDERS
        if is_special and not outputs.chosen({part: None}, explicit_parts, {}):
            return True
    return False


def _opens_files_unseen(code: CodeBundle) -> bool:
    """Return whether a function may give paths to code that the worker cannot redirect, such as a shell."""
    return bool(_libraries(code) - _REDIRECTED_LIBRARIES) or strings.starts_programs(code)


def _wrapped(code: CodeBundle, layout: _Layout, translation: Translation) -> CodeBundle:
    arguments = tuple(layout), tuple(translation)
    load = worker_calls.in_source(redirection.load, *arguments, names="names")
    for_source = _AFTER_SOURCE.format(load=load, entry=code.entry)
    return code.wrapped(for_source, worker_calls.in_pickle(redirection.load, *arguments))
