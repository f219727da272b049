"""What the functions of Python and of libraries do with the texts and paths that they get.

Those of the standard library are known. For the others, the names of the function, of its keywords and of the
program's variables decide: `load("tables")` reads, `fit(out=…)` writes, and `groupby("results")` has no path.
"""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from enum import Enum, auto
from functools import partial
from pathlib import Path, PurePath
from typing import Any

from pymw.files.strings import looks_like_path
from pymw.files.uses import values
from pymw.files.uses.values import ANY, UNKNOWN, OpenFile, Unknown, computed, options


class Kind(Enum):
    """What a task does with a path."""

    READ = auto()
    TEST = auto()  # it needs a file, but of a folder only that it is there
    FOLDER = auto()  # it creates that folder, or works in it
    WRITE = auto()
    HAND = auto()  # to a library, which reads it if it exists, and may create it otherwise
    MAY_WRITE = auto()


@dataclass
class Call:
    """A call of a function that is not the program's.

    Attributes:
        module: The package that defines it; "" if that is not known, as for most methods.
        name: Its name.
        args, keywords: The arguments. A method of a path has that path as the first.
        spellings: The variable that is passed at each position, or "".
    """

    module: str
    name: str
    args: list[Any]
    keywords: dict[str, Any]
    spellings: list[str] = field(default_factory=list)

    @property
    def all(self) -> list[Any]:
        """All arguments."""
        return [*self.args, *self.keywords.values()]


_R, _W = (Kind.READ,), (Kind.WRITE,)
# The uses of the arguments at each position.
_BY_NAMES: dict[str, list[tuple[Kind, ...]]] = {
    "read_text read_bytes getsize getmtime stat lstat remove unlink rmtree chmod": [_R],
    "exists lexists isfile is_file access": [(Kind.TEST,)],
    "isdir is_dir mkdir makedirs": [(Kind.FOLDER,)],
    "write_text write_bytes touch": [_W],
    "copy copy2 copyfile copytree move rename renames replace unpack_archive": [_R, _W],
}
_STANDARD = {name: kinds for names, kinds in _BY_NAMES.items() for name in names.split()}
_OF_FILES = frozenset(["os", "posix", "nt", "posixpath", "ntpath", "genericpath", "shutil", "pathlib"])
_PURE = "join basename dirname split splitext abspath realpath normpath relpath expanduser"
_PURE_FUNCTIONS: dict[str, Callable[..., Any]] = {
    **{name: getattr(os.path, name) for name in _PURE.split()},
    **dict.fromkeys(["Path", "PurePath", "PosixPath", "PurePosixPath", "WindowsPath"], Path),
    "fspath": os.fspath,
    "getcwd": os.getcwd,
    "cwd": Path.cwd,
}
# Their functions open no files, but may return what they have got.
_PASSES_ON = re.compile(
    r"builtins|_?(collections|functools|json|operator|random|hashlib|warnings)|copy|dataclasses|datetime"
    r"|fnmatch|itertools|math|os|re|string|time|tqdm|typing"
)
_TAKES_TEXT = re.compile(
    r"debug|warn|warning|error|critical|exception|startswith|endswith|groupby|sort_values|set_index|format"
    r"|create_dataset|create_group|(set_|sup)?(title|[xyz]label)|legend|annotate|text|replace|r?split"
    r"|[lr]?strip|get|pop|append|set_description|writerows?|writelines"
)
_TEXT_KEYWORD = re.compile(r"labels?|title|desc|columns|usecols|index_col|by|on|key|mode|encoding|format")
_WRITES = re.compile(r"(?i)save|write|dump|export|\Ato_?(csv|excel|parquet|json|hdf|netcdf|zarr|file|pickle)")
_WRITES_TOO = frozenset(["to_feather", "to_html", "to_latex", "to_stata", "to_filename", "to_raster"])
_READS = re.compile(r"(?i)read|load|open|from|parse|scan")
_SAYS_FILE = re.compile(r"(?i)file|path|dir(?!ect(?!or))|folder|fname|dataset|store|root|connect|corpus")
_SAYS_OUTPUT = re.compile(r"(?i)(\A|_)(out|dest|dst|save)")
_STARTS_PROGRAM = frozenset(["system", "popen"])
_MODE = re.compile(r"[rwxa][bt+]{0,2}(?:[:|]\w*)?|rb?\+b?")
_FIELD = re.compile(r"%(?:\(\w+\))?[-+0#]*\d*(?:\.\d+)?[dsfgir]")


