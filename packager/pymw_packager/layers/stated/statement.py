"""What a file states about a task's environment, and what follows from that on one platform."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from packaging.requirements import Requirement
from packaging.specifiers import InvalidSpecifier, SpecifierSet
from packaging.utils import canonicalize_name

from pymw_packager.files import error_context
from pymw_packager.interpreters import markers
from pymw_packager.layers import store
from pymw_packager.layers.conda.request import CondaRequest
from pymw_packager.layers.resolving import Order
from pymw_packager.parsing import undisturbed

_LATEST_PATCH = 40


@dataclass(frozen=True)
class Statement:
    """The content of a file of any supported kind.

    Attributes:
        file: as the user has named it.
        requirements: a requirements file with its packages for pip; None if it has none.
        conda: its packages for conda.
        python: the versions of Python that it allows, such as ``>=3.10``.
        variables: environment variables of the task.
        warnings: about its parts that have no effect.
        without_python: how the user gets such a file that leaves the version of Python open.
    """

    file: Path
    requirements: Path | None = None
    conda: CondaRequest | None = None
    python: str = ""
    variables: Mapping[str, str] = field(default_factory=dict)
    warnings: Sequence[str] = ()
    without_python: str = "remove that line from the file"

    def accepts_python(self, minor: str) -> bool:
        """Return whether it allows any release of a minor version of Python."""
        try:
            allowed = SpecifierSet(self.python)
        except InvalidSpecifier:  # conda knows more forms; its solver checks them
            return True
        return any(allowed.contains(f"{minor}.{patch}") for patch in range(_LATEST_PATCH))

    def conflict_with(self, pythons: str) -> str:
        """Return the message for a task that needs versions of Python which the file does not allow."""
        return (
            f"{self.file} asks for Python {self.python}, but the task needs {pythons}: start the program "
            f"with such a Python, or {self.without_python}."
        )

    def fixes_for_conda(self, name: str) -> bool:
        """Return whether it asks conda for one version of a package."""
        if self.conda is None:
            return False
        pinned = re.compile(rf"{re.escape(name)}\s*=", re.IGNORECASE)
        return self.conda.is_locked or any(map(pinned.match, self.conda.specs))


@dataclass
class Asked:
    """What the user has asked for on one platform, by a file and by the option `packages`.

    Attributes:
        requirements: without markers.
        settings: the file's lines that name indexes.
        has_projects: whether the file names folders or repositories, which pip must build.
        needs_pip: whether it has lines besides the `requirements`.
        resolved: the packages whose dependencies the file lists too, whatever their metadata says.
        limits: the versions that its files of constraints allow.
    """

    requirements: list[Requirement] = field(default_factory=list)
    settings: Sequence[str] = ()
    has_projects: bool = False
    needs_pip: bool = False
    resolved: frozenset[str] = frozenset()
    limits: list[Requirement] = field(default_factory=list)
    _fixed: set[str] = field(default_factory=set)
    _arguments: list[str] = field(default_factory=list)
    _lines: list[str] = field(default_factory=list)

    @classmethod
    def of(
        cls, statement: Statement | None, named: Iterable[Requirement], environment: dict[str, str]
    ) -> Asked:
        """Read what applies to a platform with these values of markers. Raises PackagerError."""
        asked = cls()
        if statement is not None and statement.requirements is not None:
            asked._read(statement.requirements, environment)
        for requirement in markers.applicable(named, (), environment):
            asked.requirements.append(requirement)
            if requirement.url:
                asked._fixed.add(canonicalize_name(requirement.name))
        return asked

    def _read(self, file: Path, environment: dict[str, str]) -> None:
        self._arguments = ["-r", str(file)]
        with error_context(file, "read"), store.new_file() as unused:
            selection = markers.Selection(self._arguments, environment, unused.parent)
        self.requirements = list(selection.requirements)
        self.settings = selection.settings
        self.has_projects = bool(selection.projects)
        self.needs_pip = bool(selection.projects or selection.unread)
        if selection.is_complete:
            self.resolved = frozenset(canonicalize_name(each.name) for each in selection.requirements)
        self.limits = selection.limits
        self._fixed = selection.fixed
        self._lines = [*selection.settings, *selection.lines, *map(str, selection.limits)]

    def allows(self, name: str, version: str) -> bool:
        """Return whether any copy of a package with this version is what the user has asked for."""
        if name in self._fixed:
            return False
        return all(
            requirement.specifier.contains(version, prereleases=True)
            for requirement in (*self.requirements, *self.limits)
            if requirement.specifier and canonicalize_name(requirement.name) == name
        )

    def order(self, absent: Sequence[str]) -> Order:
        """Return the order for pip: the whole file, and these requirements unless the file has them."""
        in_file = {line.partition(" --")[0] for line in self._lines}
        more = [text for text in absent if text not in in_file and not self._is_stated_wheel(text)]
        lines = [*self._lines, *more, *([markers.COMPLETE] if self.resolved else [])]
        # What is at an address may change, but a hash may not.
        has_addresses = len(self._fixed) > sum("--hash" in line for line in lines)
        meaning = None if self.needs_pip or has_addresses else lines
        named = {str(canonicalize_name(each.name)): each.specifier for each in self.requirements}
        return Order([*self._arguments, *more], meaning, named)

    def _is_stated_wheel(self, text: str) -> bool:
        requirement = undisturbed(Requirement, text)
        return canonicalize_name(requirement.name) in self._fixed and not (
            requirement.url or requirement.specifier
        )
