"""Describes the program to the tasks that have the option shared_disk."""

from __future__ import annotations

import hashlib
import json
import os
import sys
from collections.abc import Mapping
from typing import Any, NamedTuple

from pymw.errors import FunctionError
from pymw.system import current_folder
from pymw.tasks import checks, log_facts

_ADVICE = (
    "If that computer shares your disk, as a cluster's nodes do, send nothing: {}, and "
    "write its script with `join-script --shared-disk`"
)


class Place(NamedTuple):
    """The value of the option shared_disk in a submitted task; the fields are those of the worker's Wish.

    As an option, it decides which calls may share a job, a run saves it for `pymw retry`, and a program that
    starts again elsewhere replaces its waiting jobs.
    """

    python: str
    version: str
    path: tuple[str, ...]
    directory: str
    checkpoints: str

    @property
    def digest(self) -> str:
        """The name by which a project remembers the computers that do not see it."""
        return hashlib.sha256(json.dumps(self).encode()).hexdigest()[:16]


def of_program(checkpoints: str) -> Place:
    """Return where the program is now. Raises FunctionError."""
    directory = current_folder.read()
    if directory is None:
        raise FunctionError("shared_disk=True needs the program's current directory, which has been removed")
    # Not by pathlib, which is too slow for each call. Python ignores entries that are not strings.
    path = tuple(os.path.join(directory, entry) for entry in sys.path if isinstance(entry, str))  # noqa: PTH118
    # A virtual environment's Python is a link, and would lose its packages if that were resolved.
    return Place(sys.executable, "{}.{}".format(*sys.version_info[:2]), path, directory, checkpoints)


def advice(facts: Mapping[str, str], as_flag: bool, place: Place | None = None) -> str:
    """Return a further line for the note about a missing file or program, given the task's log; or ""."""
    remedy = "add --shared-disk" if as_flag else "set shared_disk=True"
    return f"\n{_ADVICE.format(remedy)}" if log_facts.JOIN_SCRIPT in facts and place is None else ""


def new_identifier() -> str:
    """Return the name for a call's checkpoints."""
    return os.urandom(16).hex()


def from_kept(fields: list[Any]) -> Place:
    """Return the Place that a run has saved as JSON."""
    place = Place(*fields)
    return place._replace(path=tuple(place.path))


def checked(name: str, value: Any) -> bool | Place:
    """Return the value of the option. Raises TypeError."""
    return value if isinstance(value, Place) else checks.flag(name, value)
