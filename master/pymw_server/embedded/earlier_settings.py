"""Keeps the settings of existing projects whose defaults have changed since.

A new project's file states every setting, so only an earlier or a hand-written file lacks one.
"""

from typing import Any

UNSTATED: dict[str, Any] = {"create_accounts": True}  # new projects are closed from 2.0.0 on
