"""Reads the files of conda and pixi: `environment.yml`, `pixi.toml` and `pixi.lock`."""

import re
import shlex
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any, NamedTuple

from pymw_packager.errors import FormatError
from pymw_packager.layers.conda.request import CondaRequest
from pymw_packager.layers.stated import known_keys, one_index, poetry

FROM_HISTORY = "`conda env export --from-history`"

_CHANNELS = ("conda-forge", "defaults", "nodefaults", "main", "r")  # conda-forge has what the others have
_KEYS = ("name", "prefix", "channels", "dependencies", "variables", "platforms", "category")
_EXPORTED = re.compile(r"([\w.-]+)=([^=]+)=([^=]+)")  # by `conda env export`; the solver needs spaces
_PINNED = re.compile(r"[\w.-]+==?\d")
_PYTHON = re.compile(r"python(?![\w.-])\s*(?P<version>[^\s]*)")
_PIP = re.compile(r"pip(?![\w.-])")
_ARCHIVE = re.compile(r"/(?P<channel>[^/]+)/(?P<path>[^/]+/[^/]+)$")
# The markers of conda's platforms, for pip's packages.
_SUBDIRS = {
    "linux-64": "sys_platform == 'linux' and platform_machine == 'x86_64'",
    "linux-aarch64": "sys_platform == 'linux' and platform_machine == 'aarch64'",
    "osx-64": "sys_platform == 'darwin' and platform_machine == 'x86_64'",
    "osx-arm64": "sys_platform == 'darwin' and platform_machine == 'arm64'",
    "win-64": "sys_platform == 'win32' and platform_machine == 'AMD64'",
}
# The marker of all other platforms.
_OTHERS = " and ".join(
    f"({marker.replace('==', '!=').replace(' and ', ' or ')})" for marker in _SUBDIRS.values()
)
# The keys of a workspace or a feature that change which versions pixi chooses.
_PIXI_CHOICES = frozenset(["constraints", "exclude-newer", "solve-strategy", "pypi-exclude-newer"])
_OF_TARGETS = ("dependencies", "pypi-dependencies", "tasks", "build-dependencies", "host-dependencies")
_OF_PYPI_OPTIONS = ("index-url", "extra-index-urls", "find-links", "no-build", "no-build-isolation")
# fmt: off
_OF_PYPI_DEPENDENCIES = (
    "version", "extras", "index", "editable", "git", "rev", "tag", "branch", "subdirectory", "path", "url"
)
# fmt: on


class CondaFile(NamedTuple):
    """What such a file states; the fields are those of Statement, and `lines` are for pip."""

    conda: CondaRequest | None
    lines: list[str]
    python: str
    variables: dict[str, str]
    warnings: list[str]
    without_python: str = "remove that line from the file"


def of_environment(content: Mapping[str, Any], file: Path) -> CondaFile:
    """Read an environment.yml. Raises FormatError, or what a wrong structure causes."""
    if unknown := [key for key in content if key not in _KEYS]:
        raise FormatError(f"{file} has the key {unknown[0]}, which PyMW cannot follow: remove it.")
    if not isinstance(content.get("dependencies"), list):
        raise FormatError(f"{file} has no list under `dependencies:`. Each package needs a line `- NAME`.")
    specs, lines = [], []
    for entry in content["dependencies"]:
        _check_entry(entry, file)
        if isinstance(entry, dict):
            lines += [_beside(file, str(line)) for line in entry["pip"] or ()]
        else:
            specs.append(_without_channel(entry, file))
    is_export = _is_export(specs)
    remedy = f"; an export fits only one system and one Python, so write {file.name} with {FROM_HISTORY}"
    specs = [_EXPORTED.sub(r"\1 ==\2 \3", spec) for spec in specs if not _PIP.match(spec)]
    request = CondaRequest(tuple(specs), remedy=remedy if is_export else "")
    variables = {str(name): str(value) for name, value in (content.get("variables") or {}).items()}
    stated = _file(request, lines, variables, content.get("channels") or (), file)
    if is_export:
        return stated._replace(without_python=f"write the file with {FROM_HISTORY}, and remove its Python")
    return stated


