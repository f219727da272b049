"""The one gate for files that leave this computer: in code bundles, beside them, with calls and in layers.

    lab/__init__.py        travels, since the task imports it
    lab/keys/owner_key     one of PyMW's keys: stays, always                      own_keys.py
    lab/notes/             in .pymwignore: stays, always                          ignore_files.py
    lab/.env               a secret: stays, unless `files=` names this very file  secret_rules.py
    lab/constants.csv      travels, if the code names it
    lab/patients.json      a file that no code names: stays                       named_data.py

Only packages that are proved to be public go around the gate.
"""

import io
import re
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import IO

from pymw_packager.downloads import without_passwords
from pymw_packager.plurals import counted
from pymw_packager.private_files import ignore_files, own_keys, secret_rules

OWN_KEY = "it has one of PyMW's keys"
IGNORED = ignore_files.IGNORED
IgnoreFileError = ignore_files.IgnoreFileError
SECRET = "it may hold a secret"
UNNAMED = "the code does not name it"

_TOKEN_IN_QUERY = re.compile(r"(?<=[?&])([\w-]*(token|key|secret|password|sig\w*))=[^&#\s]+", re.IGNORECASE)
_SHOWN = 5  # files in a warning
_STRING = re.compile(rb"""["']([^"'\n]{1,200})["']""")


def reason_to_keep(name: str, path: Path, is_listed: bool = False) -> str:
    """Return why a file must stay on this computer; "" if it may leave. Raises OSError.

    Args:
        name: Its path in the task's folder, with slashes.
        path: Its path here.
        is_listed: Whether the user has named this very file, and not only its folder.
    """
    if reason := reason_by_place(name, path, is_listed):
        return reason
    with path.open("rb") as stream:
        return reason_by_content(name, stream, is_listed)


def reason_to_keep_bytes(name: str, content: bytes, path: Path | None, is_listed: bool = False) -> str:
    """Return the same for a file that has been read, from `path` if that is known."""
    return reason_by_place(name, path, is_listed) or reason_by_content(name, io.BytesIO(content), is_listed)


def reason_by_place(name: str, path: Path | None, is_listed: bool = False) -> str:
    """Return the part of that answer that does not depend on the file's contents."""
    if path is not None and own_keys.is_key_file(path):
        return OWN_KEY
    if reason := ignore_files.reason(name, path):
        return reason
    if is_listed:
        return ""
    # A link may have a harmless name, and so may a folder in the task.
    is_secret_here = path is not None and secret_rules.by_name(path.resolve().as_posix())
    return SECRET if is_secret_here or secret_rules.by_name(name) else ""


def reason_by_content(name: str, stream: IO[bytes], is_listed: bool = False) -> str:
    """Return the other part. The whole file is searched, which may be an archive. Raises OSError."""
    piece = head = stream.read(secret_rules.HEAD)
    is_secret = not is_listed and secret_rules.by_content(name, head)
    while not own_keys.is_in(piece):
        more = stream.read(secret_rules.HEAD)
        if not more:
            return SECRET if is_secret else ""
        piece = piece[-own_keys.LONGEST :] + more
        is_secret = is_secret or (not is_listed and secret_rules.by_later_content(name, head, piece))
    return OWN_KEY


def reason_to_keep_script(name: str, head: bytes) -> str:
    """Return why a Python file must stay that would travel as data, and not because tasks import it."""
    return SECRET if secret_rules.is_secret_script(name, head) else ""


def is_secret(name: str, head: bytes) -> bool:
    """Return whether a file may hold a password or a key, given its path with slashes and its first bytes."""
    return secret_rules.by_name(name) or secret_rules.by_content(name, head)


def strings_in(sources: Iterable[bytes]) -> set[str]:
    """Return the short string literals of source files."""
    return {text.decode("utf-8", "replace") for source in sources for text in _STRING.findall(source)}


def without_logins(metadata: bytes) -> bytes:
    """Return a package's METADATA without the passwords and tokens in its URLs, as in `Requires-Dist`."""
    text = without_passwords(metadata.decode("utf-8", "surrogateescape"))
    return _TOKEN_IN_QUERY.sub(r"\1=***", text).encode("utf-8", "surrogateescape")


def warning(reasons: Mapping[str, str]) -> str:
    """Return the warning for files that stay on this computer, given the reason for each by its name."""
    shown = [f"{name} ({reason})" for name, reason in sorted(reasons.items())[:_SHOWN]]
    if len(reasons) > _SHOWN:
        shown.append(counted(len(reasons) - _SHOWN, "more file"))
    message = f"volunteers don't get {', '.join(shown)}"
    if {SECRET, UNNAMED}.isdisjoint(reasons.values()):
        return message
    return f"{message}. If the task needs such a file, name it in files="
