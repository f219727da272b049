"""Selects the tests of one part of PyMW (`make test PART=worker`), or those that changes can reach.

Tests run much of the code in other processes, where no import shows it. So the table says which parts the
tests of each part run, and test_parts.py checks it. A change that the table cannot place reaches all tests.
"""

import re
import subprocess
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

import pytest

ROOT = Path(__file__).parent.parent.parent


@dataclass(frozen=True)
class Part:
    """Paths are given by their beginnings.

    Attributes:
        sources: its code. The part with the longest match owns a file.
        tests: its tests.
        runs: the other parts whose code these tests run.
        package: its import package. A test of any part that names it runs this part.
    """

    sources: tuple[str, ...]
    tests: tuple[str, ...]
    runs: frozenset[str]
    package: str = ""


_APP_VERSION = frozenset({"worker", "launcher", "packager"})
_PROGRAM = _APP_VERSION | {"master"}
_PROJECT = _PROGRAM | {"embedded"}

PARTS = {
    "worker": Part(("worker/",), ("tests/worker/", "tests/stay/", "tests/client/"), _PROGRAM),
    "launcher": Part(("platforms/launcher/",), ("tests/launcher/", "tests/mac32/"), _PROGRAM),
    "packager": Part(
        ("packager/", "platforms/pymw_platforms/"),
        ("tests/packager/", "tests/platforms/"),
        _PROGRAM | {"wasi"},
    ),
    "layers": Part((), ("tests/layers/", "tests/reach/", "tests/libraries/"), _PROJECT),
    "master": Part(("master/pymw/",), ("tests/master/", "tests/test_pythons.py"), _APP_VERSION),
    "embedded": Part(
        ("master/pymw_server/",),
        ("tests/embedded/", "tests/remote/", "tests/gpu/"),
        _PROGRAM | {"wasi"},
        "pymw_server",
    ),
    "stock": Part(("master/pymw_server/stock/",), ("tests/stock/",), _PROJECT, "pymw_server.stock"),
    "wasi": Part(("platforms/wasi/", "platforms/browser/"), ("tests/wasi/",), _PROJECT, "wasi"),
    "windows": Part((), ("tests/windows/", "tests/real_parts/"), _PROJECT),
    "docs": Part(
        ("docs/", "examples/", "README.md", "CHANGELOG.md", "CONTRIBUTING.md", "SECURITY.md"),
        ("tests/docs/", "tests/released/", "tests/test_examples.py", "tests/test_suggested_commands.py"),
        _PROJECT | {"stock", "wasi"},
    ),
    "support": Part(("benchmarks/",), ("tests/support/", "tests/faults/"), _APP_VERSION),
}
# They look at all the code, and are quick.
ALWAYS = frozenset({"tests/test_structure.py", "tests/test_dependencies.py", "tests/test_stubs.py"})

_selected = pytest.StashKey[set[str]]()


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--part", choices=sorted(PARTS), help="only the tests of this part: make test PART=")
    parser.addoption("--since", metavar="COMMIT", help="only tests that changes since then can reach")


def pytest_configure(config: pytest.Config) -> None:
    part = config.getoption("--part")
    commit = config.getoption("--since")
    if part and commit:
        raise pytest.UsageError("give --part or --since, not both")
    if part:
        config.stash[_selected] = of_part(part, python_files())
    elif commit:
        config.stash[_selected] = reached(changed_since(commit), python_files())


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    if _selected not in config.stash or not collection_path.is_file():
        return None
    is_selected = collection_path.relative_to(ROOT).as_posix() in config.stash[_selected]
    return None if is_selected else True


def python_files() -> dict[str, str]:
    """Return the text of every Python file in tests/, by its path."""
    paths = (ROOT / "tests").rglob("*.py")
    return {path.relative_to(ROOT).as_posix(): path.read_text("utf-8", "replace") for path in paths}


