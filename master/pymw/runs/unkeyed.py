"""Compares what a task's value depends on, although the keys of its function and arguments do not show it.

FAST, EXACT = object(), object()               # in conf.py; both have the same pickle
master.submit(solve, conf.FAST)
master.submit(load_and_run, "models.ricker")   # imports that module by its name
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from pymw_worker.task_process import call_checks

from pymw.programs.code_bundle import CodeBundle
from pymw.programs.graph import parts
from pymw.programs.graph.call_arguments import has_only_atoms
from pymw.programs.graph.program import Program
from pymw.programs.graph.variables import CALLED, Variable
from pymw.programs.own_modules import module_origin
from pymw.tasks import log_facts
from pymw.tasks.ending import Ending


def names_of_markers(bundle: CodeBundle, args: tuple[Any, ...], kwargs: Mapping[str, Any]) -> bytes:
    """Return where the function's variables have the markers among some arguments; b"" if they have none."""
    if bundle.program is None or has_only_atoms(args, kwargs):
        return b""
    return _names(bundle.program, (args, dict(kwargs)), set())


def names_of_bound_markers(bundle: CodeBundle, args: tuple[Any, ...], keywords: dict[str, Any]) -> bytes:
    """Return the same for the arguments that the bundle's own function binds."""
    return b"" if bundle.program is None else _names(bundle.program, (args, keywords), {CALLED})


def has_markers(value: Any) -> bool:
    """Return whether a value has objects that only their identity tells from others."""
    return any(map(_is_marker, parts.of(value)))


def _names(program: Program, value: Any, skipped: set[Variable]) -> bytes:
    markers = list(filter(_is_marker, parts.of(value)))
    places = _places_of_markers(program, skipped) if markers else {}
    names = [places.get(id(marker), "") for marker in markers]
    return ascii(names).encode() if any(names) else b""


def _is_marker(obj: Any) -> bool:
    """Return whether only its identity tells an object from others of its class."""
    kind: Any = type(obj)
    if kind is object:
        return True
    is_plain = (
        kind.__eq__ is object.__eq__ and not issubclass(kind, type) and module_origin.is_own(kind.__module__)
    )
    return is_plain and not getattr(obj, "__dict__", None) and not getattr(kind, "__slots__", None)


def _places_of_markers(program: Program, skipped: set[Variable]) -> dict[int, str]:
    places: dict[int, str] = {}
    readable = program.snapshot.variables.readable & program.sent.keys()
    for variable in sorted(readable - skipped, key=repr):
        for number, marker in enumerate(filter(_is_marker, parts.of(program.sent[variable]))):
            places.setdefault(id(marker), f"{variable.full_name()} {number}")
    return places


def edited_module(end: Ending, bundle: CodeBundle | None) -> str:
    """Return a module that a finished task may have imported by name, and that has changed since; or ""."""
    for entry in end.facts.get(log_facts.MODULES, "").split():
        name, _, checksum = entry.partition(":")
        if (bundle is not None and name in bundle.modules) or not module_origin.is_own(name):
            continue  # the key covers it, or it is compared as a package
        spec = module_origin.spec_of(name)
        if spec is not None and spec.origin and call_checks.checksum_of_file(spec.origin) != checksum:
            return name
    return ""


def renew_modules(end: Ending) -> None:
    """Make a finished task hold for the modules as they are now."""
    entries = []
    for entry in end.facts.get(log_facts.MODULES, "").split():
        name, _, _ = entry.partition(":")
        spec = module_origin.spec_of(name) if module_origin.is_own(name) else None
        entries.append(
            f"{name}:{call_checks.checksum_of_file(spec.origin)}" if spec and spec.origin else entry
        )
    if entries:
        end.facts = {**end.facts, log_facts.MODULES: " ".join(entries)}
