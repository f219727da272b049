"""Provides modules of which only some functions and classes were sent: those that import PyMW.

pickle and multiprocessing look up a class by the name of its module, and must find the same class. All other
names come from the module itself, if this computer has it. Only for Python 3, because code is sent by value
only there.
"""

import os
import sys
import types

from pymw_worker.task_process import lookups

_PREFIXES = [os.path.join(path, "") for path in (sys.prefix, os.path.dirname(os.__file__))]


class Finder(object):
    """Lets `import` find these modules. One for each program."""

    def __init__(self):
        self.names = {}  # by module: its functions and classes that were sent, by name
        self._replaced = None  # modules of this computer that are replaced for now, by name

    def names_of(self, module):
        """Return the dictionary for the sent names of a module; None if the module is installed.

        Installed modules send by value only functions that have no name there, such as decorated ones.
        """
        if module not in self.names:
            self.leave()
            if not _is_installed(module.split(".")[0]):
                self.names[module] = {}
            self.enter()
        return self.names.get(module)

    def enter(self):
        """Put these modules in front of those that this computer has."""
        if self._replaced is None and self.names:
            self._replaced = dict([(name, _remove(name)) for name in self.names if name in sys.modules])
            sys.meta_path.insert(0, self)

    def leave(self):
        """Restore the modules of this computer."""
        if self._replaced is None:
            return
        sys.meta_path.remove(self)
        for name, module in sys.modules.copy().items():
            if isinstance(module, _Partial):
                _remove(name)
        for name, module in self._replaced.items():
            sys.modules[name] = module
            package, _, last = name.rpartition(".")
            if package in sys.modules:
                setattr(sys.modules[package], last, module)
        self._replaced = None

    def find_spec(self, name, path=None, target=None):
        """Find one of these modules or a package that contains one, as a finder on sys.meta_path."""
        inside = [module for module in self.names if module.startswith(name + ".")]
        if name not in self.names and not inside:
            return None
        real = lookups.probe(self._find_elsewhere, name, path)
        if name not in self.names and real is not None:
            return real
        from importlib.machinery import ModuleSpec  # novm

        spec = ModuleSpec(name, self, loader_state=real)
        places = getattr(real, "submodule_search_locations", None)
        if places is not None or inside:
            spec.submodule_search_locations = list(places or ())
        return spec

    def _find_elsewhere(self, name, path):
        # Only those behind this one: others do the same, and two that ask each other never end.
        for finder in sys.meta_path[sys.meta_path.index(self) + 1 :]:
            if hasattr(finder, "find_spec"):
                spec = finder.find_spec(name, path, None)
                if spec is not None:
                    return spec
        return None

    def create_module(self, spec):
        """Create one of these modules, as a loader of importlib."""
        return _Partial(spec, self.names.get(spec.name, {}))

    def exec_module(self, module):
        """Do nothing: names are looked up when they are used."""


def _remove(name):
    """Take a module out of sys.modules, and out of its package; return it."""
    module = sys.modules.pop(name)
    package, _, last = name.rpartition(".")
    if package in sys.modules and vars(sys.modules[package]).get(last) is module:
        delattr(sys.modules[package], last)
    return module


def _is_installed(name):
    """Return whether a top-level module or package is installed, not the user's own."""
    from importlib.util import find_spec  # novm

    try:
        spec = lookups.probe(find_spec, name)
    except ValueError:  # it exists, but does not say where it comes from
        return False
    if spec is None:
        return False
    places = [spec.origin or ""] + list(spec.submodule_search_locations or ())
    for place in places:
        parts = place.replace(os.sep, "/").split("/")
        if "site-packages" in parts or "dist-packages" in parts:
            return True
        if [path for path in _PREFIXES if place.startswith(path)]:
            return True
    return spec.origin in ("built-in", "frozen")


class _Partial(types.ModuleType):
    def __init__(self, spec, names):
        types.ModuleType.__init__(self, spec.name)
        self.__dict__["__pymw_parts__"] = [names, spec.loader_state]

    def __getattr__(self, name):
        names, rest = self.__dict__["__pymw_parts__"]
        if name in names:
            return names[name]
        if rest is None or (name.startswith("__") and name.endswith("__")):
            raise AttributeError("the part of the module %s that was sent has no %s" % (self.__name__, name))
        if not isinstance(rest, types.ModuleType):
            from importlib.util import module_from_spec  # novm

            spec, rest = rest, module_from_spec(rest)
            self.__dict__["__pymw_parts__"][1] = rest
            spec.loader.exec_module(rest)
        return getattr(rest, name)
