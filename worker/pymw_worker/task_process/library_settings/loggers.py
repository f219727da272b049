"""The configuration of logging, as a kind of setting.

    logging.basicConfig(level="INFO", filename="run.log")
    def task():
        logging.info("half done")  # a new process would drop this
    master.submit(task)

Files and connections belong to the program. On its own cores the records for them are passed to it, and
elsewhere a task writes them to its stderr. A handler that works inside the process, such as one that collects
records, stays if the import of one of the program's modules has made it here, too.
"""

import sys

from pymw_worker.task_api import repeated_imports
from pymw_worker.task_process.library_settings.kinds import Kind

_ROOT = ""  # the root logger's name here
_STYLES = {"StrFormatStyle": "{", "StringTemplateStyle": "$"}  # by the class of a Formatter's `_style`
_PROGRAM = "program"  # in the place of a stream: the records are passed to the program
_CONSOLE, _ELSEWHERE = "console", "elsewhere"  # where a handler writes that does not work inside the process
_MOST_IMPORTED = 100  # each new version of a module makes its handlers again

_imported = []  # (logger, handler) for those that the program's modules have added here; the latest is last
_senders = []  # makes a handler that passes records to the program, if this process can


class Loggers(Kind):
    """The value is a list of two: the level of logging.disable, and the states of changed loggers by name.

    A state is (level, propagate, disabled, handlers). A handler is ("stdout" or "stderr", level, arguments of
    its Formatter, target). The target is _CONSOLE, _ELSEWHERE, or the name of a class that works inside the
    process. Bundles of 1.x lack it.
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
        """Let the handlers pass their records to the program's own, if this process can."""
        disabled_level, states = value
        adapted = {}
        for logger_name, (level, propagate, disabled, handlers) in states.items():
            handlers = [(handler + (_ELSEWHERE,))[:4] for handler in handlers]
            if _senders:
                handlers = [(_PROGRAM,) + handler[1:] for handler in handlers]
            adapted[logger_name] = (level, propagate, disabled, handlers)
        return [disabled_level, adapted]


def send_with(make_sender):
    """Pass records to the program from now on. make_sender(is_console) returns a handler that does so."""
    _senders[:] = [make_sender]


def name_of(handler):
    """Return a name for a handler that its copy in another process has, too."""
    return "%s %s" % (type(handler).__name__, getattr(handler, "baseFilename", None) or _target_of(handler))


def follow(old, new):
    """Let the loggers use the program's copy of a handler or of its stream, which replaces a variable."""
    cls = type(old)
    if old is new or type(new) is not cls:
        return
    if cls.__name__ == "StringIO":
        for _, handler in _imported + _all_handlers():
            if getattr(handler, "stream", None) is old:
                handler.stream = new
    elif issubclass(cls, getattr(sys.modules.get("logging"), "Handler", ())):
        _imported[:] = [(logger, new if handler is old else handler) for logger, handler in _imported]
        for logger, handler in _all_handlers():
            if handler is old:
                logger.handlers[logger.handlers.index(old)] = new


def _all_handlers():
    logging = sys.modules.get("logging")
    if not hasattr(logging, "root"):
        return []
    loggers = [logging.root] + list(logging.root.manager.loggerDict.copy().values())
    return [(logger, handler) for logger in loggers for handler in getattr(logger, "handlers", ())]


def _watch_import():
    """Return a function that notes the handlers which an import has added meanwhile."""
    before = _all_handlers()

    def note():
        for logger, handler in [pair for pair in _all_handlers() if pair not in before]:
            if getattr(handler, "baseFilename", None) and getattr(handler, "mode", None) == "w":
                handler.mode = "a"  # with `delay`, it opens the program's file only at the first record
            if _target_of(handler) not in (_CONSOLE, _ELSEWHERE):
                _imported.append((logger, handler))
        del _imported[:-_MOST_IMPORTED]

    return note


repeated_imports.watchers.append(_watch_import)


class CurrentStream(object):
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
        formatter_arguments = _formatter_arguments(handler.formatter)
        handlers.append((_stream_name(handler), handler.level, formatter_arguments, _target_of(handler)))
    return (logger.level, bool(logger.propagate), bool(logger.disabled), handlers)


def _configure(logging, logger, state):
    level, propagate, disabled, handlers = state
    logger.setLevel(level)
    logger.propagate = propagate
    logger.disabled = disabled
    for handler in _writing_handlers(logging, logger):
        logger.removeHandler(handler)
    unused = [handler for owner, handler in _imported if owner is logger]
    replaced = []
    for description in reversed(handlers):  # the latest imported ones belong to this version of the module
        stream_name, handler_level, formatter_arguments, target = description
        own = [handler for handler in unused if _target_of(handler) == target]
        if own:
            handler = own[-1]
            unused.remove(handler)
        elif stream_name == _PROGRAM:
            handler = _senders[0](target == _CONSOLE)
        elif description[:3] in replaced:  # two files would give each line twice on stderr
            continue
        else:
            handler = logging.StreamHandler(CurrentStream(stream_name))  # novm
            replaced.append(description[:3])
        if not own:
            handler.pymw_stands_for = stream_name, target
        handler.setLevel(handler_level)
        if formatter_arguments and formatter_arguments != _formatter_arguments(handler.formatter):
            handler.setFormatter(logging.Formatter(*formatter_arguments))
        logger.handlers = [handler] + logger.handlers


def _is_for_program(handler):
    """Return whether it is the handler that a process of an Executor has from its start."""
    return getattr(handler, "is_for_program", False)


def _writing_handlers(logging, logger):
    return [
        handler
        for handler in logger.handlers
        if not isinstance(handler, logging.NullHandler) and not _is_for_program(handler)  # novm
    ]


def _stream_name(handler):
    """Return where a task writes what this handler would."""
    if hasattr(handler, "pymw_stands_for"):
        return handler.pymw_stands_for[0]
    stream = getattr(handler, "stream", None)
    if stream is not None and stream in (sys.stdout, sys.__stdout__):
        return "stdout"
    return "stderr"


def _target_of(handler):
    """Return _CONSOLE, _ELSEWHERE, or the name of the handler's class if it works inside the process."""
    if hasattr(handler, "pymw_stands_for"):
        return handler.pymw_stands_for[1]
    cls, stream = type(handler), getattr(handler, "stream", None)
    if stream is not None and stream in (sys.stdout, sys.__stdout__, sys.stderr, sys.__stderr__):
        return _CONSOLE
    name = "%s.%s" % (cls.__module__, cls.__name__)
    if type(stream).__name__ == "StringIO" or name == "logging.handlers.BufferingHandler":
        return name
    path = getattr(sys.modules.get(cls.__module__), "__dict__", {}).get("__file__")
    if path and not repeated_imports.is_library(path) and not isinstance(handler, _writing_classes()):
        return name
    return _ELSEWHERE


def _writing_classes():
    """Return logging's own classes whose subclasses write to a file or a connection."""
    names = "SocketHandler SysLogHandler SMTPHandler HTTPHandler QueueHandler".split()
    more = [getattr(sys.modules.get("logging.handlers"), name, None) for name in names]
    return tuple([sys.modules["logging"].StreamHandler] + [cls for cls in more if cls])


def _formatter_arguments(formatter):
    if formatter is None:
        return ()
    style_class = type(getattr(formatter, "_style", None))
    style = _STYLES.get(style_class.__name__, "%")
    return (getattr(formatter, "_fmt", None), formatter.datefmt, style)
