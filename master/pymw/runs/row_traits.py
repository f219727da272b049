"""Finds the traits of the function that a new task calls."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from itertools import chain
from typing import Any

from pymw.interfaces.base import Interface, Task
from pymw.programs import joblib_batches
from pymw.programs.changes import traits
from pymw.programs.changes.traits import Wrapped
from pymw.programs.code_bundle import CodeBundle
from pymw.runs import call_digests, change_lines, unkeyed
from pymw.runs.versions import OPTION, Parts, Traits
from pymw.tasks.options import Options

_MOST_FILES = 10
_CALLER_OF_JOBLIB = "pymw.executor.joblib_batch."  # the module of the function that makes a batch's calls


def wrapped_in(task: Task, args: tuple[Any, ...]) -> tuple[Wrapped, bool]:
    """Return the user's function, and whether joblib has it among the task's arguments."""
    if len(args) == 1 and joblib_batches.is_batch(args[0]):
        function, *_ = args[0].items[0]
        return call_digests.of_joblib_function(function), True
    wrapped = traits.wrapped_in(task.work.function)
    if wrapped.full_name.startswith(_CALLER_OF_JOBLIB):
        with suppress(Exception):  # a worker would fail to load them, too
            first = next(call_digests.SavedArguments(task.record.arguments, None).calls())
            return first.function or wrapped, True
    return wrapped, False


def own_code(wrapped: Wrapped) -> str:
    """Return Traits.own_code."""
    return traits.of_own_code(wrapped.function) if wrapped.is_anonymous else ""


def of(task: Task, bundle: CodeBundle, wrapped: Wrapped, is_joblib: bool, interface: Interface) -> Traits:
    """Return the traits of a task's row in `functions`."""
    parts = traits.of_parts(wrapped, bundle, has_cells=not is_joblib) | _of_options(task.options)
    if initializer := getattr(interface, "initializer_key", b""):
        parts[f"{OPTION}initializer"] = initializer[:8].hex()
    bound = Wrapped(None, (), {}) if is_joblib else wrapped
    keywords = {name: traits.of_argument(value) for name, value in bound.keywords.items()}
    if markers := unkeyed.names_of_bound_markers(bundle, bound.args, bound.keywords):
        keywords[""] = traits.of_argument(markers)
    return Traits(
        task.record.function,
        wrapped.name,
        wrapped.full_name,
        own_code(wrapped),
        list(map(traits.of_argument, bound.args)),
        keywords,
        parts,
        bundle.makes_calls,
        is_joblib,
        wrapped.parameters,
    )


def of_files(task: Task, kwargs: Mapping[str, Any]) -> Parts:
    """Return digests of the files that a call names; one for all if these are too many for each call."""
    of_command = kwargs.get(call_digests.FILES_KEYWORD)
    groups = [*task.file_digests, of_command if type(of_command) is dict else {}]
    if sum(map(len, groups)) > _MOST_FILES:
        return {change_lines.NAMED_FILE: traits.of_argument([dict(group) for group in groups])[:16]}
    files = chain.from_iterable(group.items() for group in groups)
    return {traits.FILE + name: traits.of_argument(contents)[:16] for name, contents in files}


def _of_options(options: Options) -> Parts:
    given = {"packages": sorted(options.packages)} if options.packages else {}
    return {
        OPTION + name: traits.of_argument(repr(value)) for name, value in (options.of_value | given).items()
    }
