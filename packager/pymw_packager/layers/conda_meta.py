"""Reads what conda, mamba or pixi has installed in the running Python's environment."""

import json
import re
import sys
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

# Anaconda's own packages mostly exist in conda-forge, too. In other channels a name may mean anything.
_CHANNEL = re.compile(r"(^|/)(conda-forge|defaults|pkgs/main)(/|$)")


class Record(NamedTuple):
    """A package of conda.

    Attributes:
        paths: its files below site-packages, each after a line feed.
    """

    name: str
    version: str
    depends: tuple[str, ...]
    paths: str

    @property
    def pin(self) -> str:
        """The request for this version, without the build, which differs between platforms."""
        return f"{self.name}=={self.version}"

    def has(self, path: str) -> bool:
        """Return whether it has this folder or module below site-packages."""
        return any(f"\n{path}{end}" in self.paths for end in "/.\n")


def records() -> dict[str, Record]:
    """Return the packages that conda-forge should have, by name; none outside a conda environment."""
    return {
        record.name: record for record in _read(Path(sys.prefix, "conda-meta")) if record.name != "python"
    }


def _read(folder: Path) -> Iterator[Record]:
    for file in sorted(folder.glob("*.json")):
        with suppress(OSError, ValueError, KeyError, TypeError, AttributeError):  # then pip is asked for it
            about = json.loads(file.read_bytes())
            if _CHANNEL.search(about["channel"]):
                paths = (name.replace("\\", "/").partition("site-packages/")[2] for name in about["files"])
                depends = tuple(re.split(r"[^\w.-]", text)[0] for text in about["depends"])
                text = "".join(f"\n{path}" for path in paths if path)
                yield Record(about["name"], about["version"], depends, text and f"{text}\n")


def closure(everything: Mapping[str, Record], roots: Iterable[Record]) -> set[Record]:
    """Return packages with all that they depend on."""
    found, pending = set[Record](), list(roots)
    while pending:
        if (record := pending.pop()) not in found:
            found.add(record)
            pending += [everything[name] for name in record.depends if name in everything]
    return found
