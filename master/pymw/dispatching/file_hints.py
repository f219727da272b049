"""Says which option gives a task the files that it has missed, or brings back those that it has left.

The names come from tasks, perhaps on strangers' computers. They are only looked up and shown. Hidden files,
such as keys, are never suggested.
"""

from __future__ import annotations

import os
import re
import shlex
import sys
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path, PurePath, PurePosixPath

from pymw_worker import outputs, text
from pymw_worker.places import MISSED

from pymw import terminal
from pymw.errors import CommandFailed, LoadError
from pymw.programs.bundles.task_folder import is_hidden
from pymw.tasks.ending import Ending
from pymw.tasks.file_names import relative_name
from pymw.tasks.options import Options

_MISSED = re.compile(f"{re.escape(MISSED)}(.*)\n")
# Programs and compiled libraries name the file only in their message.
_NOT_FOUND = re.compile(
    r"no such file|not found|not exist|non-existent|permission denied|(not|can't|unable to) (open|access)",
    re.IGNORECASE,
)
_WORDS = re.compile(r"""['"\u2018]([^'"\u2019]+)['"\u2019]|([^\s'":,]+)""")
# An exception does not say whether the file was to be read or written; its traceback does.
_WRITES = re.compile(
    r""", in (save\w*|to_\w+|write\w*|mkdir|touch)$|(open|File)\((.*[ ,=])?["'][wax][bt+]*["'][,)]""",
    re.MULTILINE,
)
_MAX_NAMES = 20


def take_missed(end: Ending) -> list[str]:
    """Remove the paths that a task failed to find from its stderr, and return them."""
    missed = _MISSED.findall(end.stderr)
    end.stderr = _MISSED.sub("", end.stderr)
    return missed[:_MAX_NAMES]


def explain(
    error: BaseException | None,
    trace: str,
    options: Options,
    missed: Iterable[str] = (),
    as_flags: bool = False,
) -> str:
    """Add the hint for a task in another folder to its exception; return the hint if that is impossible.

    Args:
        error: The task's exception, if it has one.
        trace: Its traceback.
        options: The task's options.
        missed: Paths that the task has looked for in vain.
        as_flags: Whether to write the options of `pymw map`.
    """
    hint = ""
    # A name may be no path at all, and an exception's own methods may raise anything.
    with suppress(Exception, SystemExit):
        missed, named = list(missed), _named_by(error)
        writes = _WRITES.search(trace) and not any(name in missed and Path(name).is_file() for name in named)
        written = [name for name in map(_writable, named) if name]
        if not (writes and written):
            hint = _for_inputs([path for name in named + missed for path in _here(name)], options, as_flags)
        # A LoadError has no traceback, so a file that exists may be an old output, too.
        if written and (type(error) is LoadError or (not hint and (writes or type(error) is CommandFailed))):
            hint += "\n" if hint else "The task runs in another folder than the program. "
            hint += f"If it writes there, set {outputs_line(written, options, as_flags)}"
        if hint and error is not None and sys.version_info >= (3, 11):
            BaseException.add_note(error, hint)
            return ""
    return hint


def outputs_line(names: Iterable[str], options: Options, as_flags: bool) -> str:
    """Return the options that bring back these files, and those that other tasks will write."""
    patterns = list(options.outputs)
    for name in names:
        folder, slash, _ = name.partition("/")
        suffix = PurePosixPath(name).suffix
        pattern = folder + slash if slash else f"*{suffix}" if suffix else re.sub(r"\d+", "*", name)
        if not outputs.chosen({name: None}, [each.rstrip("/") for each in patterns], {}):
            patterns.append(pattern)
    return _line("outputs", patterns, as_flags) + (" --in-place" if as_flags else ", in_place=True")


def _line(option: str, values: list[str], as_flags: bool) -> str:
    flags = " ".join(f"--{option} {shlex.quote(value)}" for value in values)
    return terminal.visible(flags) if as_flags else f"{option}={values!r}"


