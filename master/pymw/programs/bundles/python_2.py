"""Gives a function's text the meaning that it has in Python 3, on a volunteer's Python 2.

    def simulate(steps):
        return 1 / steps
    master.submit(simulate, 4, portable=True)

Under Python 2, `1 / 4` would be 0.
"""

from __future__ import annotations

_AS_PYTHON_3 = """\
from __future__ import {features}
__metaclass__ = type
try:
    range = xrange
except NameError:
    pass
"""


def adapted(source: str, python: str) -> str:
    """Return the text, after the lines that it needs if a range of versions includes Python 2."""
    if not python.startswith("2."):
        return source
    if source.startswith("from __future__ import annotations"):  # it must stay first, and excludes Python 2
        return source
    if python.startswith("2.5"):
        features = "division, with_statement"
    else:
        features = "division, print_function, with_statement"
    return _AS_PYTHON_3.format(features=features) + source
