"""Reads the settings of libraries in the program, and makes them in its tasks, such as decimal's precision.

A place is the path of a setting, as a tuple: the module, the attributes that lead to it, such as "rcParams"
of "matplotlib" (one with "()" is called), and a kind of _KINDS. TABLE has the places of well-known libraries.

The master sends this file to workers that have another VERSION of it, or none. So it may use only what all
workers have.
"""

import functools
import os
import pickle
import sys
import time

from pymw_worker import text

VERSION = 1
_NOTHING = object()
in_program = []  # has an entry if tasks run in the program's own process, which already has its settings
_in_force = []  # the Settings of the last call
_before = {}  # by place: the values that they have replaced
_of_process = set()  # places where the process keeps its own value
_registered = set()  # pickles of functions that have registered something in this process


class Settings(object):
    """The program's settings.

    packed: pairs of a module and a pickle, which has triples of a place in that module, its value, and
    whether that is the default. A task that does not use a module needs neither that module nor its settings,
    so they are loaded when it is imported.
    """

    def __init__(self, packed):
        self.packed = dict(packed)
        self._loaded = {}  # by module
        self._watched = []  # a Glance at each setting that is not the default, since it was written

    def put_all(self):
        """Write the settings for a call: all for the first one, later those that have changed."""
        if in_program:
            return
        if _in_force and (_in_force[0] is self or _in_force[0].packed == self.packed):
            for glance in _in_force[0]._watched:
                if not glance.is_same():
                    self._put(glance.place, glance.value)
                    glance.look()
            return
        leave()
        _in_force.append(self)
        del self._watched[:]
        if [module for module in self.packed if module not in sys.modules]:
            sys.meta_path.insert(0, _Finder)
        for module in self.packed:
            if module in sys.modules:
                self.put(module)

    def put(self, module):
        """Write the settings of a module."""
        if module not in self._loaded:
            self._loaded[module] = []
            try:
                found = pickle.loads(self.packed[module])
                self._loaded[module] = [(one[0], _adapted(*one[:2]), one[2]) for one in found]
            except Exception:  # they refer to something that this computer lacks
                _complain(module)
        for place, value, is_default in self._loaded[module]:
            if place not in _of_process and self._put(place, value) and not is_default:
                self._watched.append(Glance(place, value))

    def _put(self, place, value):
        """Write a setting; return whether it can be read again."""
        try:
            before = _before_task(place, value)
            if before is _NOTHING or not _same(before, value):
                _before.setdefault(place, before)
                write(place, value)
        except Exception:
            is_statement = place[-1] == "registration"  # within a function
            _complain(is_statement and " ".join(place[2].split()[2:]) or ".".join(place[:-1]))
            return False
        return place[-1] not in ("registration", "additions")


class Glance(object):
    """Tells quickly whether a setting is unchanged, and keeps its `value` for the caller."""

    def __init__(self, place, value):
        self.place, self.value = place, value
        self.look()

    def look(self):
        """Note how it is now."""
        place, kind = self.place, self.place[-1]
        peek = _PEEKS.get(kind) or _KINDS[kind][0]
        self.peek = lambda: peek(*_found(place))
        try:
            if len(place) == 3:  # the module stays the same object, which saves the search for each task
                owner, name = _found(place)
                direct = {"setter": _getter(name), "limit": name}.get(kind)
                self.peek = direct and getattr(owner, direct) or functools.partial(peek, owner, name)
            self.seen = _copy(self.peek())
        except Exception:
            self.seen = _NOTHING

    def is_readable(self):
        """Return whether `peek` has worked, and returned what `seen` is a copy of."""
        return self.seen is not _NOTHING

    def is_same(self):
        """Return whether it is certain that it has not changed since, or still cannot be read."""
        try:
            now = self.peek()
        except Exception:
            return self.seen is _NOTHING
        return now is self.seen or _same(now, self.seen)


def _copy(value):
    if type(value) is dict:
        return dict([(key, _copy(value[key])) for key in value])
    return type(value)(map(_copy, value)) if type(value) in (list, tuple) else value


