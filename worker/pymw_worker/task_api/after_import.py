"""Lets a finder on sys.meta_path act as soon as a module has been imported. It needs Python 3.4."""

import sys


def find_spec(finder, name, path, target, callback):
    """Return the spec that the finders after this one find. Its import then calls callback(name)."""
    for other in sys.meta_path[sys.meta_path.index(finder) + 1 :]:
        if not hasattr(other, "find_spec"):
            continue
        spec = other.find_spec(name, path, target)
        if spec is not None:
            if hasattr(spec.loader, "exec_module"):
                spec.loader = _Loader(spec.loader, callback)
            return spec
    return None


class _Loader(object):
    """Stands in for the loader of one module.

    The real loader must not be changed: all modules of a zip file share one, as does the standard library of
    an embedded Python.
    """

    def __init__(self, loader, callback):
        self._loader = loader
        self._callback = callback

    def __getattr__(self, name):
        return getattr(self._loader, name)

    def exec_module(self, module):
        """Execute the module, which sees only its real loader."""
        name = module.__spec__.name
        module.__loader__ = module.__spec__.loader = self._loader
        self._loader.exec_module(module)
        self._callback(name)
