"""Reads what a wheel says about itself, and closes it again.

`importlib.metadata` can read wheels, but keeps them open. Windows then refuses to remove their folder.
"""

import base64
import csv
import email
import hashlib
import re
import zipfile
from collections.abc import Iterable
from email.message import Message
from functools import cached_property
from pathlib import Path

from packaging.requirements import InvalidRequirement, Requirement
from packaging.utils import canonicalize_name

from pymw_packager.errors import FormatError
from pymw_packager.names import PYMW
from pymw_packager.parsing import undisturbed

# Files outside site-packages have these prefixes in our lists, whatever the package's name is.
DATA, SCRIPTS = ".data/data/", ".data/scripts/"

_PROPRIETARY = re.compile(r"proprietary|confidential", re.IGNORECASE)
_OPENING = 200  # characters; the whole text of a licence, such as the GPL, may speak of proprietary programs
# The start of a script, as an installer has rewritten it.
PYTHON_LINE = re.compile(
    rb"\A#!(/bin/sh\n'''exec' .*python.*\n' '''|.*python[\d.]*w?(\.exe)?\"?)\r?$", re.MULTILINE
)


class Metadata:
    """The file METADATA of a package."""

    def __init__(self, text: str) -> None:
        self._fields: Message = email.message_from_string(text.partition("\n\n")[0])

    @property
    def version(self) -> str:
        """The package's version."""
        return str(self._fields.get("Version", "0"))

    @property
    def requires_python(self) -> str:
        """The versions of Python that it supports, such as ``>=3.10``."""
        return str(self._fields.get("Requires-Python", ""))

    @cached_property
    def requirements(self) -> list[Requirement]:
        """Its dependencies on any platform and with any extra."""
        return parsed(map(str, self._fields.get_all("Requires-Dist", [])))

    @property
    def is_marked_private(self) -> bool:
        """Whether its authors have marked it as private or proprietary. The opposite proves nothing."""
        classifiers = [str(line) for line in self._fields.get_all("Classifier", [])]
        if any(line.lower().startswith("private") for line in classifiers):
            return True
        if any("OSI Approved" in line for line in classifiers):  # it has two licences, and users may choose
            return False
        licences = [line for line in classifiers if line.startswith("License")]
        licences.append(str(self._fields.get("License-Expression", "")))
        licences.append(str(self._fields.get("License", ""))[:_OPENING])
        return any(map(_PROPRIETARY.search, licences))


def parsed(dependencies: Iterable[str]) -> list[Requirement]:
    """Parse a package's dependencies. PyMW itself is left out: tasks have the worker instead."""
    requirements = []
    for text in dependencies:
        try:
            requirement = undisturbed(Requirement, text)
        except InvalidRequirement:  # in old packages
            continue
        if canonicalize_name(requirement.name) != PYMW:
            requirements.append(requirement)
    return requirements


def metadata_of(wheel: Path) -> Metadata:
    """Return the metadata of a wheel. Raises FormatError, OSError."""
    try:
        with zipfile.ZipFile(wheel) as archive:
            return Metadata(_dist_info_file(archive, "METADATA"))
    except zipfile.BadZipFile as error:
        raise FormatError(f"{wheel.name} is not a wheel as it should be: {error}.") from error


def sizes(wheel: Path) -> dict[str, int]:
    """Return the bytes of each file in a wheel, by its `installed_name`."""
    with zipfile.ZipFile(wheel) as archive:
        members = [member for member in archive.infolist() if not member.is_dir()]
    return {installed_name(member.filename): member.file_size for member in members}


def hashes(archive: zipfile.ZipFile) -> dict[str, str]:
    """Return the SHA-256 of each file of an open wheel, by its `installed_name`.

    They are taken from its RECORD where possible, so that a wheel on a server need not be downloaded.
    """
    recorded = recorded_hashes(_dist_info_file(archive, "RECORD"))
    result = {}
    for name in archive.namelist():
        if not name.endswith("/") and not name.partition("/")[0].endswith(".dist-info"):
            result[installed_name(name)] = (
                recorded.get(name) or hashlib.sha256(archive.read(name)).hexdigest()
            )
    return result


def recorded_hashes(record: str) -> dict[str, str]:
    """Return the paths in a RECORD, each with its SHA-256 in hexadecimal, or with "" if it has none."""
    result = {}
    for path, *others in filter(None, csv.reader(record.splitlines())):
        algorithm, _, digest = "".join(others[:1]).partition("=")
        is_usable = algorithm == "sha256" and re.fullmatch(r"[\w-]{43}=?", digest, re.ASCII)
        result[path] = base64.urlsafe_b64decode(digest + "==").hex() if is_usable else ""
    return result


def installed_name(member: str) -> str:
    """Return the path of a wheel's member below site-packages, or one that starts with `.data/`."""
    top, slash, rest = member.partition("/")
    if not slash or not top.endswith(".data"):
        return member
    scheme, _, path = rest.partition("/")
    return path if scheme in ("purelib", "platlib") else f".data/{rest}"


def _dist_info_file(archive: zipfile.ZipFile, name: str) -> str:
    for member in archive.namelist():
        folder, _, inside = member.partition("/")
        if folder.endswith(".dist-info") and inside == name:
            return archive.read(member).decode("utf-8", "replace").replace("\r\n", "\n")
    raise zipfile.BadZipFile(f"it has no {name}")
