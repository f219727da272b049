"""Turns Poetry's `pyproject.toml` and `poetry.lock` into the lines of a requirements file."""

import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any

from packaging.requirements import InvalidRequirement, Requirement
from packaging.specifiers import SpecifierSet
from packaging.utils import canonicalize_name
from packaging.version import Version

from pymw_packager.errors import FormatError
from pymw_packager.layers.stated import graph, known_keys, one_index
from pymw_packager.parsing import undisturbed

_CONSTRAINT = re.compile(r"(\^|~=|~|[<>!=]=?)?\s*([\w.*+!-]+)")
_EXTRA = re.compile(r"""extra\s*==\s*["'][^"']*["']""")
_OF_SOURCES = ("name", "url", "priority", "default", "secondary")
# fmt: off
_OF_DEPENDENCIES = (
    "version", "extras", "optional", "markers", "platform", "python", "source", "develop",
    "git", "rev", "tag", "branch", "subdirectory", "path", "url",
)
# fmt: on


def of_project(poetry: Mapping[str, Any], file: Path) -> Iterator[str]:
    """Yield the main dependencies of the table `[tool.poetry]`. Raises FormatError."""
    yield from _indexes(poetry, file)
    for name, table in _needed(_main_dependencies(poetry)):
        yield _requirement(name, table, file)


def with_sources(lines: Iterable[str], poetry: Mapping[str, Any], file: Path) -> Iterator[str]:
    """Yield the dependencies of `[project]` with the addresses and indexes in `[tool.poetry]`.

    Without those, pip would take a stranger's package of the same name. Raises FormatError.
    """
    yield from _indexes(poetry, file)
    entries = {canonicalize_name(name): entry for name, entry in _main_dependencies(poetry).items()}
    for line in lines:
        try:
            requirement = undisturbed(Requirement, line)
        except InvalidRequirement:  # an option, or an error that pip reports
            yield line
            continue
        entry = entries.get(canonicalize_name(requirement.name))
        alternatives = entry if isinstance(entry, list) else [entry]
        tables = [each for each in alternatives if isinstance(each, dict)]
        for table in tables:
            known_keys.require(table, _OF_DEPENDENCIES, requirement.name, file)
            one_index.require_installed(line, table.get("source", ""), file)
        if isinstance(entry, dict):
            yield from _from_source(requirement, entry, file)
        elif any(address_of(table, file.parent) for table in tables):
            raise FormatError(
                f"{file} has conditions for the source of {requirement.name}: name its lock file."
            )
        else:
            yield line


def _from_source(requirement: Requirement, source: Mapping[str, Any], file: Path) -> Iterator[str]:
    if source.get("develop"):
        return  # its modules are the user's own, and travel with the function
    if address := address_of(source, file.parent):
        extras = f"[{','.join(sorted(requirement.extras))}]" if requirement.extras else ""
        marker = f" ; {requirement.marker}" if requirement.marker else ""
        yield f"{requirement.name}{extras} @ {address}{marker}"
    else:
        yield str(requirement)


def _indexes(poetry: Mapping[str, Any], file: Path) -> list[str]:
    """Return pip's options for the sources. A primary one replaces PyPI, unless that is listed too."""
    sources = poetry.get("source", ())
    for source in sources:
        known_keys.require(source, _OF_SOURCES, "a source", file)
    others = [source for source in sources if "url" in source]
    primary = [source for source in others if _is_primary(source)]
    replacement = primary[0] if primary and len(others) == len(sources) else None
    lines = [f"--index-url {replacement['url']}"] if replacement else []
    return lines + [f"--extra-index-url {source['url']}" for source in others if source is not replacement]


def _is_primary(source: Mapping[str, Any]) -> bool:
    return source.get("priority", "primary") in ("primary", "default") and not source.get("secondary")


def _main_dependencies(poetry: Mapping[str, Any]) -> dict[str, Any]:
    main_group = poetry.get("group", {}).get("main", {}).get("dependencies", {})
    return {**poetry.get("dependencies", {}), **main_group}


def _needed(dependencies: Mapping[str, Any], optional: Collection[str] = ()) -> Iterator[tuple[str, Any]]:
    """Yield each dependency's name and table; of the optional ones only those with these names."""
    for name, entries in dependencies.items():
        if name == "python":
            continue
        alternatives = entries if isinstance(entries, list) else [entries]
        for entry in alternatives:
            table = {"version": entry} if isinstance(entry, str) else entry
            if not table.get("optional") or canonicalize_name(name) in optional:
                yield name, table


def python_of(poetry: Mapping[str, Any]) -> str:
    """Return the versions of Python that the table `[tool.poetry]` allows, in pip's form."""
    constraint = str(poetry.get("dependencies", {}).get("python", ""))
    return "" if "|" in constraint else specifier(constraint)


def specifier(constraint: str) -> str:
    """Translate a constraint of Poetry: ``^1.2`` means ``>=1.2,<2``, and ``~1.2`` means ``>=1.2,<1.3``."""
    parts = []
    for operator, version in _CONSTRAINT.findall(constraint):
        if version == "*":
            continue
        if operator in ("^", "~"):
            parts += [f">={version}", f"<{_next_breaking(operator, version)}"]
        else:
            parts.append(f"=={version}" if operator in ("", "=") else operator + version)
    return ",".join(parts)


def _next_breaking(operator: str, version: str) -> str:
    numbers = [int(number) for number in re.findall(r"\d+", re.split(r"[^\d.]", version)[0])]
    if operator == "~":
        position = min(1, len(numbers) - 1)
    else:  # the first number that is not zero
        position = next((index for index, number in enumerate(numbers) if number), len(numbers) - 1)
    return ".".join(map(str, [*numbers[:position], numbers[position] + 1]))


