"""The kinds of settings that belong to one module of the standard library each; logging is in loggers.py."""

import os
import sys
import time

from pymw_worker.task_process.library_settings.kinds import Kind, Options, PristineModule
from pymw_worker.task_process.library_settings.place import find


class FirstWeekday(Kind):
    """`calendar.setfirstweekday(6)`"""

    def read(self, calendar, name):
        return calendar.firstweekday()

    def write(self, calendar, name, value):
        calendar.setfirstweekday(value)


class CsvDialects(Options):
    """`csv.register_dialect("semicolons", delimiter=";")`"""

    _PARAMETERS = "delimiter quotechar escapechar doublequote skipinitialspace lineterminator quoting strict"

    def current(self, csv):
        return dict([(name, self._parameters(csv, name)) for name in csv.list_dialects()])

    def defaults(self, csv):
        built_in = ("excel", csv.excel), ("excel-tab", csv.excel_tab), ("unix", csv.unix_dialect)  # novm
        return dict([(name, self._parameters(csv, dialect)) for name, dialect in built_in])

    def change(self, csv, name, parameters):
        csv.register_dialect(name, **parameters)

    def peek(self, csv, name):
        return list(map(csv.get_dialect, csv.list_dialects()))

    def _parameters(self, csv, dialect):
        complete = csv.reader([], dialect).dialect
        return dict([(name, getattr(complete, name)) for name in self._PARAMETERS.split()])


class DecimalContextWithClasses(Kind):
    """decimal's context as release 1.0.0 sent it: the arguments of Context, without the flags."""

    def read(self, decimal, name):
        prec, rounding, emin, emax, capitals, clamp, _flags, traps = decimal.getcontext().__reduce__()[1]
        return prec, rounding, emin, emax, capitals, clamp, traps

    def write(self, decimal, name, value):
        prec, rounding, emin, emax, capitals, clamp, traps = value
        decimal.setcontext(decimal.Context(prec, rounding, emin, emax, capitals, clamp, [], traps))


class DecimalContext(DecimalContextWithClasses):
    """`decimal.getcontext().prec = 50`. The traps are names in a fixed order, so that keys stay the same."""

    def peek(self, decimal, name):
        return DecimalContextWithClasses.read(self, decimal, name)

    def read(self, decimal, name):
        value = DecimalContextWithClasses.read(self, decimal, name)
        numbers, traps = value[:-1], value[-1]
        return numbers + (sorted([trap.__name__ for trap in traps]),)

    def write(self, decimal, name, value):
        numbers, trap_names = value[:-1], value[-1]
        traps = [getattr(decimal, trap) for trap in trap_names]
        DecimalContextWithClasses.write(self, decimal, name, numbers + (traps,))


class Locale(Kind):
    """`locale.setlocale(locale.LC_ALL, "de_DE")`

    The value has the locale of each of the _CATEGORIES. Workers get it `with_origin`. The keys of runs don't,
    because Python takes LC_CTYPE from the terminal.
    """

    _CATEGORIES = ("LC_COLLATE", "LC_MONETARY", "LC_NUMERIC", "LC_TIME")

    def read(self, locale, name):
        return tuple([locale.setlocale(getattr(locale, category)) for category in self._CATEGORIES])

    def peek(self, locale, name):
        return locale.setlocale(locale.LC_ALL)

    def write(self, locale, name, value):
        count = len(self._CATEGORIES)
        locale_names, origin = value[:count], value[count:]
        if origin:
            ctype, _ = origin
            # Python decodes the names of months by LC_CTYPE. A locale of the others has their encoding, too.
            _set_ctype(locale, [ctype] + [each for each in locale_names if each != "C"])
        for category, locale_name in zip(self._CATEGORIES, locale_names):
            locale.setlocale(getattr(locale, category), locale_name)

    def foreign_system(self, value):
        """Return the name of this process's system if a value comes from another one; otherwise None."""
        origin = value[len(self._CATEGORIES) :]
        system = _system_of_locales()
        return system if origin and origin[-1] != system else None

    def read_replaced(self, place, new_value):
        value = Kind.read_replaced(self, place, new_value)
        return self.with_origin(value) if len(new_value) > len(value) else value

    def with_origin(self, value):
        """Return a value of this process, followed by its LC_CTYPE and the name of its system."""
        locale = sys.modules["locale"]
        return value + (locale.setlocale(locale.LC_CTYPE), _system_of_locales())


