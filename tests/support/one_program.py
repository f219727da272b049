"""Shows PyMW only the file of the test that runs, as if pytest had been started for that file.

Every test file is one of the program's own modules, and `submit` reads the text of all of those that are in
sys.modules. In a whole run, each of pytest's processes would read hundreds of files that no task can use,
because no file imports a test file. One file's settings would also reach the tasks of all others.
"""

import sys
from collections.abc import Generator
from pathlib import Path

import pytest

_TESTS = Path(__file__).parents[1]


def pytest_collection_finish() -> None:
    for name, module in sys.modules.copy().items():
        if name.rpartition(".")[2].startswith("test_") and Path(module.__file__).is_relative_to(_TESTS):
            del sys.modules[name]


@pytest.hookimpl(wrapper=True)  # not a fixture: those of the session would come before it
def pytest_runtest_protocol(
    item: pytest.Item, nextitem: pytest.Item | None
) -> Generator[None, object, object]:
    module = item.module
    sys.modules[module.__name__] = module
    try:
        return (yield)
    finally:
        if nextitem is None or nextitem.path != item.path:
            sys.modules.pop(module.__name__, None)
