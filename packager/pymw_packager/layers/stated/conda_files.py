"""Reads the files of conda and pixi: `environment.yml`, `pixi.toml` and `pixi.lock`."""

import re
import shlex
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any, NamedTuple

from pymw_packager.errors import FormatError
from pymw_packager.layers.conda.request import CondaRequest
from pymw_packager.layers.stated import one_index, poetry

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
    specs, lines = [], []
    for entry in content["dependencies"]:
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


def _is_export(specs: list[str]) -> bool:
    """With or without builds, an export pins each package, also those that only its own system has."""
    return any(map(_EXPORTED.fullmatch, specs)) or (len(specs) > 2 and all(map(_PINNED.match, specs)))


def of_pixi(manifest: Mapping[str, Any], lines: Iterable[str], file: Path) -> CondaFile:
    """Read the default environment of a pixi.toml, or of `[tool.pixi]` with its project's `lines`."""
    workspace = manifest.get("workspace", manifest.get("project", {}))
    default = manifest.get("environments", {}).get("default", [])
    features = default.get("features", []) if isinstance(default, dict) else default
    tables = [manifest["feature"][name] for name in features]
    if not (isinstance(default, dict) and default.get("no-default-feature")):
        tables.insert(0, manifest)
    specs, lines = list[str](), [*_pixi_indexes(workspace, file), *lines]
    by_subdir: dict[str, tuple[str, ...]] = {}
    variables: dict[str, str] = {}
    for table in tables:
        specs += _pixi_specs(table, file)
        lines += [*_pixi_indexes(table, file), *_pixi_lines(table, file, "")]
        variables |= _pixi_variables(table, file)
        for target, inner in table.get("target", {}).items():
            if "activation" in inner:
                raise FormatError(
                    f"{file} has an activation for {target}, which PyMW cannot follow: remove it."
                )
            for subdir in filter(lambda subdir: _is_meant(target, subdir), _SUBDIRS):
                by_subdir[subdir] = (*by_subdir.get(subdir, ()), *_pixi_specs(inner, file))
                lines += _pixi_lines(inner, file, _SUBDIRS[subdir])
    channels = [each["channel"] if isinstance(each, dict) else each for each in workspace.get("channels", ())]
    return _file(CondaRequest(tuple(specs), by_subdir), lines, variables, channels, file)


def of_pixi_lock(lock: Mapping[str, Any], file: Path) -> CondaFile:
    """Read the default environment of a pixi.lock, which names each platform's files."""
    packages = {package.get("conda") or package.get("pypi"): package for package in lock["packages"]}
    archives, lines, pythons = {}, [], set()
    for subdir, entries in lock["environments"]["default"]["packages"].items():
        if subdir not in _SUBDIRS:
            continue
        urls = [entry["conda"] for entry in entries if "conda" in entry]
        archives[subdir] = tuple((_archive_path(url, file), packages[url]["sha256"]) for url in urls)
        pythons.update(re.findall(r"/python-(\d+\.\d+)\.", " ".join(urls)))
        for entry in entries:
            if "pypi" in entry:
                lines += _locked_for_pip(packages[entry["pypi"]], _SUBDIRS[subdir], file.parent)
    remedy = "; add the platform with `pixi workspace platform add`"
    python = f"=={pythons.pop()}.*" if len(pythons) == 1 else ""
    request = CondaRequest(archives=archives, is_locked=True, remedy=remedy)
    return CondaFile(
        request, lines, python, {}, [], "lock the program's version with `pixi add python=VERSION`"
    )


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


def _pixi_specs(table: Mapping[str, Any], file: Path) -> Iterator[str]:
    for name, entry in table.get("dependencies", {}).items():
        details = {"version": entry} if isinstance(entry, str) else entry
        if unknown := details.keys() - {"version", "build", "channel"}:
            raise FormatError(f"{file} gives {name} the key {unknown.pop()}, which PyMW cannot follow.")
        spec = f"{name} {details.get('version', '*')} {details.get('build', '')}".strip()
        yield _without_channel(f"{details.get('channel', '')}::{spec}", file)


def _pixi_indexes(table: Mapping[str, Any], file: Path) -> Iterator[str]:
    options = table.get("pypi-options", {})
    if "dependency-overrides" in options:
        raise FormatError(f"{file} has dependency-overrides, which pip cannot follow: name pixi.lock.")
    if "index-url" in options:
        yield f"--index-url {options['index-url']}"
    for url in options.get("extra-index-urls", ()):
        yield f"--extra-index-url {url}"
    for place in options.get("find-links", ()):
        yield f"--find-links {poetry.address_of(place, file.parent)}"


def _pixi_lines(table: Mapping[str, Any], file: Path, marker: str) -> Iterator[str]:
    for name, entry in table.get("pypi-dependencies", {}).items():
        details = {"version": entry} if isinstance(entry, str) else entry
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