class Library:
    """Applies calls, and reports each use of a path.

    Args:
        use: Takes a value and what is done with it.
        leaves: Returns values.leaves of a value, with all that the task has put into it.
    """

    def __init__(self, use: Callable[[Any, Kind], None], leaves: Callable[[Any], Iterable[Any]]) -> None:
        self._use = use
        self._leaves = leaves

    def apply(self, call: Call) -> Any:
        """Return the value of a call."""
        if call.module in _OF_FILES or call.module == "glob":
            value = self._of_files(call)
            if value is not None:
                return value
        if call.name == "open" and call.module in ("io", "_io", "builtins", "pathlib", "gzip", "codecs"):
            return self._open(call)
        if call.module == "subprocess" or call.name in _STARTS_PROGRAM:
            self._start(call)
        elif call.module == "builtins" and call.name == "str":
            return computed(str, *call.args[:1])
        elif _PASSES_ON.fullmatch(call.module):
            is_pending = any(map(values.is_pending, call.all))
            return values.ARGUMENT if is_pending else Unknown(call.all)
        elif not _TAKES_TEXT.fullmatch(call.name) and (call.module, call.name) != ("logging", "info"):
            self._hand_over(call)
        return UNKNOWN

    def _of_files(self, call: Call) -> Any:
        """Return the value of one of Python's functions for paths; None if it is not known."""
        if call.name in _PURE_FUNCTIONS:
            return computed(_PURE_FUNCTIONS[call.name], *call.args)
        if call.name in _STANDARD:
            for argument, kinds in zip(call.all, _STANDARD[call.name], strict=False):
                for kind in kinds:
                    self._use(argument, kind)
            return call.all[-1] if len(_STANDARD[call.name]) > 1 and call.all else UNKNOWN
        first = call.all[0] if call.all else "."
        if call.name in ("listdir", "scandir", "iterdir", "walk", "chdir"):
            self._use(first, Kind.READ)
            return UNKNOWN if call.name in ("listdir", "walk") else [computed(Path, first, "*")]
        if call.name not in ("glob", "iglob", "rglob"):
            return None
        if call.module == "glob":
            pattern = computed(os.path.join, call.keywords.get("root_dir", ""), first)
        else:
            pattern = computed(Path, first, "**" if call.name == "rglob" else "", *call.all[1:2])
        self._use(pattern, Kind.READ)
        return [pattern]

    def _open(self, call: Call) -> OpenFile:
        path = call.all[0] if call.all else UNKNOWN
        for mode in options(call.keywords.get("mode", call.args[1] if len(call.args) > 1 else "r")):
            letters = mode if isinstance(mode, str) and ANY not in mode else "r+"
            # A task needs no file to append to it: its lines are appended here.
            if "r" in letters or "x" in letters or ("a" in letters and "+" in letters):
                self._use(path, Kind.READ)
            if "r" not in letters or "+" in letters:
                self._use(path, Kind.WRITE)
        return OpenFile(path)

    def _start(self, call: Call) -> None:
        """Take each word of a command for a path, as in "./sim -i input.dat"."""
        folder = call.keywords.get("cwd")
        if folder is not None:
            self._use(folder, Kind.READ)
        for leaf in self._leaves(call.args[:1] or call.keywords.get("args")):
            words = [leaf]
            if isinstance(leaf, str):
                words += re.findall(r"""[^\s='"<>|;&]+""", leaf)
            for word in words:
                path = word if folder is None else computed(os.path.join, folder, word)
                self._use(path, Kind.HAND)
                self._use(path, Kind.MAY_WRITE)

    def _hand_over(self, call: Call) -> None:
        """Note the paths among the arguments of a function that is known only by its name."""
        mode = call.keywords.get("mode", call.args[1] if len(call.args) > 1 else None)
        kinds = _kinds_of(call.name, mode if isinstance(mode, str) and _MODE.fullmatch(mode) else "")
        is_extracting = call.name in ("extract", "extractall")
        takes_file = kinds != (Kind.HAND,) or bool(_SAYS_FILE.search(call.name))
        spellings = call.spellings + [""] * len(call.args)
        named = [*zip(spellings, call.args, strict=False), *call.keywords.items()]
        for position, (spelling, argument) in enumerate(named):
            if position >= len(call.args) and _TEXT_KEYWORD.fullmatch(spelling):
                continue
            is_target = is_extracting and (spelling == "path" or position == (call.name == "extract"))
            is_file = is_target or (takes_file and position == 0) or bool(_SAYS_FILE.search(spelling))
            direct = set(map(id, options(argument)))
            for leaf in self._leaves(argument):
                is_direct = id(leaf) in direct
                may_be_word = is_file and (is_direct or kinds != _W)
                if isinstance(leaf, str) and not (may_be_word or looks_like_path(leaf)):
                    continue
                for kind in _W if is_target else kinds if is_direct or kinds == _R else (Kind.HAND,):
                    self._use(leaf, kind)
                    if kind is Kind.WRITE:  # np.save and savefig add an extension
                        self._use(computed(_with_any_extension, leaf), kind)
                if kinds == (Kind.HAND,) and _SAYS_OUTPUT.search(spelling):
                    self._use(leaf, Kind.WRITE)