def keep_changes(call):
    """Call an Executor's initializer, and keep the settings that it changes for all later functions.

    The program's settings must be in force.
    """
    places = [one[0] for last in _in_force for loaded in last._loaded.values() for one in loaded]
    places += [row[0] for row in TABLE]
    before = [Glance(place, None) for place in places if place[-1] != "variables"]
    call()
    for glance in before:
        if glance.seen is _NOTHING:  # it has imported the library
            glance.look()
            if glance.seen is _NOTHING or is_default(glance.place, read(glance.place)):
                continue
        elif glance.is_same():
            continue
        _of_process.add(glance.place)
        _before.pop(glance.place, None)
    _before.pop(ENVIRONMENT, None)
    leave()


def is_default(place, value):
    """Return whether a setting of TABLE has the value that it has in a new process."""
    return [1 for row in TABLE if row[0] == place and _same(value, row[1])] != []


def holds_filters():
    """Return whether each call gets the program's filters of warnings, whatever the last one has left."""
    return bool(_in_force) and _WARNINGS not in _of_process


def _complain(name):
    """Write to the task's stderr that a setting is lost, with the exception that is being handled."""
    words = name, text.reason(sys.exc_info()[1])
    sys.stderr.write("pymw worker: the program's setting %s does not hold here: %s\n" % words)


def _before_task(place, wanted):
    """Return a setting's value; _NOTHING for an attribute that the program has added to a library."""
    if place[-1] == "variables":
        return dict([(key, os.environ.get(key)) for key in wanted])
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
        place, value = _before.popitem()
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
        if not _in_force or name not in _in_force[0].packed:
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
        if _in_force == [settings]:
            settings.put(module.__name__)

    return exec_module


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
    """Return an object by its module and the steps to it; None if there is none."""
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
    """Call a pickled registration, once in a process. `function` is None after the task has ended."""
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


def _read_context(owner, name):
    """Return the same with the names of the traps, in a fixed order."""
    value = _read_decimal(owner, name)
    return value[:6] + (sorted([trap.__name__ for trap in value[6]]),)


def _write_decimal(owner, name, value):
    owner.setcontext(owner.Context(*(value[:6] + ([],) + value[6:])))


def _write_context(owner, name, value):
    _write_decimal(owner, name, value[:6] + ([getattr(owner, trap) for trap in value[6]],))


def _categories(locale):
    names = ("LC_COLLATE", "LC_MONETARY", "LC_NUMERIC", "LC_TIME")
    return [getattr(locale, name) for name in names]


def _peek_locale(owner, name):
    return getattr(owner, name)(owner.LC_ALL)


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


def _peek_logging(owner, name):
    found = [owner.root.manager.disable]
    for logger in [owner.root] + list(owner.root.manager.loggerDict.values()):
        if type(logger) is not owner.PlaceHolder:
            found.append((logger.level, logger.propagate, logger.disabled))
            for handler in logger.handlers:
                found.append((handler, handler.level, handler.formatter))
    return found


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


_NEW = {}  # by name: modules as they are before any program has used them
_DIALECT = "delimiter quotechar escapechar doublequote skipinitialspace lineterminator quoting strict"


def _new(name):
    """Return a second copy of a small module, which has the defaults."""
    if name not in _NEW:
        from importlib.util import module_from_spec  # novm

        module = module_from_spec(sys.modules[name].__spec__)
        module.__spec__.loader.exec_module(module)
        _NEW[name] = module
    return _NEW[name]


def _options(now, defaults, change, peek=None):
    """Return a kind for a library with many options, whose value has only those that are not the default.

    `now(module)` and `defaults(module)` return the options as dictionaries, and `change(module, name, value)`
    sets one.
    """

    def read_options(owner, name):
        first = defaults(owner)
        return dict([(key, one) for key, one in now(owner).items() if not _same(first.get(key), one)])

    def write_options(owner, name, value):
        first, before = defaults(owner), read_options(owner, name)
        for key in list(value) + [key for key in before if key not in value and key in first]:
            wanted = value.get(key, first.get(key))
            if not _same(before.get(key, _NOTHING), wanted):
                change(owner, key, wanted)

    return read_options, write_options, lambda owner, name: (peek or now)(owner)


