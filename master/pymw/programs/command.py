"""Makes programs callable like functions, and packs them for workers."""

from __future__ import annotations

import copy
import keyword
import os
import pkgutil
import re
import shlex
import shutil
from collections.abc import Iterable, Mapping
from functools import cached_property
from os import PathLike
from pathlib import Path, PurePath
from types import SimpleNamespace
from typing import Any

from pymw_packager.user_path import user_path
from pymw_worker import bundle
from pymw_worker import command as worker
from pymw_worker.errors import FormatError, ModuleMissing

from pymw.errors import FunctionError, LoadError
from pymw.programs.bundles import data_files
from pymw.programs.bundles.data_files import DataFiles
from pymw.programs.changes import fingerprint
from pymw.programs.code_bundle import CodeBundle
from pymw.tasks.file_names import name_inside

_MODULE = "pymw_command"  # the name of the worker's module in a bundle
_PYTHON = "3.6-"
_PLAIN = (type(None), bool, int, float, str)
_MAX_FOLDER = 1_000_000_000  # bytes of small files in an argument, which are all in memory at once


class FileName(str):
    """An argument that names a file or folder to send. Unlike a Path, it keeps `./` and a final slash."""

    __slots__ = ()


class _Bundle(CodeBundle):
    """A program. Its key does not depend on whether its files are sent, nor on the version of PyMW."""

    @property
    def key(self) -> bytes:
        return self.identity


