"""Programs whose tasks lack some state, although nothing but a fork of the program can show that.

Each defines `function`, and may replace `submit(master)`. what-travels.md names their kinds.
"""

import re
import textwrap
from pathlib import Path
from typing import NamedTuple

from tests.master.programs import write


class Hidden(NamedTuple):
    """A program, and a part of its doubt. `libraries` names an environment of scripts/libraries."""

    text: str
    doubt: str
    modules: dict[str, str] | None = None
    libraries: str = "locked"


def _both(in_task: object, in_program: object) -> str:
    return f"is {in_task} in the task, and {in_program} in your program"


PROGRAMS = {
    "parsed flags": Hidden(
        """
        from flags import function, options
        options.parse_command_line(["program", "--steps=500"])
        """,
        _both(20, 1000),
        {
            "flags.py": "from tornado.options import define, options\n"
            "define('steps', default=10)\n"
            "def function(): return 2 * options.steps\n"
        },
    ),
    "an open with block": Hidden(
        """
        import jax
        def function(): return float(jax.numpy.asarray(1e8 + 2.0000002) - 1e8)
        def submit(master):
            with jax.enable_x64(True): return master.submit(function)
        """,
        "is 0.0 in the task, and 2.0000001",
        libraries="models",
    ),
    "a name in a formula": Hidden(
        """
        import patsy
        def center(x): return [each - sorted(x)[1] for each in x]
        FORMULA = "center(x) - 1"
        def function(): return patsy.dmatrix(FORMULA, {"x": [1, 2, 9]})[:, 0].tolist()
        """,
        _both(-3.0, -1.0),
    ),
    "an attribute that pickling leaves out": Hidden(
        """
        from scipy.spatial import KDTree
        TREE = KDTree([[0, 0], [2, 0]])
        TREE.scale = 1000
        def function(): return 2 * getattr(TREE, "scale", 1)
        """,
        _both(2, 2000),
    ),
    "a setter of compiled code": Hidden(
        """
        import pickle
        from rdkit import Chem
        Chem.SetDefaultPickleProperties(Chem.PropertyPickleOptions.AllProps)
        def function():
            molecule = Chem.MolFromSmiles("C")
            molecule.SetProp("name", "methane")
            return Chem.Mol(molecule.ToBinary()).HasProp("name")
        """,
        _both(0, 1),
    ),
    "the identity of NaN": Hidden(
        """
        import numpy
        def function(x): return x is numpy.nan
        def submit(master): return master.submit(function, numpy.nan)
        """,
        _both(False, True),
    ),
    "an index's private attribute": Hidden(
        """
        import pandas
        INDEX = pandas.Index([1, 2])
        INDEX._unit = "mm"
        def function(): return getattr(INDEX, "_unit", "m")
        """,
        _both("'m'", "'mm'"),
    ),
    "a setting through exec": Hidden(
        """
        import networkx
        exec("networkx.config.cache_converted_graphs = False")
        def function(): return networkx.config.cache_converted_graphs
        """,
        _both(True, False),
    ),
    "a getter that denies its setting": Hidden(
        """
        import calendar
        def absent(): raise KeyError("first weekday")
        calendar.setfirstweekday(3)
        calendar.firstweekday.__self__.__class__.getfirstweekday.__code__ = absent.__code__
        def function(): return calendar.c._firstweekday
        """,
        _both(0, 3),
    ),
    "a module with a computed name": Hidden(
        """
        import importlib, models.linear
        models.linear.Model.gain = 5
        def function(name):
            import models
            return importlib.import_module(name).Model.gain
        def submit(master): return master.submit(function, "models.linear")
        """,
        _both(1, 5),
        {"models/__init__.py": "", "models/linear.py": "class Model: gain = 1\n"},
    ),
}
OF_ALL_KINDS = list(PROGRAMS)[:4]  # those that also run under a real client

_PROGRAM = """\
import sys, pymw
from pymw.spot_checks import verdicts
verdicts._MOST_REPETITIONS = 2  # twenty starts of these libraries take long
def submit(master): return master.submit(function)
{text}
with pymw.Master(*sys.argv[1:], spot_check=True) as master:
    submit(master).result()
"""


def write_program(folder: Path, name: str) -> None:
    """Write program.py, which takes the arguments of a Master."""
    hidden = PROGRAMS[name]
    write(
        folder, {"program.py": _PROGRAM.format(text=textwrap.dedent(hidden.text)), **(hidden.modules or {})}
    )


def assert_is_found(name: str, messages: str) -> None:
    """Check that the doubt has both values, and blames no computer."""
    (doubt,) = re.findall(r".*\) differs .*", messages)
    assert "differs from the same call in your program" in doubt and PROGRAMS[name].doubt in doubt, messages
    assert "0 values agreed, 1 differed" in messages
