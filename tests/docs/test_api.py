"""The API reference has every public name, and the examples in its docstrings print what they show."""

from __future__ import annotations

import doctest
import inspect
import pkgutil
import re

import pymw
import pymw_worker
import pytest

from tests.docs.blocks import ROOT

pytestmark = pytest.mark.moderate

REFERENCE = (ROOT / "docs" / "scientists" / "api.rst").read_text(encoding="utf-8")
# Methods without an underscore that only PyMW's own modules call.
INTERNAL = {
    "pymw.Master": {"add_source", "for_many_calls", "keep", "kept"},
    "pymw.Future": {"run", "settle", "stop", "wait_again"},
    "pymw.Executor": {"for_many_calls", "is_usable"},
    "pymw.Pool": set(),
    "pymw.runs.loaded.Run": {"arguments", "ending", "outcome"},
    "pymw.runs.loaded.KeptTask": set(),
}


def listed(option: str, options: str) -> set[str]:
    """Return the names after an option of a directive, such as `:members:`."""
    return set(re.findall(r"\w+", " ".join(re.findall(rf":{option}:(.*)", options))))


def test_every_public_name_is_in_the_reference() -> None:
    modules = {name for name, value in vars(pymw).items() if inspect.ismodule(value)} | set(pymw.__all__)
    public = {name for name in dir(pymw) if not name.startswith("_")} - modules
    assert {"Master", "Pool", "BOINCInterface", "TaskError"} <= public
    assert ".. automodule:: pymw.errors\n   :members:\n" in REFERENCE
    names = [f"pymw.{name}" for name in public if not hasattr(pymw.errors, name)]
    names += [f"pymw_worker.{name}" for name in pymw_worker.__all__]
    assert [name for name in names if not re.search(rf"(:: |``){re.escape(name)}\b", REFERENCE)] == []


@pytest.mark.parametrize("name", INTERNAL)
def test_every_public_method_is_in_the_reference(name: str) -> None:
    public = {
        member
        for member, value in vars(pkgutil.resolve_name(name)).items()
        if not member.startswith("_") and (inspect.isfunction(value) or isinstance(value, property))
    }
    (options,) = re.findall(rf"autoclass:: {re.escape(name)}(?:\(\))?\n((?:   .*\n)+)", REFERENCE)
    # Without names, `:members:` shows all of them.
    shown = (listed("members", options) or public) - listed("exclude-members", options)
    assert public - shown == INTERNAL[name]


@pytest.mark.parametrize(
    "name", ["Master", "Master.submit", "Master.map", "Master.starmap", "Executor", "Pool"]
)
def test_the_example_of_a_docstring_prints_what_it_shows(name: str) -> None:
    docstring = inspect.getdoc(pkgutil.resolve_name(f"pymw:{name}"))
    example = doctest.DocTestParser().get_doctest(docstring, {}, name, None, None)
    report: list[str] = []
    outcome = doctest.DocTestRunner(verbose=False).run(example, out=report.append)
    assert outcome.attempted > 0
    assert outcome.failed == 0, "".join(report)
