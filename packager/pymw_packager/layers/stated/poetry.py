"""Turns Poetry's `pyproject.toml` and `poetry.lock` into the lines of a requirements file."""

import re
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from pymw_packager.errors import FormatError

_CONSTRAINT = re.compile(r"(\^|~=|~|[<>!=]=?)?\s*([\w.*+!-]+)")


def of_project(poetry: Mapping[str, Any], file: Path) -> Iterator[str]:
    """Yield the main dependencies of the table `[tool.poetry]`. Raises FormatError."""
    for source in poetry.get("source", ()):
        if "url" in source:
            yield f"--extra-index-url {source['url']}"
    main_group = poetry.get("group", {}).get("main", {}).get("dependencies", {})
    for name, entries in {**poetry.get("dependencies", {}), **main_group}.items():
        if name == "python":
            continue
        alternatives = entries if isinstance(entries, list) else [entries]
        for entry in alternatives:
            table = {"version": entry} if isinstance(entry, str) else entry
            if not table.get("optional"):
                yield _requirement(name, table, file)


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
    if "|" in table.get("version", "") + table.get("python", ""):
        raise FormatError(
            f"{file} has alternatives for {name}, which pip cannot express: "
            "run `poetry lock`, and name poetry.lock."
        )
    extras = f"[{','.join(table['extras'])}]" if table.get("extras") else ""
    address = address_of(table, file.parent)
    line = f"{name}{extras} @ {address}" if address else name + extras + specifier(table.get("version", ""))
    conditions = [f"({table['markers']})"] if "markers" in table else []
    if "platform" in table:
        conditions.append(f"sys_platform == '{table['platform']}'")
    for operator, version in _CONSTRAINT.findall(specifier(table.get("python", ""))):
        variable = "python_full_version" if version.count(".") > 1 else "python_version"
        conditions.append(f"{variable} {operator} '{version}'")
    return f"{line} ; {' and '.join(conditions)}" if conditions else line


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
    """Yield the packages of the group `main` in a poetry.lock, without extras. Raises FormatError."""
    for package in lock["package"]:
        if "groups" not in package:
            raise FormatError(
                f"{file} is from Poetry 1, and does not say which platform needs a package: run "
                "`poetry lock --regenerate` with Poetry 2, or name pyproject.toml."
            )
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
