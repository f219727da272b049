"""Writes docs/contributors/reach.md.

The results of earlier runs are kept beside this module, so a run may be partial.
`python -m tests.reach.page ARCHIVE...` adds the rows that scripts/try_system has written on other computers.
"""

from __future__ import annotations

import json
import sys
import zipfile
from pathlib import Path

Row = dict[str, str]
SEEN = Path(__file__).with_name("seen.json")
PAGE = Path(__file__).parents[2] / "docs/contributors/reach.md"

INTRODUCTION = """\
# Where tasks have run

This page lists the systems on which PyMW's programs for volunteers have run. A system that is not listed
has not been tried. In particular, no task has run on a Mac, Windows was always Wine, and ARM processors were
always emulated by QEMU. `make reach` repeats the runs and rewrites this page.

The worker's own tests run under Python 2.6, 2.7 and 3.6 to 3.13. They also run under Python 2.5, except for
the tests that need `multiprocessing`, which came with 2.6. Python 3.0 to 3.5 have not been tried.
"""
SYSTEMS = """\
These rows come from [one script](testing.md#real-systems), which anyone can run on their own computer. It
builds and tries the app versions, and follows the README with a private BOINC client. A *skipped* step has
not run, and does not count as working. No real Windows and no real Mac has run this script yet.

The rows for Debian are without root, and those for Wine without a BOINC client. Wine does not enforce the
integrity levels on which the sandbox for Windows relies, so that step must fail there.
"""
CLIENTS = """\
Each of these BOINC clients is Debian's unmodified package, and ran on the release of Debian that it comes
from. It attached to a `pymw project` and ran a task. *Found* means that the task ran in the system's own
Python, and *embedded* that it ran in the Python that `pymw-package` puts into an app version. In the last
row, the clients of all x86_64 systems ran the same task, and their results had to be equal.
"""
MACHINES = """\
These are whole computers in QEMU, each with Debian's own kernel, systemd and sshd, and with one emulated
processor. The Pentium III has 32 bits and 768 MB, and the others have 64 bits and 2 GB. The projects and
BOINC's service had their factory settings. [`make machines`](testing.md#whole-computers) repeats these runs.

*The sandbox* works if an ordinary program runs in it, and a task can neither read nor change its user's
files, nor use the network. Without user namespaces, a task can still change the modes and times of files.
"""
REAL = """\
Neither Python 2.5.6 nor BOINC's Windows client is in a package index. Both were compiled from their sources,
with mingw-w64 for Windows. [testing.md](testing.md#real-parts) explains how to run these tests. All tasks
were signed, and the client's data directory was named `BOINC größe`. On Windows, the only installed Python
was `C:\\Python25`, and the rows with an embedded Python had none.

In the README's steps, the program, `pymw project serve` and a volunteer's client are all on Windows, with the
64-bit launcher. The other tests on Windows use the 32-bit one. With `--compute`, the client is in the
project's directory, whose path has Cyrillic letters. Only the code page 1252 has been tried.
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
# The page's last section is edited by hand: the tests that need a real server do not record their results.
SERVERS_HEADING = "## Stock BOINC servers"
# Each table: its heading, what it is about, and its columns.
TABLES = {
    "systems": ("The whole way on one computer", SYSTEMS, ("system", "client", "tried", "result")),
    "clients": ("BOINC's clients", CLIENTS, ("system", "client", "python", "result")),
    "machines": ("Whole computers", MACHINES, ("system", "kernel", "tried", "result")),
    "real": (
        "The Windows client, and Python 2.5",
        REAL,
        ("system", "client", "python", "tried", "result"),
    ),
    "payloads": ("Without a Python", PAYLOADS, ("system", "platform", "python", "result")),
    "packages": ("With packages", PACKAGES, ("platform", "versions", "run on", "result")),
    "fields": ("More packages", FIELDS, ("field", "packages", "imported", "result")),
}


def update(path: Path, rows: dict[str, Row]) -> None:
    """Write the page with these rows, by test, in place of what earlier runs said of them."""
    seen: dict[str, Row] = json.loads(SEEN.read_text(encoding="utf-8")) if SEEN.exists() else {}
    seen |= rows
    SEEN.write_text(json.dumps(seen, indent=1, sort_keys=True) + "\n", encoding="utf-8")
    path.write_text(render(seen), encoding="utf-8")


def rows_in(archive: Path) -> dict[str, Row]:
    """Return the rows in an archive of scripts/try_system."""
    with zipfile.ZipFile(archive) as opened:
        return dict(json.loads(opened.read("rows.json")))


def render(seen: dict[str, Row]) -> str:
    """Return the page."""
    lines = [INTRODUCTION]
    for table, (heading, about, columns) in TABLES.items():
        rows = [row for row in seen.values() if row["table"] == table]
        lines += [f"## {heading}", "", about]
        lines += [_line(columns), _line(["---"] * len(columns))]
        lines += sorted(_line([row.get(column.replace(" ", "_"), "") for column in columns]) for row in rows)
        lines += [""]
    previous = PAGE.read_text(encoding="utf-8")
    return "\n".join([*lines, previous[previous.index(SERVERS_HEADING) :]])


def _line(cells: object) -> str:
    assert isinstance(cells, list | tuple)
    return "| " + " | ".join(cells) + " |"


if __name__ == "__main__":
    for name in sys.argv[1:]:
        update(PAGE, rows_in(Path(name)))
