"""With `files=True`, asks for the files that a call says it writes.

    def plot(path):
        figure(path).savefig(f"figures/{path.stem}.png")

Its tasks run as if they had `outputs="figures/*.png", in_place=True`, but their keys in a run stay the same,
and nothing that the user has not asked for can fail them by its size or its name. With
`outputs=[True, "models/"]`, they come back besides those that the user lists.

Nothing is implied if several results must agree, on another library's executor, or for a function without
source. The user must then list the outputs.
"""

from __future__ import annotations

import os
import re
from collections.abc import Collection, Iterable
from pathlib import Path, PurePosixPath
from typing import Any

from pymw_worker import outputs

from pymw.files.file_names import SCRIPT_FOLDER, is_outside, path_of
from pymw.files.task_folder import ImpliedOutputs, is_hidden
from pymw.future import Future
from pymw.tasks.options import SCRATCH, Options

_NOT_A_PATTERN = re.compile(r"\A/|[:\\]|(\A|/)\.\.(/|\Z)")


def expected(
    task: Future[Any], certain: Iterable[str], possible: Iterable[str], folders: Iterable[str], room: int
) -> ImpliedOutputs:
    """Return the outputs of a new task that has its inputs.

    Args:
        task: The task.
        certain: Patterns of the places in which it writes.
        possible: Those that it hands to code which may write them.
        folders: The folders that it creates or tests for.
        room: The bytes of files that can come back from one task; 0 if none can.
    """
    certain = tuple(sorted(filter(_names_a_place, certain)))
    patterns = tuple(sorted({*certain, *filter(_names_a_place, possible)}))
    home = Path.cwd()
    needed = {parent for pattern in patterns for parent in _parents(pattern)}
    needed.update(filter(_names_a_place, folders))
    # Leaving these out lets the calls for different folders share one code bundle.
    needed -= {parent for parcel in task.carried for name in parcel for parent in _parents(name)}
    existing = [name for name in sorted(needed) if os.path.isdir(path_of(name, home))]  # noqa: PTH112
    visible = tuple(name for name in existing if not is_hidden(name, ()))
    can_bring = room and task.options.brings_named_outputs
    return ImpliedOutputs(patterns if can_bring else (), certain, visible, room, task.options.listed_outputs)


def ask_for(task: Future[Any]) -> None:
    """Give a task the options for its outputs, after it has got its key."""
    if implied := implied_of(task):
        task.writes = implied._replace(are_others_scratch=task.options.outputs is SCRATCH)
        task.options = task.options.changed(outputs=(*implied.listed, *implied.patterns), in_place=True)


def given_options(task: Future[Any]) -> Options:
    """Return a task's options as the user has given them. Advice must not have the outputs of one call."""
    implied = implied_of(task)
    return task.options.changed(outputs=(True, *implied.listed), in_place=False) if implied else task.options


def listed_patterns(task: Future[Any]) -> tuple[str, ...]:
    """Return the patterns of a task's outputs that the user has written."""
    implied = implied_of(task)
    return implied.listed if implied else task.options.listed_outputs


def has_only_scratch(task: Future[Any]) -> bool:
    """Return whether the user has said `outputs=False`."""
    implied = implied_of(task)
    return implied.are_others_scratch if implied else task.options.outputs is SCRATCH


def has_chosen_outputs(task: Future[Any]) -> bool:
    """Return whether the user has given the option `outputs`, so that all other files are scratch."""
    return has_only_scratch(task) or bool(listed_patterns(task))


def matching(names: Collection[str], patterns: tuple[str, ...]) -> list[str]:
    """Return the names that match patterns. No wildcard leads out of the current folder."""
    inside = dict.fromkeys(name for name in names if not is_outside(name))
    outside = dict.fromkeys(name for name in names if is_outside(name))
    for_outside = list(filter(is_outside, patterns))
    return sorted([*outputs.chosen(inside, patterns, {}), *outputs.chosen(outside, for_outside, {})])


def implied_of(task: Future[Any]) -> ImpliedOutputs | None:
    """Return a task's outputs if `files=True` has chosen them; None if it has none, or the user's."""
    implied: ImpliedOutputs | None = task.writes
    return implied if implied is not None and implied.patterns else None


def _names_a_place(pattern: str) -> bool:
    """Return whether a pattern is more than wildcards, which would let a stranger write anywhere."""
    named_part = pattern.removeprefix(f"{SCRIPT_FOLDER}/")
    is_specific = named_part != SCRIPT_FOLDER and re.search(r"[^\W_]", named_part)
    return bool(is_specific) and pattern.isprintable() and not _NOT_A_PATTERN.search(pattern)


def _parents(name: str) -> list[str]:
    return [str(parent) for parent in PurePosixPath(name).parents[:-1]]
