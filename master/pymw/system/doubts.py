"""The one place for doubts: the warnings that a value or a file may differ from a direct call's.

    warnings.filterwarnings("ignore")             # meant for numpy and pandas
    logging.basicConfig(filename="analysis.log")
    list(master.map(draw, range(12)))             # twelve equal numbers must not go unmentioned

A doubt is warned or logged like any message, and written to stderr if that has not shown it there. Messages
about waiting, speed or repeated work are not doubts. runs/saved_doubts.py keeps doubts with their values.
"""

from __future__ import annotations

import logging
import sys
from collections.abc import Callable, Hashable
from contextvars import ContextVar
from functools import partial

from pymw_packager.warn_once import WarnOnce

from pymw.system import thread_warnings, unmuted

_logger = logging.getLogger("pymw")
_MAX_COLLECTED = 20  # in one list: a volunteer can give cause for any number
_collected: ContextVar[list[str] | None] = ContextVar("pymw.doubts", default=None)


class Collecting:
    """A block that adds the doubts of its thread to a list: `Ending.doubts` or `UserFunction.doubts`."""

    __slots__ = ("_messages", "_token")  # not a generator, because this runs for every task

    def __init__(self, messages: list[str]) -> None:
        self._messages = messages

    def __enter__(self) -> None:
        self._token = _collected.set(self._messages)

    def __exit__(self, *exception: object) -> None:
        _collected.reset(self._token)


def collect(message: str) -> None:
    """Note that a doubt concerns what is being collected for, without showing it again."""
    messages = _collected.get()
    if messages is not None and message not in messages and len(messages) < _MAX_COLLECTED:
        messages.append(message)


def log(message: str) -> None:
    """Show a doubt as a warning of the logger "pymw"."""
    collect(message)
    _give(message, partial(_logger.warning, "%s", message))


def log_exception(message: str) -> None:
    """Show the exception that is being handled, and that no caller will get, as an error of that logger."""
    error = sys.exc_info()[1]
    _give(message, partial(_logger.error, "%s", message, exc_info=error), error)


def warn(message: str) -> None:
    """Show a doubt as a UserWarning at the program's line. Raises it if the program has made it an error."""
    collect(message)
    thread_warnings.warn(message, through=partial(unmuted.show, message))


def warn_at(message: str, file: str, line: int) -> None:
    """Show a doubt as a UserWarning, in a thread that has no line of the program."""
    collect(message)
    _give(message, partial(thread_warnings.warn_at, message, file, line))


def _give(message: str, usual_way: Callable[[], object], cause: BaseException | None = None) -> None:
    thread_warnings.give(partial(unmuted.show, message, usual_way, cause))


class Doubts(WarnOnce):
    """Shows the first doubt of each topic, and collects that one for all that the topic concerns."""

    def __init__(self) -> None:
        super().__init__()
        self._first: dict[Hashable, str] = {}

    def warn(self, message: str, topic: Hashable = None, show: Callable[[str], object] = log) -> None:
        """Raise a doubt. `show` must lead to `log`, `warn` or `warn_at` of this module."""
        collect(message if topic is None else self._first.setdefault(topic, message))
        super().warn(message, topic, show)
