"""The built-in classes of dictionaries. The `frozendict` of Python 3.15 is no subclass of `dict`."""

import sys

# A tuple of that class; empty under older Pythons.
FROZENDICT = tuple(filter(None, [getattr(sys.modules.get("builtins"), "frozendict", None)]))
DICTS = (dict,) + FROZENDICT


def values_of(mapping):
    """Return the values of an instance of DICTS, without running any code of a subclass."""
    base = dict if issubclass(type(mapping), dict) else FROZENDICT[0]
    return base.values(mapping)
