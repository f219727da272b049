"""Finishes a code bundle for volunteers, who can read all of it, and tells the user what that is.

    pip install -e .        # lab/ has __init__.py, but also credentials.json and patients.csv

A task that imports `lab` gets its modules and the data that package_data.py chooses, except what
pymw_packager.private_files keeps back.
"""

from __future__ import annotations

import os
import re
import threading
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from pymw_packager import hashing, private_files
from pymw_packager.layers.plan import Plan
from pymw_packager.private_files import own_keys
from pymw_packager.sizes import size
from pymw_packager.warn_once import WarnOnce
from pymw_worker.files import withheld
from pymw_worker.formats import bundle, container

from pymw import terminal
from pymw.errors import ArgumentError
from pymw.files import companions, data_files, package_data
from pymw.files.public_list import ListFile, say
from pymw.programs.code_bundle import CodeBundle
from pymw.system import current_folder
from pymw.tasks.options import ListedFiles, Options

_SHOWN = 6  # names in a line
_HASH_OF_FOLDER = re.compile(r"^[0-9a-f]{8}/")  # of file_names.name_inside; it tells the user nothing
_NUMBER = re.compile(r"\d+")
_LISTED = "the option files or the command names it, or its directory"
_GROWTH = 10  # the user is told again when the files have grown this many times


def filtered(code: CodeBundle, options: Options, warnings: WarnOnce) -> CodeBundle:
    """Return the bundle without the files that the gate keeps here, and warn of each.

    Raises ArgumentError.
    """
    box = container.read(code.data, bundle.KIND)
    refuse_own_keys(box.read("function"), f"the variables of {code.shown_name}")
    reasons = _reasons_to_keep(box, code, options)
    _warn_of_partial_formats(code, options, warnings)
    if options.reads_originals:
        reasons |= dict.fromkeys(_found_in_place(box, options), "")
    if not reasons:
        return without_unnamed_data(code, options)
    if not options.reads_originals:
        warnings.warn(private_files.warning({_name_of(member): why for member, why in reasons.items()}))
    members = {member: box.read(member) for member in box.members if member not in reasons}
    large = tuple(file for file in code.large if bundle.FILES + file.name not in reasons)
    facts = {fact: text for fact, text in box.facts.items() if fact != bundle.LARGE}
    if large:
        facts[bundle.LARGE] = "\n".join(file.line for file in large)
    data = bytes(container.pack(bundle.KIND, facts, members))
    code = replace(code, data=data, digest=bundle.read(data).digest, large=large)
    return without_unnamed_data(code, options)


def without_unnamed_data(code: CodeBundle, options: Options) -> CodeBundle:
    """Return the bundle with a list that fails tasks, in the place of its packages' unnamed data files."""
    names = package_data.unlisted(package_data.unnamed(code), options)
    if not names:
        return code
    box = container.read(code.data, bundle.KIND)
    removed = {bundle.MODULES + name for name in names}
    members = {member: box.read(member) for member in box.members if member not in removed}
    if not options.shared_disk:  # there, tasks find the originals beside their modules
        templates = package_data.templates_in(code)
        listing = withheld.pack(
            withheld.PACKAGE_DATA, names, templates, package_data.lists_only_modules(code)
        )
        members[f"{bundle.FILES}{withheld.FOLDER}/{hashing.sha256(listing)[:16]}"] = listing
    data = bytes(container.pack(bundle.KIND, box.facts, members))
    return replace(code, data=data, digest=bundle.read(data).digest)


def _found_in_place(box: container.Container, options: Options) -> Iterator[str]:
    """Yield the members beside modules' texts that a task finds on the shared disk, through sys.path."""
    folders = options.place.path if options.place else ()
    for name in _names_in(bundle.MODULES, box.members):
        if not name.endswith(".py") and any(os.access(Path(folder, name), os.R_OK) for folder in folders):
            yield bundle.MODULES + name


def _reasons_to_keep(box: container.Container, code: CodeBundle, options: Options) -> dict[str, str]:
    """Return why the gate keeps each member or large file here, for those that it does."""
    listed = {Path(path).resolve() for _, path in options.listed_files}
    matched = options.matched_files()
    paths = {member: _path_of(member, matched) for member in box.members if _is_users(member)}
    reasons = {}
    for member, path in paths.items():
        if reason := _reason_to_keep_member(member, box.read(member), path, _is_among(path, listed)):
            reasons[member] = reason
    for file in code.large:
        if reason := _reason_to_keep(file, _is_among(file.path, listed)):
            reasons[bundle.FILES + file.name] = reason
    return reasons


def _reason_to_keep_member(member: str, content: bytes, path: Path | None, is_listed: bool) -> str:
    try:
        reason = private_files.reason_to_keep_bytes(_name_of(member), content, path, is_listed)
    except private_files.IgnoreFileError as error:
        raise ArgumentError(str(error)) from None
    if reason or is_listed or not member.startswith(bundle.FILES):
        return reason
    return private_files.reason_to_keep_script(_name_of(member), content)