def _named_by(error: BaseException | None) -> list[str]:
    """Return the words of an exception that may be paths which could not be opened."""
    name = getattr(error, "filename", None) if type(error) in (FileNotFoundError, PermissionError) else None
    if isinstance(name, str | PurePath):
        return [os.fspath(name)]
    lines = [] if error is None else text.message_of(error)[-2000:].split("\n")
    if type(error) is CommandFailed:  # each line begins with the program's name
        lines = [re.sub(r"^(.* exit status \d+: )?\S+: ", "", line) for line in lines]
    lines = [line.rpartition("[Errno ")[2] for line in lines]  # a word before it may be a folder's name, too
    words = [word for line in lines if _NOT_FOUND.search(line) for word in _WORDS.findall(line)]
    return [quoted or plain.rstrip(".") for quoted, plain in words if quoted or plain.rstrip(".")][:100]


def _candidates(name: str) -> list[Path]:
    """Return the local paths that a task's path may mean: an absolute one may begin with its folder."""
    parts = PurePosixPath(name.replace("\\", "/")).parts
    if not PurePath(name).is_absolute() and not re.match(r"/|\w:", name):
        return [Path(*parts)]
    if Path(name).parent.exists():
        return [Path(name)]
    return [Path(*parts[start:]) for start in range(1, len(parts))]


def _writable(name: str) -> str | None:
    """Return the name in the program's folder of a file that the program could write."""
    for path in _candidates(name):
        relative = relative_name(str(path))
        if relative and path.is_dir():  # pandas names only the folder
            relative += "/"
        if relative and ("/" in relative or path.is_absolute()) and not is_hidden(relative, ()):
            folder = Path(relative.partition("/")[0]) if "/" in relative else Path()
            if folder.is_dir() and os.access(folder, os.W_OK):
                return relative
    return None


def _here(name: str) -> list[Path]:
    """Return the program's files that a task has looked for under a name."""
    if name == ".":
        paths = sorted(path for path in Path().iterdir() if path.is_file() and path.suffix != ".py")
    else:
        paths = [path for path in _candidates(name) if os.access(path, os.R_OK)][:1]
    return [
        path
        for path in paths
        if not is_hidden(relative_name(str(path)) or path.resolve().as_posix(), ())
        and not {"site-packages", "dist-packages"}.intersection(path.parts)
        and not Path.cwd().is_relative_to(path.resolve())
        and (path.is_file() or (path.is_dir() and any(path.iterdir())))
    ][:_MAX_NAMES]


def _for_inputs(paths: list[Path], options: Options, as_flags: bool) -> str:
    """Return the hint for files of the program that a task has not found; "" if there are none."""
    sent = [Path(path).resolve() for _, path in options.listed_files]
    lacking = [path for path in paths if not any(map(path.resolve().is_relative_to, sent))]
    if not lacking:
        name = next((relative_name(str(path)) for path in paths if path.is_absolute()), None)
        advice = f"The task has this file, but compiled code finds it only by its relative path: {name!r}"
        return advice if name else ""
    files = [(name, path) for name, path in options.listed_files]
    files += [(Path(path).name, path) for path in dict.fromkeys(map(_to_send, lacking))]
    line = _line("files", [path for _, path in files], as_flags)
    if any(name not in (Path(path).name, relative_name(path)) for name, path in files) and not as_flags:
        line = f"files={dict(files)!r}"
    return (
        f"The program has {terminal.in_a_line(str(lacking[0]))}, but the task runs in another folder. If "
        f"workers may read it, send it with {line}"
    )


def _to_send(path: Path) -> str:
    """Return a file's folder, as the task will need its neighbours too, unless that is home or the like."""
    if relative := relative_name(str(path)):
        path = Path(relative.partition("/")[0])
    elif path.is_file():
        folder = path.parent.resolve()
        if len(folder.parts) > 2 and not any(
            each.is_relative_to(folder) for each in (Path.cwd(), Path.home())
        ):
            path = path.parent
    return path.as_posix() + "/" * path.is_dir()
