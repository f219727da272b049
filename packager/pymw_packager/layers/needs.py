"""Finds the distributions that provide a task's imports, and the plug-ins that these may load."""

import re
import sys
from collections.abc import Collection, Iterable, Mapping, Set
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from packaging.requirements import InvalidRequirement, Requirement
from packaging.utils import canonicalize_name
from packaging.version import InvalidVersion, Version

from pymw_packager import cache, hashing
from pymw_packager.errors import UsageError
from pymw_packager.layers import added_files, distributions, importers
from pymw_packager.layers.conda import records
from pymw_packager.layers.distributions import Distribution
from pymw_packager.layers.wanted import Request, Wanted
from pymw_packager.names import PYMW
from pymw_packager.parsing import undisturbed

Installed = Mapping[str, Distribution]

# Bytes of an undeclared plug-in and its dependencies. Larger ones mostly serve the screen, as Qt does.
_MOST_GUESSED = 10_000_000
_INSTALLERS = frozenset(["pip", "setuptools", "wheel"])  # most environments have them
# Extras for a package's developers: that pytest is loaded does not make it a plug-in of scipy.
_FOR_DEVELOPERS = re.compile(r"test|dev|doc|lint|typ|build|bench|example|check|cover|all|complete|full")
_EXTRA = re.compile(r"""extra\s*==\s*["']([^"']+)""")
_MODULE = re.compile(r"\.(py|pyd|(abi3|cpython-[\w-]+)\.so)$")
_FILE_SUFFIXES = (".txt", ".in", ".toml", ".lock", ".yml", ".yaml")


def find(request: Request) -> Wanted:
    """Return the packages of a task. Raises PackagerError if an option or a stated file is wrong."""
    installed = distributions.installed()
    named = {name_of(requirement): requirement for requirement in map(_parsed, request.packages)}
    imported = providers(installed, request.modules)
    optional = providers(installed, request.optional_modules) - imported
    wanted = Wanted(installed, named, _sorted(imported), package_files=request.package_files)
    if isinstance(request.environment, str):
        from pymw_packager.layers import stated  # noqa: PLC0415  slow to import

        statement = stated.read(Path(request.environment), _versions(installed))
        conda = statement.conda and records.with_installed_versions(statement.conda, installed)
        return replace(wanted, statement=statement, conda=conda)
    roots = [*named.values(), *map(Requirement, imported | optional)]
    plug_ins, guessed = _loaded_by_libraries(installed, roots)
    wanted = replace(wanted, optional=_sorted(optional | plug_ins), guessed=_sorted(guessed))
    return _with_reported(wanted, request.reported, closure(installed, roots))


def _versions(installed: Installed) -> Mapping[str, str]:
    """Return the valid versions of the packages that are from an index."""
    versions = {}
    for name, distribution in installed.items():
        with suppress(InvalidVersion):
            if not distribution.origin:
                versions[name] = str(Version(distribution.version))
    return versions


def _with_reported(wanted: Wanted, reported: Collection[str], present: Set[str]) -> Wanted:
    """Add packages as optional ones, which need a proof. They bring no plug-ins and no own projects."""
    installed = wanted.installed
    optional = set(wanted.optional)
    added = set[str]()
    for name in reported:
        brought = closure(installed, [Requirement(name)]) - present
        # A package also brings those that have replaced some of its files.
        brought |= {other for package in brought for other in installed[package].overwritten_by}
        if brought and not any(installed[other].is_own_project for other in brought):
            optional.add(name)
            added |= brought - present
    programs = _sorted(name for name in reported if name not in installed)
    return replace(wanted, optional=_sorted(optional), reported=frozenset(added), programs=programs)


