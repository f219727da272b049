"""Writes docs/contributors/reach.md.

The results of earlier runs are kept beside this module, so a run may be partial.
"""

from __future__ import annotations

import json
from pathlib import Path

Row = dict[str, str]
SEEN = Path(__file__).with_name("seen.json")

INTRODUCTION = """\
# Where tasks have run

This page lists the systems on which PyMW's programs for volunteers have run, and the date of each run. A
system that is not listed has not been tried. In particular, no task has run on a Mac, Windows was always
Wine, and ARM processors were always emulated by QEMU. `make reach` repeats the runs and rewrites this page.

The worker's own tests run under Python 2.6, 2.7 and 3.6 to 3.13. They also run under Python 2.5, except for
the tests that need `multiprocessing`, which came with 2.6. Python 3.0 to 3.5 have not been tried.
"""
CLIENTS = """\
Each of these BOINC clients is Debian's unmodified package, and ran on the release of Debian that it comes
from. It attached to a `pymw project` and ran a task. *Found* means that the task ran in the system's own
Python, and *embedded* that it ran in the Python that `pymw-package` puts into an app version. In the last
row, the clients of all x86_64 systems ran the same task, and their results had to be equal.
"""
REAL = """\
Neither Python 2.5.6 nor BOINC's Windows client is in a package index. Both were compiled from their sources,
with mingw-w64 for Windows. [testing.md](testing.md#real-parts) explains how to run these tests. All tasks
were signed, and the client's data directory was named `BOINC größe`. On Windows, the only installed Python
was `C:\\Python25`, and the rows with an embedded Python had none.

For the README's steps, the program, `pymw project serve` and a volunteer's client were all on Windows. That
run used the 64-bit launcher, and the other runs on Windows used the 32-bit one. With `--compute`, the client
was in the project's directory, whose path had Cyrillic letters. Only the code page 1252 has been tried.
"""
PAYLOADS = """\
On each of these systems, which had no Python, the launcher unpacked the embedded Python and the worker ran a
task in it. The BOINC client was simulated.
"""
PACKAGES = """\
For each platform, `pymw-package --package numpy scipy pandas` built an app version, and a task used each of
the packages. A package was left out if the platform has no build of it. The app versions for macOS were only
built and checked. The 64-bit Pythons of this table and the next were Debian's or a wheel's,
not conda-forge's.
"""
FIELDS = """\
These are widely used scientific packages. The packages in each row were built into one Python for
x86_64-pc-linux-gnu, and were then imported on a system that has nothing but a Linux kernel.
"""
# Written by hand: the tests of tests/stock that need a real server do not record their results.
SERVERS = """\
## Stock BOINC servers

[These tests of a real server](testing.md) ran on servers that were compiled from BOINC's sources, with
Apache, PHP 8.2 and MariaDB. The clients were Linux clients.

**PyMW 1.6.0 has been tried only on BOINC's release 1.6.2**, on 2026-12-31. All of this worked:

* By directory and by URL: values and exceptions, a quorum, a task that dies everywhere, cancelling, a killed
  program that finds its jobs again, a task that brings numpy, and a run whose program leaves and comes back.
* `pymw_setup` and its check, `monte_pi.py`, and a new app version that takes over from the old one.
* An app version of 1.5.0, an upgrade that keeps its packages, and a code signing key that is offline.
* The remedy for a transitioner that exits with "Duplicate entry".
* Agreement within a tolerance, and `--gpu` on a GPU that software simulates.
* Everything in the table below.

On the same release, the wasi runtime with a quorum last ran with PyMW 1.5.0. These last ran with 1.4.0: large
data, turns between two programs with packages, and an upgrade from 1.3.0 while tasks were unfinished.

**PyMW 1.2.0 was tried on three releases and on BOINC's development version**, on 2026-12-27. BOINC's example
application got work on the same project during the tests. A 64-bit and a 32-bit client were attached, except
for `--cores` and `--gpu`, which had one 64-bit client.

| what was tried | 1.2.1 | 1.4.7 | 1.6.2 | commit `c5c6cb79` |
| --- | --- | --- | --- | --- |
| `monte_pi.py` runs, and `pymw_setup --check` finds no fault | works | works | works | works |
| a task brings numpy, by directory and by URL | works | works | works | works |
| two programs use different versions of numpy at once | works | works | works | works |
| each client gets the packages for its platform | works | works | works | works |
| 300 tasks that fit no computer delay no others | works | works | works | works |
| PyMW reports a full feeder, and cancelling frees it | works | works | works | works |
| PyMW reports a failing scheduler and a lost plan class | works | works | works | works |
| two platforms check a task that needs packages | not tried | works | works | works |
| packages with `--cores`, messages and a restarted run | not tried | works | works | works |
| packages with `--gpu`, on a GPU that software simulates | not tried | works | works | works |
| an upgrade from PyMW 1.1.0 while tasks are unfinished | not tried | works | works | works |

Release 1.2.1 was written for PHP 7, and cannot send results by URL without the function
`get_magic_quotes_gpc`, which PHP 8 lacks. For these tests, PHP was given that function. PHP 7 itself was
not tried.

On 1.6.2, the scheduler was also made to crash on [the variants of PyMW
1.1.0](../owners/upgrading.md#further-steps-for-earlier-releases). `pymw_setup --check` reported it, the
upgrade repaired it, and all tasks returned their values.
"""
# Each table: its heading, what it is about, and its columns.
TABLES = {
    "clients": ("BOINC's clients", CLIENTS, ("system", "client", "python", "result", "date")),
    "real": (
        "The Windows client, and Python 2.5",
        REAL,
        ("system", "client", "python", "tried", "result", "date"),
    ),
    "payloads": ("Without a Python", PAYLOADS, ("system", "platform", "python", "result", "date")),
    "packages": ("With packages", PACKAGES, ("platform", "versions", "run on", "result", "date")),
    "fields": ("More packages", FIELDS, ("field", "packages", "imported", "result", "date")),
}


def update(path: Path, rows: dict[str, Row]) -> None:
    """Write the page with these rows, by test, in place of what earlier runs said of them."""
    seen: dict[str, Row] = json.loads(SEEN.read_text(encoding="utf-8")) if SEEN.exists() else {}
    seen |= rows
    SEEN.write_text(json.dumps(seen, indent=1, sort_keys=True) + "\n", encoding="utf-8")
    path.write_text(render(seen), encoding="utf-8")


def render(seen: dict[str, Row]) -> str:
    """Return the page."""
    lines = [INTRODUCTION]
    for table, (heading, about, columns) in TABLES.items():
        rows = [row for row in seen.values() if row["table"] == table]
        lines += [f"## {heading}", "", about]
        lines += [_line(columns), _line(["---"] * len(columns))]
        lines += sorted(_line([row.get(column.replace(" ", "_"), "") for column in columns]) for row in rows)
        lines += [""]
    return "\n".join([*lines, SERVERS])


def _line(cells: object) -> str:
    assert isinstance(cells, list | tuple)
    return "| " + " | ".join(cells) + " |"
