"""What the functions of Python and of libraries do with the texts and paths that they get.

Those of the standard library are known. For the others, the names of the function, of its keywords and of the
program's variables decide: `load("tables")` reads, `fit(out=…)` writes, and `groupby("results")` has no path.
"""

from __future__ import annotations

import operator
import os
import re
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path, PurePath
from typing import NamedTuple
from urllib.parse import unquote

from pymw.files.strings import looks_like_path
from pymw.files.uses import listings
from pymw.files.uses.record import Doubt, Kind, Record, sure_parts
from pymw.files.uses.values import (
    ANY,
    NUMBER,
    TABLE,
    UNKNOWN,
    Call,
    OpenFile,
    Text,
    Unknown,
    computed,
    for_each,
    has_wildcard,
    options,
)

_READ, _WRITE, _HAND = (Kind.READ,), (Kind.WRITE,), (Kind.HAND,)

# The standard library

_OF_FILES = frozenset(["os", "posix", "nt", "posixpath", "ntpath", "genericpath", "shutil", "pathlib"])
# What these functions do with their first path, and with their second.
_BY_NAMES = {
    "read_text read_bytes getsize getmtime stat lstat remove unlink rmtree chmod": [Kind.READ],
    "exists lexists isfile is_file access": [Kind.TEST],
    "isdir is_dir mkdir makedirs": [Kind.FOLDER],
    "write_text write_bytes touch": [Kind.WRITE],
    "copy copy2 copyfile copytree move rename renames replace unpack_archive": [Kind.READ, Kind.WRITE],
}
_STANDARD = {name: kinds for names, kinds in _BY_NAMES.items() for name in names.split()}
_FIRST_PATH = ("path", "file", "filename", "files", "name", "src", "old", "top", "pathname", "base_name")
_SECOND_PATH = ("dst", "new", "target", "extract_dir", "pattern")
_TESTS_OF_ENTRIES: dict[str, Callable[[str], bool]] = {
    **dict.fromkeys(["exists", "lexists"], os.path.exists),
    **dict.fromkeys(["isfile", "is_file"], os.path.isfile),
    **dict.fromkeys(["isdir", "is_dir"], os.path.isdir),
}
_OPENERS = frozenset(["io", "_io", "builtins", "pathlib", "gzip", "bz2", "lzma", "codecs"])
# The modes in which these open a log; those that rotate it look at its size or its time.
_LOGS = {"basicConfig": "a", "FileHandler": "a", "WatchedFileHandler": "a"}
_LOGS |= {"RotatingFileHandler": "a+", "TimedRotatingFileHandler": "a+"}
_PURE = "join basename dirname split splitext normpath"
_PURE_FUNCTIONS: dict[str, Callable[..., object]] = {
    **{name: getattr(os.path, name) for name in _PURE.split()},
    **dict.fromkeys(["Path", "PurePath", "PosixPath", "PurePosixPath", "WindowsPath"], Path),
    "relpath": os.path.relpath,
    "expanduser": lambda path: type(path)(os.path.expanduser(path)),  # noqa: PTH111  it never raises
    "fspath": os.fspath,
}
# Their values depend on the current folder.
_MAKE_ABSOLUTE: dict[str, Callable[[Text], Text]] = {
    "abspath": os.path.abspath,
    "realpath": os.path.realpath,
    "getcwd": os.path.abspath,
    "cwd": lambda path: Path(path).absolute(),
    "absolute": lambda path: Path(path).absolute(),
    "resolve": lambda path: Path(os.path.realpath(path)),
}
# Their functions open no files, but may return what they have got.
_PASSES_ON = re.compile(
    r"builtins|_?(collections|functools|json|operator|random|hashlib|warnings)|copy|dataclasses|datetime"
    r"|fnmatch|itertools|math|os|re|string|time|tqdm|typing"
)
_RETURNS_NUMBER = frozenset(["randint", "randrange", "integers", "getpid", "floor", "ceil"])
_STARTS_PROGRAM = frozenset(["system", "popen"])
_WORD_OF_COMMAND = re.compile(r"""[^\s='"<>|;&]+""")

