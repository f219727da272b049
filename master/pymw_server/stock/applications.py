"""Finds PyMW's applications in a project's database, and tells the feeder of changes."""

from __future__ import annotations

import math

from pymw.boinc.protocol.layer_list import LAYERS_APP, ON

from pymw_server.stock.database import Database
from pymw_server.stock.home import APPS, ServerHome

# The room in the feeder's shared memory (sched/sched_shmem.h). With more, the feeder exits.
MOST_APPS = 10
MOST_VERSIONS = 99

_TRIGGER = "reread_db"
_VERSIONS = """
SELECT DISTINCT a.name, v.platformid, v.plan_class, IF(a.min_version, v.version_num, 0)
FROM app_version v JOIN app a ON a.id = v.appid JOIN platform p ON p.id = v.platformid
WHERE v.deprecated = 0 AND a.deprecated = 0 AND p.deprecated = 0 AND v.version_num >= a.min_version"""


def is_platform_app(name: str) -> bool:
    """Return whether an application is one of PyMW's for a single platform."""
    app, separator, _ = name.partition(ON)
    return bool(separator) and app in APPS


def is_for_layers(name: str) -> bool:
    """Return whether an application has PyMW's jobs with layers."""
    return name == LAYERS_APP or is_platform_app(name)


def is_ours(name: str) -> bool:
    """Return whether an application is one of PyMW's."""
    return name in APPS or is_for_layers(name)


def ids(database: Database) -> dict[str, int]:
    """Return the ids of all applications by their names. Raises ProjectError."""
    return dict(database.rows("SELECT name, id FROM app"))


def offered(database: Database) -> list[str]:
    """Return the names of the applications that the feeder reads. Raises ProjectError."""
    return [name for (name,) in database.rows("SELECT name FROM app WHERE deprecated = 0 ORDER BY id")]


def offered_versions(database: Database) -> list[str]:
    """Return the application of each app version that the feeder reads. Raises ProjectError."""
    return [name for name, *_ in database.rows(_VERSIONS)]


def fit_the_feeder(database: Database) -> bool:
    """Return whether the feeder has room for all applications and versions. Raises ProjectError."""
    return len(offered(database)) <= MOST_APPS and len(offered_versions(database)) <= MOST_VERSIONS


def add(database: Database, name: str, friendly_name: str) -> int:
    """Add a deprecated application, unless it exists; return its id. Raises ProjectError.

    A deprecated application takes no room in the feeder, and the feeder skips its jobs.
    """
    if name not in ids(database):
        database.change(
            "INSERT INTO app (create_time, name, user_friendly_name, deprecated)"
            " VALUES (UNIX_TIMESTAMP(), %s, %s, 1)",
            (name, friendly_name),
        )
    return ids(database)[name]


def add_layers_app(database: Database) -> int:
    """Add the application in which jobs wait for a platform; return its id. Raises ProjectError."""
    return add(database, LAYERS_APP, "PyMW with packages")


def tell_feeder(home: ServerHome) -> None:
    """Make the feeder empty its slots, and read the applications and their versions again."""
    (home.folder / _TRIGGER).touch()


def is_feeder_told(home: ServerHome) -> bool:
    """Return whether the feeder has yet to act on `tell_feeder`."""
    return (home.folder / _TRIGGER).exists()


def rereads_to_forget(home: ServerHome) -> int:
    """Return how often the feeder must be told until it has forgotten all its present jobs.

    It fills the emptied slots from the rest of its last query, however old that is, and so with jobs that
    have since been cancelled or moved (get_job_from_db in sched/feeder.cpp). With --allapps, each
    application's shares of the query and of the slots are rounded separately.
    """
    return 1 + math.ceil(home.feeder_query_size / home.feeder_slots) + home.feeds_all_apps