def changed_since(commit: str, repository: Path = ROOT) -> set[str]:
    """Return the files that differ from a commit, also removed ones and those that git doesn't know yet."""
    changed: set[str] = set()
    differing = ["diff", "--name-only", "--no-renames", "-z", "--end-of-options", commit, "--"]
    for arguments in (differing, ["ls-files", "--others", "--exclude-standard", "-z"]):
        git = subprocess.run(["git", *arguments], cwd=repository, capture_output=True, text=True, check=False)
        if git.returncode:
            raise pytest.UsageError(f"git cannot list the changes since {commit}: {git.stderr.strip()}")
        changed.update(filter(None, git.stdout.split("\0")))
    return changed


def of_part(name: str, files: Iterable[str]) -> set[str]:
    """Return which of these files belong to the tests of a part."""
    return {file for file in files if file.startswith(PARTS[name].tests) or file in ALWAYS}


def owner(source: str) -> str | None:
    """Return the part that has this file in its code."""
    matches = [(start, name) for name, part in PARTS.items() for start in part.sources]
    matches = [(len(start), name) for start, name in matches if source.startswith(start)]
    return max(matches)[1] if matches else None


def reached(changed: Iterable[str], files: dict[str, str]) -> set[str]:
    """Return which files of tests/, given with their texts, the changes to these paths can reach."""
    found = set(ALWAYS)
    for path in changed:
        part = owner(path)
        if part:
            found |= _running(part, files) | _naming(path, files)
        elif path.startswith("tests/"):
            found |= _with_users(_holders(path, files), files)
        else:
            return set(files)
    return found


def _running(name: str, files: dict[str, str]) -> set[str]:
    """Return the files whose tests run the code of a part."""
    found = of_part(name, files)
    for other, part in PARTS.items():
        if name in part.runs:
            found |= of_part(other, files)
    package = PARTS[name].package
    if package:
        found |= {file for file, text in files.items() if package in text}
    return found


def _naming(source: str, files: dict[str, str]) -> set[str]:
    """Return the files that may read a page, an example or a benchmark."""
    if source.startswith(PARTS["docs"].sources + PARTS["support"].sources):
        word = Path(source).parts[0]
        readers = {file for file, text in files.items() if _has_path(text, word)}
        return _with_users(readers - {"tests/support/parts.py"}, files)
    return set()


def _has_path(text: str, start: str) -> bool:
    return re.search(rf"""(["']|from |import ){re.escape(start)}\b""", text) is not None


def _holders(path: str, files: dict[str, str]) -> set[str]:
    """Return a test itself; for any other file, also those around it, which may use it by its path.

    Tests that name the file or its folder in a string count too: they run it in another Python.
    """
    if Path(path).name.startswith("test_"):
        return {path} | _quoting(path, files)
    folder = "/".join(Path(path).parent.parts[:2])
    around = {file for file in files if file.startswith(f"{folder}/")}
    return {path} | around | _quoting(folder, files)


def _quoting(path: str, files: dict[str, str]) -> set[str]:
    """Return the files that have this path as a string, except the table above and its tests."""
    quoting = {file for file, text in files.items() if f'"{path}"' in text}
    return quoting - {"tests/support/parts.py", "tests/support/test_parts.py"}


def _with_users(changed: set[str], files: dict[str, str]) -> set[str]:
    """Add the files that import one of these, or lie below one that is a conftest.py; and so on."""
    found = set(changed)
    waiting = list(changed)
    while waiting:
        path = Path(waiting.pop())
        package = ".".join(path.parent.parts)
        for file in files.keys() - found:
            is_below = path.name == "conftest.py" and Path(file).is_relative_to(path.parent)
            if is_below or _imports(files[file], package, path.stem):
                found.add(file)
                waiting.append(file)
    return found


def _imports(text: str, package: str, module: str) -> bool:
    if package not in text or module not in text:
        return False
    listed = rf"from {re.escape(package)} import (\([^)]*|.*)\b{module}\b"
    return re.search(rf"{re.escape(package)}\.{module}\b|{listed}", text) is not None
