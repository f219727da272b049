"""Lets only one computer open a project's database at a time, as pymw/system/claims.py describes."""

from __future__ import annotations

import contextlib

from pymw.errors import ProjectError
from pymw.system.claims import Claim, Computer, HeldElsewhere

from pymw_server.embedded import settings
from pymw_server.embedded.layout import Layout


def claim_project(layout: Layout) -> Claim:
    """Claim a project's database. Raises ProjectError if another computer has it open."""
    layout.require_locks()
    try:
        return Claim(layout.claims)
    except HeldElsewhere as held:
        raise ProjectError(_refusal(layout, held.computer)) from None


def _refusal(layout: Layout, other: Computer) -> str:
    url = "URL"
    with contextlib.suppress(ProjectError):
        url = settings.read(layout.settings).url
    plain_http = " set PYMW_PLAIN_HTTP=1," if url.startswith("http:") else ""
    interface = f"pymw.BOINCInterface({url!r}, key={str(layout.task_key)!r})"
    return (
        f"the project {layout.folder} is open on the computer {other.name}, and a second computer would "
        f"damage its database. Run this on {other.name}, or stop the server and the programs there. To use "
        f"the project's URL in a program here,{plain_http} run `pymw account add {url}` with the key in "
        f"{layout.key('owner_key')}, and write pymw.Master({interface})"
    )