def _check_entry(entry: object, file: Path) -> None:
    """Refuse an entry of `dependencies` that is neither a package nor the list of pip's packages."""
    if isinstance(entry, str):
        # Without a colon, YAML joins the indented lines below an entry to it.
        is_right = " - " not in entry
    else:
        is_pip = isinstance(entry, dict) and list(entry) == ["pip"]
        is_right = isinstance(entry, dict) and is_pip and isinstance(entry["pip"] or [], list)
    if not is_right:
        raise FormatError(
            f"{file} has the entry {entry!r} under `dependencies:`. Write one package in each line, and "
            "pip's packages as a list below `- pip:`, with the colon."
        )


def _is_export(specs: list[str]) -> bool:
    """With or without builds, an export pins each package, also those that only its own system has."""
    return any(map(_EXPORTED.fullmatch, specs)) or (len(specs) > 2 and all(map(_PINNED.match, specs)))


def of_pixi(manifest: Mapping[str, Any], lines: Iterable[str], file: Path) -> CondaFile:
    """Read the default environment of a pixi.toml, or of `[tool.pixi]` with its project's `lines`."""
    workspace = manifest.get("workspace", manifest.get("project", {}))
    tables = _default_tables(manifest)
    known_keys.require(workspace, workspace.keys() - _PIXI_CHOICES, "its workspace", file)
    indexes = [line for table in (workspace, *tables) for line in _pixi_indexes(table, file)]
    lines = [*indexes, *lines]
    specs = list[str]()
    by_subdir: dict[str, tuple[str, ...]] = {}
    variables: dict[str, str] = {}
    for table in tables:
        variables |= _pixi_variables(table, file)
        targets = _pixi_targets(table, file)
        common, of_subdirs = _split(table, targets, "dependencies")
        specs += _pixi_specs(common, file)
        for subdir, entries in of_subdirs.items():
            by_subdir[subdir] = (*by_subdir.get(subdir, ()), *_pixi_specs(entries, file))
        common, of_subdirs = _split(table, targets, "pypi-dependencies")
        lines += _pixi_lines(common, file, "")
        for subdir, entries in of_subdirs.items():
            lines += _pixi_lines(entries, file, _SUBDIRS[subdir])
        # A platform that conda lacks has no target, so it gets the entries that targets have replaced.
        general = table.get("pypi-dependencies", {})
        lines += _pixi_lines({name: general[name] for name in general if name not in common}, file, _OTHERS)
    if any(line.startswith("--extra-index-url") for line in indexes):
        # pixi takes each package from the first index that has it.
        for line in lines:
            if not line.startswith("-") and " @ " not in line:
                one_index.require_installed(line, "extra-index-urls", file)
    channels = [each["channel"] if isinstance(each, dict) else each for each in workspace.get("channels", ())]
    return _file(CondaRequest(tuple(specs), by_subdir), lines, variables, channels, file)


def _default_tables(manifest: Mapping[str, Any]) -> list[Mapping[str, Any]]:
    """Return the tables of the features that make up pixi's default environment."""
    default = manifest.get("environments", {}).get("default", [])
    features = default.get("features", []) if isinstance(default, dict) else default
    tables = [manifest["feature"][name] for name in features]
    if not (isinstance(default, dict) and default.get("no-default-feature")):
        tables.insert(0, manifest)
    return tables


def _pixi_targets(table: Mapping[str, Any], file: Path) -> Mapping[str, Any]:
    """Return the targets of a feature. Raises FormatError if it or they have what PyMW cannot follow."""
    known_keys.require(table, table.keys() - _PIXI_CHOICES, "its environment", file)
    targets: Mapping[str, Any] = table.get("target", {})
    for target, inner in targets.items():
        if "activation" in inner:
            raise FormatError(f"{file} has an activation for {target}, which PyMW cannot follow: remove it.")
        known_keys.require(inner, _OF_TARGETS, f"the target {target}", file)
    return targets