def with_conda(wanted: Wanted) -> Wanted | None:
    """Return the same packages, but from conda-forge if conda has installed them; None if it has not."""
    if wanted.statement is not None:
        return None
    roots = {*wanted.imported, *wanted.optional, *wanted.guessed}
    names = closure(wanted.installed, [*wanted.named.values(), *map(Requirement, roots)])
    programs = []
    for name, requirement in wanted.named.items():
        # A version that differs from the program's is pip's business, and so are the user's own changes.
        if not distributions.is_satisfied(requirement, wanted.installed.get(name)):
            names.discard(name)
        if name not in wanted.installed and not requirement.specifier:
            programs.append(name)
    programs += wanted.programs
    from_conda = records.request_for([wanted.installed[name] for name in sorted(names)], roots, programs)
    if from_conda is None:
        return None
    conda, of_conda = from_conda
    return replace(wanted, conda=conda, of_conda=frozenset(of_conda))


def certain(wanted: Wanted) -> set[str]:
    """Return the packages that a task imports or names, and those of their dependencies that are loaded."""
    roots = {*wanted.imported, *wanted.named}
    dependencies = closure(wanted.installed, map(Requirement, roots))
    return roots | {name for name in dependencies if not wanted.installed[name].tops.isdisjoint(sys.modules)}


def name_of(requirement: Requirement) -> str:
    """Return the normalized name of a requirement."""
    return str(canonicalize_name(requirement.name))


def _parsed(text: str) -> Requirement:
    # ruamel.yaml and zc.lock are names of packages, so a suffix by itself does not prove a file.
    if text.lower().endswith(_FILE_SUFFIXES) and (Path(text).is_file() or text.lower().endswith(".txt")):
        raise UsageError(f"packages holds the file {text}: write environment={text!r} instead.")
    try:
        return undisturbed(Requirement, text)
    except InvalidRequirement as error:
        raise UsageError(
            f'packages holds {text!r}: write a name such as "netCDF4" or "numba==0.61".'
        ) from error


def _sorted(names: Iterable[str]) -> tuple[str, ...]:
    return tuple(sorted(names))


def providers(installed: dict[str, Distribution], modules: Collection[str]) -> set[str]:
    """Return the names of the distributions with these modules. One is added for a module without any."""
    candidates = [package for package in installed.values() if not package.is_editable]
    names = set[str]()
    for module in sorted(modules):
        owners = [package for package in candidates if package.name != PYMW and package.provides(module)]
        if len(owners) > 1:
            owners = _not_replaced(owners, module)
        if not owners and (copied := distributions.without_metadata(module)):
            owners = [installed.setdefault(copied.name, copied)]
        names.update(owner.name for owner in owners)
    return names


def _not_replaced(owners: list[Distribution], module: str) -> list[Distribution]:
    """Leave out the owners of a package whose submodules others have replaced, as OpenCV's variants do."""
    names = {owner.name for owner in owners}
    intact = [owner for owner in owners if names.isdisjoint(owner.overwritten_by)]
    covered = {name for owner in intact for name in owner.files}
    needed = [owner for owner in owners if owner in intact or _submodules(owner, module) - covered]
    return needed or owners


def _submodules(distribution: Distribution, module: str) -> set[str]:
    folder = f"{module.replace('.', '/')}/"
    return {name for name in distribution.files if name.startswith(folder) and _MODULE.search(name)}


def closure(installed: Installed, requirements: Iterable[Requirement]) -> set[str]:
    """Return the names of the installed ones among requirements and their dependencies on any platform."""
    pending = list(requirements)
    seen = set[tuple[str, str]]()
    while pending:
        requirement = pending.pop()
        name = name_of(requirement)
        if name not in installed:
            continue
        for extra in ["", *map(canonicalize_name, requirement.extras)]:
            if (name, extra) not in seen:
                seen.add((name, extra))
                pending += [
                    dependency
                    for dependency in installed[name].requirements
                    if extra in _extras_of(dependency)
                ]
    return {name for name, _ in seen}


def _extras_of(dependency: Requirement) -> list[str]:
    """Return the extras that bring a dependency; [""] if it needs none."""
    extras = _EXTRA.findall(str(dependency.marker))
    return [str(canonicalize_name(extra)) for extra in extras] or [""]


