"""The named faults: catalogue.toml, and the tests that are marked with one."""

from __future__ import annotations

import ast
import tomllib
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

TESTS = Path(__file__).parent.parent


@dataclass(frozen=True)
class Catalogue:
    """A possible fault.

    groups: names of faults by heading, in the order of the table. untested: fault: why no test brings it
    about. windows: fault: why not on Windows, or not under Wine.
    """

    groups: dict[str, tuple[str, ...]]
    untested: dict[str, str]
    windows: dict[str, str]

    @property
    def faults(self) -> tuple[str, ...]:
        """All names."""
        return tuple(fault for group in self.groups.values() for fault in group)


def load() -> Catalogue:
    """Read catalogue.toml."""
    found = tomllib.loads(Path(__file__).with_suffix(".toml").read_text(encoding="utf-8"))
    groups = {group["heading"]: tuple(group["faults"]) for group in found["group"]}
    return Catalogue(groups, found["untested"], found["windows"])


def marked() -> Iterator[tuple[Path, str]]:
    """Each test file with each fault in one of its marks, whether or not the test is run."""
    for path in sorted(TESTS.rglob("*.py")):
        text = path.read_text(encoding="utf-8")
        if "mark.fault" not in text:  # parsing all files takes seconds
            continue
        for node in ast.walk(ast.parse(text)):
            if isinstance(node, ast.Call) and ast.unparse(node.func) == "pytest.mark.fault":
                yield from ((path, ast.literal_eval(argument)) for argument in node.args)
