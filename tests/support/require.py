"""Skips a test when this machine lacks something that it needs. In CI that is a failure (selection.py)."""

import os

import pytest

IN_CI = os.environ.get("CI", "").lower() not in ("", "0", "false")


def require(there: object, what: str) -> None:
    """Skip the test unless a component exists.

    Args:
        there: any true value if the component exists.
        what: names the component and says how to get it.
    """
    if not there:
        pytest.skip(f"this machine lacks {what}")
