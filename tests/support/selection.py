"""Decides which tests run. What is left out on purpose is deselected; in CI, any skip is a failure.

A skip says that a machine lacks something. CI installs everything, so a skip there would hide a promise that
nothing checks.
"""

import inspect
import re
import sys
from collections.abc import Generator
from functools import cache
from pathlib import Path

import pytest

from tests.support.require import IN_CI
from tests.support.soak import is_left_to_soak, only_soaking

# Tests with one of these fixtures wait for clients' own clocks, for Wine, or for a build.
SLOW_FIXTURES = {
    "boinc_client",
    "chroot",
    "empty_chroot",
    "mariadb",
    "packages",
    "small_disk",
    "wasi_guest",
    "wasi_runtime",
    "wheel",
    "windows_python",
}
# GitHub's workflow and `make test-workflow` run the quick tests of this folder.
WORKFLOW_FOLDER = "tests/master"
# On Windows, --quick runs only what tests/windows/test_quick_tests.py can try in Wine: these files of
# tests/master, which need no numpy. Left out are their tests with these words in the name, which need Unix's
# signals, HOME, names of libraries, or colons in PYTHONPATH.
ON_WINDOWS = {
    "test_arguments.py": ("installed_package", "functions_as_arguments"),
    "test_by_value.py": (),
    "test_code_files.py": (),
    "test_command_line.py": (),
    "test_cores.py": (),
    "test_display.py": (),
    "test_functions.py": (),
    "test_future.py": (),
    "test_master.py": ("ctrl_c",),
    "test_modules.py": ("folder_of_any_name",),
    "test_options.py": ("home_folder",),
    "test_public_names.py": (),
    "test_sources.py": (),
    "test_waiting_tasks.py": (),
}
IS_PYTHON_311 = sys.version_info[:2] == (3, 11)
_FILE_MARKS = re.compile(r"^pytestmark = (\[\n(?s:.*?)^\]|.*)", re.MULTILINE)
MARKERS = (
    "slow: only in make test-all; for tests that take a second or more, and files with hardly any others",
    "moderate: not in make quick, but in make test; for files whose tests take tenths of a second each",
    "needs(flag, ...): only for test classes in which these attributes are true",
    "sampled: of this class's inherited tests, make test-all runs only those marked `sample`",
    "real_parts: needs a Windows client or a Python 2.5, which environment variables name",
    "sample: see `sampled`",
    "only_if(condition, reason=...): deselected otherwise; for what no installation can change",
    "python311(reason=...): deselected under other Pythons; make test-python311 runs it",
)


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--quick", action="store_true", help="only tests that are not slow")
    parser.addoption("--no-workflow", action="store_true", help="leave out the tests of make test-workflow")


def pytest_configure(config: pytest.Config) -> None:
    for marker in MARKERS:
        config.addinivalue_line("markers", marker)


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Don't even import the files that have no test for this run. On Windows they may name Unix's signals."""
    if config.getoption("markexpr") == "python311" and collection_path.match("test_*.py"):
        return None if _names_python311(collection_path) else True
    if not config.getoption("--quick") or not collection_path.is_file():
        return None
    is_listed = collection_path.parent.name == "master" and collection_path.name in ON_WINDOWS
    if sys.platform == "win32" and not is_listed:
        return True
    unwanted = {"slow", "moderate"} if config.getoption("markexpr") == "not moderate" else {"slow"}
    return True if unwanted & marks_of_file(collection_path) else None


@cache
def marks_of_file(path: Path) -> frozenset[str]:
    """Return the names in a test file's `pytestmark`, without the seconds that importing all files takes."""
    if not path.match("test_*.py"):
        return frozenset()
    statement = _FILE_MARKS.search(path.read_text(encoding="utf-8"))
    return frozenset(re.findall(r"pytest\.mark\.(\w+)", statement[0]) if statement else ())


def _names_python311(path: Path) -> bool:
    return "mark.python311" in path.read_text(encoding="utf-8")


def pytest_itemcollected(item: pytest.Item) -> None:
    """Fail if a file's text misleads about its marks: other runs would leave that file out in silence."""
    if item.get_closest_marker("python311") and not _names_python311(item.path):
        raise pytest.UsageError(f"{item.nodeid} has the mark python311, which its own file must name")
    if lacking := marks_of_file(item.path) - {mark.name for mark in item.iter_markers()}:
        raise pytest.UsageError(
            f"{item.nodeid} lacks {sorted(lacking)}, which its `pytestmark` seems to have"
        )


@pytest.hookimpl(tryfirst=True)  # before `-m soak` looks at the marks
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    for item in filter(_is_beyond_sample, items):
        item.add_marker(only_soaking("make test-all runs it in another class"))
    quick = config.getoption("--quick")
    left_out = {item for item in items if not _applies(item) or (quick and not _is_quick_here(item))}
    if config.getoption("--no-workflow"):
        left_out.update(filter(_is_of_workflow, items))
    config.hook.pytest_deselected(items=list(left_out))
    items[:] = [item for item in items if item not in left_out]
    for item in filter(calls_rounds, items):
        item.add_marker(pytest.mark.soak)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport() -> Generator[None, pytest.TestReport, pytest.TestReport]:
    return _without_skip((yield))


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report() -> Generator[None, pytest.CollectReport, pytest.CollectReport]:
    return _without_skip((yield))


def is_slow(item: pytest.Item) -> bool:
    """Return whether a test takes a second or more, or needs something that does."""
    marked = any(item.get_closest_marker(name) for name in ("slow", "soak", "boinc_server", "real_parts"))
    slow_fixtures = SLOW_FIXTURES.intersection(getattr(item, "fixturenames", ()))
    return marked or bool(slow_fixtures)


def _is_quick_here(item: pytest.Item) -> bool:
    needs_unix = any(word in item.name for word in ON_WINDOWS.get(item.path.name, ()))
    return not is_slow(item) and not (needs_unix and sys.platform == "win32")


def _is_of_workflow(item: pytest.Item) -> bool:
    return item.nodeid.startswith(f"{WORKFLOW_FOLDER}/") and _is_quick_here(item)


def _is_beyond_sample(item: pytest.Item) -> bool:
    if not item.get_closest_marker("sampled") or item.get_closest_marker("sample"):
        return False
    return item.originalname not in vars(item.cls)


def calls_rounds(item: pytest.Item) -> bool:
    """Return whether a test asks for its rounds in its body, which puts it into the soak."""
    code = getattr(inspect.unwrap(getattr(item, "function", None)), "__code__", None)
    return code is not None and "rounds" in code.co_names


def is_promised(item: pytest.Item) -> bool:
    """Return whether a test's class has all flags that the test `needs`."""
    return all(getattr(item.cls, flag) for mark in item.iter_markers("needs") for flag in mark.args)


def unmet_conditions(item: pytest.Item) -> list[str]:
    """Return the reasons of a test's marks `only_if` and `python311` that do not hold here."""
    reasons = [mark.kwargs.get("reason", "") for mark in item.iter_markers("only_if") if not mark.args[0]]
    if item.get_closest_marker("python311") and not IS_PYTHON_311:
        reasons.append("left to make test-python311")
    return reasons


def _applies(item: pytest.Item) -> bool:
    is_wanted = not is_left_to_soak(item) or item.config.getoption("beyond_ci", False)
    return is_wanted and is_promised(item) and not unmet_conditions(item)


def _without_skip(report):
    if IN_CI and report.skipped and not hasattr(report, "wasxfail"):
        reason = report.longrepr[2].removeprefix("Skipped: ")
        report.outcome, report.longrepr = "failed", f"CI skips no test: {reason}"
    return report