# Other libraries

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
_MODE = re.compile(r"[rwxa][bt+]{0,2}(?:[:|]\w*)?|rb?\+b?")
# The position at which these methods of archives get the folder to unpack into.
_EXTRACTS_TO = {"extractall": 0, "extract": 1}
_TABLE_OPENS = re.compile(r"(?i)\Ato_|read|load|open|save|write|dump|export|file|store")
_TABLE_CALLS = frozenset(["apply", "map", "pipe"])

# Databases

_DATABASE_URL = re.compile(r"(?:sqlite|duckdb)[+\w]*:///(?:file:)?([^?]*).*|file:(?://)?([^?]*).*")
_IN_QUERY = re.compile(r"(?i)\b(?:attach(?:\s+database)?\s|from\s|join\s|read_\w+\()\s*'([^']+)'")
_CHANGES_DATABASE = re.compile(r"(?i)(\A|;)\s*(insert|update|delete|replace|drop|alter|create(?!\s+temp))\s")


class _Argument(NamedTuple):
    """An argument of a function that is known only by its name.

    Attributes:
        value: The argument.
        kinds: What the function does with it if it is a path.
        is_file: Whether the names say that it is one, so that even a single word counts.
        is_output: Whether they say that the function writes there.
    """

    value: object
    kinds: tuple[Kind, ...]
    is_file: bool
    is_output: bool


