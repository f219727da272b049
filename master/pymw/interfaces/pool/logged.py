"""Passes the logs of tasks to the master's own loggers, with the program's configuration."""

from __future__ import annotations

import logging
import pickle
from collections.abc import Callable, Iterator, Mapping
from typing import Any


def levels() -> dict[str, int]:
    """Return the levels of the program's loggers by name, "" for the root; {} if none are configured."""
    known = [
        logger
        for logger in logging.root.manager.loggerDict.copy().values()
        if isinstance(logger, logging.Logger)
    ]
    loggers = [logging.root, *known]
    if all(type(handler) is logging.NullHandler for logger in loggers for handler in logger.handlers):
        return {}
    # A library with its own class of logger, such as astropy, cannot be imported if a plain one has the name.
    usual = logging.Logger, logging.getLoggerClass()
    plain = {logger.name: logger.level for logger in known if logger.level and type(logger) in usual}
    return {**plain, "": logging.root.level}


def forward(levels: Mapping[str, int], send: Callable[[bytes], None], keep: Callable[[str], None]) -> None:
    """In a worker: send log records to the master, and pass them to `keep` as text."""
    for name, level in levels.items():
        logging.getLogger(name).setLevel(level)
    logging.root.addHandler(_Sender(send, keep))


def handle(data: bytes | memoryview) -> None:
    """In the master: pass a record from a worker to the program's loggers."""
    fields, done = pickle.loads(data)
    record = logging.makeLogRecord(fields)
    if not done:
        logging.getLogger(record.name).handle(record)
        return
    for name, handler in _handlers(record):
        if name not in done and record.levelno >= handler.level:
            handler.handle(record)


def _handlers(record: logging.LogRecord) -> Iterator[tuple[str, logging.Handler]]:
    """Yield the handlers that get a record, with names that are the same in all processes."""
    logger: logging.Logger | None = logging.getLogger(record.name)
    while logger is not None:
        for handler in logger.handlers:
            if not isinstance(handler, logging.NullHandler | _Sender):
                yield f"{logger.name} {type(handler).__name__}", handler
        logger = logger.parent if logger.propagate else None


class _Sender(logging.Handler):
    is_for_program = True  # pymw_worker.task_process.library_settings does not change it

    def __init__(self, send: Callable[[bytes], None], keep: Callable[[str], None]) -> None:
        super().__init__()
        self._send = send
        self._keep = keep

    def emit(self, record: logging.LogRecord) -> None:
        """Send a record, with its message and traceback as text."""
        text = self.format(record)
        self._keep(text + "\n")
        known: dict[str, Any] = {**vars(record), "msg": record.getMessage(), "args": None, "exc_info": None}
        done = {name for name, _ in _handlers(record)}  # a module has added them in this process, too
        try:
            data = pickle.dumps((known, done))
        except Exception:  # the program has added an object that cannot be pickled
            data = pickle.dumps(
                ({name: value for name, value in known.items() if type(value) in _PLAIN}, done)
            )
        self._send(data)


_PLAIN = (str, int, float, type(None))
