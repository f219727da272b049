"""Measures the tables of docs/contributors/figures.md again, and rewrites them: `make figures`.

python -m benchmarks.figures [TABLE ...]

Each table is printed by a benchmark in its own process, and is written as soon as that has ended well. The
picture and the README's figures are then copied from the page, so they cannot differ from it.
"""

import argparse
import datetime
import os
import re
import subprocess
import sys
import time
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

from benchmarks import picture, tables

ROOT = Path(__file__).parents[1]
PAGE, PICTURE, README = "docs/contributors/figures.md", "docs/contributors/beside-dask.svg", "README.md"
TIME_LIMIT = 2700  # seconds for one table; `traffic` watches its clients for over half an hour

# The module and the arguments that print each table. The quick ones come first.
COMMANDS = {
    "portable": "agreement portable",
    "wasi": "wasi",
    "server": "project_server",
    "starts": "starts",
    "copies": "simulated_volunteers",
    "first-minute": "first_minute --without-windows",
    "downloads": "payload_sizes",
    "programs": "real_programs --rounds 4 --without-dask cross_val_score emcee_astropy new_weights",
    "submits": "cliffs --medians *submit* apply_async*",
    "maps": "cliffs --medians map* Pool* joblib*",
    "features": "features",
    "ordinary": "compare --pool",
    "wasi-numpy": "wasi_numpy",
    "traffic": "volunteer_bytes",
}
# Each would take `make figures` beyond its 45 minutes.
ONLY_BY_NAME = ("features", "ordinary", "wasi-numpy", "traffic")


class Headline(NamedTuple):
    """A figure of the README: a row of a table, and a sentence that names columns of that row."""

    table: str
    row: str
    sentence: str


HEADLINES = (
    Headline(
        "downloads", "`windows_intelx86`", "A Windows volunteer downloads {download}, including Python."
    ),
    Headline(
        "starts",
        "the embedded Python",
        "On Linux, an empty task takes {the first task} if it unpacks Python, and {a later task} afterwards.",
    ),
    Headline(
        "first-minute",
        "from the start to the first value",
        "The program above first prints its value after {PyMW}. On a local Dask cluster, that takes {Dask}.",
    ),
    Headline(
        "maps",
        "160 calls of 0.1 s by `map`",
        "A map of 160 calls of 0.1 s takes {PyMW} on eight ready processors, and {Dask} with Dask.",
    ),
)


def marked(text: str, name: str) -> re.Match[str]:
    """Find the part of a page that is generated under this name."""
    match = re.search(rf"(?<=<!-- figures: {name} -->\n).*?(?=<!-- end -->)", text, re.DOTALL)
    if match is None:
        raise LookupError(f"the page lacks <!-- figures: {name} -->, or the <!-- end --> after it")
    return match


def replaced(path: Path, name: str, lines: Iterable[str]) -> str:
    """Return the text of a page with other lines in a generated part."""
    text = path.read_text(encoding="utf-8")
    start, end = marked(text, name).span()
    return "\n".join([text[:start], *lines, "", text[end:]])


def copies_of_figures(root: Path) -> dict[str, str]:
    """Return the texts that the picture and the README must have, by their paths."""
    page = (root / PAGE).read_text(encoding="utf-8")
    measured = {name: tables.read(marked(page, name)[0]) for name in COMMANDS}
    sentences = []
    for headline in HEADLINES:
        if table := measured[headline.table]:
            sentences.append("* " + headline.sentence.format_map(table[headline.row]))
    cells = measured["maps"] | measured["submits"]
    ratios = {title: float(row["PyMW ÷ Dask"]) for title, row in cells.items()}
    return {README: replaced(root / README, "headlines", sentences), PICTURE: picture.draw(ratios)}


def measure(name: str, root: Path) -> list[str]:
    """Run a table's benchmark, and show what it prints. Return the table's lines, or none if it fails."""
    module, *arguments = COMMANDS[name].split()
    # Without --foreground, the benchmark would not get Ctrl-C. After SIGINT it stops its servers.
    limit = ["timeout", "--foreground", "--verbose", "--signal=INT", "--kill-after=30", str(TIME_LIMIT)]
    command = [*limit, sys.executable, "-m", f"benchmarks.{module}", *arguments]
    lines = []
    with subprocess.Popen(command, cwd=root, stdout=subprocess.PIPE, encoding="utf-8") as process:
        assert process.stdout
        for line in process.stdout:
            print(line, end="", flush=True)
            lines += tables.lines_in(line)
    return lines if process.returncode == 0 else []


def write(path: Path, text: str) -> None:
    """Replace a file, so that Ctrl-C cannot leave half of it."""
    temporary = path.with_suffix(".new")
    temporary.write_text(text, encoding="utf-8")
    temporary.replace(path)


def renew(names: Iterable[str], root: Path) -> None:
    """Measure and write these tables. If any fail, exit with their names after trying all."""
    machine = f"Python 3.{sys.version_info.minor} on {os.cpu_count()} processors"
    failed = []
    for name in names:
        print(f"figures: {name}: measuring", flush=True)
        began = time.monotonic()
        if lines := measure(name, root):
            origin = f"`make figures ARGS={name}` measured this on {datetime.date.today()}, with {machine}."
            write(root / PAGE, replaced(root / PAGE, name, [*lines, "", origin]))
            for path, text in copies_of_figures(root).items():
                write(root / path, text)
        else:
            failed.append(name)
        outcome = "written" if lines else "FAILED"
        print(f"figures: {name}: {outcome} after {time.monotonic() - began:.0f} s\n", flush=True)
    if failed:
        sys.exit(f"figures: these tables have FAILED, and keep their old figures: {' '.join(failed)}")


def main() -> None:
    """Renew the chosen tables."""
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    meaning = f"of {', '.join(COMMANDS)}; default: all except {', '.join(ONLY_BY_NAME)}"
    parser.add_argument("tables", nargs="*", metavar="TABLE", help=meaning)
    names = parser.parse_args().tables or [name for name in COMMANDS if name not in ONLY_BY_NAME]
    if not set(names) <= set(COMMANDS):
        parser.error(f"the tables are {', '.join(COMMANDS)}")
    renew(names, ROOT)


if __name__ == "__main__":
    main()