def _split(
    table: Mapping[str, Any], targets: Mapping[str, Any], key: str
) -> tuple[dict[str, Any], dict[str, dict[str, Any]]]:
    """Return a feature's dependencies for all platforms, and the others by subdir.

    As in pixi, a target's entry replaces the general one of that name, and that of an earlier target.
    """
    general = table.get(key, {})
    own: dict[str, dict[str, Any]] = {subdir: {} for subdir in _SUBDIRS}
    for target, inner in targets.items():
        for subdir in _SUBDIRS:
            if _is_meant(target, subdir):
                own[subdir] |= inner.get(key, {})
    special = {name for entries in own.values() for name in entries}
    common = {name: entry for name, entry in general.items() if name not in special}
    replaced = {name: entry for name, entry in general.items() if name in special}
    return common, {subdir: replaced | entries for subdir, entries in own.items() if replaced or entries}


def _locked_subdirs(lock: Mapping[str, Any]) -> dict[str, Any]:
    """Return the entries of a pixi.lock's default environment by subdir.

    Since version 7 a platform may have any name, and a subdir several platforms. The one that asks least of a
    computer fits most volunteers.
    """
    platforms = {platform["name"]: platform for platform in lock.get("platforms", ())}
    environment = lock["environments"]["default"]["packages"]

    def demands(name: str) -> int:
        return len(platforms.get(name, {}).get("virtual-packages", ()))

    by_subdir: dict[str, Any] = {}
    for name in sorted(environment, key=demands):
        by_subdir.setdefault(platforms.get(name, {}).get("subdir", name), environment[name])
    return by_subdir


def of_pixi_lock(lock: Mapping[str, Any], file: Path) -> CondaFile:
    """Read the default environment of a pixi.lock, which names each platform's files."""
    packages = {package.get("conda") or package.get("pypi"): package for package in lock["packages"]}
    archives, lines, pythons, warnings = {}, [], set(), set()
    for subdir, entries in _locked_subdirs(lock).items():
        if subdir not in _SUBDIRS:
            continue
        for entry in entries:
            if "conda_source" in entry:
                warnings.add(f"tasks lack {entry['conda_source']}, which {file} builds from its sources")
        urls = [entry["conda"] for entry in entries if "conda" in entry]
        archives[subdir] = tuple((_archive_path(url, file), packages[url]["sha256"]) for url in urls)
        pythons.update(re.findall(r"/python-(\d+\.\d+)\.", " ".join(urls)))
        for entry in entries:
            if "pypi" in entry:
                lines += _locked_for_pip(packages[entry["pypi"]], _SUBDIRS[subdir], file.parent)
    remedy = "; add the platform with `pixi workspace platform add`"
    python = f"=={pythons.pop()}.*" if len(pythons) == 1 else ""
    request = CondaRequest(archives=archives, is_locked=True, remedy=remedy)
    without_python = "lock the program's version with `pixi add python=VERSION`"
    return CondaFile(request, lines, python, {}, sorted(warnings), without_python)


def _locked_for_pip(package: Mapping[str, Any], marker: str, folder: Path) -> list[str]:
    """Return pip's line for a package of a pixi.lock; none for the user's own project."""
    name, place = package["name"], package["pypi"]
    if "sha256" in package and place.startswith("http"):
        return [f"{name}=={package['version']} ; {marker} --hash=sha256:{package['sha256']}"]
    if "://" in place:
        return [f"{name} @ {place} ; {marker}"]
    if package.get("editable") or place in (".", "./"):
        return []
    return [f"{name} @ {(folder / place).resolve().as_uri()} ; {marker}"]


def _file(
    request: CondaRequest, lines: list[str], variables: dict[str, str], channels: Iterable[object], file: Path
) -> CondaFile:
    """Finish what a file without exact archives states."""
    warnings = []
    remedy = request.remedy
    if others := [str(name) for name in channels if not _is_served(str(name))]:
        warnings.append(f"{file} names the channel {others[0]}, but tasks get all packages from conda-forge")
        remedy += f"; {file.name} also names the channel {others[0]}, but only conda-forge is supported"
    versions = [match["version"] for spec in request.specs if (match := _PYTHON.match(spec))]
    python = _python_specifier(versions[0]) if versions else ""
    # If the file only asks for a Python, the app version's will do.
    has_packages = any(request.specs_by_subdir.values()) or not all(map(_PYTHON.match, request.specs))
    conda = CondaRequest(request.specs, request.specs_by_subdir, remedy=remedy) if has_packages else None
    return CondaFile(conda, lines, python, variables, warnings)


