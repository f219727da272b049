"""Decides where one platform gets one installed distribution from, if volunteers may have it at all.

pure Python                        as installed, for all platforms
compiled, for this platform        as installed, if its wheel was made for any such computer
compiled, otherwise                the wheel of the same release; or as installed, if it runs there
labelled +cpu, and none of these   the public wheel with that number
"""

from __future__ import annotations

import os
import sys
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

from packaging.requirements import Requirement
from packaging.specifiers import InvalidSpecifier, SpecifierSet
from packaging.utils import parse_wheel_filename

from pymw_packager import private_files
from pymw_packager.errors import FetchError, NetworkError, NoWheelError
from pymw_packager.executables.missing_libraries import libraries_among
from pymw_packager.interpreters import markers, wheel_tags
from pymw_packager.layers import added_files, links, needs, pythons
from pymw_packager.layers.distributions import Distribution
from pymw_packager.layers.package import Package
from pymw_packager.layers.releases import Proof, Releases
from pymw_packager.layers.task_python import TaskPython
from pymw_packager.layers.wanted import Wanted

MARKED = "it is marked as private or proprietary"
NOT_PUBLIC = "the installed release is not publicly available from pip's main index"

_USUAL_GLIBC = "2.28"
_OF_CUDA = ("nvidia-", "cuda-")  # the beginnings of its packages' names


class WithheldError(Exception):
    """Volunteers may get a package only if the user names it. The message says why."""


@dataclass(frozen=True)
class Destination:
    """The platform that packages are chosen for.

    Attributes:
        python: that runs its tasks.
        built_in: the versions of the packages that this Python already has, by name.
        is_rehearsal: whether tasks run on this computer, so that nothing is published.
    """

    python: TaskPython
    built_in: Mapping[str, str] = field(default_factory=dict)
    is_rehearsal: bool = False


@dataclass(frozen=True)
class Source:
    """How a platform gets a distribution.

    Attributes:
        version: that its tasks will have.
        package: None if the app version has it.
        warning: how it differs from the program's; "" if it does not.
    """

    version: str
    package: Package | None = None
    warning: str = ""