def _requirement(name: str, table: Mapping[str, Any], file: Path) -> str:
    known_keys.require(table, _OF_DEPENDENCIES, name, file)
    if "|" in table.get("version", ""):
        raise FormatError(
            f"{file} has alternatives for {name}, which pip cannot express: "
            "run `poetry lock`, and name poetry.lock."
        )
    extras = f"[{','.join(table['extras'])}]" if table.get("extras") else ""
    address = address_of(table, file.parent)
    line = f"{name}{extras} @ {address}" if address else name + extras + specifier(table.get("version", ""))
    one_index.require_installed(line, table.get("source", ""), file)
    marker = _marker(table)
    return f"{line} ; {marker}" if marker else line


def _marker(table: Mapping[str, Any]) -> str:
    """Return the condition of a dependency in pip's form; "" if it has none."""
    conditions = [f"({table['markers']})"] if "markers" in table else []
    if "platform" in table:
        conditions.append(f"sys_platform == '{table['platform']}'")
    alternatives = list(map(_python_marker, re.split(r"\|+", table.get("python", ""))))
    if all(alternatives):
        conditions.append(f"({' or '.join(alternatives)})")
    return " and ".join(conditions)


def _python_marker(constraint: str) -> str:
    conditions = []
    for operator, version in _CONSTRAINT.findall(specifier(constraint)):
        variable = "python_full_version" if version.count(".") > 1 else "python_version"
        conditions.append(f"{variable} {operator} '{version}'")
    return " and ".join(conditions)


def address_of(table: Mapping[str, Any], folder: Path) -> str:
    """Return the URL of a dependency with `git`, `url` or `path`; "" if it has none. Also for pixi."""
    if "git" in table:
        revision = table.get("rev") or table.get("tag") or table.get("branch")
        address = f"git+{table['git']}@{revision}" if revision else f"git+{table['git']}"
    elif "path" in table:
        address = (folder / table["path"]).resolve().as_uri()
    else:
        address = table.get("url", "")
    return f"{address}#subdirectory={table['subdirectory']}" if table.get("subdirectory") else str(address)


def of_lock(lock: Mapping[str, Any], file: Path) -> Iterator[str]:
    """Yield the packages of the group `main` in a poetry.lock, without extras."""
    for package in lock["package"]:
        source = package.get("source", {})
        if "main" not in package["groups"] or package.get("develop"):  # an editable project's modules travel
            continue
        if source.get("type") == "legacy":
            yield f"--extra-index-url {source['url']}"
        marker = package.get("markers", "")
        if isinstance(marker, dict):  # by group
            marker = marker.get("main", "")
        line = _locked(package, source, file.parent) + (f" ; {marker}" if marker else "")
        hashes = [entry["hash"] for entry in package.get("files", ()) if entry["hash"].startswith("sha256:")]
        yield line + "".join(f" --hash={digest}" for digest in hashes)


def with_groups(lock: Mapping[str, Any], poetry: Mapping[str, Any]) -> dict[str, Any]:
    """Add the groups and markers that a lock file of Poetry 1 lacks, from the table `[tool.poetry]`."""
    packages = lock["package"]

    def edges(dependencies: Mapping[str, Any], optional: Collection[str] = ()) -> list[dict[str, Any]]:
        return [_edge(name, table, packages) for name, table in _needed(dependencies, optional)]

    nodes = []
    for package in packages:
        dependencies = package.get("dependencies", {})
        extras = {
            extra: edges(dependencies, [canonicalize_name(re.split(r"[^\w.-]", line)[0]) for line in lines])
            for extra, lines in package.get("extras", {}).items()
        }
        node = {"name": canonicalize_name(package["name"]), "version": package["version"]}
        nodes.append({**node, "dependencies": edges(dependencies), "optional-dependencies": extras})
    markers = graph.markers_in(nodes, edges(_main_dependencies(poetry)))
    needed = [
        {**packages[number], "groups": ["main"], "markers": marker} for number, marker in markers.items()
    ]
    return {"package": needed}


def _edge(name: str, table: Mapping[str, Any], packages: Iterable[Mapping[str, Any]]) -> dict[str, Any]:
    """Return a dependency in the form of graph.py. Of several locked versions, it names the one that fits."""
    edge = {"name": canonicalize_name(name), "extras": table.get("extras", ())}
    # The marker of an optional dependency names its extra, which the edge has decided already.
    if marker := _EXTRA.sub("os_name != ''", _marker(table)):
        edge["marker"] = marker
    versions = [
        package["version"] for package in packages if canonicalize_name(package["name"]) == edge["name"]
    ]
    if len(versions) > 1:
        allowed = [SpecifierSet(specifier(part)) for part in re.split(r"\|+", table.get("version", ""))]
        fitting = [version for version in versions if any(version in each for each in allowed)]
        edge["version"] = max(fitting or versions, key=Version)
    return edge


def _locked(package: Mapping[str, Any], source: Mapping[str, Any], folder: Path) -> str:
    key = {"git": "git", "url": "url", "directory": "path", "file": "path"}.get(source.get("type", ""))
    if key is None:
        return f"{package['name']}=={package['version']}"
    table = {
        key: source["url"],
        "rev": source.get("resolved_reference"),
        "subdirectory": source.get("subdirectory"),
    }
    return f"{package['name']} @ {address_of(table, folder)}"
