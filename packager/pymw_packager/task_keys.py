"""Reads the public keys whose tasks an app version runs; see docs/owners/security.md."""

import re
from pathlib import Path

from pymw_worker.formats import signatures

from pymw_packager.errors import UsageError
from pymw_packager.files import read_text
from pymw_packager.user_path import user_path


def read_public(path: Path) -> str:
    """Return the public key in a file that `pymw keys create` made, as 64 hexadecimal digits.

    Raises:
        UsageError: it is not such a file.
        StorageError: it cannot be read.
    """
    try:
        public, _name = signatures.public_line(read_text(path))
    except ValueError as error:
        raise UsageError(
            f"--key {path}: {error}; name the .pub file that `pymw keys create` made."
        ) from error
    return bytes(public).hex()


def key_id(id_or_file: str) -> str:
    """Return the id of a key.

    Raises:
        UsageError: it is neither.
    """
    if re.fullmatch("[0-9a-f]{16}", id_or_file):
        return id_or_file
    path = user_path(id_or_file)
    if not path.is_file():
        raise UsageError(
            f"--revoked {id_or_file}: this is neither an id of 16 hexadecimal digits nor a file."
        )
    return id_of(read_public(path))


def id_of(public: str) -> str:
    """Return the id of a public key of 64 hexadecimal digits."""
    return str(signatures.key_id(signatures.public_key(public)))


def in_words(trust: tuple[str, ...], revoked: tuple[str, ...]) -> str:
    """Describe in one sentence which tasks the app version runs."""
    if not trust:
        return (
            "It runs unsigned tasks: anyone who controls the server can run any program on its volunteers' "
            "computers."
        )
    keys = ", ".join(id_of(public) for public in trust if id_of(public) not in revoked)
    gone = f"; revoked: {', '.join(revoked)}" if revoked else ""
    return f"It runs tasks signed with {keys or 'no key at all'}{gone}."
