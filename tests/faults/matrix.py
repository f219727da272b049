"""Writes docs/contributors/fault-matrix.md: each fault with its tests, their systems and the outcome."""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from tests.faults.catalogue import Catalogue

PLACES = ("native", "32-bit", "Wine", "real client", "guest")
INTRODUCTION = """\
# The fault matrix

Volunteers' computers crash, fill their disks and get switched off. This page lists the faults that PyMW's
launcher and worker withstand, and the tests that cause each of them. "Held" means that all of a fault's
tests have passed.

`make fault-matrix` runs these tests and writes this page. [catalogue.toml](../tests/faults/catalogue.toml)
lists the faults, and in each linked file, `@pytest.mark.fault` marks the tests that cause one.
[Testing](testing.md#faults) says how to add a fault.

The column "where" names the systems on which a fault was caused:

* *native* is 64-bit Linux.
* *32-bit* is a 32-bit Linux, or an empty root directory that has only our app version.
* *Wine* is 32-bit Windows under Wine.
* *real client* is an unmodified BOINC client. The other tests use an imitation of it.
* *guest* is a task that a [worker that stays](../owners/embedded-project.md#workers-that-stay) has got by
  itself.
"""


@dataclass
class Case:
    """A test with its parameters. outcome: passed, failed, skipped, or "" if it has not been run."""

    path: Path
    name: str
    faults: tuple[str, ...]
    places: tuple[str, ...]
    outcome: str = ""
    held: Counter[str] = field(default_factory=Counter)


def total(cases: Sequence[Case]) -> Counter[str]:
    """The faults that the passed tests have covered, and how often."""
    return sum((case.held for case in cases if case.outcome == "passed"), Counter[str]())


def shown(held: Counter[str]) -> str:
    """As text: 40 kills while unpacking, 32 starts at once."""
    return ", ".join(f"{number} {what}" for what, number in held.items())


def render(catalogue: Catalogue, cases: Sequence[Case], folder: Path, machine: str) -> str:
    """Return the page, for a file in the folder."""
    faults = {fault: [case for case in cases if fault in case.faults] for fault in catalogue.faults}
    held = sum(bool(found) and all(c.outcome == "passed" for c in found) for found in faults.values())
    lines = [INTRODUCTION, f"{machine}: {held} of {len(faults)} faults held, {len(cases)} test cases."]
    for heading, group in catalogue.groups.items():
        lines += ["", f"## {heading}", "", "| fault | where | tests | outcome |", "|---|---|---|---|"]
        lines += [_row(catalogue, fault, faults[fault], folder) for fault in group]
    return "\n".join([*lines, ""])


def _row(catalogue: Catalogue, fault: str, cases: Sequence[Case], folder: Path) -> str:
    if fault in catalogue.untested:
        return f"| {fault} | | | no test: {catalogue.untested[fault]} |"
    places = [place for place in PLACES if any(place in case.places for case in cases)]
    if fault in catalogue.windows:
        places.append(f"on Windows: {catalogue.windows[fault]}")
    outcome = ": ".join(filter(None, [_outcome(cases), shown(total(cases))]))
    cells = [fault, ", ".join(places), ", ".join(_links(cases, folder)), outcome]
    return "| " + " | ".join(cells) + " |"


def _links(cases: Sequence[Case], folder: Path) -> Iterator[str]:
    for path, number in Counter(case.path for case in cases).items():
        times = f" ×{number}" if number > 1 else ""
        link = Path(os.path.relpath(path, folder)).as_posix()
        yield f"[{link.removeprefix('../tests/')}]({link}){times}"


def _outcome(cases: Sequence[Case]) -> str:
    outcomes = Counter(case.outcome or "not run" for case in cases)
    if set(outcomes) == {"passed"}:
        return "held"
    return ", ".join(f"{number} {outcome}" for outcome, number in outcomes.items())
