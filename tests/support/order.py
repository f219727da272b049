"""Orders the files of tests, so that the processors are busy from the start of a run to its end.

In the order of their names, all processes would wait for real clients at one time and for one build at
another, and the longest file would be left over when the others have ended.
"""

from collections import defaultdict
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

import pytest

from tests.support.selection import is_slow

# The longest files of `make soak`, and then those of `make test-all`. They start first, in this order.
LONGEST = (
    "tests/embedded/test_lab.py",
    "tests/wasi/numpy/test_numpy.py",
    "tests/wasi/building/test_built.py",
    "tests/wasi/numpy/test_numpy_on_windows.py",
    "tests/reach/test_payloads.py",
    "tests/wasi/guest/test_bits.py",
    "tests/reach/test_most_used.py",
    "tests/reach/test_packages.py",
    "tests/launcher/test_programs.py",
    "tests/wasi/tasks/test_browsers.py",
    "tests/windows/test_master.py",
    "tests/docs/test_blocks.py",
    "tests/embedded/test_promised_calls.py",
    "tests/worker/test_interpreters.py",  # by their names, these two would run alone at the end
    "tests/worker/test_supervise.py",
)
_WAITING = frozenset({"boinc_client", "browser", "join_script", "labs"})  # fixtures whose tests mostly wait


class _Kind(NamedTuple):
    """The files that use one of these fixtures. They start evenly between two fractions of the run."""

    fixtures: frozenset[str]
    first: float
    last: float


# A file is of the first kind that fits. Files of these kinds take minutes, so none starts near the end.
_LONG = (
    _Kind(frozenset({"wasi_guest", "wasi_runtime"}), 0.4, 0.7),  # prepare.py builds the host meanwhile
    _Kind(_WAITING, 0.0, 0.7),
    _Kind(frozenset({"chroot"}), 0.1, 0.7),
)
_SLOW = _Kind(frozenset(), 0.0, 1.0)
_QUICK = _Kind(frozenset(), 1.0, 2.0)


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """MPI goes last: it leaves a daemon and threads in this process, where others count children and fork."""
    tests: dict[Path, list[pytest.Item]] = defaultdict(list)
    for item in items:
        tests[item.path].append(item)
    files: dict[_Kind, list[Path]] = defaultdict(list)
    for path in sorted(tests, key=lambda path: -_users(_WAITING, tests[path])):
        files[_kind_of(tests[path])].append(path)
    starts = {}
    for kind, paths in files.items():
        for index, path in enumerate(paths):
            starts[path] = kind.first + (kind.last - kind.first) * index / len(paths)
    for index, name in enumerate(LONGEST):
        if config.rootpath / name in starts:
            starts[config.rootpath / name] = index - len(LONGEST)
    ordered = sorted(starts, key=lambda path: (path.name == "test_mpi.py", starts[path]))
    items[:] = [item for path in ordered for item in tests[path]]


def _kind_of(tests: Sequence[pytest.Item]) -> _Kind:
    for kind in _LONG:
        if _users(kind.fixtures, tests):
            return kind
    return _SLOW if any(map(is_slow, tests)) else _QUICK


def _users(fixtures: frozenset[str], tests: Sequence[pytest.Item]) -> int:
    """Count the tests that use one of these fixtures."""
    return sum(not fixtures.isdisjoint(getattr(test, "fixturenames", ())) for test in tests)
