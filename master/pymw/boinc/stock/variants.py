"""Removes the "variants" in buda_apps/, by which PyMW 1.1.0 sent layers.

Schedulers from 24 February to 15 August 2026 crash on such a folder, in every request of every application
(BOINC's commit 90ad85c092 is the fix). A scheduler's files don't tell its date, so a folder that jobs still
use stays only while the scheduler is seen to reply.
"""

from __future__ import annotations

import re
import shutil
from pathlib import Path

from pymw_packager.names import APP

from pymw.boinc.protocol import project_facts
from pymw.boinc.stock import scheduler
from pymw.boinc.stock.database import Database
from pymw.boinc.stock.home import APPS, ServerHome
from pymw.system.files import error_context

FOLDER = "buda_apps"
PREFIX = f"{APP}_layers_"
PLAN_CLASS = re.compile(rf"{APP}\w*_on_[\w-]+")
_NAME = re.compile(rb"<buda_app_name>(%b[0-9a-f]{24})</buda_app_name>\n?" % PREFIX.encode())
_JOBS = """
SELECT w.id, w.xml_doc FROM workunit w JOIN app a ON a.id = w.appid
WHERE a.name IN %s AND w.assimilate_state = 0 AND w.error_mask = 0 AND LOCATE(%s, w.xml_doc)"""


def folders(home: ServerHome) -> list[Path]:
    """Return the folders of variants that PyMW has written."""
    return sorted((home.folder / FOLDER).glob(f"{PREFIX}*"))


def are_offered(home: ServerHome) -> bool:
    """Return whether pymw.json tells programs of 1.1.0 to write variants."""
    try:
        return b'"variants"' in home.facts.read_bytes()
    except OSError:
        return False


def remove(home: ServerHome, database: Database) -> int:
    """Stop offering variants, and remove those that can go; return how many stay. Raises ProjectError."""
    if are_offered(home):
        project_facts.read(home.facts).write(home.facts)
    present = folders(home)
    if not present:
        return 0
    used = set[str]()
    if scheduler.probe(home).replies:
        rows = database.rows(_JOBS, (APPS, f"<buda_app_name>{PREFIX}"))
        used = {name.decode() for _, document in rows for name in _NAME.findall(document)}
    for folder in present:
        if folder.name not in used:
            with error_context(folder, "removed"):
                shutil.rmtree(folder)
    return len(folders(home))
