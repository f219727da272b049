"""Rule 5: what cannot be guaranteed is said, once, with the variable's name and the remedy."""

from __future__ import annotations

import os
import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from typing import Any

from pymw_packager.warn_once import WarnOnce

from pymw import errors
from pymw.system import current_folder

_WORD = re.compile(r"[A-Z]+(?![a-z])|[A-Z]?[a-z]+")
_SECRET = re.compile(
    r"(?:api|access|private|secret)?key|(?:auth|access)?token|secret|pass(?:word|wd|phrase)|credential"
    r"|auth(?:orization)?"
)
_LOGIN = re.compile(r"://[^/\s:@]*:[^/\s]*@")  # as in postgresql://me:word@host
_SHORTEST = 8  # characters of a secret that is recognized within other texts


@dataclass
class Audience:
    """The workers of one master.

    Attributes:
        is_local: Whether they are the user's own processes, which run many tasks, and not volunteers.
        is_stored: Whether a run keeps the bundles. They need keys then, and may reach volunteers later.
        is_program: Whether tasks run in the program's own process, where nothing differs.
        gets_environment: Whether they follow the program's changes of environment variables.
        environment: The environment variables that local workers start with. changed: those to send.
    """

    is_local: bool = False
    is_stored: bool = True
    is_program: bool = False
    gets_environment: bool = False
    environment: dict[str, str] = field(default_factory=lambda: dict(os.environ))
    changed: set[str] = field(default_factory=set)
    _warnings: WarnOnce = field(default_factory=WarnOnce)

    @property
    def is_private(self) -> bool:
        """Whether bundles never reach strangers."""
        return self.is_local and not self.is_stored

    def folder(self) -> str | None:
        """Return the folder for their tasks, which is the program's current one; None for their own."""
        return current_folder.read() if self.is_local else None

    def say(self, message: str) -> None:
        """Warn, unless this was said before."""
        if not self.is_program:
            self._warnings.warn(message, show=errors.warn)

    def say_withheld(self, name: str) -> None:
        """Say that a value is not sent."""
        self.say(
            f"{name} looks like a secret and is not sent, so tasks may have another value: if it is none, "
            "rename it or pass it as an argument"
        )


def words(name: str) -> list[str]:
    """Return the words of names such as API_KEY and apiKey, in lower case."""
    return [word.lower() for word in _WORD.findall(name)]


def names_secret(text: str) -> bool:
    """Return whether a name, or one in a statement, has a word such as "token", or a URL's password."""
    return bool(_LOGIN.search(text)) or any(_SECRET.fullmatch(one.removesuffix("s")) for one in words(text))


def secrets_in(name: str, value: Any, objects: Iterable[Any]) -> Iterator[str | bytes]:
    """Yield the texts that look like secrets, in a variable's value and in the objects inside it."""
    named = [(name, value)]
    for obj in objects:
        if type(obj) is dict:
            named += [
                one for one in obj.items() if type(one[0]) is str and type(one[1]) in (str, bytes, tuple)
            ]
        elif type(obj) is str and "@" in obj and _LOGIN.search(obj):
            yield obj
    secret = {key for key in {key for key, _ in named} if names_secret(key)}
    for key, held in named:
        if key in secret:
            texts = held.values() if type(held) is dict else held if type(held) in (list, tuple) else [held]
            yield from (text for text in texts if type(text) in (str, bytes) and text)


def recognizable(secrets: Iterable[str | bytes]) -> set[bytes]:
    """Return what to look for in pickles: these secrets and those in the environment, except short ones."""
    found = [*secrets, *(value for name, value in os.environ.items() if names_secret(name))]
    return {os.fsencode(text) for text in found if len(text) >= _SHORTEST}
