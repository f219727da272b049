"""Reads and stores account keys, which identify the scientist who submits to a project.

A key is in the environment or in a file that only its owner can read, never on a command line, which all
users of the computer can see.
"""

from __future__ import annotations

import os
import re
import stat
from pathlib import Path

import platformdirs
from pymw_packager.files import decoded, straight_quotes
from pymw_packager.private_files import own_keys

from pymw.errors import KeyFileError
from pymw.system import files

VARIABLE = "PYMW_ACCOUNT_KEY"
_KEY = re.compile(r"[0-9a-f]{32}")
_LARGEST = 1000  # the most that is read of a key file


class AccountKey:
    """An account key. Its repr does not show it."""

    def __init__(self, text: str) -> None:
        """Raise KeyFileError if the text is not a key. The message does not show the text."""
        self.text = straight_quotes(text).strip().strip("\"'").lower()
        if not _KEY.fullmatch(self.text):
            raise KeyFileError("that is not an account key, which has 32 digits and letters a to f")
        own_keys.remember(self.text.encode())

    def __repr__(self) -> str:
        return "AccountKey(...)"


def key_path(url: str) -> Path:
    """Return the file for the account key of the project at this URL."""
    name = re.sub(r"[^A-Za-z0-9.-]+", "_", re.sub("^https?://", "", url)).strip("_.")
    return platformdirs.user_config_path("pymw") / "accounts" / f"{name}.key"


def find_key(url: str, path: Path | None) -> AccountKey:
    """Return the account key for a project. Raises KeyFileError.

    Args:
        url: the project's.
        path: file with the key; None: use the key in the environment, or else the saved one.
    """
    text = os.environ.get(VARIABLE)
    if path is None and not text and not key_path(url).exists():
        raise KeyFileError(
            f"no account key is stored for {url}: run `pymw account add {url}`, which says where to get it, "
            f"or set {VARIABLE}"
        )
    if path is not None or not text:
        return read_key(path or key_path(url))
    try:
        return AccountKey(text)
    except KeyFileError as error:
        raise KeyFileError(
            f"{VARIABLE}: {error}; unset it and run `pymw account add {url}`, which says where to get the key"
        ) from error


def where_to_get(is_embedded: bool) -> str:
    """Return how a scientist gets the account key for a project of this kind."""
    if is_embedded:
        return (
            "programs need the owner's key, not the volunteers': in the project's directory on its server, "
            "`pymw project key .` prints it"
        )
    return "copy yours from your account's page on the project's web site"


def read_key(path: Path) -> AccountKey:
    """Read a file with an account key. Raises KeyFileError, for example if other users can read the file."""
    if _KEY.fullmatch(path.name.strip().lower()) and not path.exists():  # the usual message would show it
        raise KeyFileError(f"account= takes the path of a file: put the key into one, or into {VARIABLE}")
    with files.error_context(path, "read", kind=KeyFileError), path.open("rb") as file:
        mode = os.fstat(file.fileno()).st_mode
        content = file.read(_LARGEST)
    if os.name == "posix" and stat.S_IMODE(mode) & 0o077:
        raise KeyFileError(f"other users can read {path}: run chmod 600 {path}")
    try:
        return AccountKey(decoded(content))
    except (KeyFileError, ValueError) as error:
        raise KeyFileError(f"{path}: {error}") from error


def save_key(url: str, key: AccountKey) -> Path:
    """Save the account key of a project in a file that only its owner can read. Raises KeyFileError."""
    path = key_path(url)
    try:
        path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        files.write(path, [f"{key.text}\n".encode()])
    except OSError as error:
        raise KeyFileError(
            f"{path} cannot be written: {error.strerror}; give your programs the key in {VARIABLE} instead"
        ) from error
    return path
