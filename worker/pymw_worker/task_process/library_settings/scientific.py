"""The kinds of settings that belong to one scientific library each. None of them imports its library."""

import sys

from pymw_worker.task_process.library_settings.kinds import Kind, Options, PristineModule


class MatplotlibStyles(Options):
    """`matplotlib.rcParams["font.size"] = 14`"""

    _OF_WINDOWS = ("backend", "backend_fallback", "interactive")  # a task has no screen

    def current(self, matplotlib):
        return self._styles(matplotlib.rcParams)

    def defaults(self, matplotlib):
        return self._styles(matplotlib.rcParamsDefault)

    def change(self, matplotlib, key, value):
        matplotlib.rcParams.update({key: value})

    def _styles(self, parameters):
        styles = dict(dict.items(parameters))  # its own methods have side effects, and are slow
        for key in self._OF_WINDOWS:
            styles.pop(key, None)
        return styles


class MatplotlibBackend(Kind):
    """`matplotlib.use("pdf")`. The value is None for a backend that opens windows."""

    _FOR_FILES = ("agg", "cairo", "pdf", "pgf", "ps", "svg")

    def read(self, matplotlib, name):
        backend = dict.get(matplotlib.rcParams, "backend")  # rcParams["backend"] would choose and load one
        if isinstance(backend, str) and backend.lower() in self._FOR_FILES:
            return backend
        return None

    def write(self, matplotlib, name, value):
        if value:
            matplotlib.use(value)


class NumpyPrintOptions(Options):
    """`numpy.set_printoptions(precision=3)`"""

    _DEFAULTS = {
        "edgeitems": 3,
        "threshold": 1000,
        "floatmode": "maxprec",
        "precision": 8,
        "suppress": False,
        "linewidth": 75,
        "nanstr": "nan",
        "infstr": "inf",
        "sign": "-",
        "formatter": None,
        "legacy": False,
    }

    def current(self, numpy):
        options = numpy.get_printoptions()
        options.pop("override_repr", None)  # newer than its other options, and reset by each change of one
        return options

    def defaults(self, numpy):
        return self._DEFAULTS

    def write(self, numpy, name, value):
        numpy.set_printoptions(**dict(self._DEFAULTS, **value))  # one by one would lose the formatter


class PandasOptions(Options):
    """`pandas.set_option("display.precision", 3)`"""

    def current(self, pandas):
        config = self._config()
        options = {}
        for key in config._registered_options.copy():
            value = config._global_config
            for step in key.split("."):  # get_option warns of old names
                value = value[step]
            options[key] = value
        return options

    def defaults(self, pandas):
        registered = self._config()._registered_options.copy()
        return dict([(key, registered[key].defval) for key in registered])

    def change(self, pandas, key, value):
        pandas.set_option(key, value)

    def peek(self, pandas, name):
        return self._config()._global_config

    def _config(self):
        return sys.modules["pandas._config.config"]


class ScipySpecialErrors(Options):
    """`scipy.special.seterr(singular="raise")`"""

    def current(self, special):
        return special.geterr()

    def defaults(self, special):
        defaults = dict.fromkeys(special.geterr(), "ignore")
        defaults["memory"] = "raise"
        return defaults

    def change(self, special, key, value):
        special.seterr(**{key: value})


class SklearnConfig(Options):
    """`sklearn.set_config(transform_output="pandas")`"""

    def current(self, sklearn):
        return sklearn.get_config()

    def defaults(self, sklearn):
        return sklearn._config._global_config  # set_config changes a copy of it

    def change(self, sklearn, key, value):
        sklearn.set_config(**{key: value})


class XarrayOptions(Options):
    """`xarray.set_options(keep_attrs=True)`"""

    def __init__(self):
        self._pristine = PristineModule("xarray.core.options")

    def current(self, xarray):
        return xarray.core.options.OPTIONS

    def defaults(self, xarray):
        return self._pristine.get().OPTIONS

    def change(self, xarray, key, value):
        xarray.set_options(**{key: value})