def _dialect(csv, dialect):
    dialect = csv.reader([], dialect).dialect
    return dict([(part, getattr(dialect, part)) for part in _DIALECT.split()])


def _dialects(csv):
    return dict([(name, _dialect(csv, name)) for name in csv.list_dialects()])


def _first_dialects(csv):
    first = ("excel", csv.excel), ("excel-tab", csv.excel_tab), ("unix", csv.unix_dialect)  # novm
    return dict([(name, _dialect(csv, dialect)) for name, dialect in first])


def _types(mimetypes):
    """Return the types of files by (whether they are standard, suffix). It reads them at its first use."""
    maps = mimetypes._db and mimetypes._db.types_map or ({}, {})
    return dict([((bool(strict), key), maps[strict][key]) for strict in (0, 1) for key in maps[strict]])


def _first_types(mimetypes):
    if mimetypes._db is None:
        return {}
    if _new("mimetypes")._db is None:
        _new("mimetypes").init()
    return _types(_new("mimetypes"))


def _pandas_options(pandas):
    config = sys.modules["pandas._config.config"]
    found = {}
    for key in config._registered_options:
        value = config._global_config
        for step in key.split("."):  # get_option warns of old names
            value = value[step]
        found[key] = value
    return found


def _first_pandas_options(pandas):
    options = sys.modules["pandas._config.config"]._registered_options
    return dict([(key, options[key].defval) for key in options])


def _styles(params):
    """Return matplotlib's settings, without those for the program's windows."""
    found = dict(dict.items(params))  # its own methods have side effects, and are slow
    for key in ("backend", "backend_fallback", "interactive"):
        found.pop(key, None)
    return found


def _read_backend(owner, name):
    """Return matplotlib's backend if it only writes files; None for others."""
    backend = dict.get(owner.rcParams, "backend")
    is_for_files = isinstance(backend, str) and backend.lower() in "agg cairo pdf pgf ps svg".split()
    return is_for_files and backend or None


def _print_options(numpy):
    found = numpy.get_printoptions()
    found.pop("override_repr", None)  # newer than its other options, and reset by each change of one
    return found


def _first_print_options(numpy):
    found = dict(edgeitems=3, threshold=1000, floatmode="maxprec", precision=8, suppress=False, linewidth=75)
    return dict(found, nanstr="nan", infstr="inf", sign="-", formatter=None, legacy=False)


def _write_print_options(owner, name, value):
    owner.set_printoptions(**dict(_first_print_options(owner), **value))  # one by one loses the formatter


def _write_variables(owner, name, value):
    """Set environment variables, and remove those whose value is None."""
    for key in value:
        if value[key] is None:
            os.environ.pop(key, None)
        elif os.environ.get(key) != value[key]:
            os.environ[key] = value[key]
    if "TZ" in value and hasattr(time, "tzset"):  # the C library has read it when the process began
        time.tzset()


def _peek_variables(owner, name):
    return getattr(os.environ, "_data", None) or dict(os.environ)  # decoding them takes long


