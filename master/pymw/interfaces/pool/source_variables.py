"""Gives a command or a portable function the environment variables of its submit, in an older process.

    master = pymw.Master()
    os.environ["RATE"] = "0.3"             # the workers start without it
    master.submit(pymw.command("./sim"))

A pickle has them among its settings. Source has no settings, so each task brings the changes. They may be
passwords, and so are in no bundle.
"""

from __future__ import annotations

import os
import tempfile
from collections.abc import Callable, Mapping
from typing import Any

from pymw_worker.task_process import library_settings
from pymw_worker.task_process.library_settings import table

Changes = dict[str, str | None]  # None removes a variable


def changes(before: Mapping[str, str], now: Mapping[str, str] | None) -> Changes:
    """Return what leads from some variables to those of a task; nothing for a task without any."""
    if now is None or now is before:
        return {}
    removed: Changes = dict.fromkeys(before.keys() - now.keys())
    return removed | dict(now.items() - before.items())


def call_with(changed: Changes, function: Callable[..., Any], *args: Any) -> Any:
    """Call a function with these changes, and then undo them."""
    library_settings.leave()  # or the end of an earlier pickle's settings would overwrite them
    before = {name: os.environ.get(name) for name in changed}
    temporary_folder = tempfile.tempdir  # the module remembers the first TMPDIR that it sees
    table.write(table.ENVIRONMENT, changed)
    try:
        return function(*args)
    finally:
        table.write(table.ENVIRONMENT, before)
        tempfile.tempdir = temporary_folder
