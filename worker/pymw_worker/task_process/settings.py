"""Applies settings of the program in its tasks as well, such as decimal's precision.

The master reads a setting with `read`, and the task's process writes it with `write`. A place is the path of
a setting, as a tuple: the module, the attributes that lead to it, such as "rcParams" of "matplotlib" (one
with "()" is called), and a kind of _KINDS.
"""

import pickle
import sys

from pymw_worker import text

_NOTHING = object()
in_program = []  # has an entry if tasks run in the program's own process, which already has its settings
_in_force = []  # the With that was called last
_before = []  # the values that its settings have replaced: (place, value)
_of_process = set()  # places where the process keeps its own value
_registered = set()  # pickles of functions that have registered something in this process


class With(object):
    """Wraps a function so that it is called with the program's settings.

    settings: pairs of a module and a pickle, which has pairs of a place in that module and a value. A task
    that does not use a module needs neither that module nor its settings, so they are loaded when it is
    imported.
    """

    def __init__(self, function, settings):
        self.function = function
        self.settings = settings
        self.__name__ = getattr(function, "__name__", type(function).__name__)
        self.__module__ = getattr(function, "__module__", None)
        self._loaded = {}  # by module

    def __call__(*args, **kwargs):
        """Call the function."""
        self, args = args[0], args[1:]  # the function may have a keyword argument named self
        if in_program:
            return self.function(*args, **kwargs)
        if _in_force != [self]:
            leave()
            _in_force.append(self)
            if [module for module, _ in self.settings if module not in sys.modules]:
                sys.meta_path.insert(0, _Finder)
        for module, _ in self.settings:
            if module in sys.modules:
                self.put(module)
        return self.function(*args, **kwargs)

    def put(self, module, is_importing=False):
        """Write the settings of a module. is_importing: whether it has only just been imported."""
        if module not in self._loaded:
            self._loaded[module] = []
            try:
                found = pickle.loads(dict(self.settings)[module])
                self._loaded[module] = [(place, _adapted(place, value)) for place, value in found]
            except Exception:  # they refer to something that this computer lacks
                if is_importing and issubclass(sys.exc_info()[0], AttributeError):
                    del self._loaded[module]  # of the module that imports it, and is about to set them itself
                    return
                _complain(module)
        for place, value in self._loaded[module]:
            if place in _of_process:
                continue
            try:
                before = _before_task(place)
                if before is _NOTHING or not holds(place, value):
                    if place not in [noted for noted, _ in _before]:
                        _before.append((place, before))
                    write(place, value)
            except Exception:
                is_statement = place[-1] == "registration"  # within a function
                _complain(is_statement and " ".join(place[2].split()[2:]) or ".".join(place[:-1]))

    def changed(self):
        """Yield the places that the function has set differently from the program."""
        for loaded in self._loaded.values():
            for place, value in loaded:
                try:
                    if place[-1] not in ("registration", "additions") and not holds(place, value):
                        yield place
                except Exception:  # the function may have removed it
                    pass


def keep_changes():
    """Keep the settings that the last function has changed, for all later ones: it is an initializer."""
    for last in _in_force:
        _of_process.update(last.changed())
    _before[:] = [(place, value) for place, value in _before if place not in _of_process]


def _complain(name):
    """Write to the task's stderr that a setting is lost, with the exception that is being handled."""
    words = name, text.reason(sys.exc_info()[1])
    sys.stderr.write("pymw worker: the program's setting %s does not hold here: %s\n" % words)


def _before_task(place):
    """Return a setting's value; _NOTHING for an attribute that the program has added to a library."""
    try:
        return read(place)
    except AttributeError:
        if place[-1] != "attribute":
            raise
        return _NOTHING


def leave():
    """Restore the values before the settings of the last function."""
    if _Finder in sys.meta_path:
        sys.meta_path.remove(_Finder)
    del _in_force[:]
    while _before:
        place, value = _before.pop()
        try:
            if value is _NOTHING:
                delattr(*_found(place))
            else:
                write(place, value)
        except Exception:  # the task may have removed or broken the module
            pass


class _Finder(object):
    """Writes the settings of a module when the task imports it, as a finder on sys.meta_path."""

    def find_spec(name, path=None, target=None):
        """Find a module through the finders after this one."""
        if not _in_force or name not in dict(_in_force[0].settings):
            return None
        for finder in sys.meta_path[sys.meta_path.index(_Finder) + 1 :]:
            spec = hasattr(finder, "find_spec") and finder.find_spec(name, path, target) or None
            if spec is not None:
                execute = getattr(spec.loader, "exec_module", None)
                if execute is not None and not isinstance(spec.loader, type):
                    spec.loader.exec_module = _then_put(execute, _in_force[0])
                return spec
        return None

    find_spec = staticmethod(find_spec)


