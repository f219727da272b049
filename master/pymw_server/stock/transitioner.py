"""Recognises a failure of BOINC's transitioner that a restart does not end.

The transitioner joins workunits with their results, and takes consecutive rows for one workunit's. Its query
has no ORDER BY. While the table `result` is small, MariaDB uses its join buffer, which mixes the rows of two
workunits. The transitioner then misses results, makes a new one under a name that exists, and exits.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

from pymw.errors import ProjectError

from pymw_server.stock import daemons
from pymw_server.stock.home import ServerHome

PROGRAM = "transitioner"
CAUSE = (
    'the transitioner exits with "Duplicate entry", because MariaDB\'s join buffer mixes the results of two '
    "jobs while a project has few"
)
_SETTING = "SHOW GLOBAL VARIABLES LIKE %s"  # MySQL has no such variable, and returns no row


def is_stopped_by_join_buffer(
    home: ServerHome, rows: Callable[[str, Sequence[Any]], list[tuple[Any, ...]]]
) -> bool:
    """Return whether it has exited for this cause, and would again; `rows` asks the database.

    Raises ProjectError.
    """
    try:
        processes = daemons.local_daemons(home)
    except (ProjectError, OSError):  # config.xml is being written
        return False
    stopped = [each for each in processes if each.daemon.program == PROGRAM and each.pid is None]
    if not any("Duplicate entry" in daemons.last_log(home, each.daemon) for each in stopped):
        return False
    return any(int(level) for _, level in rows(_SETTING, ("join_cache_level",)))


def remedy(start_command: str) -> str:
    """Return what the owner should do. PyMW doesn't do it, because other projects may share the database."""
    return (
        f"on the server, run `sudo mariadb -e 'SET GLOBAL join_cache_level=0'` and then `{start_command}`; "
        "to keep the setting, add join_cache_level=0 to the section [mysqld] of MariaDB's configuration"
    )
