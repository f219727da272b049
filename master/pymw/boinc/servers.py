"""Finds parts of `pymw_server` by name. The master never imports that package, which imports the master."""

import pkgutil
from typing import Any


def find(name: str) -> Any:
    """Load and return a module or its member, such as "cli.project" or "directories:open_backend"."""
    return pkgutil.resolve_name(f"pymw_server.{name}")
