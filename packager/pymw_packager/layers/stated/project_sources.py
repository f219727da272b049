"""Follows the tables in which uv and Poetry say where the dependencies of a `pyproject.toml` come from.

    [project]
    dependencies = ["fitter"]
    [tool.uv.sources]
    fitter = { git = "https://git.example/lab/fitter" }

Without the second table, pip would take a stranger's `fitter` from its index.
"""

from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any

from packaging.requirements import InvalidRequirement, Requirement
from packaging.utils import canonicalize_name

from pymw_packager.errors import FormatError
from pymw_packager.layers.stated import one_index, poetry


def applied(lines: Iterable[str], tools: Mapping[str, Any], file: Path) -> Iterator[str]:
    """Yield a project's dependencies with the addresses and indexes in its table `[tool]`.

    Raises FormatError.
    """
    uv, of_poetry = tools.get("uv", {}), tools.get("poetry", {})
    if "override-dependencies" in uv:
        raise FormatError(f"{file} has override-dependencies, which pip cannot follow: name uv.lock.")
    yield from poetry.indexes_of(of_poetry)
    for index in uv.get("index", ()):
        yield f"{'--index-url' if index.get('default') else '--extra-index-url'} {index['url']}"
    sources = {**of_poetry.get("dependencies", {}), **uv.get("sources", {})}
    by_name = {canonicalize_name(name): source for name, source in sources.items()}
    for line in lines:
        try:
            requirement = Requirement(line)
        except InvalidRequirement:  # an option, or an error that pip reports
            yield line
            continue
        source = by_name.get(canonicalize_name(requirement.name))
        for table in _tables(source):
            one_index.require_installed(line, table.get("index") or table.get("source", ""), file)
        if isinstance(source, dict) and "marker" not in source:
            yield from _from_source(requirement, source, file)
        elif any(poetry.address_of(table, file.parent) for table in _tables(source)):
            raise FormatError(
                f"{file} has conditions for the source of {requirement.name}: name its lock file."
            )
        else:
            yield line


def _from_source(requirement: Requirement, source: Mapping[str, Any], file: Path) -> Iterator[str]:
    if source.get("editable") or source.get("develop") or source.get("workspace"):
        return  # its modules are the user's own, and travel with the function
    if address := poetry.address_of(source, file.parent):
        extras = f"[{','.join(sorted(requirement.extras))}]" if requirement.extras else ""
        marker = f" ; {requirement.marker}" if requirement.marker else ""
        yield f"{requirement.name}{extras} @ {address}{marker}"
    else:
        yield str(requirement)


def _tables(source: object) -> list[Mapping[str, Any]]:
    """Return the alternatives of a source. Poetry's entry may also be a string with only a version."""
    alternatives = source if isinstance(source, list) else [source]
    return [table for table in alternatives if isinstance(table, dict)]
