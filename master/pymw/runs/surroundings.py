"""The current folder and the environment variables that the program has when it submits a call."""

from __future__ import annotations

import hashlib
import os
import re
from collections.abc import Mapping

from pymw.dispatching import other_environment
from pymw.system import current_folder, current_variables

_OF_LOGIN = re.compile(
    r"HOME(DRIVE|PATH)?|USER(NAME|PROFILE|DOMAIN)?|LOGNAME|SHELL|MAIL|LANG(UAGE)?|LC_\w*|XDG_\w*|COMPUTERNAME"
)


def counts(name: str) -> bool:
    """Return whether a value may depend on a variable. Others differ between logins and batch jobs."""
    return not (other_environment.is_of_surroundings(name) or _OF_LOGIN.fullmatch(name))


class Surroundings:
    """One state of the program, which all calls share that it submits meanwhile.

    Attributes:
        folder: Its current folder; "" if that was removed.
    """

    def __init__(self, folder: str = "", variables: Mapping[str, str] | None = None, salt: str = "") -> None:
        self.folder = folder
        self._variables = variables or {}
        self._salt = salt

    def digest_of(self, name: str) -> str:
        """Return the digest of a variable's value, which may be a password; "" if it is not set."""
        value = self._variables.get(name.upper() if os.name == "nt" else name)
        if value is None:
            return ""
        return hashlib.sha256(os.fsencode(f"{self._salt} {name}={value}")).hexdigest()[:16]

    def digests(self) -> dict[str, str]:
        """Return those of all variables that count."""
        return {name: self.digest_of(name) for name in sorted(filter(counts, self._variables))}


class Observer:
    """Follows the program. `salt` keeps the digests of different runs from being compared."""

    def __init__(self, salt: str) -> None:
        self._salt = salt
        self._last: tuple[Mapping[str, str] | None, Surroundings] = None, Surroundings()

    def as_sent(self, folder: str | None, variables: Mapping[str, str] | None) -> Surroundings:
        """Return the state that a task has. For what it lacks, the present state counts."""
        folder = folder or current_folder.read() or ""
        variables = current_variables.read() if variables is None else variables
        last_variables, surroundings = self._last
        are_same = variables is last_variables or variables == last_variables
        if not are_same or folder != surroundings.folder:
            surroundings = Surroundings(folder, variables, self._salt)
        self._last = variables, surroundings
        return surroundings
