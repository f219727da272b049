"""Fails a test that leaves a signal handler or a changed root logger, and undoes that for the next one.

Timing decides which files share one of pytest's processes. So whatever one of them leaves would make another
one fail only now and then, and far from the cause. A verdict compares only the beginning and the end of one
test, so that it depends neither on their order nor on the garbage collector.

Three things remain by design until their process ends, and are ended here without a verdict: the settings of
a task that a test has run in this process, what the user has heard about published files, and open masters.
"""

import logging
from collections.abc import Iterator

import pytest
from pymw.files import publishing
from pymw.system import program_end, unread
from pymw_worker.task_process import library_settings
from pymw_worker.task_process.library_settings import loggers

from tests.support import signals


@pytest.fixture(autouse=True)
def _leaves_nothing() -> Iterator[None]:
    signals.reset()  # a wider fixture is not this test's fault
    handlers, level = set(logging.root.handlers), logging.root.level
    yield
    library_settings.leave()
    publishing._announcers.clear()
    left = [f"a handler for {name}" for name in signals.reset()]
    left += _restore_root_logger(handlers, level)
    if left:
        pytest.fail(f"the test has left {' and '.join(left)}: restore what it has changed", pytrace=False)


def _restore_root_logger(handlers: set[logging.Handler], level: int) -> list[str]:
    """Undo the changes to the root logger; return them in words, unless a task's settings have made them."""
    root = logging.root
    added = [handler for handler in root.handlers if handler not in handlers and not _is_of_pytest(handler)]
    changes = [f"{handler} in the root logger" for handler in added]
    if root.level != level:
        changes.append(f"the root logger at level {root.level}")
    for handler in added:
        root.removeHandler(handler)
    root.setLevel(level)
    return [] if any(map(_is_of_task, added)) else changes


def _is_of_pytest(handler: logging.Handler) -> bool:
    return type(handler).__module__.startswith("_pytest.")


def _is_of_task(handler: logging.Handler) -> bool:
    # By name, because a bundle may bring its own copy of that module.
    return type(getattr(handler, "stream", None)).__name__ == loggers.CurrentStream.__name__


@pytest.fixture(autouse=True, scope="module")
def _program_ends() -> Iterator[None]:
    """After each file, close its masters as a program's end would.

    Programs need not close their masters, and the joblib backend keeps its last one on purpose.
    """
    yield
    for dispatcher in list(program_end._dispatchers):
        if not dispatcher._ended:
            dispatcher.close()
    unread.report_all()  # or pytest's own end would print them
