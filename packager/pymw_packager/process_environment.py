"""Reads this process's environment variables, which another thread may change at any moment."""

import os


def copy() -> dict[str, str]:
    """Return the environment variables. Their own `copy` raises KeyError if one is removed meanwhile."""
    variables = {name: os.environ.get(name) for name in os.environ}
    return {name: value for name, value in variables.items() if value is not None}