def _set_ctype(locale, locale_names):
    """Set LC_CTYPE to the first of these locales that this computer has."""
    for locale_name in locale_names:
        try:
            locale.setlocale(locale.LC_CTYPE, locale_name)
            return
        except locale.Error:
            pass


def _system_of_locales():
    """Return whose definitions of locales this process has. musl accepts any name, but has none."""
    try:
        return os.confstr("CS_GNU_LIBC_VERSION").split()[0]
    except (AttributeError, ValueError, EnvironmentError):
        return sys.platform


class MimeTypes(Options):
    """`mimetypes.add_type("text/x-log", ".log")`. The keys are pairs: whether it is strict, and a suffix."""

    def __init__(self):
        self._pristine = PristineModule("mimetypes")

    def current(self, mimetypes):
        types = {}
        if mimetypes._db is not None:  # it reads the system's types at its first use
            for is_strict in (False, True):
                for suffix, mime_type in mimetypes._db.types_map[is_strict].copy().items():
                    types[is_strict, suffix] = mime_type
        return types

    def defaults(self, mimetypes):
        if mimetypes._db is None:
            return {}
        pristine = self._pristine.get()
        if pristine._db is None:
            pristine.init()
        return self.current(pristine)

    def change(self, mimetypes, key, mime_type):
        is_strict, suffix = key
        mimetypes.add_type(mime_type, suffix, is_strict)

    def peek(self, mimetypes, name):
        return mimetypes._db and mimetypes._db.types_map


class _AwaitedCategory(type):
    """Stands in for a category of warnings whose module is not loaded yet: the task may still import it."""

    def __subclasscheck__(cls, other):
        category = find([cls.__module__] + cls.__qualname__.split("."))  # novm
        return isinstance(category, type) and issubclass(other, category)


def active_filters(warnings):
    """Return the list of the filters that hold for the caller.

    In free-threaded builds, and with -X context_aware_warnings, `catch_warnings` keeps its filters in a
    context variable. Python has no public way to read them.
    """
    if "_get_filters" in warnings.__dict__:  # hasattr is slow for a name that a module lacks
        return warnings._get_filters()
    return warnings.filters


class WarningFilters(Kind):
    """`warnings.simplefilter("error")`

    Categories are sent by name, because a task may not use the packages that define them.
    """

    def peek(self, warnings, name):
        return active_filters(warnings)

    def read(self, warnings, name):
        filters = []
        for action, message, category, module, line in list(active_filters(warnings)):
            qualified_name = getattr(category, "__qualname__", category.__name__)
            filters.append((action, message, category.__module__, qualified_name, module, line))
        return filters

    def write(self, warnings, name, value):
        filters = []
        for action, message, category_module, qualified_name, module, line in value:
            category = find([category_module] + qualified_name.split("."))
            if category is None:
                names = {"__module__": category_module, "__qualname__": qualified_name}
                category = _AwaitedCategory(qualified_name.split(".")[-1], (Warning,), names)
            filters.append((action, message, category, module, line))
        active_filters(warnings)[:] = filters
        # Entering this context is the public way to make the module forget what the old filters have decided.
        context = warnings.catch_warnings()  # novm
        context.__enter__()
        context.__exit__(None, None, None)


class EnvironmentVariables(Kind):
    """`os.environ["MODE"] = "fast"`. The master chooses the variables to send; None removes one."""

    def read(self, owner, name):
        return None

    def read_replaced(self, place, new_value):
        return dict([(key, os.environ.get(key)) for key in new_value])

    def peek(self, owner, name):
        return getattr(os.environ, "_data", None) or dict(os.environ)  # decoding them takes long

    def write(self, owner, name, value):
        for key in value:
            if value[key] is None:
                os.environ.pop(key, None)
            elif os.environ.get(key) != value[key]:
                os.environ[key] = value[key]
        if "TZ" in value and hasattr(time, "tzset"):  # the C library has read it when the process began
            time.tzset()
