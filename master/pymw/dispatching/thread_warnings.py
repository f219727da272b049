"""Keeps a paused terminal from stopping PyMW's threads when they log a warning.

A handler that writes to the terminal blocks after Ctrl-S. In the dispatcher's or an interface's thread, that
would stop all tasks. So the screen's thread writes these records; all other handlers get them as usual.
"""

from __future__ import annotations

import logging
import threading
from collections.abc import Iterator

from pymw import terminal
from pymw.dispatching.screen import screen


def relay() -> None:
    """Relay the records of PyMW's loggers from now on. May be called twice."""
    for name, logger in list(logging.root.manager.loggerDict.items()):
        if name.partition(".")[0] == "pymw" and isinstance(logger, logging.Logger):
            logger.addFilter(_is_for_this_thread)


def _is_for_this_thread(record: logging.LogRecord) -> bool:
    """Return True if logging should handle a record; otherwise handle it here."""
    if not threading.current_thread().name.startswith("pymw "):
        return True
    handlers = [handler for handler in _handlers(record.name) if record.levelno >= handler.level]
    if not any(map(_writes_to_terminal, handlers)):
        return True
    for handler in handlers:
        if not (_writes_to_terminal(handler) and _say(handler, record)):
            handler.handle(record)
    return False


def _say(handler: logging.Handler, record: logging.LogRecord) -> bool:
    """Leave a record to the screen's thread; return False if that cannot take it."""
    assert isinstance(handler, logging.StreamHandler)
    if not handler.filter(record):
        return True
    try:
        text = handler.format(record)
    except Exception:  # the handler reports it
        return False
    return screen.say(f"{text}\n", handler.stream, is_warning=True)


def _handlers(name: str) -> Iterator[logging.Handler]:
    """Yield the handlers of a logger's records, as logging.Logger.callHandlers finds them."""
    logger: logging.Logger | None = logging.getLogger(name)
    if logger is not None and not logger.hasHandlers() and logging.lastResort:
        yield logging.lastResort
    while logger is not None:
        yield from logger.handlers
        logger = logger.parent if logger.propagate else None


def _writes_to_terminal(handler: logging.Handler) -> bool:
    # A subclass may do more with a record than write it.
    is_plain = type(handler).emit is logging.StreamHandler.emit
    return is_plain and terminal.is_terminal(getattr(handler, "stream", None))
