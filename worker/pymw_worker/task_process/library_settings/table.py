"""The settings of well-known libraries. They are read whenever the library is loaded, however they were made.

Most libraries need no entry: the master finds `library.x = 1` and `library.set_x(1)` in the program's text
(pymw/programs/settings/in_text.py). A setting needs one if that misses it, for example because a context
manager, a file of options or another library makes it. To add one:

1. Add its place and its default to DEFAULTS. If a general kind of kinds.py fits, that is all.
2. Otherwise write a kind in scientific.py (usually a subclass of Options), and name it in KINDS.
3. A changed setting makes a run compute its tasks again. If this one cannot change a value, name it in
   pymw/programs/settings/values.py, _WITHOUT_EFFECT. If it traps errors, name it in early.py, _OF_ERRORS.

Once a library has an entry, the master no longer looks for calls of its setters in the program's text. So
list all of its settings.
"""

from pymw_worker.task_process.library_settings import kinds, loggers, scientific, standard_library
from pymw_worker.task_process.library_settings.place import Place

# Stored bundles and the keys of runs have these names: never change one.
KINDS = {
    "additions": kinds.Additions(),
    "attribute": kinds.Attribute(),
    "contents": kinds.Contents(),
    "limit": kinds.Limit(),
    "option": kinds.KeyedSetter(),
    "registration": kinds.Registration(),
    "setter": kinds.Setter(),
    "update": kinds.KeyedUpdate(),
    "context": standard_library.DecimalContext(),
    "decimal": standard_library.DecimalContextWithClasses(),
    "dialects": standard_library.CsvDialects(),
    "locale": standard_library.Locale(),
    "logging": loggers.Loggers(),
    "types": standard_library.MimeTypes(),
    "variables": standard_library.EnvironmentVariables(),
    "warnings": standard_library.WarningFilters(),
    "weekday": standard_library.FirstWeekday(),
    "backend": scientific.MatplotlibBackend(),
    "pandas": scientific.PandasOptions(),
    "print": scientific.NumpyPrintOptions(),
    "sklearn": scientific.SklearnConfig(),
    "special": scientific.ScipySpecialErrors(),
    "styles": scientific.MatplotlibStyles(),
    "xarray": scientific.XarrayOptions(),
}

ENVIRONMENT = Place(("os", "environ", "variables"))  # not in the table: the master chooses what to send
ARGV = Place(("sys", "argv", "contents"))  # sent only to functions that read it
WARNING_FILTERS = Place(("warnings", "filters", "warnings"))

DECIMAL_TRAPS = ["DivisionByZero", "InvalidOperation", "Overflow"]  # those of a new process
# Pairs of a place and its value in a new process. The keys of runs depend on their order.
DEFAULTS = [
    (("calendar", "setfirstweekday", "weekday"), 0),
    (("csv", "field_size_limit", "limit"), 131072),
    (("csv", "", "dialects"), {}),
    (("decimal", "getcontext", "context"), (28, "ROUND_HALF_EVEN", -999999, 999999, 1, 0, DECIMAL_TRAPS)),
    (("locale", "setlocale", "locale"), ("C", "C", "C", "C")),
    (("logging", "Logger", "logging"), [0, {}]),
    (("mimetypes", "", "types"), {}),
    (("socket", "setdefaulttimeout", "setter"), None),
    (ARGV, None),
    (("sys", "set_int_max_str_digits", "setter"), 4300),
    (("sys", "setrecursionlimit", "setter"), 1000),
    (WARNING_FILTERS, None),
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
PLACES = [Place(path) for path, _ in DEFAULTS]
_DEFAULT_AT = dict(DEFAULTS)


def has(place):
    """Return whether a setting is in the table."""
    return place in _DEFAULT_AT


def is_default(place, value):
    """Return whether a setting is in the table, and has the value that it has in a new process."""
    return has(place) and kinds.same(value, _DEFAULT_AT[place])


def read(place):
    """Return the value of any setting. Raises whatever its library raises."""
    kind = KINDS[place.kind]
    return kind.read(*kind.target(place))


def write(place, value):
    """Change any setting. Raises whatever its library raises."""
    kind = KINDS[place.kind]
    arguments = kind.target(place) + (value,)
    kind.write(*arguments)