class Library:
    """Applies the calls of functions that are not the program's, and notes their uses in a record."""

    def __init__(self, record: Record) -> None:
        self._record = record

    def apply(self, call: Call) -> object:
        """Return the value of a call."""
        if call.name == "chdir" and call.module in (*_OF_FILES, "contextlib"):
            self._change_folder(call.argument(0, "path", default=UNKNOWN))
            return UNKNOWN
        if call.name in _RETURNS_NUMBER:
            return NUMBER
        if call.module in (*_OF_FILES, "glob") and (value := self._of_files(call)) is not None:
            return value
        if opened := self._opened(call):
            return opened
        if call.module == "subprocess" or call.name in _STARTS_PROGRAM:
            self._start(call)
        elif _PASSES_ON.fullmatch(call.module):
            return Unknown(call.all)
        elif not _takes_text(call):
            self._hand_over(call)
        return UNKNOWN

    def of_table(self, call: Call, sources: list[object]) -> object:
        """Return the value of a call of pandas, which may hold parts of these sources."""
        # In `table.pipe(library.merge, "a.csv")`, that function gets the path.
        if _TABLE_OPENS.search(call.name) or call.name in _TABLE_CALLS:
            self._hand_over(call)
        elif call.name == "get" or not _takes_text(call):  # a cell counts when other code uses it as a path
            sources = [*sources, *call.all]
        with_texts = [source for source in sources if any(self._record.texts_in(source))]
        return Unknown([TABLE, *with_texts]) if with_texts else TABLE

    def of_open_file(self, file: OpenFile, call: Call) -> object:
        """Return the value of a method of an open file, or of a connection to a database."""
        if call.name == "tell":  # it asks how long the file is
            self._record.use(file.path, Kind.READ)
        if call.name.startswith("execute"):
            query = call.argument(0)
            for text in map(str, self._record.texts_in(query)):
                if _CHANGES_DATABASE.search(text):
                    self._record.use(file.path, Kind.WRITE)
                self._use_files_in_query(text, is_sure=text is query)
        return file if call.name == "cursor" else UNKNOWN

    def _change_folder(self, folder: object) -> None:
        # Programs and compiled libraries read the files there unseen; ".." only leads back.
        self._record.use(computed(_unless_parent, folder), Kind.LIST)
        self._record.folder = self._record.from_start(computed(os.fspath, folder))

    def _of_files(self, call: Call) -> object:
        """Return the value of one of Python's functions for paths; None if it is not known."""
        first = call.argument(0, *_FIRST_PATH, default=".")
        second = call.argument(1, *_SECOND_PATH, default="")
        if call.name in _PURE_FUNCTIONS:
            return computed(_PURE_FUNCTIONS[call.name], *call.args)
        if call.name in _MAKE_ABSOLUTE:
            return computed(partial(_made_absolute, call.name), self._record.from_start(first))
        if call.name in listings.FUNCTIONS:
            return listings.listing_of(call, first, second, self._record)
        if call.name in _TESTS_OF_ENTRIES and self._is_listed(first):
            # The task asks only about the entries that it has, so the question is no reason to send one.
            return _TESTS_OF_ENTRIES[call.name](str(first))
        if call.name == "make_archive":
            self._record.use(call.argument(2, "root_dir"), Kind.READ)
            self._record.use(computed(_with_any_extension, first), Kind.WRITE)
            return UNKNOWN
        if call.name not in _STANDARD:
            return None
        for path, kind in zip((first, second), _STANDARD[call.name], strict=False):
            self._record.use(path, kind)
        return second if len(_STANDARD[call.name]) > 1 else UNKNOWN

    def _is_listed(self, path: object) -> bool:
        """Return whether a loop that is being read has got a path from a listing."""
        return self._record.doubt is Doubt.CHOICE and self._record.is_entry(path)

    def _unless_listed_folder(self, path: object) -> object:
        """Return a path to open; UNKNOWN for a directory of a listing, as no task can open that."""
        is_folder = self._record.is_entry(path) and Path(str(path)).is_dir()
        return UNKNOWN if is_folder else path

    def _opened(self, call: Call) -> OpenFile | None:
        """Return the file of one of Python's functions that open one; None for any other call."""
        path = call.argument(0, *_FIRST_PATH, "database", default=UNKNOWN)
        if call.name == "open" and call.module in _OPENERS:
            return self._open(path, call.argument(1, "mode", default="r"))
        if call.name == "open" and call.module in _OF_FILES:
            return self._open(path, _mode_of_flags(call.argument(1, "flags")))
        if call.module == "logging" and call.name in _LOGS:
            return self._open(path, call.argument(1, "mode", "filemode", default=_LOGS[call.name]))
        if call.module == "fileinput" and call.argument(1, "inplace") is True:
            backup = computed(operator.add, computed(str, path), call.argument(2, "backup"))
            self._record.use(backup, Kind.WRITE)
            return self._open(path, "r+")
        if call.name == "connect" and call.module in ("sqlite3", "_sqlite3"):
            path = computed(_without_url, path)
            self._record.use(path, Kind.HAND)
            return OpenFile(path)
        return None

    def _open(self, path: object, modes: object) -> OpenFile:
        path = for_each(path, self._unless_listed_folder)
        for mode in options(modes):
            letters = mode if isinstance(mode, str) and not has_wildcard(mode) else "r+"
            # A task needs no file to append to it: its lines are appended here.
            if "r" in letters or "x" in letters or ("a" in letters and "+" in letters):
                with self._record.doubting(Doubt.NONE if letters is modes else Doubt.CONDITION):
                    self._record.use(path, Kind.READ)
            if "r" not in letters or "+" in letters:
                self._record.use(path, Kind.WRITE)
        return OpenFile(path)

    def _start(self, call: Call) -> None:
        """Take each word of a command for a path, as in "./sim -i input.dat"."""
        # The program may read any file of the folder that it is started in.
        folder = call.keywords.get("cwd")
        self._record.use(folder, Kind.LIST)
        command = call.argument(0, "args")
        sure = set(map(id, sure_parts(command)))
        for text in self._record.texts_in(command):
            words = _WORD_OF_COMMAND.findall(text) if isinstance(text, str) else []
            for word in (text, *words):
                path = word if folder is None else computed(os.path.join, folder, word)
                self._record.use_text(path, Kind.HAND, is_sure=id(text) in sure)
                self._record.use(path, Kind.MAY_WRITE)

    def _hand_over(self, call: Call) -> None:
        """Note the paths among the arguments of a function that is known only by its name."""
        for argument in _arguments_of(call):
            if call.name == "to_sql" and isinstance(argument.value, OpenFile):
                self._record.use(argument.value.path, Kind.WRITE)
            direct = set(map(id, options(argument.value)))
            sure = set(map(id, sure_parts(argument.value)))
            for text in self._record.texts_in(argument.value):
                self._hand_over_text(text, argument, is_direct=id(text) in direct, is_sure=id(text) in sure)

    def _hand_over_text(self, text: Text, argument: _Argument, is_direct: bool, is_sure: bool) -> None:
        """Note the use of a text that is an argument, or is inside one."""
        if isinstance(text, str):
            # The words in what a function saves are data.
            may_be_word = argument.is_file and (is_direct or argument.kinds != _WRITE)
            if not (may_be_word or looks_like_path(text)):
                return
            self._use_files_in_query(text, is_sure)
        kinds = argument.kinds if is_direct or argument.kinds == _READ else _HAND
        for kind in kinds:
            self._record.use_text(_without_url(text), kind, is_sure)
        if Kind.WRITE in kinds:  # np.save and savefig add an extension
            self._record.use(_with_any_extension(text), Kind.WRITE)
        if argument.is_output:
            self._record.use(text, Kind.WRITE)

    def _use_files_in_query(self, query: str, is_sure: bool) -> None:
        for path in _IN_QUERY.findall(query):
            self._record.use_text(path, Kind.READ, is_sure)


