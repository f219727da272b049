"""Says which option gives a task the files that it has missed, or brings back those that it has left.

The names come from tasks, perhaps on strangers' computers. They are only looked up and shown. Hidden files
and secrets are never suggested.
"""

from __future__ import annotations

import os
import re
import shlex
from collections.abc import Iterable
from contextlib import suppress
from itertools import islice
from pathlib import Path, PurePath, PurePosixPath
from typing import Any, NamedTuple

from pymw_packager import private_files, project_paths
from pymw_packager.private_files import secret_rules
from pymw_worker import outputs, text

from pymw import terminal
from pymw.errors import CommandFailed, LoadError
from pymw.files import companions
from pymw.files.file_names import as_typed, is_outside, last_link, name_in_home, name_outside, relative_name
from pymw.files.returning import wanted_files
from pymw.files.returning.naming import wildcarded
from pymw.files.returning.wanted_files import Named
from pymw.files.task_folder import is_hidden
from pymw.tasks.options import Options

# Programs and compiled libraries name the file only in their message.
_NOT_FOUND = re.compile(
    r"no such file|not found|no files? found|(not|n't) (find|load|read|exist)|bad input file|non-existent"
    r"|permission denied|read-only file system|(not|can't|unable to) (open|access)",
    re.IGNORECASE,
)
_WORDS = re.compile(r"""['"\u2018]([^'"\u2019]+)['"\u2019]|([^\s'":,]+)""")
# An exception does not say whether the file was to be read or written; its traceback does.
_WRITES = re.compile(
    r""", in (save\w*|to_\w+|write\w*|mkdir|touch)$|(open|File)\((.*[ ,=])?["'][wax][bt+]*["'][,)]""",
    re.MULTILINE,
)
# As in rate-0.5, core.1234 or trace.f689eec4, but not in a.h5 or a.7z.
_NUMBER_AS_SUFFIX = re.compile(r"^\.\d+(?![a-z])|\d{3}|^\.[0-9a-f]{6,}$")
_MAX_NAMES = 20
_MAX_OUTPUTS = 200
_MAX_HIDDEN = 3
_MAX_IN_HOME = 3  # the last paths that a task has missed there; libraries try many that they don't need
_PERSONAL_FOLDERS = ("Desktop", "Documents", "Downloads", "Pictures")
_FOR_SECRET = "It may hold a secret, so pass the task only the values that it needs"
_NOTHING = Named()


class _Failure(NamedTuple):
    """What is known of a task that has lacked files; `explain` describes the fields."""

    error: BaseException | None
    trace: str
    missed: list[str]
    of_call: Named


def explain(
    error: BaseException | None,
    trace: str,
    options: Options,
    missed: Iterable[str] = (),
    as_flags: bool = False,
    of_call: Named = _NOTHING,
    other_way: str = "",
) -> str:
    """Add the hint for a task in another folder to its exception, and return the hint, which may be "".

    Args:
        error: The task's exception, if it has one.
        trace: Its traceback.
        options: The task's options.
        missed: Paths that the task has looked for in vain.
        as_flags: Whether to write the options of `pymw map`.
        of_call: The paths that the task names.
        other_way: Follows any hint.
    """
    hint = ""
    # A name may be no path at all, and an exception's own methods may raise anything.
    with suppress(Exception, SystemExit):
        hint = _hint(_Failure(error, trace, list(missed), of_call), options, as_flags)
        if hint:
            hint += other_way
            add_note(error, hint)
    return hint


def add_note(error: BaseException | None, hint: str) -> None:
    """Add a hint to an exception, if there is one."""
    if error is not None:
        BaseException.add_note(error, hint)


def _hint(failure: _Failure, options: Options, as_flags: bool) -> str:
    """Return the hint for the files that a task has failed to read, or to write; "" if there are none."""
    in_error = _named_by(failure.error)
    written = list(filter(None, map(writable, in_error)))
    has_failed_to_read = any(name in failure.missed and Path(name).is_file() for name in in_error)
    has_failed_to_write = bool(written and _WRITES.search(failure.trace) and not has_failed_to_read)
    for_inputs = ""
    if not has_failed_to_write:
        paths = _wanted(failure, in_error, options)
        for_inputs = _for_inputs(paths, options, as_flags, failure)
    # The task has ended before it could write, and would fail again after the first paste.
    if for_inputs and (refused := _unlisted_elsewhere(failure.of_call, options)):
        return f"{for_inputs}\nIf it writes {refused[0]}, also set {outputs_line(refused, options, as_flags)}"
    # A LoadError has no traceback, so a file that exists may be an old output, too.
    is_undecided = type(failure.error) is LoadError or (
        type(failure.error) is CommandFailed and not for_inputs
    )
    if not (has_failed_to_write or (written and is_undecided)):
        return for_inputs
    start = f"{for_inputs}\n" if for_inputs else "The task runs in another directory than the program. "
    return f"{start}If it writes there, set {outputs_line(written, options, as_flags)}"