def _loaded_by_libraries(installed: Installed, roots: list[Requirement]) -> tuple[set[str], set[str]]:
    """Return the declared plug-ins that the program has loaded, and the small packages that none declares."""
    # PyMW's own dependencies are loaded in every program.
    ignored = closure(installed, [Requirement(PYMW)]) | {
        package.name for package in installed.values() if package.is_editable
    }
    plug_ins, guessed = set[str](), set[str]()
    while True:
        hosts = closure(installed, [*roots, *map(Requirement, plug_ins | guessed)])
        others = [package for package in installed.values() if package.name not in hosts | ignored]
        if declared := _declared(installed, hosts, others):
            (guessed if guessed else plug_ins).update(declared)  # the plug-in of a guess is a guess
        elif undeclared := _undeclared(installed, hosts, others):
            guessed |= undeclared
        else:
            return plug_ins, guessed


def incidental(installed: Installed, hosts: Set[str]) -> set[str]:
    """Return the packages that libraries look for only because a developer or PyMW has installed them."""
    for_developers, for_users = set[str](), set[str]()
    for host in hosts & installed.keys():
        for dependency in installed[host].requirements:
            is_for_developers = all(map(_FOR_DEVELOPERS.match, _extras_of(dependency)))
            (for_developers if is_for_developers else for_users).add(name_of(dependency))
    return closure(installed, [Requirement(PYMW)]) | _INSTALLERS | (for_developers - for_users)


def _declared(installed: Installed, hosts: Set[str], others: Iterable[Distribution]) -> set[str]:
    """Return the loaded `others` that are optional dependencies of hosts, or have entry points for them."""
    optional = {
        name_of(dependency)
        for host in hosts
        for dependency in installed[host].requirements
        if not all(map(_FOR_DEVELOPERS.match, _extras_of(dependency)))
    }
    tops = {top for host in hosts for top in installed[host].tops}
    names = set[str]()
    for other in others:
        groups = re.findall(r"^\[(\w+)", other.read("entry_points.txt"), re.MULTILINE)
        is_plug_in = other.name in optional or any(tops & owners_of_group(group) for group in groups)
        if is_plug_in and not other.tops.isdisjoint(sys.modules):
            names.add(other.name)
    return names


def _undeclared(installed: Installed, hosts: Set[str], others: Iterable[Distribution]) -> set[str]:
    """Return the small ones among `others` that hosts have imported."""
    tops = {top for host in hosts for top in installed[host].tops}
    loaded = importers.loaded_by(tops) - tops - sys.stdlib_module_names - {"__main__"}
    names = set[str]()
    for other in others:
        if any(map(other.provides, loaded)):
            added = closure(installed, [Requirement(other.name)]) - hosts
            if sum(installed[name].recorded_size for name in added) <= _MOST_GUESSED:
                names.add(other.name)
    return names


def owners_of_group(group: str) -> set[str]:
    """Return the packages that a group of entry points may belong to: `xarray` for `xarray.backends`."""
    first = group.partition(".")[0]
    return {first, first.partition("_")[0]}


def identities(request: Request) -> dict[str, list[str]]:
    """Return the version and digest of each distribution that a task may use, by name.

    Raises PackagerError.
    """
    wanted = find(request)
    names = [*wanted.imported, *wanted.optional, *wanted.guessed]
    roots = [*wanted.named.values(), *map(Requirement, names)]
    needed = [wanted.installed[name] for name in sorted(closure(wanted.installed, roots))]
    return {
        package.name: [package.version, _digest(package, wanted)]
        for package in needed
        if not package.is_editable
    }


def _digest(distribution: Distribution, wanted: Wanted) -> str:
    """Return a hash of a distribution, and of the files that travel with it because it is named."""
    added = (
        added_files.paths(distribution, wanted.installed.values())
        if distribution.name in wanted.named
        else {}
    )
    if not added:
        return distribution.digest
    hashes = [ascii([name, hashing.sha256(path)]) for name, path in added.items()]
    return cache.digest([distribution.digest, *hashes])
