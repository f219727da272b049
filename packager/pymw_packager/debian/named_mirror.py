"""The option and the environment variable with which users name a mirror of Debian."""

import argparse
import os
import re
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from pymw_packager import downloads
from pymw_packager.errors import UsageError
from pymw_packager.user_path import user_path

VARIABLE = "PYMW_DEBIAN_MIRROR"
ADVICE = f"name a mirror {downloads.FOR_DEBIAN} (Debian's web site lists them)"


def add_option(add: Callable[..., argparse.Action]) -> None:
    """Add --debian-mirror to a command line, with its `add_argument`."""
    add(
        "--debian-mirror",
        metavar="URL",
        type=_option_value,
        help="download Debian's packages from this mirror, which needs no apt (default: the variable "
        f"{VARIABLE}, or else apt's sources)",
    )


def url() -> str | None:
    """Return the URL of the mirror that the user has named, or None. Raises UsageError."""
    text = os.environ.get(VARIABLE, "").strip()
    return _as_url(text) if text else None


@contextmanager
def exported(options: argparse.Namespace) -> Iterator[None]:
    """Put the option's value into the variable during a command, because builds run in other processes."""
    named = getattr(options, "debian_mirror", None)
    if named is None:
        yield
        return
    before = os.environ.get(VARIABLE)
    os.environ[VARIABLE] = named
    try:
        yield
    finally:
        if before is None:
            del os.environ[VARIABLE]
        else:
            os.environ[VARIABLE] = before


def _option_value(text: str) -> str:
    try:
        return _as_url(text.strip())
    except UsageError as error:
        raise argparse.ArgumentTypeError(str(error).rstrip(".")) from error


def _as_url(text: str) -> str:
    # Brackets belong only around an IPv6 address; `urlsplit` raises ValueError for others.
    if re.fullmatch(r"https?://(\[[\da-f:]+\]|[^\s/\[\]])[^\s\[\]]*|file:/.*", text, re.IGNORECASE):
        return text.rstrip("/")
    if text and user_path(text).is_dir():
        return user_path(text).resolve().as_uri()
    raise UsageError(
        f"the mirror of Debian, {downloads.without_passwords(text)!r}, is neither a directory nor a URL that "
        "begins with http:// or https://; name the one that contains dists and pool."
    )