def _unlisted_elsewhere(of_call: Named, options: Options) -> list[str]:
    """Return the paths outside of the program's folder that a call writes, and that `outputs` lacks."""
    paths = filter(None, (_writable_outside(Path(path)) for path in of_call.written[:_MAX_NAMES]))
    outside = [path for path in paths if path.startswith("../") and path.isprintable()]
    return [path for path in outside if _unlisted([name_outside(path)], options)]


def _wanted(failure: _Failure, in_error: list[str], options: Options) -> list[Path]:
    """Return the program's paths that a task lacks, by the best available evidence."""
    outside_of_home = [name for name in failure.missed if not name.startswith("~/")]
    names = in_error + _named_in(failure.trace) + outside_of_home
    paths = [path for name in names for path in _here(name)]
    if failure.error is None or paths:
        return paths
    in_home = [name.removeprefix("~/") for name in failure.missed if name.startswith("~/")]
    listed = [Path(path) for _, path in options.matched_files()]
    paths = wanted_files.in_home(in_home, listed, failure.of_call.words)[:_MAX_IN_HOME]
    return paths + _suspects(failure.error, failure.of_call, options)


def _suspects(error: BaseException, of_call: Named, options: Options) -> list[Path]:
    """Return the paths that the call itself names, for an exception that names no file."""
    if type(error) is FileNotFoundError and getattr(error, "filename", None):
        return []
    suspects = [] if options.sends_named_files else list(of_call.certain)
    suspects += of_call.outside
    if _NOT_FOUND.search(text.message_of(error)):  # as HDF5 says of a file that another one refers to
        suspects += wanted_files.mentioned_in(of_call.inside)
    return [path for suspect in suspects for path in _here(str(suspect))]


def outputs_line(names: Iterable[str], options: Options, as_flags: bool) -> str:
    """Return the options that bring back these files, and those that other tasks will write."""
    return _outputs_option(map(_pattern_for, _unlisted(names, options)), options, as_flags)


def line_for_withheld(names: list[str], options: Options, of_code: tuple[str, ...]) -> str:
    """Return the options that let these files into the program's folder, but no other kind of code.

    `of_code` has the patterns of the places in which the task's own code writes. Any other hidden name may be
    a stranger's choice, and gets no wildcard.
    """
    hidden = [name for name in names if is_hidden(name, ())]
    code = _unlisted([name for name in names if name not in hidden], options)
    own = [name for name in hidden if not is_hidden(name, of_code)]
    others = [name for name in hidden if is_hidden(name, of_code)]
    patterns = [*map(_pattern_for_kind, code), *map(_pattern_for_hidden, own[:_MAX_OUTPUTS])]
    return _outputs_option([*patterns, *others[:_MAX_HIDDEN]], options, as_flags=False)


def _pattern_for_hidden(name: str) -> str:
    """Return a pattern for a hidden file and for its like. It spells out each part that is hidden."""
    path = PurePosixPath(name)
    if is_hidden(path.name, ()):
        return name
    folder = next(parent for parent in path.parents if is_hidden(parent.name, ()))
    return f"{folder}/**/{_pattern_for_kind(path.name)}"


def _unlisted(names: Iterable[str], options: Options) -> list[str]:
    listed = options.listed_outputs
    return [name for name in islice(names, _MAX_OUTPUTS) if not outputs.chosen({name: None}, listed, {})]


def _outputs_option(added: Iterable[str], options: Options, as_flags: bool) -> str:
    patterns = list(dict.fromkeys(map(as_typed, [*options.listed_outputs, *added])))
    if options.brings_named_outputs and not as_flags:  # without True, the other outputs would stay behind
        return _line("outputs", [True, *patterns], as_flags)
    return _line("outputs", patterns, as_flags) + (" --in-place" if as_flags else ", in_place=True")


