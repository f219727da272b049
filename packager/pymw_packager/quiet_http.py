"""Keeps PyMW's own requests out of the program's log: httpx logs each request at the level INFO."""

from __future__ import annotations

import logging
import sys
from traceback import walk_stack

_BETWEEN = ("httpx", "logging", "contextlib")  # the packages whose frames are between a caller and the filter


def hide_own_requests() -> None:
    """Drop httpx's records of the requests that PyMW makes. Those of the program are logged as before."""
    logging.getLogger("httpx").addFilter(_is_of_program)


def _is_of_program(_: logging.LogRecord) -> bool:
    modules = (str(frame.f_globals.get("__name__")) for frame, _line in walk_stack(sys._getframe(1)))
    caller = next((name for name in modules if not name.startswith(_BETWEEN)), "")
    return caller.partition(".")[0] not in ("pymw", "pymw_packager", "pymw_server")