class Command:
    """A program that tasks run, created by pymw.command. Calling it runs the program here."""

    def __init__(
        self,
        line: str | Iterable[Any],
        programs: Mapping[str, str | PathLike[str]],
        shell: bool,
        text: bool | str,
    ) -> None:
        """See pymw.command."""
        if isinstance(line, str):
            self._words = [line] if shell else _split(line)
        else:
            self._words = [os.fspath(word) if isinstance(word, PathLike) else str(word) for word in line]
        if not self._words or not self._words[0].strip():
            raise ValueError("the command is empty: it must begin with a program, such as ./sim")
        if shell and len(self._words) > 1:
            raise ValueError("a command for the shell must be one string")
        self._programs = {platform: str(user_path(path)) for platform, path in programs.items()}
        self._shell, self._is_text = shell, text
        self._here = worker.Command(self._words, self._programs, (), shell, text)
        self._is_in_place = False
        self.inputs: frozenset[str] | None = None
        """Files of the line that are input where tasks run in the program's folder; None: all that exist."""
        self.__name__: str = self._here.__name__

    def __call__(self, /, *args: Any, **kwargs: Any) -> SimpleNamespace:
        """Run the program here, in the current folder, and return the same value as a task.

        Raises CommandFailed, LoadError if it cannot be started, TypeError for wrong arguments.
        """
        try:
            result: SimpleNamespace = self._here.run(args, kwargs)
        except ModuleMissing as error:
            raise LoadError(str(error)) from None
        return result

    @property
    def is_from_shell(self) -> bool:
        """Whether `pymw map` runs it."""
        return bool(self._is_text == worker.EXACT)

    def names(self) -> list[str]:
        """Return the names of the arguments in the command line, in order."""
        fields = [match for word in self._words for match in worker.FIELD.finditer(word)]
        fields = [match for match in fields if not (self._shell and worker.is_variable(match))]
        return list(dict.fromkeys(match[2] for match in fields if match[2] and not match[2].isdigit()))

    def named(self) -> list[str]:
        """Return the words of the command line that name existing files."""
        return [word.rpartition("=")[2] for word in (self._shell_words() if self._shell else self._words)]

    def _is_input(self, name: str) -> bool:
        return not self._is_in_place or self.inputs is None or name in self.inputs

    def _shell_words(self) -> Iterable[str]:
        return shlex.shlex(self._words[0], posix=True, punctuation_chars=True)

    @cached_property
    def in_place(self) -> Command:
        """Return the same command for tasks that run in the program's folder, where its files are."""
        other = copy.copy(self)
        other._is_in_place = True
        return other

    def sendable(
        self, args: tuple[Any, ...], kwargs: dict[str, Any]
    ) -> tuple[tuple[Any, ...], dict[str, Any], dict[str, Path]]:
        """Return a call in a form that any computer can read, and the large files to send beside it.

        Raises TypeError or ValueError for wrong arguments, FunctionError for a file that cannot be read.
        """
        kwargs = dict(kwargs)
        files: dict[str, bytes | str | Path] = dict(kwargs.pop("pymw_files", {}))
        args = tuple(self._plain(value, files) for value in args)
        kwargs = {name: self._plain(value, files) for name, value in kwargs.items()}
        self._here.line(args, kwargs)
        large = {name: path for name, path in files.items() if isinstance(path, Path)}
        return args, {**kwargs, "pymw_files": files | dict.fromkeys(large)} if files else kwargs, large

    def bundle(self, files: Mapping[str, str]) -> CodeBundle:
        """Return the code bundle with the program, the files that its command line names, and `files`.

        Raises FunctionError.
        """
        sent = dict(files)
        words = self._words if self._shell else [self._sent(word, sent) for word in self._words]
        if self._shell:
            for word in self._shell_words():
                self._sent(word, sent)
        programs = {platform: f"{platform}/{Path(path).name}" for platform, path in self._programs.items()}
        sent.update((inside, self._programs[platform]) for platform, inside in programs.items())
        runnable = {*programs.values(), *(name for name, path in sent.items() if os.access(path, os.X_OK))}
        if not programs and words[0].startswith("./") and not self._shell:
            runnable.add(words[0][2:])
        found = data_files.read(sent)
        for name in runnable & found.contents.keys():
            first_line = found.contents[name][:1000].partition(b"\n")[0]
            if first_line.startswith(b"#!") and first_line.endswith(b"\r"):
                raise FunctionError(
                    f"{name} has Windows line endings, so its interpreter can't be found: "
                    "save it with Unix ones"
                )
        arguments = words, programs, sorted(runnable), self._shell, self._is_text
        # Stored runs of `pymw map` have True in the place of EXACT.
        identity: list[str | bytes] = [ascii((*arguments[:-1], bool(self._is_text)))]
        for name, content in sorted(found.contents.items()):
            identity += name, content
        for file in found.large:
            identity += file.name, file.sha256
        if self._is_in_place:
            here = {platform: str(Path(path).absolute()) for platform, path in self._programs.items()}
            arguments = self._words, here, [], self._shell, self._is_text
            found = DataFiles()
        elif not sent:  # with a file, a task always has a separate folder, for the files of its call
            found = DataFiles({"pymw_folder": b""})
        return self._packed(arguments, found, fingerprint.of_parts(identity))

    def _packed(self, arguments: object, files: DataFiles, identity: bytes) -> CodeBundle:
        """Return the code bundle that creates the worker's command with these arguments."""
        entry = re.sub(r"\W", "_", self.__name__, flags=re.ASCII)
        if not entry.isidentifier() or keyword.iskeyword(entry):
            entry = f"run_{entry}"
        source = f"import {_MODULE}\n\n{entry} = {_MODULE}.Command{arguments!a}\n".encode()
        modules = {f"{_MODULE}.py": pkgutil.get_data("pymw_worker", "command.py")}
        try:
            data = bundle.pack(
                bundle.SOURCE,
                entry,
                _PYTHON,
                source,
                modules=modules,
                files=files.contents,
                file_facts=files.facts,
            )
        except FormatError as error:
            raise FunctionError(f"the command {self.__name__} cannot be sent: {error}") from error
        digest, nothing = bundle.read(data).digest, frozenset[str]()
        return _Bundle(
            entry, bundle.SOURCE, _PYTHON, data, digest, identity, nothing, _PYTHON, large=files.large
        )

    def _plain(self, value: Any, files: dict[str, bytes | str | Path]) -> Any:
        """Return an argument without types that other computers may lack; add the files that it names."""
        if isinstance(value, PurePath | FileName):
            path = user_path(value)
            try:
                if not self._is_in_place:
                    return _add_files(str(value), path, files)
                for name, file in data_files.all_files({str(path): path}):
                    files[name] = data_files.sha256(file)  # so that a run notices changes
                return str(path)
            except OSError as error:
                raise FunctionError(f"the file {error.filename} cannot be sent: {error.strerror}") from error
        if isinstance(value, _PLAIN):
            return value
        item = getattr(value, "item", None)  # a numpy number
        value = item() if callable(item) and getattr(value, "ndim", None) == 0 else value
        return value if isinstance(value, _PLAIN) else str(value)

    def _sent(self, word: str, files: dict[str, str]) -> str:
        """Record the file that a word names, if any; return the word with the file's name in the task."""
        option, equals, named = word.rpartition("=")
        path = user_path(named)
        is_program = word == self._words[0]
        if is_program and (self._programs or not os.path.dirname(word) or shutil.which(path.name) == word):  # noqa: PTH120
            return word  # computers have it installed
        is_input = is_program or self._is_input(named)
        if worker.FIELD.search(named) or not is_input or not is_file(named):
            if is_program and not worker.FIELD.search(named):
                raise FunctionError(f"cannot find the program {word}")
            return word
        inside = name_inside(path)
        files.setdefault(inside, str(path))
        return option + equals + ("./" if is_program else "") + inside


def _add_files(typed: str, path: Path, files: dict[str, bytes | str | Path]) -> str:
    """Add a file, or those of a folder; return its name in the task. Raises OSError, FunctionError."""
    inside, size = name_inside(path), 0
    small = {}
    for name, file in data_files.all_files({inside: path}):
        if (nbytes := file.stat().st_size) >= data_files.LARGE:
            files[name] = file
            continue
        small[name] = file
        if (size := size + nbytes) > _MAX_FOLDER:
            raise FunctionError(
                f"the folder {path} has more than 1 GB to send: name the files that tasks read"
            )
    files.update((name, file.read_bytes()) for name, file in small.items())
    if path.is_dir():
        files[f"{inside}/"] = b""  # it may be empty
    typed = typed.replace(os.sep, "/")
    if inside == path.as_posix() and not typed.startswith("~"):
        return typed
    return inside + "/" * typed.endswith("/")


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
    words.whitespace_split, words.commenters = True, ""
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

    Its value has stdout, stderr and returncode. An exit status other than 0 raises pymw.CommandFailed.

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