def _then_put(execute, settings):
    def exec_module(module):
        execute(module)
        settings.put(module.__name__, True)

    return exec_module


def holds(place, value):
    """Return whether a setting has this value."""
    if place[-1] == "contents":
        found = getattr(*_found(place))
        if isinstance(found, dict) and type(value) is dict:
            return dict.__eq__(found, value) is True
    return _same(read(place), value)


def read(place):
    """Return the value of a setting. Raises whatever the module raises."""
    return _KINDS[place[-1]][0](*_found(place))


def write(place, value):
    """Set a setting. Raises whatever the module raises."""
    _KINDS[place[-1]][1](*(_found(place) + (value,)))


def _found(place):
    """Return the object that has the last step of a place, and that step; for an option the last two."""
    steps = place[-1] in ("option", "update") and 2 or 1
    return (find(place[: -1 - steps]),) + place[-1 - steps : -1]


def find(path):
    """Return an object by its module and the steps to it, or None."""
    found = sys.modules.get(path[0])
    for step in path[1:]:
        found = getattr(found, step.rstrip("()"), None)
        if step.endswith("()") and found is not None:
            found = found()
    return found


def _same(one, other):
    try:
        return type(one) is type(other) and bool(one == other)
    except Exception:  # comparing arrays gives no single answer
        return False


# Each kind of setting: how it is read, and how it is written.


def _write_contents(owner, name, value):
    """Change a list, dictionary or set in place, as others refer to it; dictionaries only where different."""
    found = getattr(owner, name)
    if isinstance(found, list):
        found[:] = value
    elif isinstance(found, set):
        found.clear()
        found.update(value)
    else:
        before = _read_contents(owner, name)
        for key in before:
            if key not in value:
                del found[key]
        for key in value:
            # An `object()` marks values that are not set yet, and each process has its own.
            if type(value[key]) is not object and not _same(before.get(key, _NOTHING), value[key]):
                found[key] = value[key]


def _read_contents(owner, name):
    found = getattr(owner, name)
    for kind in (list, set):
        if isinstance(found, kind):
            return kind(found)
    if isinstance(found, dict):
        return dict(dict.items(found))  # reading a subclass such as RcParams has side effects, and is slow
    return dict(found.items())


def _read_attribute(owner, name):
    """Return an attribute; that of a class as it is kept there, as a static method would lose its kind."""
    if isinstance(owner, type) and name in vars(owner):
        return vars(owner)[name]
    return getattr(owner, name)


def _update_contents(owner, name, value):
    """Add to a dictionary. `leave` removes nothing either: a library may have added its own meanwhile."""
    getattr(owner, name).update(value)


def _read_registration(owner, text):
    return None


def _register(owner, text, function):
    """Register something, once in a process. function: its pickle; None when the function has ended."""
    if function is not None and function not in _registered:
        _registered.add(function)
        pickle.loads(function)()


def _getter(setter):
    """Return the name of the function that reads what another one has set."""
    return setter.replace("set", "get", 1)


def _call_getter(owner, name):
    return getattr(owner, _getter(name))()


def _call_setter(owner, name, value):
    """Call a function such as numpy.seterr with what numpy.geterr has returned."""
    if isinstance(value, dict):
        getattr(owner, name)(**value)
    else:
        getattr(owner, name)(value)


def _read_option(owner, name, key):
    return getattr(owner, _getter(name))(key)


def _write_option(owner, name, key, value):
    getattr(owner, name)(key, value)


def _read_updated(owner, name, key):
    return getattr(owner, key)


def _read_limit(owner, name):
    return getattr(owner, name)()


def _write_limit(owner, name, value):
    getattr(owner, name)(value)


def _read_decimal(owner, name):
    """Return the arguments that rebuild the context, without the flags that computing raises."""
    arguments = getattr(owner, name)().__reduce__()[1]
    return arguments[:6] + arguments[7:]


def _write_decimal(owner, name, value):
    owner.setcontext(owner.Context(*(value[:6] + ([],) + value[6:])))


def _categories(locale):
    names = ("LC_COLLATE", "LC_MONETARY", "LC_NUMERIC", "LC_TIME")
    return [getattr(locale, name) for name in names]


def _read_locale(owner, name):
    return tuple([getattr(owner, name)(category) for category in _categories(owner)])


def _write_locale(owner, name, value):
    for category, one in zip(_categories(owner), value):
        getattr(owner, name)(category, one)