_OPTIONS = {
    "dialects": _options(
        _dialects,
        _first_dialects,
        lambda csv, name, parts: csv.register_dialect(name, **parts),
        lambda csv: list(map(csv.get_dialect, csv.list_dialects())),
    ),
    "types": _options(
        _types,
        _first_types,
        lambda mimetypes, key, kind: mimetypes.add_type(kind, key[1], key[0]),
        lambda mimetypes: mimetypes._db and mimetypes._db.types_map,
    ),
    "pandas": _options(
        _pandas_options,
        _first_pandas_options,
        lambda pandas, key, value: pandas.set_option(key, value),
        lambda pandas: sys.modules["pandas._config.config"]._global_config,
    ),
    "styles": _options(
        lambda matplotlib: _styles(matplotlib.rcParams),
        lambda matplotlib: _styles(matplotlib.rcParamsDefault),
        lambda matplotlib, key, value: matplotlib.rcParams.update({key: value}),
    ),
    "xarray": _options(
        lambda xarray: xarray.core.options.OPTIONS,
        lambda xarray: _new("xarray.core.options").OPTIONS,
        lambda xarray, key, value: xarray.set_options(**{key: value}),
    ),
    "sklearn": _options(
        lambda sklearn: sklearn.get_config(),
        lambda sklearn: sklearn._config._global_config,
        lambda sklearn, key, value: sklearn.set_config(**{key: value}),
    ),
    "special": _options(
        lambda special: special.geterr(),
        lambda special: dict(dict.fromkeys(special.geterr(), "ignore"), memory="raise"),
        lambda special, key, value: special.seterr(**{key: value}),
    ),
    "print": _options(_print_options, _first_print_options, None),
}
# By kind: how to read a setting, and how to write it.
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
    "weekday": (lambda owner, name: owner.firstweekday(), _write_limit),
    "context": (_read_context, _write_context),
    "backend": (_read_backend, lambda owner, name, value: value and owner.use(value)),
    "variables": (lambda owner, name: None, _write_variables),
}
_KINDS.update([(kind, _OPTIONS[kind][:2]) for kind in _OPTIONS])
_KINDS["print"] = _KINDS["print"][0], _write_print_options
# Faster than reading, for what is looked at for each task: the result changes whenever the setting does.
_PEEKS = dict([(kind, _OPTIONS[kind][2]) for kind in _OPTIONS])
_PEEKS.update(context=_read_decimal, locale=_peek_locale, logging=_peek_logging, warnings=getattr)
_PEEKS.update(variables=_peek_variables, additions=getattr)

ENVIRONMENT = ("os", "environ", "variables")  # only the master knows which of them to send
ARGV = ("sys", "argv", "contents")  # the same: only for functions that read it
_WARNINGS = ("warnings", "filters", "warnings")
_TRAPS = ["DivisionByZero", "InvalidOperation", "Overflow"]
# The settings that are read whenever their library is loaded, and their defaults.
TABLE = [
    (("calendar", "setfirstweekday", "weekday"), 0),
    (("csv", "field_size_limit", "limit"), 131072),
    (("csv", "", "dialects"), {}),
    (("decimal", "getcontext", "context"), (28, "ROUND_HALF_EVEN", -999999, 999999, 1, 0, _TRAPS)),
    (("locale", "setlocale", "locale"), ("C",) * 4),
    (("logging", "Logger", "logging"), [0, {}]),
    (("mimetypes", "", "types"), {}),
    (("socket", "setdefaulttimeout", "setter"), None),
    (ARGV, None),
    (("sys", "set_int_max_str_digits", "setter"), 4300),
    (("sys", "setrecursionlimit", "setter"), 1000),
    (_WARNINGS, None),
    (("matplotlib", "", "styles"), {}),
    (("matplotlib", "use", "backend"), None),
    (("mpmath", "iv", "prec", "attribute"), 53),
    (("mpmath", "mp", "prec", "attribute"), 53),
    (("mpmath", "mp", "pretty", "attribute"), False),
    (("mpmath", "mp", "trap_complex", "attribute"), False),
    (("numpy", "", "print"), {}),
    (("numpy", "seterr", "setter"), dict(divide="warn", over="warn", under="ignore", invalid="warn")),
    (("numpy", "seterrcall", "setter"), None),
    (("numpy.ma.core", "masked_print_option", "_display", "attribute"), "--"),
    (("numpy.ma.core", "masked_print_option", "_enabled", "attribute"), True),
    (("numpy.polynomial._polybase", "ABCPolyBase", "_use_unicode", "attribute"), True),
    (("pandas", "", "pandas"), {}),
    (("scipy.special", "", "special"), {}),
    (("sklearn", "", "sklearn"), {}),
    (("xarray", "", "xarray"), {}),
]
