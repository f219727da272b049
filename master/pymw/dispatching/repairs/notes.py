"""Words what a task has lacked, with the option that sends it. These texts never leave this computer."""

from __future__ import annotations

import os
from collections.abc import Collection, Iterable, Iterator, Mapping
from pathlib import Path
from types import ModuleType

from pymw_packager.layers.wanted import Reported
from pymw_packager.sizes import size

from pymw import terminal
from pymw.dispatching.repairs import reports
from pymw.dispatching.repairs.additions import Refusal
from pymw.dispatching.repairs.causes import Causes
from pymw.interfaces.base import Task
from pymw.programs.command import Command
from pymw.tasks import shared_disk
from pymw.tasks.ending import Ending

_MAX_NAMES = 20


def of_failure(
    task: Task, end: Ending, causes: Causes, refused: Mapping[str, Refusal], named: Collection[str]
) -> str:
    """Return the note for a task's exception; "" if this computer has nothing that the task has lacked.

    Args:
        named: The packages that its error names.
    """
    note = "\n".join(_lines(task, causes, refused, named))
    return note and note + _other_way(task, end)


def of_unstarted_command(task: Task, end: Ending) -> str:
    """Return the note for a pymw.command whose program a worker has lacked; "" for other failures.

    This computer need not have the program: perhaps only batch jobs load its module.
    """
    if task.done() or task.options.shared_disk or not isinstance(task.work.function, Command):
        return ""
    return _other_way(task, end).lstrip() if reports.has_unstarted_command(end) else ""


def of_success(task: Task, end: Ending, modules: list[str], packages: list[str], programs: list[str]) -> str:
    """Return the note for a task that has done without some modules, packages or programs."""
    options = [_modules_option(task, modules)] if modules else []
    options += [_packages_option(task, packages)] if packages else []
    options += [_files_option(task, programs)] if programs else []
    names = [*modules, *packages, *(Path(path).name for path in programs)]
    return (
        f"{task.work.name} has succeeded without {_listed(names)}, which it looked for and "
        f"which this computer has. If that changes its speed or its result, set {', '.join(options)}"
        f"{_other_way(task, end)}"
    )


def of_rehearsal(task: Task, packages: list[str], programs: list[str]) -> str:
    """Return the note for a task that has found packages or programs which volunteers would not get."""
    options = [_packages_option(task, packages)] if packages else []
    options += [_files_option(task, programs)] if programs else []
    names = [*packages, *(Path(path).name for path in programs)]
    return (
        f"{task.work.name} has looked for {_listed(names)}, which this computer has and volunteers may "
        f"lack. If that changes its result, set {', '.join(options)}"
    )


def of_other_program(task: Task, path: str, package: str) -> str:
    """Return the doubt about a program that a worker has found in its own PATH. `package` may be ""."""
    option = _packages_option(task, [package]) if package else _files_option(task, [path])
    return (
        f"{task.work.name} has used a worker's own {Path(path).name}, which may be another version than your "
        f"{path}, because tasks do not get your PATH. To send yours, set {option}"
    )


def of_unloaded_program(task: Task, programs: list[str], libraries: list[str]) -> str:
    """Return the doubt about a program that has not run. One of the lists may be empty."""
    program = _listed(programs) if programs else "a program"
    cause = "seems to lack a shared library or another program"
    if libraries:
        cause = f"lacks the shared library {_listed(libraries)}"
    return (
        f"{task.work.name} has started {program}, which {cause} on a worker's computer, so its output may be "
        "missing. PyMW does not send a program's libraries: link it statically, or install them there"
    )


def of_addition(task: Task, added: Mapping[str, int]) -> str:
    """Return the message that a function gets more packages."""
    return (
        f"{task.work.name} needs {_listed(added)}, which no import statement shows. PyMW adds "
        f"{_it(added)} ({size(sum(added.values()))}, public) and submits the task again"
    )


def of_taking_back(task: Task, dropped: list[str]) -> str:
    """Return the message that added packages have not helped."""
    return (
        f"{task.work.name} has the same error with {_listed(dropped)}, so PyMW no longer adds {_it(dropped)}"
    )


def of_memory(task: Task, added: Iterable[str]) -> str:
    """Return the message that a function gets the packages which an earlier program has added."""
    return f"pymw: {task.work.name} also gets {_listed(added)}, which it has lacked before"


def _lines(
    task: Task, causes: Causes, refused: Mapping[str, Refusal], named: Collection[str]
) -> Iterator[str]:
    if modules := causes.modules[:_MAX_NAMES]:
        yield (
            f"The task has looked for your own {_listed(modules)}, which no import statement shows. "
            f"If workers may read {_it(modules)}, set {_modules_option(task, modules)}"
        )
    if refused:
        reasons = [f"{name}, because {refusal.reason}" for name, refusal in refused.items()]
        names = [name for refusal in refused.values() for name in refusal.names]
        looked = f"The task has looked for {_listed(refused)}"
        condition = f"If workers may read {_it(refused)}"
        if refused.keys().isdisjoint(named):  # libraries look for many packages that they can do without
            looked += ", but its error may have another cause"
            condition = f"Only if the task needs {_it(refused)} and workers may read {_it(refused)}"
        yield (
            f"{looked}. PyMW does not add {'; nor '.join(reasons)}. "
            f"{condition}, set {_packages_option(task, names)}"
        )
    if paths := causes.programs[:_MAX_NAMES]:
        yield (
            f"The task has looked for the program {_listed(Path(path).name for path in paths)}. PyMW sends a "
            "program by itself only if conda-forge or pip has installed it in this environment. If yours "
            f"needs no other files, send it to computers like this one with {_files_option(task, paths)}"
        )


def _modules_option(task: Task, names: list[str]) -> str:
    given = [
        module.__name__ if isinstance(module, ModuleType) else os.fspath(module)
        for module in task.options.modules
    ]
    return f"modules={[*given, *names]!r}"


def _packages_option(task: Task, names: list[str]) -> str:
    if _is_from_shell(task):
        return f"--environment to a file that lists {_listed(names)}"
    given = [name for name in task.options.packages if not isinstance(name, Reported)]
    return f"packages={list(dict.fromkeys([*given, *names]))!r}"


def _files_option(task: Task, programs: list[str]) -> str:
    listed = task.options.listed_files
    paths = [*(path for _, path in listed), *programs]
    if _is_from_shell(task):
        return " ".join(f"--files {terminal.typed(path)}" for path in paths)
    # A program must be at the top of the task's folder. Beside True, only a pair can put it there.
    pairs = [*listed, *((Path(path).name, path) for path in programs)]
    if task.options.sends_named_files:
        return f"files={[True, *pairs]!r}"
    has_short_names = all(name == Path(path).name for name, path in listed)
    return f"files={paths if has_short_names else pairs!r}"


def _other_way(task: Task, end: Ending) -> str:
    return shared_disk.advice(end.facts, _is_from_shell(task))


def _is_from_shell(task: Task) -> bool:
    return isinstance(task.work.function, Command) and task.work.function.is_from_shell


def _listed(names: Iterable[str]) -> str:
    *others, last = names
    return f"{', '.join(others)} and {last}" if others else last


def _it(names: Iterable[str]) -> str:
    return "it" if len(list(names)) == 1 else "them"
