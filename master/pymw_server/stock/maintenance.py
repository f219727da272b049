"""Lets clients come back soon if they ask while we restart a project's daemons.

Without its feeder, the scheduler sends clients away for config.xml's `maintenance_delay`: an hour, unless the
owner has set it. The scheduler reads that file for each request, and the last of two equal elements counts.
"""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from pymw.errors import ProjectError
from pymw.system import files

from pymw_server.stock import backups
from pymw_server.stock.xml_edit import New, XmlText

_DELAY = "maintenance_delay"
# The decimals tell our element from the owner's, so the next restart removes one that a kill has left.
_SECONDS = "10.000001"


@contextmanager
def short_delay(path: Path) -> Iterator[None]:
    """Shorten the delay in a config.xml while this block runs. Raises ProjectError."""
    try:
        with suppress(ProjectError), _edited(path) as config:  # a full disk must not prevent a restart
            for settings in list(config.root.all("config"))[:1]:
                config.append(settings, New(_DELAY, _SECONDS))
        yield
    finally:
        with _edited(path) as config:
            while _remove_ours(config):
                pass


def _remove_ours(config: XmlText) -> bool:
    """Remove one of our elements; return False if there is none."""
    for settings in config.root.all("config"):
        for delay in settings.all(_DELAY):
            if config.text(delay) == _SECONDS:
                config.remove(delay)
                return True
    return False


@contextmanager
def _edited(path: Path) -> Iterator[XmlText]:
    """Save this block's changes. The file keeps its time: a newer one means that daemons need a restart."""
    with files.error_context(path, "written"):
        status, before = path.stat(), path.read_bytes()
        config = XmlText(before, path.name)
        yield config
        if config.data != before:
            backups.rewrite_again(path, config.data)
            os.utime(path, ns=(status.st_atime_ns, status.st_mtime_ns))
