"""Removes the "variants" in buda_apps/, by which PyMW 1.1.0 sent layers, and rescues the jobs that use them.

Schedulers from 24 February to 15 August 2026 crash on such a folder, in every request of every application
(BOINC's commit 90ad85c092 is the fix). A folder is rewritten as a list of layers with the same name, and its
jobs become jobs with that list.
"""

from __future__ import annotations

import json
import re
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from pymw.boinc.protocol import layer_list, project_facts
from pymw.boinc.protocol.job_names import CARD_APP
from pymw.boinc.protocol.layer_list import ON, LayerList, ListedLayer
from pymw.boinc.protocol.statuses import State
from pymw.system import files
from pymw_packager.names import APP

from pymw_server.stock import applications, plan_classes
from pymw_server.stock.database import Database
from pymw_server.stock.home import APPS, ServerHome
from pymw_server.stock.layers import documents

FOLDER = "buda_apps"
PREFIX = f"{APP}_layers_"
_PLAN_CLASS = re.compile(rf"{APP}\w*{ON}[\w-]+")
_NAME = re.compile(rf"<buda_app_name>({PREFIX}[0-9a-f]{{24}})</buda_app_name>\n?")
_JOBS = """
SELECT w.id, w.xml_doc FROM workunit w JOIN app a ON a.id = w.appid
WHERE a.name IN %s AND w.assimilate_state = 0 AND w.error_mask = 0 AND LOCATE(%s, w.xml_doc)"""
# A job that was tied to an app version is free again: that version is of another application.
_CONVERT = f"""
UPDATE workunit w LEFT JOIN result r ON r.workunitid = w.id AND r.server_state = {State.UNSENT:d}
SET w.appid = %s, r.appid = %s, w.xml_doc = %s, w.app_version_id = 0 WHERE w.id = %s"""


class _Job(NamedTuple):
    """A workunit with variants: its id, its XML, and the name of their folder."""

    workunit: int
    document: str
    folder: str


def _folders(home: ServerHome) -> list[Path]:
    return sorted((home.folder / FOLDER).glob(f"{PREFIX}*"))


def _are_offered(home: ServerHome) -> bool:
    """Return whether pymw.json tells programs of 1.1.0 to write variants."""
    try:
        return b'"variants"' in home.facts.read_bytes()
    except OSError:
        return False


def are_present(home: ServerHome) -> bool:
    """Return whether a project has variants, offers them, or has their plan classes. Raises ProjectError."""
    return bool(_are_offered(home) or _folders(home) or plan_classes.matching(home.folder, _PLAN_CLASS))


def remove(home: ServerHome, database: Database) -> str:
    """Remove the variants, convert their jobs, and describe the outcome. Raises ProjectError."""
    if _are_offered(home):
        project_facts.read(home.facts).write(home.facts)
    for folder in _folders(home):
        _write_list(home, folder)
    jobs = [job for job in _jobs(database) if home.in_download(job.folder).exists()]
    for job in jobs:
        _convert(home, database, *job)
    # Last, so that the next setup continues after an interruption.
    for folder in _folders(home):
        with files.error_context(folder, "removed"):
            shutil.rmtree(folder)
    plan_classes.remove(home.folder, plan_classes.matching(home.folder, _PLAN_CLASS))
    return "removed; their jobs continue when the daemons have been restarted" if jobs else "removed"


def _jobs(database: Database) -> Iterator[_Job]:
    """Yield the unfinished workunits with variants."""
    for workunit, data in database.rows(_JOBS, (APPS, f"<buda_app_name>{PREFIX}")):
        document = data.decode("latin-1")
        if name := _NAME.search(document):
            yield _Job(workunit, document, name[1])


def _write_list(home: ServerHome, folder: Path) -> None:
    app, platforms = APP, {}
    for path in folder.glob("*/variant.json"):
        plan_class, _, platform = path.parent.name.partition(ON)
        with files.error_context(path, "read"):
            try:
                variant = json.loads(path.read_bytes())
                inputs = documents.entries(variant["file_infos"] + variant["file_refs"])
            except (ValueError, TypeError, KeyError):
                continue  # no job can have used it, and it must go all the same
        platforms[platform] = tuple(ListedLayer(file, logical) for logical, file in inputs.items())
        app = CARD_APP if plan_class.startswith(CARD_APP) else APP
    listing = home.in_download(folder.name)
    with files.error_context(listing, "written"):
        if not listing.exists():  # otherwise an earlier call may have removed a part of the folder
            listing.parent.mkdir(exist_ok=True)
            files.write_durably(listing, LayerList(app, platforms).data(), files.PUBLIC)


def _convert(home: ServerHome, database: Database, workunit: int, document: str, name: str) -> None:
    with files.error_context(home.in_download(name), "read"):
        listing = documents.describe(home, name, layer_list.LOGICAL_NAME)
    document = documents.with_inputs(_NAME.sub("", document), [listing])
    app = applications.add_layers_app(database)
    database.change(_CONVERT, (app, app, document.encode("latin-1"), workunit))
