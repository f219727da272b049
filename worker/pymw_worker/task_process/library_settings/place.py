"""Names a setting by its path, so that another process can find it."""

import sys


class Place(tuple):
    """A module, the attributes that lead from it to a setting, and the name of the setting's kind.

        ("mpmath", "mp", "prec", "attribute")    mpmath.mp.prec
        ("numpy", "seterr", "setter")            numpy.seterr and numpy.geterr
        ("pandas", "", "pandas")                 all options of pandas; this kind needs no attribute

    Pickles and the keys of runs have places as plain tuples.
    """

    __slots__ = ()

    @property
    def module(self):
        """The name of the module whose import makes the setting available."""
        return self[0]

    @property
    def steps(self):
        """The attributes that lead from the module to the setting."""
        return self[1:-1]

    @property
    def name(self):
        """The last of the steps."""
        return self[-2]

    @property
    def kind(self):
        """The key of table.KINDS that tells how to read and write the setting."""
        return self[-1]


def find(path):
    """Return an object by its module and the attributes that lead to it; None if there is none.

    An attribute that ends with "()" is called, as in ("numba", "get_config()", "threads").
    """
    value = sys.modules.get(path[0])
    for step in path[1:]:
        value = getattr(value, step.rstrip("()"), None)
        if step.endswith("()") and value is not None:
            value = value()
    return value
