"""Keeps the settings of existing projects whose defaults have changed since.

A new project's file states every setting, so only an earlier or a hand-written file lacks one.
"""

UNSTATED: dict[str, object] = {"create_accounts": True}  # new projects are closed from 2.0.0 on
