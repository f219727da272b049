"""Tells the user what tasks lack on a platform that gets no layers, and how to build it in."""

import re
import shlex
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass

import pymw_platforms

from pymw_packager.downloads import without_passwords
from pymw_packager.layers.targets import Target
from pymw_packager.layers.wanted import Wanted


@dataclass(frozen=True)
class Remedy:
    """The command that builds packages into a project's app versions.

    Attributes:
        command: returns its beginning, such as ``pymw_setup --upgrade``; it may ask the server.
        minor: the version of Python to build.
        targets: the present app versions.
    """

    command: Callable[[], str]
    minor: str
    targets: Sequence[Target]

    def sentence(self, wanted: Wanted, target: Target) -> str:
        """Return how a platform gets the packages, after a full stop; "" if nothing would help."""
        if wanted.conda:
            return ""
        obstacle, can_pass = self._obstacle(target)
        if not can_pass:
            return obstacle
        command, is_for_one = self._command_for(target)
        requests = _requests(wanted, [target] if is_for_one else self.targets)
        if is_for_one and _takes_debians(target):  # with a version, Debian's would not do
            compiled = [name for name in requests if _may_be_compiled(wanted, name)]
            requests |= {name: name for name in compiled if " @ " not in requests[name]}
        words = ["--python-version", self.minor]
        if wanted.statement:
            words += ["--requirement", str(wanted.statement.file)]
        if requests:
            words += ["--package", *sorted(requests.values())]
        return without_passwords(f"{obstacle}. To build them in: {command} {shlex.join(words)}")

    def from_debian(self, wanted: Wanted, target: Target, lacking: Collection[str]) -> str:
        """Return what `sentence` does, for packages that have no wheels for a 32-bit Linux."""
        from pymw_packager.interpreters import offer  # noqa: PLC0415  slow to import

        installed = wanted.installed
        are_releases = all(name in installed and not installed[name].address for name in lacking)
        if not (_takes_debians(target) and are_releases):
            return ""
        if target.minor == self.minor and all(name in target.packages for name in lacking):
            built_in = " and ".join(f"{name} {target.packages[name]}" for name in sorted(lacking))
            return f". Its app version has {built_in}: allow that version"
        # Debian's packages are for Debian's Python, so an interpreter of the user's own would not help.
        offered = offer.minors(target.platform)
        minor = self.minor if self.minor in offered else offered[-1]
        with_python = "" if minor == self.minor else f" with Python {minor}"
        # Other programs need the present packages. Pure ones can travel, and Debian may name them otherwise.
        present = [name for name in target.packages if _may_be_compiled(wanted, name)]
        command, is_for_one = self._command_for(target)
        words = ["--python-version", minor]
        if not is_for_one:  # it builds the other platforms too, from newer wheels
            words.append("--allow-different-versions")
        words += ["--package", *sorted({*lacking, *present})]  # with a version, Debian's would not do
        return (
            f". To use Debian's {' and '.join(sorted(lacking))} there, which may be older, run "
            f"`{command} {shlex.join(words)}` on the project's server, and then start this program again"
            f"{with_python}"
        )

    def _command_for(self, target: Target) -> tuple[str, bool]:
        """Return the command's beginning, and whether it builds only this platform. Others may be refused."""
        command = self.command()
        if target not in self.targets:  # the project does not describe them
            return command, False
        command, count = re.subn(r"( --platform \S+)+", f" --platform {target.platform}", command)
        return command, bool(count)

    def _obstacle(self, target: Target) -> tuple[str, bool]:
        """Return why the command would be refused, after a full stop, and whether that advice cures it."""
        from pymw_packager.interpreters import offer  # noqa: PLC0415  slow to import
        from pymw_packager.interpreters.conda import unpinned  # noqa: PLC0415

        if target not in self.targets or self.minor in offer.minors(target.platform):
            return "", True
        if not (offer.minors(target.platform) or target.python):
            return (
                f". PyMW has no Python for {target.platform} to build them into, so its volunteers must "
                "install them in their own Python"
            ), False
        return f". {offer.lack(target.platform, self.minor)}", unpinned.may_exist(target.platform, self.minor)


