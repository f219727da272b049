"""What the functions of Python and of libraries do with the texts and paths that they get.

Those of the standard library are known. For the others, the names of the function, of its keywords and of the
program's variables decide: `load("tables")` reads, `fit(out=…)` writes, and `groupby("results")` has no path.
"""

from __future__ import annotations

import operator
import os
import re
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from enum import Enum, auto
from functools import partial
from pathlib import Path, PurePath
from typing import Any
from urllib.parse import unquote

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

    def argument(self, position: int, *names: str, default: Any = None) -> Any:
        """Return the argument that is passed at a position, or by one of these keywords."""
        if position < len(self.args):
            return self.args[position]
        return next((self.keywords[name] for name in names if name in self.keywords), default)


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
# The keywords for the first and the second path.
_PATH_KEYWORDS = (
    ("path", "file", "filename", "files", "name", "src", "old", "top", "pathname", "base_name", "database"),
    ("dst", "new", "target", "extract_dir", "pattern"),
)
_OPENERS = frozenset(["io", "_io", "builtins", "pathlib", "gzip", "bz2", "lzma", "codecs"])
# The modes in which these open a log; those that rotate it look at its size or its time.
_LOGS = {"basicConfig": "a", "FileHandler": "a", "WatchedFileHandler": "a"}
_LOGS |= {"RotatingFileHandler": "a+", "TimedRotatingFileHandler": "a+"}
_OF_FILES = frozenset(["os", "posix", "nt", "posixpath", "ntpath", "genericpath", "shutil", "pathlib"])
_PURE = "join basename dirname split splitext normpath relpath expanduser"
_PURE_FUNCTIONS: dict[str, Callable[..., Any]] = {
    **{name: getattr(os.path, name) for name in _PURE.split()},
    **dict.fromkeys(["Path", "PurePath", "PosixPath", "PurePosixPath", "WindowsPath"], Path),
    "fspath": os.fspath,
}
# Their values depend on the current folder.
_MAKE_ABSOLUTE: dict[str, Callable[[Any], Any]] = {
    "abspath": os.path.abspath,
    "realpath": os.path.realpath,
    "getcwd": os.path.abspath,
    "cwd": lambda path: Path(path).absolute(),
    "absolute": lambda path: Path(path).absolute(),
    "resolve": lambda path: Path(path).resolve(),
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
_TABLE_OPENS = re.compile(r"(?i)\Ato_|read|load|open|save|write|dump|export|file|store")
_TABLE_CALLS = frozenset(["apply", "map", "pipe"])
_SAYS_OUTPUT = re.compile(r"(?i)(\A|_)(out|dest|dst|save)")
_STARTS_PROGRAM = frozenset(["system", "popen"])
_DATABASE_URL = re.compile(r"(?:sqlite|duckdb)[+\w]*:///(?:file:)?([^?]*).*|file:(?://)?([^?]*).*")
_IN_QUERY = re.compile(r"(?i)\b(?:attach(?:\s+database)?\s|from\s|join\s|read_\w+\()\s*'([^']+)'")
_CHANGES_DATABASE = re.compile(r"(?i)(\A|;)\s*(insert|update|delete|replace|drop|alter|create(?!\s+temp))\s")
_MODE = re.compile(r"[rwxa][bt+]{0,2}(?:[:|]\w*)?|rb?\+b?")
_FIELD = re.compile(r"%(?:\(\w+\))?[-+0#]*\d*(?:\.\d+)?[dsfgir]")


class Library:
    """Applies calls, and reports each use of a path.

    Args:
        leaves: Returns values.leaves of a value, with all that the task has put into it.

    Attributes:
        uses: Each path from the program's current folder, with what is done to it.
        folder: The task's current folder, as a path from there.
    """

    def __init__(self, leaves: Callable[[Any], Iterable[Any]]) -> None:
        self.uses: set[tuple[str, Kind]] = set()
        self.folder: Any = ""
        self._leaves = leaves

    def use(self, value: Any, kind: Kind) -> None:
        """Note that the texts and paths in a value are used."""
        for leaf in self._leaves(value):
            if isinstance(leaf, str | PurePath):
                paths = options(self._from_start(leaf))
                self.uses.update((str(path), kind) for path in paths if isinstance(path, str | PurePath))

    def _from_start(self, path: Any) -> Any:
        """Return the path that leads to the same place from the program's current folder."""
        if self.folder == "" or (isinstance(path, str | PurePath) and PurePath(path).is_absolute()):
            return path
        return computed(_joined, self.folder, path)

    def apply(self, call: Call) -> Any:
        """Return the value of a call."""
        if call.name == "chdir" and call.module in (*_OF_FILES, "contextlib"):
            folder = call.argument(0, "path", default=UNKNOWN)
            # Programs and compiled libraries read the files there unseen; ".." only leads back.
            self.use(computed(_unless_parent, folder), Kind.READ)
            self.folder = self._from_start(folder)
            return UNKNOWN
        if call.module in _OF_FILES or call.module == "glob":
            value = self._of_files(call)
            if value is not None:
                return value
        if opened := self._opened(call):
            return opened
        if call.module == "subprocess" or call.name in _STARTS_PROGRAM:
            self._start(call)
        elif call.module == "builtins" and call.name == "str":
            return computed(str, *call.args[:1])
        elif _PASSES_ON.fullmatch(call.module):
            is_pending = any(map(values.is_pending, call.all))
            return values.ARGUMENT if is_pending else Unknown(call.all)
        elif not _takes_text(call):
            self._hand_over(call)
        return UNKNOWN

    def of_table(self, call: Call, sources: list[Any]) -> Any:
        """Return the value of a call of pandas, which may hold parts of these sources."""
        # In `table.pipe(library.merge, "a.csv")`, that function gets the path.
        if _TABLE_OPENS.search(call.name) or call.name in _TABLE_CALLS:
            self._hand_over(call)
        elif call.name == "get" or not _takes_text(call):  # a cell counts when other code uses it as a path
            sources = [*sources, *call.all]
        with_texts = [source for source in sources if any(True for _ in self._leaves(source))]
        return Unknown([values.TABLE, *with_texts]) if with_texts else values.TABLE

    def _of_files(self, call: Call) -> Any:
        """Return the value of one of Python's functions for paths; None if it is not known."""
        first = call.argument(0, *_PATH_KEYWORDS[0], default=".")
        second = call.argument(1, *_PATH_KEYWORDS[1], default="")
        if call.name in _PURE_FUNCTIONS:
            return computed(_PURE_FUNCTIONS[call.name], *call.args)
        if call.name in _MAKE_ABSOLUTE:
            return computed(partial(_made_absolute, call.name), self._from_start(first))
        if call.name in _STANDARD:
            for path, kinds in zip((first, second), _STANDARD[call.name], strict=False):
                for kind in kinds:
                    self.use(path, kind)
            return second if len(_STANDARD[call.name]) > 1 else UNKNOWN
        if call.name == "make_archive":
            self.use(call.argument(2, "root_dir"), Kind.READ)
            self.use(computed(_with_any_extension, first), Kind.WRITE)
            return UNKNOWN
        if call.name in ("listdir", "scandir", "iterdir", "walk"):
            self.use(first, Kind.READ)
            return UNKNOWN if call.name in ("listdir", "walk") else [computed(Path, first, "*")]
        if call.name not in ("glob", "iglob", "rglob"):
            return None
        if call.module == "glob":
            pattern = computed(os.path.join, call.keywords.get("root_dir", ""), first)
        else:
            pattern = computed(Path, first, "**" if call.name == "rglob" else "", second)
        self.use(pattern, Kind.READ)
        return [pattern]

    def _opened(self, call: Call) -> OpenFile | None:
        """Return the file of one of Python's functions that open one; None for any other call."""
        path = call.argument(0, *_PATH_KEYWORDS[0], default=UNKNOWN)
        if call.name == "open" and call.module in _OPENERS:
            return self._open(path, call.argument(1, "mode", default="r"))
        if call.name == "open" and call.module in _OF_FILES:
            flags = call.argument(1, "flags")
            is_only_read = isinstance(flags, int) and not flags & (os.O_WRONLY | os.O_RDWR | os.O_CREAT)
            return self._open(path, "r" if is_only_read else "r+")
        if call.module == "logging" and call.name in _LOGS:
            return self._open(path, call.argument(1, "mode", "filemode", default=_LOGS[call.name]))
        if call.module == "fileinput" and call.argument(1, "inplace"):
            self.use(computed(operator.add, computed(str, path), call.argument(2, "backup")), Kind.WRITE)
            return self._open(path, "r+")
        if call.name == "connect" and call.module in ("sqlite3", "_sqlite3"):
            path = computed(_without_url, path)
            self.use(path, Kind.HAND)
            return OpenFile(path)
        return None

    def of_open_file(self, file: OpenFile, call: Call) -> Any:
        """Return the value of a method of an open file, or of a connection to a database."""
        if call.name == "tell":  # it asks how long the file is
            self.use(file.path, Kind.READ)
        queries = self._leaves(call.args[:1]) if call.name.startswith("execute") else ()
        queries = [query for query in queries if isinstance(query, str)]
        if any(map(_CHANGES_DATABASE.search, queries)):
            self.use(file.path, Kind.WRITE)
        self.use([_IN_QUERY.findall(query) for query in queries], Kind.READ)
        return file if call.name == "cursor" else UNKNOWN

    def _open(self, path: Any, modes: Any) -> OpenFile:
        for mode in options(modes):
            letters = mode if isinstance(mode, str) and ANY not in mode else "r+"
            # A task needs no file to append to it: its lines are appended here.
            if "r" in letters or "x" in letters or ("a" in letters and "+" in letters):
                self.use(path, Kind.READ)
            if "r" not in letters or "+" in letters:
                self.use(path, Kind.WRITE)
        return OpenFile(path)

    def _start(self, call: Call) -> None:
        """Take each word of a command for a path, as in "./sim -i input.dat"."""
        # The program may read any file of the folder that it is started in.
        folder = call.keywords.get("cwd")
        if folder is not None:
            self.use(folder, Kind.READ)
        for leaf in self._leaves(call.args[:1] or call.keywords.get("args")):
            words = [leaf]
            if isinstance(leaf, str):
                words += re.findall(r"""[^\s='"<>|;&]+""", leaf)
            for word in words:
                path = word if folder is None else computed(os.path.join, folder, word)
                self.use(path, Kind.HAND)
                self.use(path, Kind.MAY_WRITE)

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
            if call.name == "to_sql" and isinstance(argument, OpenFile):
                self.use(argument.path, Kind.WRITE)
            direct = set(map(id, options(argument)))
            for leaf in self._leaves(argument):
                is_direct = id(leaf) in direct
                may_be_word = is_file and (is_direct or kinds != _W)
                if isinstance(leaf, str) and not (may_be_word or looks_like_path(leaf)):
                    continue
                if isinstance(leaf, str):
                    self.use(_IN_QUERY.findall(leaf), Kind.READ)
                for kind in _W if is_target else kinds if is_direct or kinds == _R else (Kind.HAND,):
                    self.use(_without_url(leaf), kind)
                    if kind is Kind.WRITE:  # np.save and savefig add an extension
                        self.use(computed(_with_any_extension, leaf), kind)
                if kinds == (Kind.HAND,) and _SAYS_OUTPUT.search(spelling):
                    self.use(leaf, Kind.WRITE)


def _joined(folder: str | PurePath, path: str | PurePath) -> str | PurePath:
    """Return a path in a folder. One whose beginning is unknown may be anywhere, and stays as it is."""
    return path if str(path).startswith(ANY) else os.path.join(folder, path)  # noqa: PTH118


def _unless_parent(folder: str | PurePath) -> str | PurePath | None:
    return None if PurePath(folder).name == ".." else folder


def _made_absolute(function: str, path: str | PurePath) -> Any:
    return path if str(path).startswith(ANY) else _MAKE_ABSOLUTE[function](path)


def _takes_text(call: Call) -> bool:
    """Return whether a function's strings are messages, labels or keys."""
    if call.name == "info":  # a logger's method, unlike soundfile.info(path)
        return call.module in ("", "logging")
    return bool(_TAKES_TEXT.fullmatch(call.name)) or call.name.endswith(("Error", "Exception", "Warning"))


def _without_url(path: Any) -> Any:
    """Return the path in a URL such as "sqlite:///a.db" or "file:a.db?mode=ro"; anything else as it is."""
    url = _DATABASE_URL.fullmatch(path) if isinstance(path, str) else None
    return unquote(url[1] or url[2] or "") if url else path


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
    elif call.name == "expanduser":
        return computed(Path(owner).expanduser)
    elif not hasattr(PurePath, call.name):
        return None
    return computed(getattr(owner, call.name), *call.all)
