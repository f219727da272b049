"""The one filter for files that leave this computer, in code bundles and in layers.

    lab/__init__.py        travels, since the task imports it
    lab/.env               a secret: stays
    lab/id_rsa             a secret: stays
    lab/constants.csv      travels, if the code has "constants.csv" or "*.csv"
    lab/patients.csv       a table that no code names: stays

Packages that are proved to be public, and files that the user has named one by one, are not filtered.
"""

import re
from collections.abc import Iterable, Mapping
from pathlib import PurePosixPath

from pymw_packager.downloads import without_passwords

SECRET = "it may hold a secret"
UNUSED_TABLE = "it is a table that the code does not name"

HEAD = 1 << 14  # bytes at the start of a file that `is_secret` needs

_SECRET_NAME = re.compile(
    r"""
      \.env(\..*)? | .*\.env | \.envrc | [._]netrc | \.pypirc | \.npmrc | \.pgpass | \.htpasswd
    | pip\.(conf|ini)
    | id_(rsa|dsa|ecdsa|ed25519)(_sk)? | .*\.(p12|pfx|jks|keystore|kdbx|ppk)
    | (.*[._-])?
      (credentials?|secrets?|passwords?|api[_-]?keys?|service[_-]account|(access|api|auth)[_-]token)
      ([._-].*)? \.(json|ya?ml|toml|ini|cfg|conf|txt|csv|xml|key)
    | (.*[._-])? credentials | token(\.(json|txt|pickle))?
    """,
    re.IGNORECASE | re.VERBOSE,
)
_SECRET_FOLDERS = frozenset([".git", ".hg", ".svn", ".ssh", ".aws", ".gnupg"])
_PRIVATE_KEY = re.compile(rb"-----BEGIN [A-Z ]*PRIVATE KEY( BLOCK)?-----\s*(\\n)?[\w+/]")
_PUBLIC_PEM = re.compile(rb"-----BEGIN [A-Z0-9 ]*(CERTIFICATE|PUBLIC KEY|PARAMETERS|CRL)")
_CODE = (".py", ".pyi", ".pyc", ".so", ".pyd", ".dll", ".dylib")
# The formats in which records about people are kept.
_TABLES = frozenset(
    ".csv .tsv .xls .xlsx .ods .parquet .feather .db .sqlite .sqlite3 .sav .dta .sas7bdat".split()  # noqa: SIM905
)
_TOKEN_IN_QUERY = re.compile(r"(?<=[?&])([\w-]*(token|key|secret|password|sig\w*))=[^&#\s]+", re.IGNORECASE)
_SHOWN = 5  # files in a warning
_STRING = re.compile(rb"""["']([^"'\n]{1,200})["']""")


def is_secret(name: str, head: bytes) -> bool:
    """Return whether a file may hold a password or a key, given its path with slashes and its first bytes."""
    path = PurePosixPath(name)
    if not _SECRET_FOLDERS.isdisjoint(path.parts[:-1]):
        return True
    if path.suffix in _CODE:  # the task cannot run without it
        return False
    if path.suffix.lower() == ".pem" and head and not _PUBLIC_PEM.search(head):  # a key in any other form
        return True
    return bool(_SECRET_NAME.fullmatch(path.name) or _PRIVATE_KEY.search(head[:HEAD]))


def is_table(name: str) -> bool:
    """Return whether a file is a table or a database, also a compressed one."""
    return not _TABLES.isdisjoint(PurePosixPath(name.lower()).suffixes)


def is_named(name: str, strings: Iterable[str]) -> bool:
    """Return whether code with these strings may open a file of its package.

    A string may be the file's name, its name without the suffix, a pattern for its suffix such as "*.csv" or
    "{kind}.csv", or one of the subfolders that it is in.
    """
    path = PurePosixPath(name)
    words = {path.name, path.name.partition(".")[0]}
    folders = set(path.parts[1:-1])
    suffix = "".join(path.suffixes)
    for string in strings:
        parts = re.split(r"[/\\]", string.rstrip("/\\"))
        last = parts[-1]
        if last in words or last in folders or last == suffix:
            return True
        if re.search(r"[*?{%]", last) and (last.endswith(suffix) or not folders.isdisjoint(parts)):
            return True
    return False


def strings_in(sources: Iterable[bytes]) -> set[str]:
    """Return the short string literals of source files, for `is_named`."""
    return {text.decode("utf-8", "replace") for source in sources for text in _STRING.findall(source)}


def without_logins(metadata: bytes) -> bytes:
    """Return a package's METADATA without the passwords and tokens in its URLs, as in `Requires-Dist`."""
    text = without_passwords(metadata.decode("utf-8", "surrogateescape"))
    return _TOKEN_IN_QUERY.sub(r"\1=***", text).encode("utf-8", "surrogateescape")


def warning(reasons: Mapping[str, str]) -> str:
    """Return the warning for files that stay on this computer, given the reason for each by its name."""
    shown = [f"{name} ({reason})" for name, reason in sorted(reasons.items())[:_SHOWN]]
    if len(reasons) > _SHOWN:
        shown.append(f"{len(reasons) - _SHOWN} more files")
    return f"volunteers don't get {', '.join(shown)}. If the task needs such a file, name it in files="
