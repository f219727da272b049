"""Turns the lock files of pip and uv into the lines of a requirements file."""

import re
from collections import defaultdict
from collections.abc import Iterator, Mapping
from itertools import product
from pathlib import Path
from typing import Any

from pymw_packager.names import PYMW

# A condition of pylock.toml that is not about the platform.
_CHOICE = re.compile(r"""["']([\w.-]+)["']\s+(not\s+)?in\s+(extras|dependency_groups)""")
_MOST_PATHS = 50  # from a project to one package


def of_pylock(lock: Mapping[str, Any], folder: Path) -> Iterator[str]:
    """Yield the packages of a pylock.toml (PEP 751), with its default groups and without extras."""

    def decided(choice: re.Match[str]) -> str:
        is_in = choice[3] != "extras" and choice[1] in lock.get("default-groups", ())
        return "os_name != ''" if is_in != bool(choice[2]) else "os_name == ''"  # markers have no `True`

    for package in lock["packages"]:
        place = package.get("directory") or package.get("archive") or package.get("vcs")
        line = f"{package['name']}=={package.get('version')}"
        if place and place.get("editable"):
            continue  # its modules are the user's own, and travel with the function
        if place:
            url = place.get("url") or (folder / place["path"]).resolve().as_uri()
            if "vcs" in package:
                url = f"{place['type']}+{url}@{place['commit-id']}"
            line = f"{package['name']} @ {url}" + _subdirectory(place.get("subdirectory"))
        marker = f" ; {_CHOICE.sub(decided, package['marker'])}" if "marker" in package else ""
        yield line + marker + _hashes(package)


def of_uv(lock: Mapping[str, Any], folder: Path) -> Iterator[str]:
    """Yield what the projects of a uv.lock need without their extras and groups, as `uv export --no-dev`."""
    packages = lock["package"]
    manifest = lock.get("manifest", {})
    own = [package for package in packages if package["source"].keys() & {"editable", "virtual"}]
    projects = [
        package for package in own if package["name"] in (manifest.get("members") or [package["name"]])
    ]
    edges = [edge for project in projects for edge in project.get("dependencies", ())]
    for number, marker in markers_in(packages, edges + manifest.get("requirements", [])).items():
        package = packages[number]
        if package not in own:
            yield _uv_requirement(package, folder) + (f" ; {marker}" if marker else "") + _hashes(package)


def markers_in(packages: list[Any], roots: list[Any]) -> dict[int, str]:
    """Return the marker of each package that these edges lead to, by its position in a uv.lock."""
    markers = {}
    for (number, extra), paths in sorted(_conditions(packages, roots).items()):
        if not extra:
            either = " or ".join(" and ".join(f"({marker})" for marker in sorted(path)) for path in paths)
            markers[number] = either if all(paths) else ""
    return markers


def _conditions(packages: list[Any], roots: list[Any]) -> dict[tuple[int, str], list[frozenset[str]]]:
    """Return the markers along each path to a package, by its position in the file and an extra.

    The markers are on the edges of the graph: a package is needed where those of any path to it hold.
    """
    conditions = defaultdict[tuple[int, str], list[frozenset[str]]](list)
    pending = [(edge, frozenset[str]()) for edge in roots]
    while pending:
        edge, markers = pending.pop(0)
        if "marker" in edge:
            markers |= {edge["marker"]}
        extras = edge.get("extra", edge.get("extras", ()))
        for number, extra in product(_ends(edge, packages), ["", *extras]):
            paths = conditions[number, extra]
            if any(path <= markers for path in paths):
                continue
            paths.append(markers if len(paths) < _MOST_PATHS else frozenset())
            pending += [(next_edge, paths[-1]) for next_edge in _edges(packages[number], extra)]
    return conditions


def _ends(edge: Mapping[str, Any], packages: list[Any]) -> Iterator[int]:
    """Yield the positions of the packages that an edge may lead to."""
    for number, package in enumerate(packages):
        stated = (key for key in ("name", "version", "source") if key in edge)
        if edge["name"] != PYMW and all(edge[key] == package.get(key) for key in stated):
            yield number


def _edges(package: Mapping[str, Any], extra: str) -> list[Any]:
    if extra:
        return list(package.get("optional-dependencies", {}).get(extra, ()))
    return list(package.get("dependencies", ()))


def _uv_requirement(package: Mapping[str, Any], folder: Path) -> str:
    source = package["source"]
    if "registry" in source:
        return f"{package['name']}=={package['version']}"
    if "git" in source:
        url, _, commit = source["git"].partition("#")
        below = re.search(r"subdirectory=([^&]+)", url)
        return f"{package['name']} @ git+{url.partition('?')[0]}@{commit}" + _subdirectory(below and below[1])
    url = source.get("url") or (folder / (source.get("path") or source["directory"])).resolve().as_uri()
    return f"{package['name']} @ {url}" + _subdirectory(source.get("subdirectory"))


def _hashes(package: Mapping[str, Any]) -> str:
    """Return pip's options for the hashes of a package's files, in either kind of lock file."""
    files = [*package.get("wheels", ()), package.get("sdist", {}), package.get("archive", {})]
    hashes = [file["hash"] for file in files if "hash" in file]
    hashes += [f"{kind}:{digits}" for file in files for kind, digits in file.get("hashes", {}).items()]
    return "".join(f" --hash={each}" for each in hashes if each.startswith(("sha256", "sha384", "sha512")))


def _subdirectory(path: str | None) -> str:
    return f"#subdirectory={path}" if path else ""