def _reason_to_keep(file: data_files.LargeFile, is_listed: bool) -> str:
    """Ask the gate about the bytes that would be sent: a spooled file may have changed since."""
    if file.copy:
        return _reason_to_keep_member(bundle.FILES + file.name, file.copy.read(), file.path, is_listed)
    return data_files.reason_to_keep(file.name, file.path, is_listed)


def _warn_of_partial_formats(code: CodeBundle, options: Options, warnings: WarnOnce) -> None:
    """Warn of the files that libraries read together with a listed or a large one, and will not find."""
    listed = [Path(os.path.abspath(path)) for _, path in options.matched_files()]  # noqa: PTH100
    for path in filter(os.path.isfile, listed):
        for other in (*companions.known(path), *companions.linked(path)):
            if not any(other.is_relative_to(each) for each in listed):
                message = f"tasks get {path.name} without {other.name}, and may read only a part of its data"
                warnings.warn(terminal.visible(f"{message}: add {str(other)!r} to files="), topic=path)
    for file in code.beside:  # the task has a link to it, and SQLite looks for a journal beside the target
        if companions.has_journal(file.path):
            message = (
                f"tasks may miss the latest changes of {file.name}: close that database before you submit"
            )
            warnings.warn(terminal.visible(message))


def refuse_own_keys(pickled: bytes, what: str) -> None:
    """Raise ArgumentError if a pickle has one of PyMW's keys."""
    if own_keys.is_in(pickled):
        raise ArgumentError(f"{what} have one of PyMW's keys, which volunteers must never get: remove it")


def _name_of(member: str) -> str:
    """Return a member's path in the task's folder; "" for the function itself."""
    return member.partition("/")[2]


def _is_users(member: str) -> bool:
    name = _name_of(member)
    return bool(name) and not name.startswith("__pycache__/")


def _is_among(path: Path | None, real_paths: set[Path]) -> bool:
    return path is not None and path.resolve() in real_paths


def _path_of(member: str, files: ListedFiles) -> Path | None:
    """Return where a member of a bundle has been read; None if that is not known."""
    name = _name_of(member)
    if member.startswith(bundle.MODULES):
        return package_data.path_beside_modules(name)
    for listed_name, listed_path in reversed(files):
        top = listed_name.replace("\\", "/")
        if f"{name}/".startswith(f"{top}/"):
            return Path(listed_path, name[len(top) + 1 :])
    return Path(name) if os.path.isfile(name) else None  # noqa: PTH113  a command's line names it


class Outgoing(NamedTuple):
    """A file that tasks will get.

    Attributes:
        path: Its path here.
        reason: Why, as a clause for the user.
        is_guess: Whether tasks may not need it.
    """

    path: Path
    reason: str
    is_guess: bool = False


class Announcer:
    """Tells the user what volunteers can read of one program's tasks. Any thread may use it."""

    def __init__(self, is_rehearsal: bool = False) -> None:
        self._can = "could" if is_rehearsal else "can"
        self._lock = threading.RLock()
        self._list = ListFile()
        self._announced_code: set[tuple[str, ...]] = {()}  # the lines about modules and packages
        self._listed_code: set[str] = set()
        self._sizes: dict[str, int] = {}  # of all files, by their names in tasks
        self._total = 0
        self._announced_total = 0
        self._announced_series: set[str] = set()
        self._new_reasons: dict[str, str] = {}  # of the files that are not in the list yet, by their names
        self._new_guesses: list[str] = []

    def add(self, files: Mapping[str, Outgoing]) -> None:
        """Count files that tasks will get, given by their names there."""
        for name, file in files.items():
            with suppress(OSError):  # sending it reports that
                self._count(name, file.path.stat().st_size, file.reason, file.is_guess)

    def announce(self, code: CodeBundle, plan: Plan) -> None:
        """List once what a bundle makes public, if that is more than its function and public packages."""
        with self._lock:
            for name, nbytes in _sizes_of_files(code).items():
                self._count(name, nbytes, _LISTED)
            entries = set(_entries_about_code(code, plan)) - self._listed_code
            self._listed_code |= entries
            self._list.add(sorted(entries))
            lines = _lines_about_code(code, plan)
            has_new_code = tuple(lines) not in self._announced_code
            self._announced_code.add(tuple(lines))
            news = self._news_of_files()
            if news or has_new_code:
                heading = (
                    f"pymw: volunteers {self._can} read {code.shown_name} with its variables and arguments"
                )
                say(f"{heading}, and also", *lines, *news, f"  {self._list.whereabouts}")

    def announce_additions(self) -> None:
        """Before a job is sent, list the files that have been added."""
        with self._lock:
            if news := self._news_of_files():
                say(f"pymw: volunteers {self._can} now also read", *news, f"  {self._list.whereabouts}")

    def _count(self, name: str, nbytes: int, reason: str, is_guess: bool = False) -> None:
        with self._lock:
            if name not in self._sizes:
                self._new_reasons[name] = f"a guess: {reason}" if is_guess else reason
                if is_guess:
                    self._new_guesses.append(name)
            self._total += nbytes - self._sizes.get(name, 0)
            self._sizes[name] = nbytes

    def _news_of_files(self) -> list[str]:
        """Write the new files to the list, and return the lines that tell the user of them.

        Files whose names differ only in numbers are a series, which is mentioned again only if all has grown.
        """
        reasons, self._new_reasons = self._new_reasons, {}
        guesses, self._new_guesses = self._new_guesses, []
        self._list.add(f"{_shown(name)}: {reason}" for name, reason in sorted(reasons.items()))
        names = [name for name in reasons if _series_of(name) not in self._announced_series]
        guesses = [name for name in guesses if _series_of(name) not in self._announced_series]
        self._announced_series.update(map(_series_of, names))
        has_series = any(_NUMBER.search(_shown(name)) and reasons[name] != _LISTED for name in names)
        is_first = len(reasons) == len(self._sizes)
        if is_first or self._total > _GROWTH * self._announced_total:
            self._announced_total = self._total
            described = list(_by_folder(self._sizes))
        else:
            described = sorted(map(_shown, names)) if len(names) <= _SHOWN else list(_by_folder(names))
        lines = [f"  files: {_shortened(described)}; {size(self._total)} in all"] if described else []
        if guesses:
            lines.append(f"  of which PyMW has guessed: {_shortened(sorted(map(_shown, guesses)))}")
        if has_series:
            lines.append("  later calls may add files with other numbers to the list, without a message")
        return lines


