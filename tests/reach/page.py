"""Writes docs/reach.md. The results of earlier runs are kept beside this module, so a run may be partial."""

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

In rows that are dated 2026-12-19, a 64-bit platform's embedded Python came from Debian or from a wheel. Today
it comes from conda-forge.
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
was `C:\\Python25`.

The README's steps also passed on 2026-12-27, with the program, `pymw project serve` and a volunteer's client
all on Windows. That run used the 64-bit launcher, and the runs in the table used the 32-bit one. Only the
code page 1252 has been tried.
"""
PAYLOADS = """\
On each of these systems, which had no Python, the launcher unpacked the embedded Python and the worker ran a
task in it. The BOINC client was simulated.
"""
PACKAGES = """\
For each platform, `pymw-package --package numpy scipy pandas` built an app version, and a task used each of
the packages. A package was left out if the platform has no build of it. The app versions for macOS were only
built and checked.
"""
FIELDS = """\
These are widely used scientific packages. The packages in each row were built into one Python for
x86_64-pc-linux-gnu, and were then imported on a system that has nothing but a Linux kernel.
"""
# Written by hand: the tests of tests/stock that need a real server do not record their results.
SERVERS = """\
## Stock BOINC servers

[The tests with a real server](testing.md) ran on 2026-12-26, on servers that were compiled from BOINC's
sources, with a 64-bit and a 32-bit Linux client.

| tried | 1.4.7 | 1.6.2 | commit `c5c6cb79` |
| --- | --- | --- | --- |
| `monte_pi.py`, and `pymw_setup --check` without a fault | works | works | works |
| a task that brings numpy, by folder and by URL | works | works | works |
| two programs with different versions of numpy at once | works | works | works |
| each platform gets its own layers | **fails** | works | works |
| a quorum with layers spans platforms | **fails** | works | works |
| upgrading from PyMW 1.1.0 with tasks in flight | not run | not run | works |

On 1.4.7 the 32-bit client got no job with layers; the cause is not known.

On 2026-12-27, release 1.6.2 passed the first four rows again, and also showed [the handling of a full
feeder](boinc-server.md#when-no-computer-gets-a-task), of a scheduler with errors, and of a lost plan class.
These three were not repeated on the other servers. On 1.4.7, a quorum whose second platform came late had
not ended after 15 minutes. On 1.2.1, `monte_pi.py` ran, and nothing with layers was tried. Layers with
`--cores`, `--gpu` and runs have passed on no real server.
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
