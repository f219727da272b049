"""Undoes what tests leave in their process.

Timing decides which files share one of pytest's processes. So whatever one of them leaves makes another one
fail only now and then, and far from the cause.
"""

import logging
from collections.abc import Iterator

import pytest
from pymw.system import program_end, unread
from pymw_worker.task_process import library_settings

from tests.support import signals


@pytest.fixture(autouse=True)
def _default_signals() -> Iterator[None]:
    """Remove the handlers of a command that has run in this process, in a test or in a wider fixture.

    A command keeps them until its process ends. A fork that inherits them can survive SIGTERM, and then
    `multiprocessing.Pool.terminate` waits for it forever.
    """
    signals.reset()
    yield
    signals.reset()


@pytest.fixture(autouse=True)
def _same_root_logger() -> Iterator[None]:
    """Restore the root logger after each test.

    A test that runs a task's code in this process gives that logger a handler for stderr, as a worker does.
    Later tests would find each of PyMW's warnings in their stderr.
    """
    root = logging.getLogger()
    handlers = set(root.handlers)
    level = root.level
    yield
    for handler in set(root.handlers) - handlers:
        root.removeHandler(handler)
    root.setLevel(level)


@pytest.fixture(autouse=True, scope="module")
def _program_ends() -> Iterator[None]:
    """After each file, close its masters as a program's end would, and undo the settings of its tasks.

    Programs need not close their masters, and the joblib backend keeps its last one on purpose.
    """
    yield
    for dispatcher in list(program_end._dispatchers):
        if not dispatcher._ended:
            dispatcher.close()
    unread.report_all()  # or pytest's own end would print them
    library_settings.leave()
