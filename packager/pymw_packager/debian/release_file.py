"""Checks and reads a suite's signed file `InRelease`. Sequoia checks it, because Macs have no gpgv."""

from collections.abc import Callable
from datetime import UTC, date, datetime
from email.utils import parsedate_to_datetime
from pathlib import Path
from typing import NamedTuple

from pymw_packager import subprocesses, tools
from pymw_packager.debian import releases, signature
from pymw_packager.debian.releases import Release
from pymw_packager.debian.source import fields_of
from pymw_packager.errors import FormatError, MissingToolError
from pymw_packager.interpreters import library
from pymw_packager.temporary_folder import work_folder


class ListedFile(NamedTuple):
    """A file as `InRelease` or an index describes it. `path` is below the mirror's URL."""

    path: str
    nbytes: int
    sha256: str


class InRelease(NamedTuple):
    """The signed content of a file `InRelease`.

    Attributes:
        files: by names such as ``main/binary-i386/Packages``.
        is_by_hash: whether mirrors also have these files under their hashes.
        has_expired: whether Debian has meant to replace it by now. Only the security archive says that.
    """

    files: dict[str, ListedFile]
    published: date
    is_by_hash: bool
    has_expired: bool


def verified(in_release: bytes, release: Release, say: Callable[[str], None]) -> InRelease:
    """Return the content of an `InRelease`.

    Raises:
        FormatError: it is not Debian's, or too old. The message is only the reason.
        PackagerError: Sequoia cannot be installed.
    """
    fields = fields_of(_signed_text(in_release, release, say))
    if fields.get("Codename") != release.codename:
        raise FormatError(f"it is for {fields.get('Codename')}, not for {release.codename}")
    published = parsedate_to_datetime(fields["Date"]).date()
    if published < release.lowest_date:
        raise FormatError(f"it dates from {published}, and PyMW accepts none before {release.lowest_date}")
    files = {}
    for line in fields["SHA256"].splitlines():
        sha256, nbytes, name = line.split()
        files[name] = ListedFile(f"dists/{release.codename}/{name}", int(nbytes), sha256)
    end = fields.get("Valid-Until")
    has_expired = end is not None and parsedate_to_datetime(end) < datetime.now(UTC)
    return InRelease(files, published, fields.get("Acquire-By-Hash") == "yes", has_expired)


def _signed_text(in_release: bytes, release: Release, say: Callable[[str], None]) -> str:
    """Return only the text that the signature covers: a mirror can add more around it."""
    # OpenPGP's other forms may be compressed, so that a small file could fill the memory.
    if not in_release.startswith(b"-----BEGIN PGP SIGNED MESSAGE-----"):
        raise FormatError("it has no signature")
    key_file = releases.KEYS / f"{release.codename}.asc"
    try:
        text = signature.signed_text(tools.load("pysequoia", "pysequoia", say), key_file, in_release)
    except MissingToolError:
        if not tools.is_for_spare_python("pysequoia"):
            raise
        text = _in_spare_python(key_file, in_release)
    if not text:
        raise FormatError(f"it has no valid signature of Debian's key for {release.codename}")
    return str(text, "utf-8")


def _in_spare_python(key_file: Path, in_release: bytes) -> bytes:
    """Return what `signature.signed_text` does, in a Python for which Sequoia has a wheel."""
    minor = tools.SPARE_PYTHONS["pysequoia"]
    python = library.compiler(minor)
    with work_folder() as work:
        (work / "InRelease").write_bytes(in_release)
        printed = subprocesses.run(
            [python, "-I", "-B", signature.__file__, tools.folder("pysequoia"), key_file, work / "InRelease"],
            MissingToolError,
            f"Debian's signature cannot be checked in Python {minor}",
        )
    return bytes.fromhex(printed)
