"""The packages that a task wants, and which of them volunteers may see."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

if TYPE_CHECKING:  # slow to import
    from importlib.metadata import Distribution

_OPEN = re.compile(
    r"OSI Approved|\b(MIT|0?BSD|Apache|[AL]?GPL|MPL|PSF|ISC|Zlib|Unlicense|CC0|CC.BY|BSL-1|EUPL|EPL|CeCILL"
    r"|HPND|Artistic|Public.Domain|Public License|Python Software Foundation|Boost Software)"
    r"(\b|v\d)|Permission is hereby granted|Redistribution and use in source",
    re.IGNORECASE,
)
_CLOSED = re.compile(r"Proprietary|^Private ::", re.IGNORECASE | re.MULTILINE)
# The other licences that SPDX has named are open ones.
_RESTRICTED = re.compile(r"LicenseRef|BUSL|Elastic|SSPL|PolyForm|FSL|-NC", re.IGNORECASE)
_LICENCE_FILE = re.compile(r"\.dist-info/(licenses/)?(LICEN[CS]E|COPYING)", re.IGNORECASE)

NO_LICENCE, NOT_PUBLIC = "it has no open licence", "it is not from the public package index"


@dataclass(frozen=True)
class Wanted:
    """The packages of a task. All names are normalized.

    Attributes:
        arguments: pip's arguments that request them.
        versions: the program's version of each one and of its dependencies, as far as they are known.
        roots: the names of those that the task uses itself.
        named: those that travel even if they are private; None: all do.
        withheld: why a package that the task uses does not travel, by name.
        key: what the result of `arguments` depends on besides `versions`; None if it may change at any time.
        preferred: the program's versions of stated packages, which the file does not fix.
        conda: requests for conda-forge, whose environment then is the task's Python.
        conda_pins: the program's versions of their dependencies, for the platforms that need these.
        edited: a file that has changed since its package was installed, by the package's name.
        file: the one that states them, if there is one.
        to_build: the requests that build the task's own ones into an app version, besides the file, by name.
        instead: returns another way to the packages, for platforms where this one fails.
    """

    arguments: tuple[str, ...] = ()
    versions: Mapping[str, str] = field(default_factory=dict)
    roots: frozenset[str] = frozenset()
    named: frozenset[str] | None = frozenset()
    withheld: Mapping[str, str] = field(default_factory=dict)
    key: str | None = ""
    preferred: Mapping[str, str] = field(default_factory=dict)
    conda: tuple[str, ...] = ()
    conda_pins: tuple[str, ...] = ()
    edited: Mapping[str, str] = field(default_factory=dict)
    file: str = ""
    to_build: Mapping[str, str] = field(default_factory=dict)
    instead: Callable[[], Wanted] | None = None

    def or_else(self, last: Callable[[], Wanted]) -> Wanted:
        """Return the same, with one more way for platforms where all others fail."""
        other = self.instead
        return replace(self, instead=(lambda: other().or_else(last)) if other else last)


def is_open(package: Distribution) -> bool:
    """Return whether a package has an open licence. Its most formal statement counts."""
    about = package.metadata
    classifiers = [
        line for line in about.get_all("Classifier") or () if line.startswith(("License", "Private"))
    ]
    expression = "".join(about.get_all("License-Expression") or ())
    declared = "\n".join(filter(None, [expression, *classifiers]))
    if _CLOSED.search(declared) and (not _OPEN.search(declared) or "Private ::" in declared):
        return False
    if _is_spdx(expression) and not _RESTRICTED.search(expression):
        return True
    text = "\n".join(about.get_all("License") or ())
    if _OPEN.search(declared) or (_OPEN.search(text) and not _CLOSED.search(text[:100])):
        return True
    if declared or text.strip().upper() not in ("", "UNKNOWN"):
        return False
    files = [file for file in package.files or () if _LICENCE_FILE.search(file.as_posix())]
    try:
        return any(_OPEN.search(file.read_binary()[:2000].decode("latin-1")) for file in files)
    except (OSError, KeyError):
        return False


def _is_spdx(expression: str) -> bool:
    """Return whether a text has only licences that SPDX has named, and no others."""
    from packaging import licenses  # noqa: PLC0415  its table is slow to import

    try:
        return bool(licenses.canonicalize_license_expression(expression))
    except licenses.InvalidLicenseExpression:
        return False
