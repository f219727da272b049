"""Reads the text of a RECORD, in which an installer lists the files of a distribution.

The master asks this at each start, so the module imports next to nothing.
"""

import re

_TOP_LEVEL = re.compile(r"^(\w+)(?:/|\.py,|\.[\w.-]*(?:so|pyd),)", re.MULTILINE)


def top_level_modules(record: str) -> set[str]:
    """Return the names of the top-level packages, modules and extension modules in a RECORD."""
    return set(_TOP_LEVEL.findall(record)) - {"__pycache__"}
