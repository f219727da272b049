"""The current folder and the environment variables that the program has when it submits a call."""

from __future__ import annotations

import hashlib
import os
import re
from collections.abc import Mapping
from typing import Any

from pymw_packager import process_environment

from pymw.dispatching import other_environment
from pymw.system import current_folder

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
        self._last: tuple[Any, Surroundings] = None, Surroundings()
        self._last_sent: tuple[Any, Surroundings] = None, Surroundings()

    def as_sent(self, folder: str | None, variables: Mapping[str, str]) -> Surroundings:
        """Return the state that a bundle has. Without a folder, the present one counts."""
        folder = folder or current_folder.read() or ""
        last_variables, surroundings = self._last_sent
        if variables is not last_variables or folder != surroundings.folder:
            surroundings = Surroundings(folder, variables, self._salt)
            self._last_sent = variables, surroundings
        return surroundings

    def now(self) -> Surroundings:
        """Return the present state. This may run for each task."""
        folder = current_folder.read() or ""
        encoded = getattr(os.environ, "_data", os.environ)  # decoding them takes long
        last_encoded, surroundings = self._last
        if encoded != last_encoded or folder != surroundings.folder:
            last_encoded = dict(encoded)
            surroundings = Surroundings(folder, process_environment.copy(), self._salt)
            self._last = last_encoded, surroundings
        return surroundings
