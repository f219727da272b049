"""Answers what PyMW must know before it adds a package that a task has reported as missing.

The report may come from a stranger. So unlike a package that the program imports, such a package never
travels because it is the user's own project: only PyPI's or conda-forge's proof counts,
for it and for each of its dependencies.
"""

import re
from collections.abc import Iterable, Set
from contextlib import closing
from functools import cached_property

from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

from pymw_packager.errors import FetchError
from pymw_packager.layers import distributions, needs
from pymw_packager.layers.conda import records
from pymw_packager.layers.distributions import Distribution
from pymw_packager.layers.releases import Proof, Releases


class Catalogue:
    """The packages that pip and conda have installed in this Python's environment, by normalized name."""

    def __init__(self) -> None:
        self._installed = distributions.installed()
        self._is_public: dict[str, bool] = {}
        self._differences: dict[str, str] = {}

    @cached_property
    def _of_conda(self) -> dict[str, records.Record]:
        return records.installed()

    def with_module(self, module: str) -> list[str]:
        """Return the packages that have a module."""
        return sorted(needs.providers(self._installed, [module]))

    def with_name(self, name: str) -> list[str]:
        """Return the package of this name in any spelling, if it is installed."""
        normalized = str(canonicalize_name(name))
        return [normalized] if normalized in self._installed else []

    def with_program(self, program: str) -> str:
        """Return the package that has installed a program; "" if none has."""
        in_record = re.compile(rf"^(\.\./)+(bin|Scripts)/{re.escape(program)}(\.exe)?,", re.MULTILINE)
        for name, distribution in self._installed.items():
            if in_record.search(distribution.read("RECORD")):
                return name
        return records.with_program(self._of_conda, program)

    def with_plug_in(self, name: str, hosts: Set[str]) -> list[str]:
        """Return the packages that have an entry point of this name for one of these packages."""
        plug_ins = self._plug_ins.get(name.lower())
        if not plug_ins:
            return []
        tops = {top for host in hosts & self._installed.keys() for top in self._installed[host].tops}
        return [package for package, group in plug_ins if tops & needs.owners_of_group(group)]

    def with_group(self, group: str) -> list[str]:
        """Return the packages that have entry points in a group, unless these are commands."""
        if group.endswith("_scripts"):
            return []
        entries = (entry for plug_ins in self._plug_ins.values() for entry in plug_ins)
        return sorted({package for package, its_group in entries if its_group == group})

    def in_bundle(self, modules: Set[str]) -> set[str]:
        """Return the user's editable projects that travel in a bundle with these modules, not in a layer."""
        return {name for name, each in self._installed.items() if each.is_editable and modules & each.tops}

    @cached_property
    def _plug_ins(self) -> dict[str, list[tuple[str, str]]]:
        """The package and the group of each entry point, by its name in lower case."""
        plug_ins: dict[str, list[tuple[str, str]]] = {}
        for package, distribution in self._installed.items():
            for entry in distribution.entry_points:
                plug_ins.setdefault(entry.name.lower(), []).append((package, entry.group))
        return plug_ins

    def sent_with(self, modules: Set[str], packages: Iterable[str]) -> set[str]:
        """Return the packages whose metadata volunteers get with these imports and these named packages."""
        roots = [*needs.providers(self._installed, modules), *packages]
        # An editable project's metadata travels with its modules.
        editable = {name for name, package in self._installed.items() if package.is_editable}
        return needs.closure(self._installed, map(Requirement, roots)) | editable

    def worth_naming(self, packages: Iterable[str], present: Set[str]) -> list[str]:
        """Return those of the packages that may matter to a task which has succeeded without them."""
        incidental = needs.incidental(self._installed, present)
        return [name for name in packages if name not in incidental]

    def sizes_with_dependencies(self, package: str, present: Set[str]) -> dict[str, int]:
        """Return the installed bytes of a package and of each dependency that is not present.

        Raises PackagerError.
        """
        if package not in self._installed:
            sizes = records.sizes_with_dependencies(self._of_conda, package)
            return {name: size for name, size in sizes.items() if name not in present}
        names = needs.closure(self._installed, [Requirement(package)]) - present
        return {name: _size(self._installed[name]) for name in sorted(names)}

    def not_public(self, packages: Iterable[str]) -> list[str]:
        """Return those of the packages that are not proved to be public. Raises PackagerError."""
        # The others are conda's. Their layer is made of conda-forge's own archives.
        names = [name for name in packages if name in self._installed]
        with closing(Releases()) as releases:
            for name in names:
                if name not in self._is_public:
                    self._is_public[name] = self._prove(self._installed[name], releases)
        return [name for name in names if not self._is_public[name]]

    def difference(self, package: str) -> str:
        """Return which file has made `not_public` return a package, as a clause; "" if none has."""
        return self._differences.get(package, "")

    def _prove(self, distribution: Distribution, releases: Releases) -> bool:
        if distribution.is_own_project or distribution.metadata.is_marked_private:
            return False
        if any(record.has(distribution) for record in self._of_conda.values()):
            return True
        if releases.proof(distribution) is Proof.NONE:  # first, so that PyPI does not learn private names
            self._differences[distribution.name] = releases.difference(distribution)
            return False
        try:
            return releases.of_pypi.proof(distribution) is not Proof.NONE
        except FetchError:  # where only the institute's index can be reached, waiting does not help
            return False


def _size(distribution: Distribution) -> int:
    return distribution.recorded_size or sum(file.size for file in distribution.files.values())
