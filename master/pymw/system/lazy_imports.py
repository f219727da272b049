"""Keeps PyMW's own imports eager under `-X lazy_imports=all` of Python 3.15 (PEP 810).

The import hook cannot import what it needs while it runs, and some modules are imported for their effects.
"""

import sys
from typing import Any

_OURS = ("pymw", "pymw_packager", "pymw_platforms", "pymw_server", "pymw_worker")


def exempt_pymw() -> None:
    """Add to the program's filter for lazy imports. It does nothing under older Pythons."""
    functions = vars(sys)
    if "set_lazy_imports_filter" not in functions:
        return
    earlier = functions["get_lazy_imports_filter"]()

    def may_be_lazy(importer: str | None, *imported: Any) -> bool:
        if str(importer).partition(".")[0] in _OURS:
            return False
        return earlier is None or bool(earlier(importer, *imported))

    functions["set_lazy_imports_filter"](may_be_lazy)
