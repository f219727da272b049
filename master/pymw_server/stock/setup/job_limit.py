"""Limits how many of PyMW's jobs a computer has at a time, in BOINC's config_aux.xml.

A client asks for hours of work, so without a limit the first one takes a whole map. Unlike
max_wus_in_progress in config.xml, this file names the applications that it applies to.
"""

from __future__ import annotations

from pymw.boinc.protocol.layer_list import platform_app
from pymw.system import files
from pymw_packager.names import APP
from pymw_platforms import all_platforms

from pymw_server.stock import applications
from pymw_server.stock.database import Database
from pymw_server.stock.home import ServerHome
from pymw_server.stock.setup import scheduling
from pymw_server.stock.xml_edit import XmlText

NAME = "config_aux.xml"
JOBS = 2  # for each processor: one runs while the client reports the last and downloads the next
_ENTRY = """\
        <app>
            <app_name>{app}</app_name>
            <cpu_limit><jobs>{jobs}</jobs><per_proc/></cpu_limit>
        </app>
"""


def suits(home: ServerHome, config: XmlText, database: Database) -> bool:
    """Return whether a project has neither its own limits nor other applications. Raises ProjectError."""
    if (home.folder / NAME).exists() or scheduling.setting(config, "max_wus_in_progress") is not None:
        return False
    # Clients would fill their queues with the others' jobs, while PyMW's kept the feeder's slots from them.
    return all(map(applications.is_ours, applications.offered(database)))


def write(home: ServerHome) -> str:
    """Create the file, and describe the outcome. Raises ProjectError."""
    # The file is the owner's from now on, so it also names the platforms that an upgrade may add.
    apps = [APP, *(platform_app(APP, platform.name) for platform in all_platforms())]
    entries = "".join(_ENTRY.format(app=app, jobs=JOBS) for app in apps)
    text = f"<config>\n    <max_jobs_in_progress>\n{entries}    </max_jobs_in_progress>\n</config>\n"
    path = home.folder / NAME
    with files.error_context(path, "written"):
        files.write_durably(path, text.encode("ascii"), files.PUBLIC)
    return "written; raise its numbers if volunteers are often offline"
