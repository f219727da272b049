"""Makes external programs callable like functions, and packs them for workers.

    simulate = pymw.command("./sim --mesh wing.msh --angle {angle} {input}")
    future = master.submit(simulate, angle=5, input=Path("runs/a.dat"))

A volunteer has none of these files. Those in the command line (sim, wing.msh) are sent in the code bundle,
and those among the arguments (runs/a.dat) in a parcel of their call (files/parcels.py).
pymw_worker/wrappers/command.py runs the program there.
"""

from __future__ import annotations

import copy
import keyword
import os
import re
import shlex
import shutil
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from functools import cached_property
from itertools import chain
from os import PathLike
from pathlib import Path, PurePath
from types import SimpleNamespace
from typing import Any, NamedTuple

from pymw_packager.user_path import user_path
from pymw_worker.errors import FormatError, ModuleMissing
from pymw_worker.formats import bundle, missing_list
from pymw_worker.wrappers import command as worker

from pymw.errors import FunctionError, LoadError
from pymw.files import data_files
from pymw.files.data_files import DataFiles
from pymw.files.file_names import name_inside
from pymw.programs.changes import fingerprint
from pymw.programs.code_bundle import CodeBundle
from pymw.programs.settings import time_zone

_FILES_KEYWORD = "pymw_files"  # the argument in which a call has its files
_PYTHON = "3.6-"
_PLAIN_TYPES = (type(None), bool, int, float, str)


@dataclass
class _CallFiles:
    """The files that the arguments of a call name, by their names in the task.

    Attributes:
        listed: What the worker is told. None stands for a large file, b"" for a folder, and a digest for a
            file that counts only for the call's key. A Path is a small file, which the worker is not told.
        small: The small files of each argument, which form a parcel.
        large: The files to send beside the call.
    """

    listed: dict[str, Path | bytes | str | None]
    small: list[dict[str, Path]] = field(default_factory=list)
    large: dict[str, Path] = field(default_factory=dict)


class SendableCall(NamedTuple):
    """A call in a form that any computer can read, and its files."""

    args: tuple[Any, ...]
    kwargs: dict[str, Any]
    files: _CallFiles

    def for_key(self) -> tuple[tuple[Any, ...], dict[str, Any]]:
        """Return the arguments with the contents of their small files, as runs have keys of them."""
        if not self.files.listed:
            return self.args, self.kwargs
        contents = {}
        for name, entry in self.files.listed.items():
            try:
                contents[name] = entry.read_bytes() if isinstance(entry, Path) else entry
            except OSError as error:
                raise _unreadable(error) from error
        return self.args, {**self.kwargs, _FILES_KEYWORD: contents}


class FileName(str):
    """An argument that names a file or folder to send. Unlike a Path, it keeps `./` and a final slash."""

    __slots__ = ()


class CommandBundle(CodeBundle):
    """A program. Its key does not depend on whether its files are sent, nor on the version of PyMW."""

    @property
    def key(self) -> bytes:
        return self.identity


class _Definition(NamedTuple):
    """The arguments of pymw_worker.wrappers.command.Command, which documents them."""

    words: list[str]
    programs: dict[str, str]
    runnable: list[str]
    shell: bool
    is_text: bool | str


