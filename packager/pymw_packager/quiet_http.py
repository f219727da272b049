"""Provides httpx so that the program does not notice PyMW's requests. Import httpx from here.

httpx logs each request at the level INFO. If click is installed, it also imports its command line, and with
that rich, which draws from the module `random`. A program that has seeded it would get other numbers.
"""

from __future__ import annotations

import logging
import sys
from traceback import walk_stack

__all__ = ["hide_own_requests", "httpx"]

_COMMAND_LINE = "httpx._main"  # httpx does without it if its import fails
_BETWEEN = ("httpx", "logging", "contextlib")  # the packages whose frames are between a caller and the filter

sys.modules.setdefault(_COMMAND_LINE, None)  # type: ignore[arg-type]  # None makes that import fail
try:
    import httpx
finally:
    if sys.modules[_COMMAND_LINE] is None:
        del sys.modules[_COMMAND_LINE]


def hide_own_requests() -> None:
    """Drop httpx's records of the requests that PyMW makes. Those of the program are logged as before."""
    logging.getLogger("httpx").addFilter(_is_of_program)


def _is_of_program(_: logging.LogRecord) -> bool:
    modules = (str(frame.f_globals.get("__name__")) for frame, _line in walk_stack(sys._getframe(1)))
    caller = next((name for name in modules if not name.startswith(_BETWEEN)), "")
    return caller.partition(".")[0] not in ("pymw", "pymw_packager", "pymw_server")
