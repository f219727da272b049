"""Chooses the packages of one platform, by following the dependencies of what is installed.

    pip install fitter==1.0 base==2.0      # although fitter asks for base<2: the program works

Its tasks get the same two. A resolver would refuse them, or take another `base`. So the version in a
dependency is never looked at here. pip only gets what is not installed (resolving.py).
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from packaging.requirements import Requirement

from pymw_packager.errors import NoWheelError
from pymw_packager.interpreters import markers, wheel_files
from pymw_packager.layers import resolving, sources
from pymw_packager.layers.distributions import Distribution
from pymw_packager.layers.needs import name_of
from pymw_packager.layers.package import Package
from pymw_packager.layers.releases import Releases
from pymw_packager.layers.sources import Destination, Source, Sources, WithheldError
from pymw_packager.layers.stated.statement import Asked
from pymw_packager.layers.wanted import Wanted
from pymw_packager.progress import Progress
from pymw_packager.threads import in_parallel


@dataclass
class Choice:
    """The packages of a platform, by name, and what is wrong with them.

    Attributes:
        sources: of the packages that its tasks get.
        withheld: why a package may not travel.
        lacking: why the platform cannot have a package.
        left_out: the choice that has failed for each optional package.
    """

    sources: dict[str, Source] = field(default_factory=dict)
    withheld: dict[str, str] = field(default_factory=dict)
    lacking: dict[str, str] = field(default_factory=dict)
    left_out: dict[str, Choice] = field(default_factory=dict)

    @property
    def is_complete(self) -> bool:
        """Whether tasks get all that was asked for, except what is `left_out`."""
        return not self.withheld and not self.lacking

    @property
    def packages(self) -> list[Package]:
        """The packages that travel in layers."""
        return [source.package for source in self.sources.values() if source.package]


class Chooser:
    """Chooses for one platform. Its methods raise PackagerError if the network or the disk fails."""

    def __init__(
        self, wanted: Wanted, destination: Destination, releases: Releases, progress: Progress
    ) -> None:
        self._wanted = wanted
        self._destination = destination
        self._releases = releases
        self._progress = progress
        self._markers = markers.environment(destination.python.platform, destination.python.version)
        self._asked = Asked.of(wanted.statement, wanted.named.values(), self._markers)
        self._sources = Sources(wanted, destination, releases, self._asked.settings)
        self._found: dict[str, Source | WithheldError | NoWheelError] = {}  # for installed distributions
        self._without_wheel: set[str] = set()  # built-in packages that pip has not found

    def choose(self) -> Choice:
        """Return all packages; if that fails, those without the optional ones that are to blame."""
        wanted = self._wanted
        roots = list(self._asked.requirements)
        if wanted.statement is None:
            roots += map(Requirement, wanted.imported)
        optional = [*wanted.optional, *wanted.guessed]
        choice = self._complete([*roots, *map(Requirement, optional)])
        if choice.is_complete or not optional:
            return choice
        choice = self._complete(roots)
        if not choice.is_complete:
            return choice
        left_out = {}
        for name in optional:
            larger = self._complete([*roots, Requirement(name)])
            if larger.is_complete:
                roots.append(Requirement(name))
                choice = larger
            elif name in wanted.optional:
                left_out[name] = larger
        choice.left_out = left_out
        return choice

    def _complete(self, roots: Sequence[Requirement]) -> Choice:
        """Follow the dependencies of these packages, and let pip add what is not installed."""
        choice, absent = self._follow(roots, {})
        ordered: set[str] = set()
        needs_pip = bool(absent) or self._asked.needs_pip
        # What pip adds may need installed packages, and these may need more on this platform.
        while needs_pip and choice.is_complete:
            ordered |= absent
            try:
                resolution = self._resolve(ordered)
            except NoWheelError as error:
                if built_in := self._built_in_instead():
                    self._without_wheel |= built_in
                    return self._complete(roots)
                choice.lacking[error.package or "pip"] = str(error).rstrip(".")
                break
            chosen = map(Requirement, [*resolution.wheels, *resolution.present])
            choice, absent = self._follow([*roots, *chosen], resolution.wheels)
            needs_pip = not absent <= ordered
        return choice

    def _follow(self, roots: Iterable[Requirement], wheels: dict[str, Path]) -> tuple[Choice, set[str]]:
        """Return the packages that these need, and the requirements that only pip can satisfy.

        Args:
            roots: without markers.
            wheels: that pip has chosen, by name.
        """
        choice = Choice()
        absent = set[str]()
        followed = defaultdict[str, set[frozenset[str]]](set)  # the extras of each package
        pending = list(roots)
        while pending:
            level, pending = pending, []
            self._find_sources(name for name in map(name_of, level) if self._is_as_installed(name, wheels))
            for requirement in level:
                name = name_of(requirement)
                if frozenset(requirement.extras) in followed[name]:
                    continue
                followed[name].add(frozenset(requirement.extras))
                dependencies = []
                if self._is_provided(name) and name not in wheels:
                    dependencies = self._installed_dependencies(name, requirement)
                elif self._is_as_installed(name, wheels):
                    dependencies = self._add_installed(choice, self._wanted.installed[name], requirement)
                elif name in wheels:
                    dependencies = self._add_wheel(choice, wheels[name], requirement)
                else:
                    absent.add(str(requirement))
                if name not in self._asked.resolved or requirement.extras:
                    pending += dependencies
        return choice, absent

    def _is_provided(self, name: str) -> bool:
        """Return whether the task's Python has a package that need not be the program's."""
        wanted = self._wanted
        if name in wanted.of_conda or name in self._without_wheel:
            return True
        version = self._destination.built_in.get(name)
        if version is None or not self._asked.allows(name, version):
            return False
        return (wanted.statement is not None and wanted.conda is not None) or name not in wanted.installed

    def _built_in_instead(self) -> set[str]:
        """Return the packages of which the user wants the app version's release, and not the installed one.

        pip is asked first, because a private wheel may have the same version. But Debian's have no wheel.
        """
        installed = self._wanted.installed
        return {
            name
            for name, version in self._destination.built_in.items()
            if name in installed
            and not self._is_provided(name)
            and self._asked.allows(name, version)
            and not self._asked.allows(name, installed[name].version)
        }

    def _is_as_installed(self, name: str, wheels: dict[str, Path]) -> bool:
        """Return whether tasks get the program's own copy of a package, or that release's wheel."""
        distribution = self._wanted.installed.get(name)
        if distribution is None or self._is_provided(name):
            return False
        if name in wheels:
            # pip has only looked at the version, and may have found a stranger's package.
            is_same = wheel_files.metadata_of(wheels[name]).version == distribution.version
            return is_same and self._asked.allows(name, distribution.version)
        return self._asked.allows(name, distribution.version)

    def _find_sources(self, names: Iterable[str]) -> None:
        """Ask the index about several distributions at once."""

        def find(name: str) -> Source | WithheldError | NoWheelError:
            try:
                return self._sources.of(self._wanted.installed[name])
            except (WithheldError, NoWheelError) as error:
                return error

        if new := sorted(set(names) - self._found.keys()):
            self._progress.say(f"finding {', '.join(new)} for {self._destination.python.platform.name}")
            self._found.update(zip(new, in_parallel(find, new), strict=True))

    def _add_installed(
        self, choice: Choice, distribution: Distribution, requirement: Requirement
    ) -> list[Requirement]:
        """Add an installed distribution to a choice, and return what it needs."""
        name = distribution.name
        source = self._found[name]
        if isinstance(source, WithheldError):
            choice.withheld[name] = str(source)
        elif isinstance(source, NoWheelError):
            choice.lacking[name] = str(source).rstrip(".")
        else:
            choice.sources[name] = source
        dependencies = self._installed_dependencies(name, requirement)
        dependencies += map(Requirement, sorted(distribution.overwritten_by))
        if not isinstance(source, Source) or source.package is None:
            return dependencies
        # The wheel for another platform may have other dependencies, and Debian lists fewer.
        there = markers.applicable(source.package.requirements, requirement.extras, self._markers)
        here = markers.applicable(distribution.requirements, requirement.extras, markers.here())
        if isinstance(source.package.source, Path):
            dependencies = list(map(Requirement, sorted(distribution.overwritten_by)))
        for dependency in there:
            other = name_of(dependency)
            if other in self._wanted.installed:
                dependencies.append(dependency)
            elif other in map(name_of, here):  # the program does without it, so its tasks can
                continue
            elif source.package.is_public or self._may_come_from_index(distribution, other):
                dependencies.append(dependency)
            else:
                choice.lacking[other] = (
                    f"{name} needs {other} there, which is not installed here, and a public one "
                    f'may be a stranger\'s: install it, or add "{other}" to packages='
                )
        return dependencies

    def _may_come_from_index(self, distribution: Distribution, dependency: str) -> bool:
        if self._sources.is_named(dependency) or distribution.is_own_project:
            return True
        return self._sources.is_public(distribution)

    def _installed_dependencies(self, name: str, requirement: Requirement) -> list[Requirement]:
        """Return the installed distributions that the program's copy of a package needs on the platform."""
        distribution = self._wanted.installed.get(name)
        if distribution is None or (self._wanted.statement and self._is_provided(name)):
            return []
        dependencies = markers.applicable(distribution.requirements, requirement.extras, self._markers)
        return [dependency for dependency in dependencies if name_of(dependency) in self._wanted.installed]

    def _add_wheel(self, choice: Choice, wheel: Path, requirement: Requirement) -> list[Requirement]:
        """Add a wheel that pip has chosen to a choice, and return what it needs."""
        name = name_of(requirement)
        package = Package(name, wheel, is_public=False)
        version = package.metadata.version
        is_named = self._sources.is_named(name)
        # It may be there for a package that a volunteer has reported.
        judge = self._releases.of_pypi if self._wanted.reported and not is_named else self._releases
        if (not is_named or package.kept_back) and judge.is_public_wheel(wheel):
            package = Package(name, wheel, is_public=True)
        if not is_named and package.metadata.is_marked_private:
            choice.withheld[name] = sources.MARKED
        elif not is_named and not package.is_public:
            choice.withheld[name] = sources.NOT_PUBLIC
        warning = ""
        distribution = self._wanted.installed.get(name)
        if distribution is not None and self._asked.allows(name, distribution.version):
            warning = f"{name} is {distribution.version} here, but tasks get {version}, which others need"
            if not self._sources.is_public(distribution):
                choice.lacking[name] = (
                    f"the other packages need another {name} than the program's private one"
                )
        is_built_in = self._destination.built_in.get(name) == version and self._releases.is_public_wheel(
            wheel
        )
        choice.sources[name] = Source(version, None if is_built_in else package, warning)
        return markers.applicable(package.requirements, requirement.extras, self._markers)

    def _resolve(self, absent: set[str]) -> resolving.Resolution:
        """Let pip choose beside the program's packages; if the user contradicts those, without them."""
        order = self._asked.order(sorted(absent))
        provided = {
            name: version for name, version in self._destination.built_in.items() if self._is_provided(name)
        }
        installed = {
            name: distribution.version
            for name, distribution in self._wanted.installed.items()
            if self._asked.allows(name, distribution.version)
            and not (self._asked.has_projects and distribution.origin)  # pip builds the stated folder itself
        }
        python = self._destination.python
        try:
            return resolving.resolve(order, installed | provided, python, self._releases, self._progress)
        except NoWheelError:
            if not self._asked.requirements and not self._asked.needs_pip:
                raise
        local = {name: version for name, version in installed.items() if self._wanted.installed[name].origin}
        return resolving.resolve(order, local | provided, python, self._releases, self._progress)