def _arguments_of(call: Call) -> Iterator[_Argument]:
    """Yield the arguments of a library's function that may have paths."""
    kinds = _kinds_of(call)
    takes_file = kinds != _HAND or bool(_SAYS_FILE.search(call.name))
    spellings = [*call.spellings, *[""] * len(call.args)]
    named = [*zip(spellings, call.args, strict=False), *call.keywords.items()]
    for position, (spelling, value) in enumerate(named):
        if position >= len(call.args) and _TEXT_KEYWORD.fullmatch(spelling):
            continue
        if call.name in _EXTRACTS_TO and (spelling == "path" or position == _EXTRACTS_TO[call.name]):
            yield _Argument(value, _WRITE, is_file=True, is_output=False)
            continue
        is_file = (takes_file and position == 0) or bool(_SAYS_FILE.search(spelling))
        is_output = kinds == _HAND and bool(_SAYS_OUTPUT.search(spelling))
        yield _Argument(value, kinds, is_file, is_output)


def _kinds_of(call: Call) -> tuple[Kind, ...]:
    """Return what a library's function does with a path, judging by its name and its argument `mode`."""
    given = call.keywords.get("mode", call.argument(1))
    mode = given if isinstance(given, str) and _MODE.fullmatch(given) else ""
    if call.name == "write" and not mode:  # a table writes to that path, but an archive reads it
        return Kind.HAND, Kind.MAY_WRITE
    if _WRITES.search(call.name) or call.name in _WRITES_TOO:
        return (*_READ, *_WRITE) if call.name == "to_hdf" and mode != "w" else _WRITE
    if mode.startswith(("w", "x")):
        return _WRITE
    if mode.startswith("a") or "+" in mode:
        return (*_READ, *_WRITE)
    return _READ if mode or _READS.search(call.name) else _HAND


def _takes_text(call: Call) -> bool:
    """Return whether a function's strings are messages, labels or keys."""
    if call.name == "info":  # a logger's method, unlike soundfile.info(path)
        return call.module in ("", "logging")
    return bool(_TAKES_TEXT.fullmatch(call.name)) or call.name.endswith(("Error", "Exception", "Warning"))


def _mode_of_flags(flags: object) -> str:
    is_only_read = isinstance(flags, int) and not flags & (os.O_WRONLY | os.O_RDWR | os.O_CREAT)
    return "r" if is_only_read else "r+"


def _unless_parent(folder: Text) -> Text | None:
    return None if PurePath(folder).name == ".." else folder


def _made_absolute(function: str, path: Text) -> Text:
    return path if str(path).startswith(ANY) else _MAKE_ABSOLUTE[function](path)


def _without_url(path: Text) -> Text:
    """Return the path in a URL such as "sqlite:///a.db" or "file:a.db?mode=ro"; any other path as it is."""
    url = _DATABASE_URL.fullmatch(path) if isinstance(path, str) else None
    return unquote(url[1] or url[2] or "") if url else path


def _with_any_extension(path: Text) -> str:
    return f"{path}.*"
