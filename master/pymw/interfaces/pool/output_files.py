"""Returns a task's output files, and finds others that it creates, in a process that runs many tasks."""

from __future__ import annotations

import atexit
import functools
import os
import platform
import shutil
import sys
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple

from pymw_worker import outputs, text
from pymw_worker.errors import Unloadable
from pymw_worker.system import durable
from pymw_worker.task_api import watched_functions
from pymw_worker.task_process import program_end

from pymw.programs.own_modules.module_origin import is_own

if TYPE_CHECKING:
    from pymw.future import Future

_TASK = "task"

_MAX_FUNCTIONS = 10_000  # functions that are remembered
_files: dict[str, str] = {}  # absolute paths by the names that the task has used
_watched: set[str] = set()  # functions whose first task has been watched
_states = {"watches": False, "is installed": False}
_chdir = os.chdir
_CREATING = frozenset("wax")


class OutputRequest(NamedTuple):
    """The output files that a task must return: this attempt's folder, and patterns for outputs.chosen."""

    place: str
    patterns: tuple[str, ...]


def wanted_of(task: Future[Any]) -> OutputRequest | None:
    """Return the worker's instructions for a task's output files; None if it has none. Raises OSError."""
    patterns = task.options.listed_outputs
    return OutputRequest(str(task.owner.place(task)), patterns) if patterns else None


def make(wanted: OutputRequest) -> Path:
    """Create the task's current folder. Raises Unloadable.

    If a killed process had started the same attempt, remove its files.
    """
    folder = Path(wanted.place) / _TASK
    try:
        if folder.parent.exists():
            shutil.rmtree(folder.parent)
        # Only the last two are created: if their parent does not exist, the master is on another computer.
        folder.parent.mkdir(exist_ok=True)
        folder.mkdir()
    except OSError as error:
        raise Unloadable(
            f"the directory {folder} for the task's files cannot be created on the computer "
            f"{platform.node()}: {text.reason(error)}; files_to= must name a directory that it shares with "
            "the program"
        ) from error
    return folder


@contextmanager
def completed(folder: Path, wanted: OutputRequest) -> Iterator[None]:
    """Run a task, and then write what the end of a program would write to the files in its folder.

    Only the exit handlers of the task's own code run: later tasks still need the libraries.
    """
    handlers: list[functools.partial[Any]] = []
    register, unregister = atexit.register, atexit.unregister

    def register_for_task(handler: Any, /, *args: Any, **kwargs: Any) -> Any:
        caller = sys._getframe(1).f_globals.get("__name__")
        if atexit.register is not register_for_task or not is_own(caller):
            return register(handler, *args, **kwargs)
        handlers.append(functools.partial(handler, *args, **kwargs))
        return handler

    def unregister_for_task(handler: Any, /) -> None:
        handlers[:] = [known for known in handlers if known.func != handler]
        unregister(handler)

    vars(atexit).update(register=register_for_task, unregister=unregister_for_task)
    program_end.expect()
    try:
        yield
    finally:
        vars(atexit).update(register=register, unregister=unregister)
        program_end.finish_call(str(folder), wanted.patterns, handlers)


def keep(wanted: OutputRequest, inputs: Mapping[str, Any]) -> bool:
    """Move the task's output files to where its master expects them; return whether there are any.

    Inputs that the task has not changed stay. Raises FormatError, OSError.
    """
    kept = Path(wanted.place) / "files"
    files = outputs.chosen(outputs.left_in(str(Path(wanted.place) / _TASK)), wanted.patterns, inputs)
    outputs.check(files)
    kept.mkdir()
    for name, path in files.items():
        (kept / name).parent.mkdir(parents=True, exist_ok=True)
        durable.rename(path, kept / name)
    return bool(files)


def remove(wanted: OutputRequest) -> None:
    """Remove the task's current folder."""
    shutil.rmtree(Path(wanted.place) / _TASK, ignore_errors=True)


# Finds the files that a task creates in its current folder, even if other programs write there, too.
#
# It sees the files that Python's `open` creates, and therefore those of most libraries. It watches only the
# first task of each function: the program gets only one warning anyway.


@functools.wraps(_chdir)
def _noting_chdir(path: Any) -> None:
    _chdir(path)
    _states["watches"] = False  # in another folder, names have another meaning


def watch(function: str) -> None:
    """Watch the task that is starting, in its current folder, if it is the first of its function here."""
    if function in _watched:
        return
    if len(_watched) >= _MAX_FUNCTIONS:
        _watched.clear()
    _watched.add(function)
    _files.clear()
    _install(True)


def stop_watching() -> list[str]:
    """Stop watching; return the names of the files that the task has left."""
    if not _states["is installed"]:
        return []
    _install(False)
    left = sorted(name for name, path in _files.copy().items() if Path(path).is_file())
    _files.clear()
    return left


def hide(error: BaseException | None) -> None:
    """Remove the frames of our replacements from the tracebacks of an exception and its causes."""
    seen: list[BaseException] = []
    while error is not None and not any(error is other for other in seen):
        seen.append(error)
        frames = error.__traceback__
        while frames is not None and (following := frames.tb_next) is not None:
            if following.tb_frame.f_globals.get("__name__") in (__name__, watched_functions.__name__):
                frames.tb_next = following.tb_next
            else:
                frames = following
        error = error.__cause__ or error.__context__


def _install(is_wanted: bool) -> None:
    """Replace Python's functions with ours, or restore them, unless other code has replaced them."""
    _states["watches"] = _states["is installed"] = is_wanted
    if is_wanted:
        watched_functions.OPEN.listen(_note)
    else:
        watched_functions.OPEN.forget(_note)
    if os.chdir in (_chdir, _noting_chdir):
        vars(os)["chdir"] = _noting_chdir if is_wanted else _chdir


def _note(file: Any, mode: str = "r", *args: Any, **kwargs: Any) -> None:
    if not _states["watches"] or _CREATING.isdisjoint(mode):
        return
    if type(file) is not str and not isinstance(file, Path):  # such as a descriptor
        return
    name = os.path.normpath(file).replace(os.sep, "/")
    if not Path(name).is_absolute() and "/." not in f"/{name}":
        _files[name] = str(Path(name).absolute())