class Sources:
    """Finds the sources for one platform. Threads may share it.

    Args:
        settings: the lines of a stated file that name indexes.
    """

    def __init__(
        self, wanted: Wanted, destination: Destination, releases: Releases, settings: Sequence[str]
    ) -> None:
        self._wanted = wanted
        self._destination = destination
        self._python = destination.python
        self._releases = releases
        self._settings = settings

    def of(self, distribution: Distribution) -> Source:
        """Return the source of a distribution.

        Raises:
            WithheldError: it is private, and the user has not named it.
            NoWheelError: it does not exist for the platform.
            PackagerError: the index does not answer, or the disk is full.
        """
        added = added_files.paths(distribution, self._wanted.installed.values())
        if added and distribution.name in self._wanted.named:
            return self._with_added(self._travelling(distribution), added)
        source = self._of_release(distribution)
        if not added:
            return source
        named = [str(requirement) for requirement in self._wanted.named.values()]
        return _warning(source, added_files.warning_of_missing(distribution.name, added, named))

    def _with_added(self, source: Source, added: Mapping[str, Path]) -> Source:
        """Add the files that were put into a package after its installation."""
        assert source.package is not None
        files, kept_back = added_files.sendable(added, self._wanted.package_files)
        if files:
            source = _warning(source, added_files.notice_of_sent(source.package.name, files))
        if kept_back:
            source = _warning(source, private_files.warning(kept_back))
        assert source.package is not None
        return replace(source, package=replace(source.package, added=files))

    def _of_release(self, distribution: Distribution) -> Source:
        built_in = self._destination.built_in.get(distribution.name)
        # An app version knows only names and versions. They mean the same files if the release is public.
        if built_in == distribution.version and self._is_known_public(distribution):
            return Source(built_in)
        try:
            return self._travelling(distribution)
        except (WithheldError, FetchError) as error:
            if built_in is None or self._must_wait(distribution, built_in, error):
                raise
            return Source(built_in, warning=_warning_of_stand_in(distribution, built_in, error))

    def _must_wait(self, distribution: Distribution, built_in: str, error: Exception) -> bool:
        """Return whether the user has asked for more than the built-in package, and the index may come back.

        Other programs must not wait: with built-in packages, they also work in a lab without the Internet.
        """
        is_asked_for = self.is_named(distribution.name) and built_in != distribution.version
        return is_asked_for and isinstance(error, NetworkError)

    def is_named(self, name: str) -> bool:
        """Return whether the user has allowed a package to travel. A stated file allows all that it needs."""
        return name in self._wanted.named or self._wanted.statement is not None

    def is_public(self, distribution: Distribution) -> bool:
        """Return whether the main index gives a distribution's release to anyone. Raises PackagerError."""
        return (
            not distribution.is_own_project
            and self._judge(distribution).proof(distribution) is not Proof.NONE
        )

    def _judge(self, distribution: Distribution) -> Releases:
        """Return the index that decides whether a distribution is public, and that has its wheels."""
        return self._releases.of_pypi if distribution.name in self._wanted.reported else self._releases

    def _is_known_public(self, distribution: Distribution) -> bool:
        """As `is_public`, but False while the index is out of reach."""
        try:
            return self.is_public(distribution)
        except FetchError:
            return False

    def _travelling(self, distribution: Distribution) -> Source:
        is_allowed = self._is_allowed(distribution)
        self._require_python(distribution)
        if distribution.is_pure or self._runs_on_any_such_computer(distribution):
            if is_allowed:  # then no index is asked, unless the filter would take files of a public package
                return self._as_installed(distribution)
            if self._proof(distribution) is Proof.SAME:
                return Source(distribution.version, self._package(distribution, distribution, is_public=True))
        proof = self._proof(distribution, is_allowed)
        try:
            return self._from_index(distribution, proof)
        except NoWheelError:
            if (is_allowed or proof is Proof.SAME) and self._runs_with_our_python(distribution):
                return self._as_installed(distribution)
            if source := self._without_label(distribution):
                return source
            raise

    def _without_label(self, distribution: Distribution) -> Source | None:
        """Return the public release in the place of a build for CPUs that the platform lacks, or None."""
        wheel = self._judge(distribution).wheel_without_label(distribution, self._python)
        if wheel is None:
            return None
        package = self._package(distribution, wheel, is_public=True)
        environment = markers.environment(self._python.platform, self._python.version)
        dependencies = map(needs.name_of, markers.applicable(package.requirements, (), environment))
        if any(name.startswith(_OF_CUDA) for name in dependencies):  # the label has ruled out these gigabytes
            return None
        return Source(package.metadata.version, package, self._warning_of_macos(distribution, wheel))

    def _is_allowed(self, distribution: Distribution) -> bool:
        """Return whether a distribution may travel without a proof. Raises WithheldError if it is marked."""
        if self.is_named(distribution.name) or distribution.is_editable:
            return True
        if distribution.metadata.is_marked_private:
            raise WithheldError(MARKED)
        return distribution.is_own_project

    def _proof(self, distribution: Distribution, is_allowed: bool = False) -> Proof:
        """Return the index's proof. Raises WithheldError if there is none, and the package needs one."""
        if distribution.is_own_project:
            return Proof.NONE
        try:
            proof = self._judge(distribution).proof(distribution)
        except FetchError:
            if not self._destination.is_rehearsal:
                raise
            return Proof.SAME  # nothing is published, so a laptop without a network can rehearse
        if proof is Proof.NONE and not is_allowed:
            raise WithheldError(self._judge(distribution).difference(distribution) or NOT_PUBLIC)
        return proof

    def _as_installed(self, distribution: Distribution) -> Source:
        package = self._package(distribution, distribution, is_public=False)
        if package.kept_back and self._is_proved(distribution):  # as the test keys of a library
            package = self._package(distribution, distribution, is_public=True)
        return Source(distribution.version, package)

    def _is_proved(self, distribution: Distribution) -> bool:
        try:
            return (
                not distribution.is_own_project
                and self._judge(distribution).proof(distribution) is Proof.SAME
            )
        except FetchError:
            return False

    def _from_index(self, distribution: Distribution, proof: Proof) -> Source:
        name, version = distribution.name, distribution.version
        if proof is Proof.NONE:
            wheel = self._releases.private_wheel(distribution, self._python, self._settings)
        else:
            wheel = self._judge(distribution).public_wheel(distribution, self._python)
        warnings = []
        if proof is Proof.REBUILT:
            warnings.append(f"{name} {version} was built for this computer, so tasks get the index's build")
        if warning := self._warning_of_macos(distribution, wheel):
            warnings.append(warning)
        return Source(
            version, self._package(distribution, wheel, proof is not Proof.NONE), "; ".join(warnings)
        )

    def _warning_of_macos(self, distribution: Distribution, wheel: Path) -> str:
        tags = parse_wheel_filename(wheel.name)[3]
        if not tags.isdisjoint(self._python.ranks):
            return ""
        macos = min(wheel_tags.macos_of(tag.platform) for tag in tags)[0]
        release = f"{distribution.name} {distribution.version}"
        return f"{release} needs macOS {macos}, so its tasks fail on older Macs"

    def _package(self, distribution: Distribution, source: Distribution | Path, is_public: bool) -> Package:
        listed: list[str] = []
        if self._wanted.package_files and not is_public:
            for name, file in sorted(distribution.files.items()):
                if os.path.realpath(file.path) in self._wanted.package_files:
                    listed.append(name)
        return Package(distribution.name, source, is_public, bool(distribution.overwritten_by), tuple(listed))

    def _require_python(self, distribution: Distribution) -> None:
        supported = distribution.metadata.requires_python
        if self._has_our_version():  # it works here, whatever it says
            return
        try:
            fits = SpecifierSet(supported).contains(self._python.version)
        except InvalidSpecifier:
            return
        if not fits:
            release = f"{distribution.name} {distribution.version}"
            raise NoWheelError(f"{release} needs Python {supported}, not {self._python.minor}.")

    def _has_our_version(self) -> bool:
        return self._python.minor == "{}.{}".format(*sys.version_info)

    def _is_like_this_computer(self) -> bool:
        return self._python.platform.is_this_host() and self._has_our_version()

    def _runs_on_any_such_computer(self, distribution: Distribution) -> bool:
        if self._destination.is_rehearsal and self._is_like_this_computer():
            return not distribution.is_rebuilt or self._runs_with_our_python(distribution)
        return not distribution.is_rebuilt and not distribution.tags.isdisjoint(self._python.ranks)

    def _runs_with_our_python(self, distribution: Distribution) -> bool:
        """Return whether what was compiled here needs no library that only this computer has."""
        if not self._is_like_this_computer():
            return False
        if self._destination.is_rehearsal:
            return True
        platform = self._python.platform
        package = self._package(distribution, distribution, is_public=False)
        if links.newest_glibc(package) > int((self._python.glibc or _USUAL_GLIBC).split(".")[1]):
            return False
        libraries = pythons.usual_libraries(platform, self._python.minor)
        installed = self._wanted.installed
        # A dependency may bring libraries, as torch does for its extensions.
        for name in needs.closure(installed, [Requirement(distribution.name)]):
            libraries.update(libraries_among(installed[name].files, platform))
        return not links.Links([package], platform).lacking(libraries)


def _warning(source: Source, text: str) -> Source:
    """Return a source with one more warning."""
    return replace(source, warning="; ".join(filter(None, [source.warning, text])))


def _warning_of_stand_in(distribution: Distribution, built_in: str, error: Exception) -> str:
    """Return the warning for a package of the app version that takes the place of the program's."""
    name = distribution.name
    difference = f"not the program's {distribution.version}"
    if built_in == distribution.version:
        difference = "whose files may differ from the program's"
    warning = f"tasks get the app version's {name} {built_in}, {difference}: {str(error).rstrip('.')}"
    if isinstance(error, WithheldError):
        warning += f'. To send yours, add "{name}" to packages='
    return warning
