"""Decides what becomes of the calls in a project when a program with a run leaves its maps.

After Ctrl-C they stay, so that the user can go home. After `break` the remaining ones are cancelled. After
any other exception, those that no computer has taken are withdrawn: a typo must not cost volunteers a night.

Python does not tell a map why its loop has ended. So a Ctrl-C in the body of the loop counts as `break` if
the program catches it, or takes more than a moment to clean up.
"""

from __future__ import annotations

import concurrent.futures
import sys
from collections.abc import Collection
from functools import partial

from pymw.dispatching.dispatcher import Dispatcher
from pymw.dispatching.time_left import TaskSources
from pymw.maps.mapping import Map
from pymw.system import program_end


def by_exception(sources: TaskSources, error: BaseException | None) -> None:
    """Withdraw the calls of all maps, unless Ctrl-C has led to the exception."""
    if not _follows_ctrl_c(error):
        for source in sources:
            source.withdraw()


def _follows_ctrl_c(error: BaseException | None) -> bool:
    """Return whether it is Ctrl-C, or was raised while one was handled, as by `sys.exit` in a handler."""
    seen = set()  # a program may link its exceptions in a circle
    while error is not None and id(error) not in seen:
        if isinstance(error, KeyboardInterrupt):
            return True
        seen.add(id(error))
        error = error.__context__
    return False


def watch_program_end(sources: TaskSources) -> None:
    """Apply the rule also if the program ends without having closed its master."""
    program_end.add_cleanup(partial(_at_program_end, sources))


def _at_program_end(sources: TaskSources) -> None:
    # An interactive session or a notebook remembers exceptions that it has long survived.
    is_interactive = hasattr(sys, "ps1")
    if not is_interactive and (error := getattr(sys, "last_value", None)) is not None:
        by_exception(sources, error)
        return
    for source in sources:
        if isinstance(source, Map) and source.is_left:
            source.stop()


def wait_except_for_interrupted(maps: Collection[Map], dispatcher: Dispatcher) -> None:
    """Wait for all tasks except those of the maps that Ctrl-C has ended."""
    staying = set()
    for each in maps:
        if each.is_interrupted:
            staying.update(each.unfinished_tasks())
        else:
            each.finish()
    concurrent.futures.wait(set(dispatcher.tasks()) - staying)
