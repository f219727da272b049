"""`make coverage`: runs pytest, and lists the lines that no process of this environment's Python has run."""

import itertools
import subprocess
import sys
import sysconfig
import tempfile
from collections.abc import Iterator
from pathlib import Path
from types import CodeType

from tests.support import line_marker

ROOT = Path(__file__).parents[2]
# By their paths in the wheel.
SOURCES = {
    path.relative_to(package.parent).as_posix(): path
    for package in sorted(ROOT.glob("*/pymw*/"))
    for path in sorted(package.rglob("*.py"))
}


def measure(command: list[str], site_folder: Path) -> tuple[int, dict[str, set[int]]]:
    """Run a command; return its exit status, and for each source the lines that have run.

    Args:
        command: may start any number of Pythons.
        site_folder: of these Pythons. Workers ignore the environment's variables, but read its .pth files.
    """
    hook = site_folder / "pymw_coverage.pth"
    with tempfile.NamedTemporaryFile(prefix="pymw-coverage-") as marks:
        marks.truncate(len(SOURCES) * line_marker.MAX_LINES)
        program = f"{Path(line_marker.__file__).read_text('utf-8')}\nstart({marks.name!r}, {list(SOURCES)!r})"
        # A virtual environment's .pth files are read twice.
        hook.write_text(f"import sys; sys.monitoring.get_tool(1) or exec({program!r}, {{}})\n", "utf-8")
        try:
            status = subprocess.run(command, check=False).returncode
        finally:
            hook.unlink()
        return status, {
            name: {line for line, mark in enumerate(marks.read(line_marker.MAX_LINES)) if mark}
            for name in SOURCES
        }


def lines_of(code: CodeType) -> Iterator[int]:
    """Yield the lines that have instructions."""
    yield from (line for _, _, line in code.co_lines() if line)
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from lines_of(constant)


def report(reached: dict[str, set[int]]) -> Iterator[str]:
    """Yield a line for each source that has unreached lines, and the total."""
    total = missed = 0
    for name, path in SOURCES.items():
        lines = sorted(set(lines_of(compile(path.read_bytes(), name, "exec"))))
        gaps = [list(gap) for ran, gap in itertools.groupby(lines, reached[name].__contains__) if not ran]
        total, missed = total + len(lines), missed + sum(map(len, gaps))
        if gaps:
            ranges = (f"{gap[0]}-{gap[-1]}" if gap[1:] else str(gap[0]) for gap in gaps)
            yield f"{path.relative_to(ROOT)}: {' '.join(ranges)}"
    yield f"{total - missed} of {total} lines were reached ({1 - missed / total:.1%})"


if __name__ == "__main__":
    if sys.version_info < (3, 12):
        sys.exit("make coverage needs the sys.monitoring of Python 3.12: make coverage PYTHON=python3.12")
    status, reached = measure(
        [sys.executable, "-m", "pytest", *sys.argv[1:]], Path(sysconfig.get_path("purelib"))
    )
    print(*report(reached), sep="\n")
    sys.exit(status)
