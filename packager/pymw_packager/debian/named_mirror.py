"""The option and the environment variable with which users name a mirror of Debian."""

import argparse
import os
import re
from collections.abc import Callable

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
        type=_export,
        help="download Debian's packages from this mirror, which needs no apt (default: the variable "
        f"{VARIABLE}, or else apt's sources)",
    )


def url() -> str | None:
    """Return the URL of the mirror that the user has named, or None. Raises UsageError."""
    text = os.environ.get(VARIABLE, "").strip()
    return _as_url(text) if text else None


def _export(text: str) -> str:
    """Put the option's value into the variable, because builds run in other processes."""
    try:
        os.environ[VARIABLE] = _as_url(text.strip())
    except UsageError as error:
        raise argparse.ArgumentTypeError(str(error).rstrip(".")) from error
    return text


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