def _read_warnings(owner, name):
    """Return the filters with the names of classes, as a task may not use the packages that define them."""
    return [
        one[:2] + (one[2].__module__, getattr(one[2], "__qualname__", one[2].__name__)) + one[3:]
        for one in getattr(owner, name)
    ]


def _write_warnings(owner, name, value):
    named = [(one, find((one[2],) + tuple(one[3].split(".")))) for one in value]
    getattr(owner, name)[:] = [one[:2] + (found,) + one[4:] for one, found in named if found is not None]
    context = owner.catch_warnings()  # tells the module about the change
    context.__enter__()
    context.__exit__(None, None, None)


class _Stream(object):
    """Writes to the sys.stdout or sys.stderr that is current at each message."""

    def __init__(self, name):
        self.name = name

    def write(self, message):
        """Write a message."""
        getattr(sys, self.name).write(message)

    def flush(self):
        """Flush the stream."""
        getattr(sys, self.name).flush()


def _handlers(owner, logger):
    """Return the handlers that write somewhere, except one that the program's own loggers get."""
    return [
        handler
        for handler in logger.handlers
        if not isinstance(handler, owner.NullHandler) and not getattr(handler, "is_for_program", False)
    ]


def _adapted(place, value):
    """Return a setting for this process: where the program's own loggers get the records, no handlers."""
    if place[-1] != "logging":
        return value
    owner = sys.modules["logging"]
    if not [handler for handler in owner.root.handlers if getattr(handler, "is_for_program", False)]:
        return value
    states = [(key, state[:3] + ([],)) for key, state in value[1].items()]
    return [value[0], dict([(key, state) for key, state in states if state != _new_logger(owner, key)])]


def _described(handler):
    """Return a handler's stream in a task, its level, and its format: the arguments of logging.Formatter.

    Files and connections belong to the program, so the records for them are written to stderr.
    """
    stream, formatter = getattr(handler, "stream", None), handler.formatter
    name = getattr(stream, "name", "")
    if not isinstance(stream, _Stream):
        name = stream is not None and stream in (sys.stdout, sys.__stdout__) and "stdout" or "stderr"
    if formatter is None:
        return name, handler.level, ()
    style = _STYLES.get(type(getattr(formatter, "_style", None)).__name__, "%")
    return name, handler.level, (getattr(formatter, "_fmt", None), formatter.datefmt, style)


_STYLES = {"StrFormatStyle": "{", "StringTemplateStyle": "$"}


def _read_logging(owner, name):
    """Return the differences from a new process: by logger, its level, two flags, and its handlers."""
    found = {}
    loggers = list(getattr(owner, name).manager.loggerDict.items()) + [("", owner.root)]
    for key, logger in loggers:
        if key and logger.__class__ not in (owner.Logger, owner.getLoggerClass()):
            continue  # its library, such as astropy, cannot be imported if a plain logger has the name
        if getattr(logger, "handlers", None) or getattr(logger, "level", 0) or getattr(logger, "disabled", 0):
            handlers = []
            for handler in _handlers(owner, logger):
                described = _described(handler)
                if described not in handlers:
                    handlers.append(described)
            state = (logger.level, bool(logger.propagate), bool(logger.disabled), handlers)
            if state != _new_logger(owner, key):
                found[key] = state
    return [owner.root.manager.disable, found]


def _new_logger(owner, key):
    return (key and owner.NOTSET or owner.WARNING, True, False, [])


def _write_logging(owner, name, value):
    owner.disable(value[0])
    for key in set(value[1]) | set(_read_logging(owner, name)[1]):
        logger = owner.getLogger(key or None)
        level, propagate, disabled, handlers = value[1].get(key, _new_logger(owner, key))
        logger.setLevel(level)
        logger.propagate, logger.disabled = propagate, disabled
        for handler in _handlers(owner, logger):
            logger.removeHandler(handler)
        for stream, level, words in handlers:
            handler = owner.StreamHandler(_Stream(stream))
            handler.setLevel(level)
            if words:
                handler.setFormatter(owner.Formatter(*words))
            logger.addHandler(handler)


_KINDS = {
    "attribute": (_read_attribute, setattr),
    "contents": (_read_contents, _write_contents),
    "additions": (_read_contents, _update_contents),
    "registration": (_read_registration, _register),
    "setter": (_call_getter, _call_setter),
    "option": (_read_option, _write_option),
    "update": (_read_updated, _write_option),  # such as that of jax.config
    "limit": (_read_limit, _write_limit),  # one function that reads and writes
    "decimal": (_read_decimal, _write_decimal),
    "locale": (_read_locale, _write_locale),
    "warnings": (_read_warnings, _write_warnings),
    "logging": (_read_logging, _write_logging),
}
