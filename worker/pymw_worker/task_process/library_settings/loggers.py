"""The configuration of logging, as a kind of setting.

    logging.basicConfig(level="INFO", filename="run.log")
    def task():
        logging.info("half done")  # a new process would drop this
    master.submit(task)

Files and connections belong to the program, so a task writes the records for them to its stderr.
"""

import sys

from pymw_worker.task_process.library_settings.kinds import Kind

_ROOT = ""  # the root logger's name here
_STYLES = {"StrFormatStyle": "{", "StringTemplateStyle": "$"}  # by the class of a Formatter's `_style`


class Loggers(Kind):
    """The value is a list of two: the level of logging.disable, and the states of changed loggers by name.

    A state is (level, propagate, disabled, handlers). A handler is ("stdout" or "stderr", level, arguments of
    its Formatter).
    """

    def read(self, logging, name):
        return [logging.root.manager.disable, _changed_loggers(logging)]

    def peek(self, logging, name):
        details = [logging.root.manager.disable]
        for logger in [logging.root] + list(logging.root.manager.loggerDict.values()):
            if type(logger) is not logging.PlaceHolder:
                details.append((logger.level, logger.propagate, logger.disabled))
                for handler in logger.handlers:
                    details.append((handler, handler.level, handler.formatter))
        return details

    def write(self, logging, name, value):
        disabled_level, states = value
        logging.disable(disabled_level)
        for logger_name in set(states) | set(_changed_loggers(logging)):
            state = states.get(logger_name, _default_state(logging, logger_name))
            _configure(logging, logging.getLogger(logger_name or None), state)

    def adapt(self, value):
        """Remove the handlers if this process passes its records to the program's own loggers."""
        logging = sys.modules["logging"]
        if not any(map(_is_for_program, logging.root.handlers)):
            return value
        disabled_level, states = value
        without_handlers = {}
        for logger_name, (level, propagate, disabled, _) in states.items():
            state = (level, propagate, disabled, [])
            if state != _default_state(logging, logger_name):
                without_handlers[logger_name] = state
        return [disabled_level, without_handlers]


class _CurrentStream(object):
    """Writes to the sys.stdout or sys.stderr that is current at each message."""

    def __init__(self, name):
        self.name = name

    def write(self, message):
        """Write a message."""
        getattr(sys, self.name).write(message)

    def flush(self):
        """Flush the stream."""
        getattr(sys, self.name).flush()


def _changed_loggers(logging):
    """Return the states of the loggers that differ from those of a new process, by name."""
    plain_classes = logging.Logger, logging.getLoggerClass()
    states = {}
    for name, logger in list(logging.Logger.manager.loggerDict.copy().items()) + [(_ROOT, logging.root)]:
        if name != _ROOT and logger.__class__ not in plain_classes:
            continue  # its library, such as astropy, cannot be imported if a plain logger has the name
        if logger.handlers or logger.level or logger.disabled:
            state = _state_of(logging, logger)
            if state != _default_state(logging, name):
                states[name] = state
    return states


def _default_state(logging, name):
    level = logging.WARNING if name == _ROOT else logging.NOTSET
    return (level, True, False, [])


def _state_of(logging, logger):
    handlers = []
    for handler in _writing_handlers(logging, logger):
        description = (_stream_name(handler), handler.level, _formatter_arguments(handler.formatter))
        if description not in handlers:  # two files would give each line twice on stderr
            handlers.append(description)
    return (logger.level, bool(logger.propagate), bool(logger.disabled), handlers)


def _configure(logging, logger, state):
    level, propagate, disabled, handlers = state
    logger.setLevel(level)
    logger.propagate = propagate
    logger.disabled = disabled
    for handler in _writing_handlers(logging, logger):
        logger.removeHandler(handler)
    for stream_name, handler_level, formatter_arguments in handlers:
        handler = logging.StreamHandler(_CurrentStream(stream_name))  # novm
        handler.setLevel(handler_level)
        if formatter_arguments:
            handler.setFormatter(logging.Formatter(*formatter_arguments))
        logger.addHandler(handler)


def _is_for_program(handler):
    """Return whether it is the handler with which a pool's process passes records to the program."""
    return getattr(handler, "is_for_program", False)


def _writing_handlers(logging, logger):
    return [
        handler
        for handler in logger.handlers
        if not isinstance(handler, logging.NullHandler) and not _is_for_program(handler)  # novm
    ]


def _stream_name(handler):
    """Return where a task writes what this handler would."""
    stream = getattr(handler, "stream", None)
    if isinstance(stream, _CurrentStream):
        return stream.name
    if stream is not None and stream in (sys.stdout, sys.__stdout__):
        return "stdout"
    return "stderr"


def _formatter_arguments(formatter):
    if formatter is None:
        return ()
    style_class = type(getattr(formatter, "_style", None))
    style = _STYLES.get(style_class.__name__, "%")
    return (getattr(formatter, "_fmt", None), formatter.datefmt, style)