_announcers: dict[tuple[str | None, str | None], Announcer] = {}  # by project and current folder
if hasattr(os, "register_at_fork"):  # another thread may hold their locks
    os.register_at_fork(after_in_child=_announcers.clear)


def announcer_for(project: str | None) -> Announcer:
    """Return the Announcer of all masters that use a project; None stands for a rehearsal."""
    key = project, current_folder.read()  # elsewhere, the same names mean other files
    return _announcers.setdefault(key, Announcer(is_rehearsal=project is None))


def _shown(name: str) -> str:
    return _HASH_OF_FOLDER.sub("", name)


def _series_of(name: str) -> str:
    return _NUMBER.sub("0", _shown(name))


def _entries_about_code(code: CodeBundle, plan: Plan) -> Iterator[str]:
    """Yield a line of the whole list for each module, each file beside one, and each private package."""
    for name in _modules_and_their_data(code):
        yield f"{name}: {'tasks may import it' if _is_code(name) else 'your code or an option names it'}"
    for name in _private_packages(plan):
        yield f"the package {name}, with its files: tasks need it, and it is not public"


def _modules_and_their_data(code: CodeBundle) -> list[str]:
    members = container.read(code.data, bundle.KIND).members
    return [name for name in _names_in(bundle.MODULES, members) if not name.startswith("pymw_")]


def _private_packages(plan: Plan) -> list[str]:
    return sorted({name for each in plan.platforms.values() for name in each.private})


def _sizes_of_files(code: CodeBundle) -> dict[str, int]:
    members = container.read(code.data, bundle.KIND).members
    sizes = {file.name: file.nbytes for file in code.large}
    for name in _names_in(bundle.FILES, members):
        if not name.startswith("__pycache__/"):  # PyMW's own
            sizes[name] = members[bundle.FILES + name].size
    return sizes


def _lines_about_code(code: CodeBundle, plan: Plan) -> list[str]:
    modules = _modules_and_their_data(code)
    kinds = {
        "your modules": list(_by_folder(filter(_is_code, modules))),
        "data in their directories": [name for name in sorted(modules) if not _is_code(name)],
        "your projects and named packages": _private_packages(plan),
    }
    return [f"  {kind}: {_shortened(names)}" for kind, names in kinds.items() if names]


def _top_of(name: str) -> str:
    """Return the name of a top-level file, or that of its top-level folder with a slash."""
    return "".join(_shown(name).partition("/")[:2])


def _names_in(folder: str, members: Iterable[str]) -> list[str]:
    return [_name_of(member) for member in members if member.startswith(folder)]


def _is_code(name: str) -> bool:
    return name.endswith((".py", ".pyi", ".so", ".pyd", "/py.typed")) or ".dist-info/" in name


def _by_folder(names: Iterable[str]) -> Iterator[str]:
    """Yield each top-level file, and each top-level folder with its number of files."""
    counts = Counter(map(_top_of, names))
    for top, count in sorted(counts.items()):
        yield f"{top} ({count:,} {'file' if count == 1 else 'files'})" if top.endswith("/") else top


def _shortened(names: list[str]) -> str:
    text = ", ".join(names[:_SHOWN])
    return f"{text} and {len(names) - _SHOWN:,} more" if len(names) > _SHOWN else text