def _kinds_of(name: str, mode: str) -> tuple[Kind, ...]:
    """Return what a library's function does with a path, judging by its name and its argument `mode`."""
    if name == "write" and not mode:  # a table writes to that path, but an archive reads it
        return Kind.HAND, Kind.MAY_WRITE
    if _WRITES.search(name) or name in _WRITES_TOO:
        return (*_R, *_W) if name == "to_hdf" and mode != "w" else _W
    if mode.startswith(("w", "x")):
        return _W
    if mode.startswith("a") or "+" in mode:
        return (*_R, *_W)
    return _R if mode or _READS.search(name) else (Kind.HAND,)


def _with_any_extension(path: str | PurePath) -> str:
    return f"{path}.*"


def formatted(value: Any, specification: str) -> str:
    """Return a field of an f-string."""
    if ANY in specification:
        return ANY
    return str(value) if isinstance(value, PurePath) or ANY in str(value) else format(value, specification)


def with_percent(template: Any, *fields: Any) -> str:
    """Return `template % fields`, in which a field may be unknown."""
    remaining = iter(fields)

    def filled(match: re.Match[str]) -> str:
        value = next(remaining, ANY)
        return ANY if "(" in match[0] or ANY in str(value) else str(match[0] % value)

    return _FIELD.sub(filled, template)


class _Field:
    """An argument of str.format, which accepts any specification if it is unknown."""

    def __init__(self, value: Any) -> None:
        self._value = value

    def __format__(self, specification: str) -> str:
        return formatted(self._value, specification)


def _with_fields(names: list[str], template: str, *fields: Any) -> str:
    count = len(fields) - len(names)
    keywords = dict(zip(names, map(_Field, fields[count:]), strict=True))
    try:
        return template.format(*map(_Field, fields[:count]), **keywords)
    except (LookupError, AttributeError, TypeError):
        return re.sub(r"\{[^{}]*\}", ANY, template)


def of_text(owner: str | PurePath, call: Call) -> Any:
    """Return the value of a method of a text or a path; None if it touches the disk."""
    if isinstance(owner, str):
        if call.name == "format":
            return computed(partial(_with_fields, list(call.keywords)), owner, *call.all)
        if call.name == "join" and call.args and isinstance(call.args[0], list | tuple):
            return computed(lambda *parts: owner.join(map(str, parts)), *call.args[0])
        if call.name == "join":
            return Unknown(call.all)
    elif call.name in ("resolve", "absolute", "expanduser"):
        return computed(getattr(Path(owner), call.name))
    elif not hasattr(PurePath, call.name):
        return None
    return computed(getattr(owner, call.name), *call.all)