def _requests(wanted: Wanted, rebuilt: Sequence[Target]) -> dict[str, str]:
    """Return the values of `--package` for building these app versions again, by their packages' names."""
    own = _versions(wanted)
    # A new app version has only what its command names, and other programs need the present packages.
    present = {name: version for each in rebuilt for name, version in each.packages.items()}
    requests = {name: f"{name}=={own.get(name) or version}" for name, version in present.items()}
    if wanted.statement:  # its file names the task's own packages
        requests = {name: request for name, request in requests.items() if name not in own}
    else:
        requests |= {name: _request(wanted, name) for name in (*wanted.imported, *wanted.optional)}
    for name, requirement in wanted.named.items():
        is_plain = name in wanted.installed and not (requirement.specifier or requirement.extras)
        requests[name] = _request(wanted, name) if is_plain else str(requirement)
    return requests


def _takes_debians(target: Target) -> bool:
    """Return whether it is for a 32-bit Linux, whose compiled packages come from Debian."""
    platform = pymw_platforms.load(target.platform)
    return bool(platform.debian_architecture) and platform.bits == 32


def _may_be_compiled(wanted: Wanted, name: str) -> bool:
    return name not in wanted.installed or not wanted.installed[name].is_pure


def warning(wanted: Wanted, target: Target, why: str, remedy: Remedy) -> str:
    """Return the warning for a platform without layers; "" if its app version has the program's packages."""
    absent = "missing" if target.python else "unknown"
    differences = []
    for name, version in _versions(wanted, target).items():
        there = target.packages.get(name)
        if there is None or version not in ("", there):
            differences.append(f"{name} is {version or 'wanted'} here and {there or absent} there")
        elif not wanted.statement and name in wanted.installed and (edited := wanted.installed[name].edited):
            differences.append(f"{edited[0]} has changed here since {name} was installed")
    if wanted.conda:
        differences.append("conda's packages are missing there")
    if not differences:
        return ""
    return (
        f"no layers for {target.platform}: {why}. {'; '.join(differences)}{remedy.sentence(wanted, target)}"
    )


def missing(wanted: Wanted, target: Target) -> str:
    """Return the packages that an app version with a Python lacks, and that the task needs; "" for none."""
    if not target.python:  # volunteers may have anything
        return ""
    return ", ".join(name for name in wanted.imported if name not in target.packages)


def _versions(wanted: Wanted, target: Target | None = None) -> dict[str, str]:
    """Return the version that the task wants of its own packages, and of their dependencies in a target.

    It is "" where any version will do.
    """
    if wanted.is_empty:
        return {}
    from packaging.requirements import Requirement  # noqa: PLC0415  slow to import

    from pymw_packager.interpreters import markers  # noqa: PLC0415
    from pymw_packager.layers import distributions, needs  # noqa: PLC0415
    from pymw_packager.layers.stated.statement import Asked  # noqa: PLC0415

    roots = Asked.of(wanted.statement, wanted.named.values(), markers.here()).requirements
    if wanted.statement is None:
        roots = [*map(Requirement, (*wanted.imported, *wanted.optional)), *roots]
    dependencies = needs.closure(wanted.installed, roots)
    if target is not None:
        dependencies &= target.packages.keys()
    versions = {name: wanted.installed[name].version for name in dependencies}
    for root in roots:
        name = needs.name_of(root)
        pins = [specifier.version for specifier in root.specifier if specifier.operator == "=="]
        is_installed = distributions.is_satisfied(root, wanted.installed.get(name))
        versions[name] = wanted.installed[name].version if is_installed else "".join(pins[:1])
    return dict(sorted(versions.items()))


def _request(wanted: Wanted, name: str) -> str:
    distribution = wanted.installed[name]
    return f"{name} @ {distribution.address}" if distribution.address else f"{name}=={distribution.version}"
