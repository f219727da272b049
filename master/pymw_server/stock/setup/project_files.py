"""Changes files of the project: project.xml, its programs, and its shared folders."""

from __future__ import annotations

import contextlib
import os
import stat
from collections.abc import Container, Iterable, Iterator
from pathlib import Path

from pymw.boinc.protocol.job_names import CARD_APP
from pymw.cli.findings import Finding, fault, ok, repairable
from pymw.system import files
from pymw.terminal import typed
from pymw_packager.names import APP
from pymw_platforms import Platform

from pymw_server.stock import template_files
from pymw_server.stock.home import ServerHome
from pymw_server.stock.xml_edit import New, XmlText

FRIENDLY_NAMES = {APP: "PyMW", CARD_APP: "PyMW on graphics cards"}


_SHARED = stat.S_ISGID | stat.S_IRWXG


def names(project: XmlText, tag: str) -> set[str]:
    """Return the names of the elements with this tag: "app" or "platform"."""
    return {project.text(name).strip() for element in project.root.all(tag) for name in element.all("name")}


def with_only(project: XmlText, wanted: Container[str]) -> bytes:
    """Return project.xml with only these applications and platforms."""
    root = project.root
    entries = [
        node
        for node in root.children
        if any(project.text(name).strip() in wanted for name in node.all("name"))
    ]
    kept = b"".join(project.data[node.begin : node.end] for node in entries)
    return project.data[: root.content] + kept + project.data[root.content_end :]


def add_application(
    project: XmlText, platforms: Iterable[Platform], apps: Iterable[str] = (APP,)
) -> list[str]:
    """Add applications and these platforms to project.xml in memory; return a description of the changes.

    Raises ProjectError.
    """
    changes = []
    present = names(project, "platform")
    for platform in platforms:
        if platform.name not in present:
            _add(project, "platform", platform.name, platform.title)
            changes.append(f"the platform {platform.name} is new")
    for app in apps:
        if app not in names(project, "app"):
            _add(project, "app", app, FRIENDLY_NAMES[app])
            changes.append(f"the application {app} is new")
    return changes


def _add(project: XmlText, tag: str, name: str, friendly_name: str) -> None:
    entries = (New("name", name), New("user_friendly_name", friendly_name))
    project.append(project.root, New(tag, children=entries))


def share(home: ServerHome) -> str:
    """Let the web server, the daemons and users' programs all add input files; describe the result.

    Each of them would create folders with its own group and umask, where the others could not write. So all
    folders are created in advance, and new files in them get the project's group.

    Raises ProjectError.
    """
    facts = home.download_dir.stat()
    mode, closed = stat.S_IMODE(facts.st_mode) | _SHARED, 0
    for folder in _folders(home):
        with files.error_context(folder, "made"):
            folder.mkdir(exist_ok=True)
            if not _is_shared(folder, home):
                with contextlib.suppress(PermissionError):  # the web server created it
                    os.chown(folder, -1, facts.st_gid)
                    folder.chmod(mode)
                closed += not _is_shared(folder, home)
    return f"{closed} belong to other users: see pymw_setup --check" if closed else "open"


def check_sharing(home: ServerHome) -> Iterator[Finding]:
    """Check that all members of the project's group can write into the folders for input files."""
    folders = list(_folders(home))
    closed = [folder for folder in folders if folder.is_dir() and not _is_shared(folder, home)]
    if closed:
        tops = home.download_dir, home.folder / template_files.FOLDER
        places = " ".join(map(typed, tops))
        several = f"{len(closed)} directories, such as {closed[0]}, are"
        subject = f"{closed[0]} is" if len(closed) == 1 else several
        yield fault(
            f"{subject} closed to other users in the project's group: "
            "programs, the web server or the daemons may fail there",
            f"sudo chgrp -R {_group(home)} {places}; sudo find {places} -type d -exec chmod g+rwxs {{}} +",
        )
    elif not all(folder.is_dir() for folder in folders):
        yield repairable("some directories for input files do not exist yet")
    else:
        yield ok(f"all users in the group {_group(home)} may submit")


def _folders(home: ServerHome) -> Iterator[Path]:
    yield home.download_dir
    for number in range(home.fanout):
        yield home.download_dir / f"{number:x}"
    yield home.folder / template_files.FOLDER
    yield home.folder / template_files.FOLDER / "tmp"  # for jobs submitted by URL


def _is_shared(folder: Path, home: ServerHome) -> bool:
    facts = folder.stat()
    return facts.st_mode & _SHARED == _SHARED and facts.st_gid == home.download_dir.stat().st_gid


def _group(home: ServerHome) -> str:
    try:
        return home.download_dir.group()
    except KeyError:
        return str(home.download_dir.stat().st_gid)
