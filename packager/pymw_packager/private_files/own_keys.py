"""Recognizes PyMW's own keys. With one of them, a stranger can run any code on all volunteers' computers.

A key is known in three ways: by its place in a project, by BOINC's format, and by its text, if this program
can read that text elsewhere. The last one finds copies, archives and lines in files of settings.
"""

import os
import re
from contextlib import suppress
from functools import cache
from pathlib import Path

import platformdirs

from pymw_packager.project_paths import DATABASE, KEYS, PUBLIC_TASK_KEY, SETTINGS

LONGEST = 2000  # bytes of a key's file

# A private key has 704 bytes in lines of 32, and a public one only 256.
_BOINC_PRIVATE_KEY = re.compile(rb"1024(?:\r?\n[0-9a-f]{64}){22}")
_LONG_WORD = re.compile(rb"[A-Za-z0-9+/_]{32,}")
_PUBLIC = ("code_sign_public", PUBLIC_TASK_KEY)
_WITHOUT_FORMAT = ("owner_key", "upload_secret", "upload_secrets_replaced")
_FEWEST_CHARACTERS = 8  # different ones in a random text; data may well have a key such as "000…0"

_texts: set[bytes] = set()


def remember(text: bytes) -> None:
    """Keep every file with this key at home from now on."""
    words = _LONG_WORD.findall(text)
    # BOINC's format shows by itself, and the first line of an encrypted PEM file is the same in all.
    if words and len(set(words[-1])) >= _FEWEST_CHARACTERS and not _BOINC_PRIVATE_KEY.search(text):
        _texts.add(words[-1])


def remember_project(folder: Path) -> None:
    """Do the same for all keys of a project."""
    with suppress(OSError):
        for path in (folder / KEYS).iterdir():
            if path.name not in _PUBLIC:
                _remember_file(path)


def is_key_file(path: Path) -> bool:
    """Return whether a file is where PyMW keeps a key, also if a link leads there."""
    real = Path(os.path.realpath(path))
    folder = real.parent
    if real.name.startswith(DATABASE):  # the first version of the database has the account keys
        return _exists(folder / SETTINGS)
    if real.suffix == ".pem" and _start_of(real.with_suffix(".pub")).startswith(b"ed25519 "):
        return True
    if real.name in _WITHOUT_FORMAT and _BOINC_PRIVATE_KEY.match(_start_of(folder / "code_sign_private")):
        return True  # a copy of some project's whole folder of keys
    return folder.name == KEYS and real.name not in _PUBLIC and _exists(folder.parent / SETTINGS)


def is_in(content: bytes) -> bool:
    """Return whether some bytes have a key in them."""
    with suppress(OSError):  # the current folder may be gone
        _remember_usual_places(Path.cwd(), platformdirs.user_config_path("pymw"))
    return any(text in content for text in tuple(_texts)) or bool(_BOINC_PRIVATE_KEY.search(content))


def count() -> int:
    """Return how many keys are known: a file that has passed must be read again when that grows."""
    return len(_texts)


@cache
def _remember_usual_places(current: Path, configuration: Path) -> None:
    remember(os.fsencode(os.environ.get("PYMW_ACCOUNT_KEY", "")))
    for path in (*configuration.glob("keys/*.pem"), *configuration.glob("accounts/*.key")):
        _remember_file(path)
    for mark in (*current.glob(SETTINGS), *current.glob(f"*/{SETTINGS}")):
        remember_project(mark.parent)


def _remember_file(path: Path) -> None:
    remember(_start_of(path))


def _start_of(path: Path) -> bytes:
    try:
        with path.open("rb") as stream:
            return stream.read(LONGEST)
    except OSError:
        return b""


def _exists(path: Path) -> bool:
    return os.path.exists(path)  # noqa: PTH110  Path.exists raises an error without permission