class Command:
    """A program that tasks run, created by pymw.command. Calling it runs the program here.

    Attributes:
        inputs: The files of the line that are input where tasks run in the program's folder; None for all
            that exist.
    """

    def __init__(
        self,
        line: str | Iterable[Any],
        programs: Mapping[str, str | PathLike[str]],
        shell: bool,
        text: bool | str,
    ) -> None:
        """See pymw.command."""
        paths = {platform: str(user_path(path)) for platform, path in programs.items()}
        self._definition = _Definition(_words_of(line, shell), paths, [], shell, text)
        self._local = worker.Command(*self._definition)
        self._is_in_place = False
        self.inputs: frozenset[str] | None = None
        self.__name__: str = self._local.__name__

    @property
    def words(self) -> list[str]:
        """The words of its line, before a call's arguments are filled in."""
        return self._definition.words

    def __call__(self, /, *args: Any, **kwargs: Any) -> SimpleNamespace:
        """Run the program here, in the current folder, and return the same value as a task.

        Raises CommandFailed, LoadError if it cannot be started, TypeError for wrong arguments.
        """
        try:
            result: SimpleNamespace = self._local.run(args, kwargs)
        except ModuleMissing as error:
            raise LoadError(str(error)) from None
        return result

    @property
    def is_from_shell(self) -> bool:
        """Whether `pymw map` runs it."""
        return bool(self._definition.is_text == worker.EXACT)

    @cached_property
    def in_place(self) -> Command:
        """Return the same command for tasks that run in the program's folder, where its files are."""
        other = copy.copy(self)
        other._is_in_place = True
        return other

    def names(self) -> list[str]:
        """Return the names of the arguments in the command line, in order."""
        names = []
        for word in self._definition.words:
            for match in worker.FIELD.finditer(word):
                _escaped, name, _format = match.groups()
                is_shell_variable = self._definition.shell and worker.is_variable(match)
                if name and not name.isdigit() and not is_shell_variable and name not in names:
                    names.append(name)
        return names

    def named(self) -> list[str]:
        """Return the words of the command line that may name files; of `--mesh=wing.msh`, the value."""
        return [word.rpartition("=")[2] for word in self._single_words()]

    def names_in_path(self) -> list[str]:
        """Return the programs of the command line that a worker looks up in its PATH."""
        words = [] if self._definition.programs else self._definition.words[:1]
        return [name for word in words for name in missing_list.commands_in(word) if "/" not in name]

    def _single_words(self) -> Iterable[str]:
        """Return the words of the command line, even if the shell gets it as one."""
        if not self._definition.shell:
            return self._definition.words
        (line,) = self._definition.words
        return shlex.shlex(line, posix=True, punctuation_chars=True)

    def sendable(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> SendableCall:
        """Return a call in a form that any computer can read, with the files that it names.

        Raises TypeError or ValueError for wrong arguments, FunctionError for a file that cannot be read.
        """
        kwargs = dict(kwargs)
        files = _CallFiles(dict(kwargs.pop(_FILES_KEYWORD, {})))
        args = tuple(self._plain_argument(value, files) for value in args)
        kwargs = {name: self._plain_argument(value, files) for name, value in kwargs.items()}
        self._local.line(args, kwargs)  # raises if they don't fit the command line
        if for_worker := {name: entry for name, entry in files.listed.items() if not isinstance(entry, Path)}:
            kwargs[_FILES_KEYWORD] = for_worker
        return SendableCall(args, kwargs, files)

    def _plain_argument(self, value: Any, files: _CallFiles) -> Any:
        """Return an argument without types that other computers may lack; add the files that it names."""
        if not isinstance(value, PurePath | FileName):
            return _plain_value(value)
        try:
            if self._is_in_place:
                return _add_digests(user_path(value), files)
            return _add_files(str(value), user_path(value), files)
        except OSError as error:
            raise _unreadable(error) from error

    def bundle(self, files: Mapping[str, str]) -> CodeBundle:
        """Return the code bundle with the program, the files that its command line names, and `files`.

        Raises FunctionError.
        """
        paths = dict(files)
        definition = self._definition_elsewhere(paths)
        sent_files = data_files.read(paths)
        _check_line_endings(definition.runnable, sent_files)
        identity = _identity(definition, sent_files)
        if self._is_in_place:
            return self._packed(self._definition_in_place(), DataFiles(), identity)
        if not paths:  # a task always needs a separate folder, for the files of its call
            sent_files = DataFiles({data_files.FOLDER_MARK: b""})
        linked = sent_files.large_data()  # a task would copy these to give them an execute bit
        runnable = [name for name in definition.runnable if name not in linked]
        return self._packed(definition._replace(runnable=runnable), sent_files, identity)

    def _definition_in_place(self) -> _Definition:
        programs = self._definition.programs
        absolute = {platform: str(Path(path).absolute()) for platform, path in programs.items()}
        return self._definition._replace(programs=absolute)

    def _definition_elsewhere(self, paths: dict[str, str]) -> _Definition:
        """Return the command for a task's own folder. Add the files that it needs to `paths`, by name."""
        definition = self._definition
        words = [self._word_elsewhere(word, paths) for word in self._single_words()]
        if definition.shell:  # its line stays as it is
            words = definition.words
        programs = {}
        for platform, path in definition.programs.items():
            programs[platform] = f"{platform}/{Path(path).name}"
            paths[programs[platform]] = path
        runnable = {name for name, path in paths.items() if os.access(path, os.X_OK)}
        runnable.update(programs.values())
        if not programs and not definition.shell and words[0].startswith("./"):
            runnable.add(words[0].removeprefix("./"))
        return definition._replace(words=words, programs=programs, runnable=sorted(runnable))

    def _word_elsewhere(self, word: str, paths: dict[str, str]) -> str:
        """Return a word with its file's name in the task, if it names a file; add that file to `paths`."""
        option, equals, value = word.rpartition("=")
        path = user_path(value)
        if worker.FIELD.search(value):
            return word
        is_program = word == self._definition.words[0]
        if is_program:
            if self._definition.programs or _is_installed_program(word, path):
                return word
            if not is_file(value):
                raise FunctionError(f"cannot find the program {word}")
        elif not self._is_input(value) or not is_file(value):
            return word
        name = name_inside(path)
        paths.setdefault(name, str(path))
        return option + equals + (f"./{name}" if is_program else name)

    def _is_input(self, name: str) -> bool:
        return not self._is_in_place or self.inputs is None or name in self.inputs

    def _packed(self, definition: _Definition, files: DataFiles, identity: bytes) -> CodeBundle:
        """Return the code bundle whose function is the worker's command with this definition."""
        entry = re.sub(r"\W", "_", self.__name__, flags=re.ASCII)
        if not entry.isidentifier() or keyword.iskeyword(entry):
            entry = f"run_{entry}"
        statement = "from pymw_worker.wrappers import command as pymw_command"
        source = f"{statement}\n\n{entry} = pymw_command.Command{tuple(definition)!a}\n"
        try:
            data = bundle.pack(
                bundle.SOURCE,
                entry,
                _PYTHON,
                source.encode(),
                files=files.contents,
                file_facts=files.facts | time_zone.facts(),
            )
        except FormatError as error:
            raise FunctionError(f"the command {self.__name__} cannot be sent: {error}") from error
        return CommandBundle(
            entry=entry,
            form=bundle.SOURCE,
            python=_PYTHON,
            data=data,
            digest=bundle.read(data).digest,
            identity=identity,
            modules=frozenset(),
            asked=_PYTHON,
            large=files.large,
        )


def _unreadable(error: OSError) -> FunctionError:
    return FunctionError(f"the file {error.filename} cannot be sent: {error.strerror}")


def _words_of(line: str | Iterable[Any], shell: bool) -> list[str]:
    """Return the words of a command line; for the shell, the whole line as one. Raises ValueError."""
    if isinstance(line, str):
        words = [line] if shell else _split(line)
    else:
        words = [os.fspath(word) if isinstance(word, PathLike) else str(word) for word in line]
    if not words or not words[0].strip():
        raise ValueError("the command is empty: it must begin with a program, such as ./sim")
    if shell and len(words) > 1:
        raise ValueError("a command for the shell must be one string")
    return words


def _is_installed_program(word: str, path: Path) -> bool:
    """Return whether the first word names a program that other computers have: `sort` or `/usr/bin/sort`."""
    return not os.path.dirname(word) or shutil.which(path.name) == word  # noqa: PTH120  Path drops "./"


def _check_line_endings(runnable: list[str], files: DataFiles) -> None:
    for name, content in files.small():
        first_line = content[:1000].partition(b"\n")[0]
        if name in runnable and first_line.startswith(b"#!") and first_line.endswith(b"\r"):
            raise FunctionError(
                f"{name} has Windows line endings, so its interpreter can't be found: save it with Unix ones"
            )


def _identity(definition: _Definition, files: DataFiles) -> bytes:
    """Return the key of a command with its files."""
    # Stored runs of `pymw map` have True in the place of EXACT.
    as_stored = definition._replace(is_text=bool(definition.is_text))
    large = [(file.name, file.sha256) for file in files.large if not file.copy]
    pairs: Iterable[tuple[str, str | bytes]] = chain(files.small(), large)
    parts_of_files = (part for pair in pairs for part in pair)  # only one file is in memory at a time
    return fingerprint.of_parts(chain([ascii(tuple(as_stored))], parts_of_files))


def _plain_value(value: Any) -> Any:
    """Return a number or string for an argument that is not a file."""
    if isinstance(value, _PLAIN_TYPES):
        return value
    is_numpy_scalar = callable(getattr(value, "item", None)) and getattr(value, "ndim", None) == 0
    if is_numpy_scalar:
        value = value.item()
    return value if isinstance(value, _PLAIN_TYPES) else str(value)


def _add_digests(path: Path, files: _CallFiles) -> str:
    """Add the digest of a file, or those of a folder, so that a run notices changes; return the path."""
    for name, file in data_files.all_files({str(path): path}):
        files.listed[name] = data_files.sha256(file)
    return str(path)


def _add_files(as_typed: str, path: Path, files: _CallFiles) -> str:
    """Add a file, or those of a folder; return its name in the task. Raises OSError, FunctionError."""
    name_in_task = name_inside(path)
    small, large = data_files.by_size(dict(data_files.all_files({name_in_task: path})))
    files.small.append(small)
    files.large.update(large)
    files.listed.update(dict.fromkeys(large))
    files.listed.update(small)
    if path.is_dir():
        files.listed[f"{name_in_task}/"] = b""  # it may be empty
    # Programs such as rsync tell "./a" and "a/" from "a", so the user's spelling stays where it can.
    as_typed = as_typed.replace(os.sep, "/")
    if name_in_task == path.as_posix() and not as_typed.startswith("~"):
        return as_typed
    return f"{name_in_task}/" if as_typed.endswith("/") else name_in_task


def is_file(name: str) -> bool:
    """Return whether a string names a file. The string may be anything, such as a very long text."""
    return os.path.isfile(user_path(name))  # noqa: PTH113  Path.is_file raises an error for some


def is_folder(name: str) -> bool:
    """Return whether a string names a folder to send: not `.` or one above it, which hold everything."""
    path = user_path(name)
    return os.path.isdir(path) and not Path.cwd().is_relative_to(path.resolve())  # noqa: PTH112


def _split(line: str) -> list[str]:
    """Split a command line like a shell, but without expansion."""
    words = shlex.shlex(line, posix=True, punctuation_chars=False)
    words.whitespace_split = True
    words.commenters = ""
    if os.name == "nt":
        words.escape = ""  # paths contain backslashes
    try:
        return list(words)
    except ValueError as error:
        raise ValueError(f"the command {line!r} cannot be split into words: {error}") from None


def command(
    line: str | Iterable[Any],
    programs: Mapping[str, str | PathLike[str]] | None = None,
    *,
    shell: bool = False,
    text: bool = True,
) -> Command:
    """Return a program as a function that a master can submit, and that can be called.

        simulate = pymw.command("./sim --x {x}")
        future = master.submit(simulate, x=1)
        print(future.result().stdout)

    Its value has stdout, stderr and returncode. An exit status other than 0 raises pymw.CommandFailed. If a
    volunteer lacks the program, the task goes to another computer. Workers need Python 3.6 or newer.

    Args:
        line: The command line, or a list of its words. {x} stands for the argument x of a call, {1} for the
            first one, {} for the only one; a format may follow, as in {x:.3f}. Without any of these, the
            arguments are appended. Each argument is one word for the program, whatever characters it has. The
            program and other files that the line names are sent along; a program without a path must be
            installed on the computers.
        programs: The program for several platforms, by BOINC's names, such as {"windows_intelx86": "sim.exe",
            "x86_64-pc-linux-gnu": "sim"}, instead of the first word.
        shell: Pass the line to bash, or to the system's shell if there is none; for example for pipes.
        text: Whether the output is text (UTF-8), or bytes.

    Raises:
        ValueError: The line has no words, or an open quote.
    """
    return Command(line, programs or {}, shell, text)
