"""What a code bundle needs of installed metadata: entry points, and that of the user's editable projects."""

import sys
from collections.abc import Collection, Set
from pathlib import Path
from urllib.parse import urlparse
from urllib.request import url2pathname

from pymw_packager import private_files
from pymw_packager.layers import distributions, needs
from pymw_packager.names import PYMW


def entry_modules(mentions: Set[str], hosts: Set[str]) -> set[str]:
    """Return the modules of the entry points that a task may load, although it does not import them.

    These are all in the groups that its code names, and editable projects' loaded ones for its packages.

    Args:
        mentions: the names and short strings in the task's code.
        hosts: the top-level names of the installed modules that it imports.
    """
    reads_groups = "entry_points" in mentions
    modules = set[str]()
    for distribution in distributions.installed().values():
        if not reads_groups and not distribution.is_editable:
            continue
        for entry in distribution.entry_points:
            if entry.group.endswith("_scripts"):
                continue
            is_named = reads_groups and entry.group in mentions
            is_loaded = distribution.is_editable and entry.module in sys.modules
            if is_named or (is_loaded and hosts & needs.owners_of_group(entry.group)):
                modules.add(entry.module)
    return modules


def metadata_for(files: Collection[Path]) -> dict[str, bytes]:
    """Return the metadata of the editable projects that have some of these modules, by path beside them."""
    members = {}
    for project in distributions.installed().values():
        if not project.is_editable or project.name == PYMW:
            continue
        folder = Path(url2pathname(urlparse(project.address).path))
        if any(file.is_relative_to(folder) for file in files):
            dist_info = f"{project.name.replace('-', '_')}-{project.version}.dist-info"
            members[f"{dist_info}/METADATA"] = private_files.without_logins(project.metadata_text.encode())
            if entry_points := project.read("entry_points.txt"):
                members[f"{dist_info}/entry_points.txt"] = entry_points.encode()
    return members
