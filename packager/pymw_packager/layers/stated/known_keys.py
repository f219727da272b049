"""Refuses the keys of a table that PyMW reads itself and does not know: they may change the packages."""

from collections.abc import Collection, Mapping
from pathlib import Path

from pymw_packager.errors import FormatError


def require(table: Mapping[str, object], known: Collection[str], owner: str, file: Path) -> None:
    """Raise FormatError for the first other key. `owner` names the table, or the package that it is for."""
    for key in table:
        if key not in known:
            raise FormatError(
                f"{file} gives {owner} the key {key}, which PyMW cannot follow: name the project's lock "
                "file, or a requirements file that its tool has exported."
            )
