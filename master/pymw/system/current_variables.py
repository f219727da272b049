"""Reads the environment variables quickly enough for each `submit`."""

from __future__ import annotations

import os
from collections.abc import Mapping
from typing import Any

from pymw_packager import process_environment

_last: tuple[Any, Mapping[str, str]] = None, {}


def read() -> Mapping[str, str]:
    """Return the environment variables. All callers share one copy for as long as they are unchanged."""
    global _last  # noqa: PLW0603  threads replace both parts at once
    encoded = getattr(os.environ, "_data", os.environ)  # decoding them takes long
    last_encoded, variables = _last
    if encoded != last_encoded:
        last_encoded = dict(encoded)
        variables = process_environment.copy()
        _last = last_encoded, variables
    return variables