def _pattern_for(name: str) -> str:
    """Return a pattern for an output file and for its like."""
    typed = as_typed(name)
    if typed.startswith("../"):  # its own folder, because those above may hold anything
        folder = typed.rpartition("/")[0]
        return _pattern_for_kind(typed) if _holds_much_else(Path(folder).resolve()) else f"{folder}/"
    if "/" not in name:
        return _pattern_for_kind(name)
    folder = name.partition("/")[0]
    # A folder of the program must be spelt out, so that tasks get it. Others may differ from call to call.
    return f"{folder if os.path.isdir(folder) else wildcarded(folder)}/"  # noqa: PTH112  it may be too long


def _pattern_for_kind(name: str) -> str:
    """Return a pattern for the files with the same suffix in the same folder, whatever its numbers are."""
    path = PurePosixPath(name)
    if not path.name:
        return name
    if not path.suffix or _NUMBER_AS_SUFFIX.search(path.suffix):
        files = wildcarded(path.name)
    else:
        is_compressed = path.suffix in (".gz", ".bz2", ".xz", ".zst")
        files = "*" + "".join(path.suffixes[-2:] if is_compressed else [path.suffix])
    if len(path.parts) > 2 and not name.startswith("../") and not is_outside(name):  # a folder for each call
        return f"{path.parts[0]}/**/{files}"
    return str(path.with_name(files))


def _line(option: str, values: list[Any], as_flags: bool) -> str:
    flags = " ".join(f"--{option} {shlex.quote(value)}" for value in values if value is not True)
    return terminal.visible(flags) if as_flags else f"{option}={values!r}"


def _named_by(error: BaseException | None) -> list[str]:
    """Return the words of an exception that may be paths which could not be opened."""
    name = getattr(error, "filename", None) if type(error) in (FileNotFoundError, PermissionError) else None
    if isinstance(name, str | PurePath):
        return [os.fspath(name)]
    lines = [] if error is None else text.message_of(error)[-2000:].split("\n")
    if type(error) is CommandFailed:  # each line begins with the program's name
        lines = [re.sub(r"^(.* exit status \d+: )?\S+: ", "", line) for line in lines]
    return _words_of(lines)


def _named_in(trace: str) -> list[str]:
    """Return the same for the exceptions in a traceback that a library has caught, and reworded."""
    earlier = re.split("\n(?:During handling of|The above exception was)", trace[-20_000:])[:-1]
    return _words_of([part.strip().rpartition("\n")[2] for part in earlier])


def _words_of(lines: list[str]) -> list[str]:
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


def writable(name: str) -> str | None:
    """Return the path from the program's folder of a file that the program could write."""
    for path in _candidates(name):
        relative = relative_name(str(path))
        if relative is None and (outside := _writable_outside(path)):
            return outside
        if relative and path.is_dir():  # pandas names only the folder
            relative += "/"
        if relative and ("/" in relative or path.is_absolute()) and not is_hidden(relative, ()):
            folder = Path(relative.partition("/")[0]) if "/" in relative else Path()
            if folder.is_dir() and os.access(folder, os.W_OK):
                return relative
    return None


def _writable_outside(path: Path) -> str | None:
    """Return the same for a file elsewhere, unless it is hidden or the system's."""
    name = name_outside(str(path))
    folder = path if path.is_dir() else path.parent
    if not os.access(folder, os.W_OK) or is_hidden(name, ()) or Path.cwd().is_relative_to(path.resolve()):
        return None
    return None if wanted_files.is_of_system(path.resolve()) else as_typed(name) + "/" * path.is_dir()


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


def _for_inputs(paths: list[Path], options: Options, as_flags: bool, failure: _Failure) -> str:
    """Return the hint for files of the program that a task has not found; "" if there are none."""
    sent = [Path(path) for _, path in options.matched_files()]
    if options.sends_named_files:
        sent += _probably_sent(failure)
    lacking = [path for path in paths if not is_among(path, sent)]
    if not lacking:
        return _for_compiled_code([path for path in paths if path.is_absolute()], options)
    shown = terminal.in_a_line(relative_name(str(lacking[0])) or str(lacking[0]))
    cause = f"The program has {shown}, but the task runs in another directory."
    return f"{cause} {advice_for_inputs(lacking, options, as_flags, failure.of_call)}"


