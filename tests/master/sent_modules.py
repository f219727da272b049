"""Makes a program's modules, and shows which of them a task gets."""

from __future__ import annotations

from pathlib import Path
from typing import Any

from pymw.programs import code_bundle
from pymw_worker.formats import bundle, container

from tests.master.programs import run_files, run_program, write

END = """
import pickle
from pymw.programs import code_bundle
code = code_bundle.pickled(task)
with open("result", "wb") as stream:
    pickle.dump((code, code.arguments("t", ARGS)), stream)
"""


def make(folder: Path, source: str, files: dict[str, str] | None = None, args: str = "()") -> Any:
    """Run a program that bundles its function `task`; returns the bundle and an arguments file."""
    write(folder, files or {})
    return run_program(folder, source + END.replace("ARGS", args))


def call(folder: Path, source: str, files: dict[str, str] | None = None, args: str = "()") -> Any:
    """Return the task's value, in a process that has only the sent parts of the program."""
    code, given = make(folder, source, files, args)
    slot = folder / "a slot"
    slot.mkdir()
    return run_files(code.data, given, slot)


def sent(code: code_bundle.CodeBundle) -> set[str]:
    members = container.read(code.data, bundle.KIND).members
    return {name.removeprefix("modules/") for name in members if name.startswith("modules/")}


def required(code: code_bundle.CodeBundle) -> list[str]:
    return list(bundle.read(code.data).requires)