def _python_specifier(version: str) -> str:
    """Translate conda's ``=3.11`` and ``3.11.*`` into pip's ``==3.11.*``."""
    if match := re.fullmatch(r"=?(\d+(\.\d+)*)(\.?\*)?", version):
        return f"=={match[1]}.*"
    return "" if version == "*" else version


def _is_served(channel: str) -> bool:
    return channel.rstrip("/").rpartition("/")[2] in _CHANNELS


def _without_channel(spec: str, file: Path) -> str:
    channel, _, rest = spec.rpartition("::")
    if channel and not _is_served(channel.partition("/")[0]) and not _is_served(channel):
        raise FormatError(
            f"{file} takes {rest} from the channel {channel}, but only conda-forge is supported."
        )
    return rest


def _archive_path(url: str, file: Path) -> str:
    match = _ARCHIVE.search(url)
    if match is None or match["channel"] != "conda-forge":
        raise FormatError(
            f"{file} has {url.rpartition('/')[2]} of another channel, but only conda-forge is supported."
        )
    return match["path"]


def _is_meant(target: str, subdir: str) -> bool:
    system = subdir.partition("-")[0]
    return target in (subdir, system) or (target == "unix" and system != "win")


def _pixi_specs(entries: Mapping[str, Any], file: Path) -> Iterator[str]:
    for name, entry in entries.items():
        details = {"version": entry} if isinstance(entry, str) else entry
        known_keys.require(details, ("version", "build", "channel"), name, file)
        spec = f"{name} {details.get('version', '*')} {details.get('build', '')}".strip()
        yield _without_channel(f"{details.get('channel', '')}::{spec}", file)


def _pixi_indexes(table: Mapping[str, Any], file: Path) -> Iterator[str]:
    options = table.get("pypi-options", {})
    known_keys.require(options, _OF_PYPI_OPTIONS, "pypi-options", file)
    if "index-url" in options:
        yield f"--index-url {options['index-url']}"
    for url in options.get("extra-index-urls", ()):
        yield f"--extra-index-url {url}"
    for place in options.get("find-links", ()):
        yield f"--find-links {poetry.address_of(place, file.parent)}"


def _pixi_lines(entries: Mapping[str, Any], file: Path, marker: str) -> Iterator[str]:
    for name, entry in entries.items():
        details = {"version": entry} if isinstance(entry, str) else entry
        known_keys.require(details, _OF_PYPI_DEPENDENCIES, name, file)
        if details.get("editable"):  # its modules are the user's own, and travel with the function
            continue
        if "index" in details:
            yield f"--extra-index-url {details['index']}"
        extras = f"[{','.join(details['extras'])}]" if details.get("extras") else ""
        address = poetry.address_of(details, file.parent)
        line = (
            f"{name}{extras} @ {address}"
            if address
            else name + extras + poetry.specifier(details.get("version", ""))
        )
        one_index.require_installed(line, details.get("index", ""), file)
        yield f"{line} ; {marker}" if marker else line


def _pixi_variables(table: Mapping[str, Any], file: Path) -> dict[str, str]:
    activation = table.get("activation", {})
    variables = {str(name): str(value) for name, value in activation.get("env", {}).items()}
    if activation.get("scripts") or any("$" in value for value in variables.values()):
        raise FormatError(f"{file} has an activation that needs a shell, which tasks don't have: remove it.")
    return variables


def _beside(file: Path, line: str) -> str:
    """Make the path in a line for pip absolute: conda runs pip in the folder of its file."""
    folder = file.absolute().parent
    if match := re.fullmatch(r"(-[rcf]) +(?!\w+://)(.*)", line):
        return f"{match[1]} {shlex.quote(str(folder / match[2]))}"
    if match := re.fullmatch(r"(?:(?:-e|--editable) +)?(\..*?)(\[.*\])?", line):
        return (folder / match[1]).resolve().as_uri() + (match[2] or "")
    return line