def _probably_sent(failure: _Failure) -> list[Path]:
    """Return the paths that a call names, except those at or below which its task has missed a file.

    A path is not sent if the code seems only to write there. Of a folder, only some files may be sent.
    """
    incomplete = set(failure.missed)
    for name in filter(os.path.exists, failure.missed):
        incomplete.update(map(str, PurePosixPath(name).parents))
    return [path for path in failure.of_call.inside if relative_name(str(path)) not in incomplete]


def advice_for_inputs(lacking: list[Path], options: Options, as_flags: bool, of_call: Named) -> str:
    """Return the sentence with the option that gives a task these paths."""
    sent = [Path(path) for _, path in options.matched_files()]
    parts = [part for path in lacking for part in sorted(companions.known(path)) if not is_among(part, sent)]
    # To name a secret in the option would take it through the gate.
    harmless = [path for path in (*lacking, *parts) if not _holds_secret(path)]
    if not harmless:
        return _FOR_SECRET
    if not options.files and all(is_among(path, of_call.inside) for path in harmless):
        line = "files=True"
    else:
        line = _files_line(list(dict.fromkeys(map(_to_send, harmless))), options, as_flags)
    return f"If workers may read it, send it with {line}"


def advice_for_path(path: Path, options: Options) -> str:
    """Return the sentence with the option that gives a task exactly this file or folder."""
    if _holds_secret(path):
        return _FOR_SECRET
    typed = (relative_name(str(path)) or path.as_posix()) + "/" * path.is_dir()
    return f"If workers may read it, send it with {_files_line([typed], options, as_flags=False)}"


def _holds_secret(path: Path) -> bool:
    """Return whether a file's name or its beginning shows a secret, or a folder is a project with keys."""
    if os.path.exists(path / project_paths.SETTINGS):  # noqa: PTH110  Path's raises an error without permission
        return True
    head = b""
    if path.is_file():
        with suppress(OSError), path.open("rb") as file:
            head = file.read(secret_rules.HEAD)
    return private_files.is_secret(path.as_posix(), head) or secret_rules.is_secret_script(path.name, head)


def is_among(path: Path, others: Iterable[Path]) -> bool:
    """Return whether a path is one of the others, or below one."""
    return any(path.resolve().is_relative_to(other.resolve()) for other in others)


def _for_compiled_code(paths: list[Path], options: Options) -> str:
    """Return the hint for absolute paths of files that the task has, but has not found."""
    for path in paths:
        names = [relative_name(str(path))]
        for name, listed in options.matched_files():
            if path.is_relative_to(Path(listed).resolve()):
                names.append(PurePosixPath(name, *path.relative_to(Path(listed).resolve()).parts).as_posix())
        if relative := next(filter(None, names), None):
            return (
                f"The task has this file, but compiled code finds it only by its relative path: {relative!r}"
            )
    return ""


def _files_line(added: list[str], options: Options, as_flags: bool) -> str:
    """Return the option that sends these paths as well as those that it sends already."""
    files = [*options.listed_files, *((Path(path).name, path) for path in added)]
    paths = [_as_typed(path) for _, path in files]
    if options.sends_named_files:
        return _line("files", [True, *paths], as_flags)
    if as_flags or all(name in (Path(path).name, relative_name(path)) for name, path in files):
        return _line("files", paths, as_flags)
    return f"files={dict(files)!r}"


def _as_typed(path: str) -> str:
    """Return an absolute path with ~ for the home folder, so that the program works for other users, too."""
    name = name_in_home(path) if Path(path).is_absolute() else None
    return f"~/{name}" + "/" * path.endswith("/") if name else path


def _to_send(path: Path) -> str:
    """Return a file's folder, as the task will need its neighbours too, unless that is home or the like."""
    is_in_cache = (name_in_home(path) or "").startswith(".")
    if not is_in_cache and (relative := relative_name(str(path))):
        # The links in a listed folder are not followed out of it.
        link = last_link(Path(relative).absolute().parent, Path.cwd())
        path = link.relative_to(Path.cwd()) if link else Path(relative.partition("/")[0])
    elif not is_in_cache and path.is_file() and not _holds_much_else(path.parent.resolve()):
        path = path.parent
    return path.as_posix() + "/" * path.is_dir()


def _holds_much_else(folder: Path) -> bool:
    if len(folder.parts) <= 2 or name_in_home(folder) in _PERSONAL_FOLDERS:
        return True
    return Path.cwd().is_relative_to(folder) or Path.home().is_relative_to(folder)
