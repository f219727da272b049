"""Passes the logs of tasks to the master's own loggers, with the program's configuration."""

from __future__ import annotations

import logging
import os
import pickle
import sys
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from functools import partial
from typing import Any

from pymw_worker.task_api import repeated_imports
from pymw_worker.task_process.library_settings import loggers as logger_settings

_PLAIN = (str, int, float, type(None))
_SENT = "pymw_sent"  # marks a record that has been passed on, for the senders of further loggers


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


def forward(
    levels: Mapping[str, int] | None, send: Callable[[bytes], None], keep: Callable[[str], None]
) -> None:
    """In a worker: send the log records for the program's handlers to the master.

    Args:
        levels: Those of the program's loggers, if it shows the output of tasks while they run.
        keep: Gets each record as text, for the task's stderr.
    """
    channel = _Channel(send, keep, is_stderr_shown_later=levels is None)
    logger_settings.send_with(partial(_StreamSender, channel))
    if levels:  # also for an initializer, and for functions that get no settings
        for name, level in levels.items():
            logging.getLogger(name).setLevel(level)
        sender = _Sender(channel, False)
        sender.is_for_program = True
        logging.root.addHandler(sender)


def handle(data: bytes | memoryview) -> None:
    """In the master: pass a record from a worker to the program's loggers."""
    fields, objects, done = pickle.loads(data)
    for name, pickled in objects.items():
        with suppress(Exception):  # only the worker may have its class
            fields[name] = pickle.loads(pickled)
    record = logging.makeLogRecord(fields)
    if not done:
        logging.getLogger(record.name).handle(record)
        return
    for name, handler in _handlers(record):
        if name in done:
            done.remove(name)
        elif record.levelno >= handler.level:
            handler.handle(record)


def _handlers(record: logging.LogRecord) -> Iterator[tuple[str, logging.Handler]]:
    """Yield the handlers that get a record, with names that are the same in all processes."""
    logger: logging.Logger | None = logging.getLogger(record.name)
    while logger is not None:
        for handler in logger.handlers:
            if not isinstance(handler, logging.NullHandler):
                yield f"{logger.name} {logger_settings.name_of(handler)}", handler
        logger = logger.parent if logger.propagate else None


class _Channel:
    """The way from a worker process to the master."""

    def __init__(
        self, send: Callable[[bytes], None], keep: Callable[[str], None], is_stderr_shown_later: bool
    ) -> None:
        self._send = send
        self._keep = keep
        self._is_stderr_shown_later = is_stderr_shown_later
        self._process = os.getpid()

    def pass_on(self, record: logging.LogRecord, text: str) -> None:
        """Send a record, with its message and traceback as text."""
        if os.getpid() != self._process:  # a task's fork would mix its bytes with the worker's
            sys.stderr.write(text + "\n")
            return
        handlers = list(_handlers(record))
        senders = [handler for _, handler in handlers if isinstance(handler, _Sender)]
        reaches_console = any(each.is_console and record.levelno >= each.level for each in senders)
        if not (reaches_console and self._is_stderr_shown_later):  # the terminal would show it twice
            self._keep(text + "\n")
        known: dict[str, Any] = {**vars(record), "msg": record.getMessage(), "args": None, "exc_info": None}
        # A module has added these in this process, too.
        done = [name for name, handler in handlers if not isinstance(handler, _Sender)]
        fields, objects = {}, {}
        for name, value in known.items():
            if type(value) in _PLAIN:
                fields[name] = value
                continue
            try:
                objects[name] = pickle.dumps(value)
                pickle.loads(objects[name])  # an exception's class may take other arguments
            except Exception:
                objects.pop(name, None)
                fields[name] = _as_text(value)  # a format may name it
        self._send(pickle.dumps((fields, objects, done)))


def _as_text(value: object) -> str:
    try:
        return str(value)
    except Exception:
        return object.__repr__(value)


class _Sender(logging.Handler):
    """Stands for one of the program's handlers."""

    is_for_program = False  # whether it stays when a function's settings replace the handlers

    def __init__(self, channel: _Channel, is_console: bool) -> None:
        super().__init__()
        self._channel = channel
        self.is_console = is_console

    def emit(self, record: logging.LogRecord) -> None:
        """Pass a record on, unless another sender has, or the program's own import has logged it."""
        if hasattr(record, _SENT) or repeated_imports.is_running():
            return
        try:
            self._channel.pass_on(record, self._text_of(record))
        except Exception:  # as in logging's handlers, a wrong format does not fail the call
            self.handleError(record)
        setattr(record, _SENT, True)

    def _text_of(self, record: logging.LogRecord) -> str:
        try:
            return self.format(record)
        except ValueError:  # the format has a field that only a filter in the program adds
            return logging.Formatter().format(record)


class _StreamSender(_Sender, logging.StreamHandler):  # type: ignore[type-arg]
    """Looks like the usual handlers: code seeks a StreamHandler before it adds one, or uses its stream."""

    def __init__(self, channel: _Channel, is_console: bool) -> None:
        super().__init__(channel, is_console)
        self.stream = logger_settings.CurrentStream("stderr")
