"""Rule 5: if a task may get another value than the program would, a warning says why, and what to do.

    import config                  # config.py says: API_TOKEN = os.environ["API_TOKEN"]
    def task():
        return config.STEPS
    pymw.Master("boinc").submit(task)

No volunteer may get the token, even if the task's code names it. It stays here, and a task that
reads it gets a warning. What may be sent, and what may differ, depends on who the workers are.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from functools import cached_property
from types import CodeType
from typing import Any

from pymw_packager import process_environment
from pymw_worker.dictionaries import DICTS

from pymw.programs.what_stays import WhatStays
from pymw.system import current_folder, doubts

_WORD = re.compile(r"[A-Z]+(?![a-z])|[A-Z]?[a-z]+")
_SECRET_WORD = re.compile(
    r"(?:api|access|private|secret)?key|(?:auth|access)?token|secret|pass(?:word|wd|phrase)|credential"
    r"|auth(?:orization)?"
)
_URL_WITH_PASSWORD = re.compile(r"://[^/\s:@]*:[^/\s]*@")  # as in postgresql://me:word@host
_MIN_SECRET_LENGTH = 8  # a shorter one would be found by chance within other data


class _Environment:
    """The environment variables that a master's local workers have started with."""

    def __init__(self) -> None:
        self._at_start = process_environment.copy()
        self._ever_changed: set[str] = set()  # a worker may still have an earlier value of these

    def changed_names(self, now: Mapping[str, str]) -> list[str]:
        for name in {*self._at_start, *now}:
            if self._at_start.get(name) != now.get(name):
                self._ever_changed.add(name)
        return sorted(self._ever_changed)


@dataclass
class Workers:
    """The workers of one master.

    Attributes:
        is_local: Whether they are the user's own processes, which run many tasks, and not volunteers.
        is_stored: Whether a run keeps the bundles. They need keys then, and may reach volunteers later.
        is_program: Whether tasks run in the program's own process, where nothing differs.
        gets_blobs: Whether large data and a partial's values reach them beside the bundle.
        gets_environment: Whether they follow the program's changes of environment variables.
        shares_disk: Whether they run tasks in the program's Python, as the option shared_disk asks.
        what_stays: What becomes of the changes that calls make in their processes.
        inherited: The objects that they share with the program as its forks, by id.
        forked_by: The code that has asked for a pool of forks, which they are not; see settings/forked.py.
        latest_blobs: Those of the latest bundle. They stay, so that the next round need not hash them again.
        sent_generators: The random generators that were arguments of their tasks, by id and state.
        first_places: The places of the settings when a function's imports were first sent, by these imports.
    """

    is_local: bool = False
    is_stored: bool = True
    is_program: bool = False
    gets_blobs: bool = False
    gets_environment: bool = False
    shares_disk: bool = False
    what_stays: WhatStays = field(default_factory=WhatStays)
    inherited: Mapping[int, Any] = field(default_factory=dict)
    forked_by: Mapping[CodeType, str] = field(default_factory=dict)
    latest_blobs: tuple[object, ...] = ()
    sent_generators: dict[tuple[int, int], Any] = field(default_factory=dict)
    first_places: dict[object, set[tuple[str, ...]]] = field(default_factory=dict)
    _environment: _Environment = field(default_factory=_Environment)
    _warnings: doubts.Doubts = field(default_factory=doubts.Doubts)

    @property
    def is_private(self) -> bool:
        """Whether bundles never reach strangers."""
        return self.is_local and not self.is_stored

    @property
    def sees_program(self) -> bool:
        """Whether they may have the program's files and environment variables."""
        return self.is_local or self.shares_disk

    @property
    def gets_only_named(self) -> bool:
        """Whether they get only the variables that a task's code names: volunteers, and their rehearsal."""
        return not self.sees_program

    @cached_property
    def on_shared_disk(self) -> Workers:
        """The same workers, for tasks with the option shared_disk."""
        return replace(self, shares_disk=True, gets_environment=True)

    @property
    def follows_environment(self) -> bool:
        """Whether their tasks have the environment variables of the submit, and not of their own moment."""
        return self.gets_environment and not self.is_program

    @property
    def is_rehearsal(self) -> bool:
        """Whether they are the volunteers' worker on this computer."""
        return self.gets_environment and not self.sees_program

    def folder(self) -> str | None:
        """Return the folder for their tasks, which is the program's current one; None for their own."""
        return current_folder.read() if self.is_local else None

    def changed_variables(self, environment: Mapping[str, str]) -> list[str]:
        """Return the names of the environment variables to send them, given the program's."""
        names = self._environment.changed_names(environment)
        return names if self.gets_environment else []

    def warn(self, message: str, topic: str | None = None) -> None:
        """Warn that their tasks may differ from the program, once for each message or `topic`."""
        if not self.is_program:
            self._warnings.warn(message, topic, show=doubts.warn)

    def warn_of_volunteers(self, message: str) -> None:
        """Log what may fail for volunteers. A warning could be an error, and stop a program that works."""
        self._warnings.warn(message)

    def warn_withheld(self, name: str) -> None:
        """Warn that a value is not sent."""
        self.warn(
            f"{name} looks like a secret and is not sent, so tasks may have another value: if it is none, "
            "rename it or pass it as an argument"
        )


def words(name: str) -> list[str]:
    """Return the words of names such as API_KEY and apiKey, in lower case."""
    return [word.lower() for word in _WORD.findall(name)]


def names_secret(text: str) -> bool:
    """Return whether a name, or one in a statement, has a word such as "token", or a URL's password."""
    if _URL_WITH_PASSWORD.search(text):
        return True
    singulars = [word.removesuffix("s") for word in words(text)]
    return any(map(_SECRET_WORD.fullmatch, singulars))


def secrets_in(name: str, value: Any, objects: Iterable[Any]) -> Iterator[str | bytes]:
    """Yield the strings that look like secrets, in a variable's value and in the objects inside it."""
    labelled = [(name, value)]
    for obj in objects:
        if type(obj) in DICTS:  # which may be the attributes of an instance
            labelled += _labelled_strings(obj)
        elif type(obj) is str and "@" in obj and _URL_WITH_PASSWORD.search(obj):
            yield obj
    labels = {label for label, _ in labelled}  # a million records have the same few
    secret_labels = set(filter(names_secret, labels))
    for label, content in labelled:
        if label in secret_labels:
            yield from _strings_in(content)


def _labelled_strings(mapping: dict[Any, Any]) -> list[tuple[str, Any]]:
    """Return the items that may be a secret with its name; a tuple may be a user's name and password."""
    return [
        (key, value)
        for key, value in mapping.items()
        if type(key) is str and type(value) in (str, bytes, tuple)
    ]


def _strings_in(content: Any) -> list[str | bytes]:
    if type(content) in DICTS:
        elements = list(content.values())
    elif type(content) in (list, tuple):
        elements = content
    else:
        elements = [content]
    return [element for element in elements if type(element) in (str, bytes) and element]


def recognizable(secrets: Iterable[str | bytes]) -> set[bytes]:
    """Return what to look for in pickles: these secrets and those in the environment, except short ones."""
    in_environment = [value for name, value in process_environment.copy().items() if names_secret(name)]
    return {
        os.fsencode(secret) for secret in (*secrets, *in_environment) if len(secret) >= _MIN_SECRET_LENGTH
    }
