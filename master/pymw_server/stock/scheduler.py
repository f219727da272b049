"""Asks a project's scheduler whether it works, through the web server, as a client would."""

from __future__ import annotations

import re
from typing import NamedTuple

from pymw.errors import ProjectError
from pymw.terminal import in_a_line

from pymw_server.stock.home import ServerHome

_TIMEOUT = 5  # seconds: results wait meanwhile
_ADDRESS = re.compile(r"<scheduler>\s*(https?://[^<\s]+)\s*</scheduler>")
_MESSAGE = re.compile(r"<message[^>]*>([^<]{1,200})")


class Health(NamedTuple):
    """How a scheduler has answered. If it cannot be reached from here, both fields are empty.

    Attributes:
        replies: whether its program has run to its end, and written a reply.
        error: why it gives no tasks to any client, in a sentence.
    """

    replies: bool = False
    error: str = ""


def probe(home: ServerHome) -> Health:
    """Send an empty request, which a working scheduler rejects with a proper reply."""
    try:
        listing = (home.folder / "html" / "user" / "schedulers.txt").read_text("latin-1")
    except OSError:
        return Health()
    address = _ADDRESS.search(listing)
    return probe_url(address[1]) if address else Health()


def probe_url(url: str) -> Health:
    """Probe the scheduler at a URL."""
    from pymw_server.stock import client_requests  # noqa: PLC0415  slow to import

    try:
        answer = client_requests.post_as_client(url, _TIMEOUT, b"")
    except ProjectError:
        return Health()
    if not answer.is_success:
        return Health(error=f"the scheduler {url} answers {answer.describe()}")
    if "</scheduler_reply>" not in answer.text:
        return Health(error=f"{url} does not answer as a scheduler")
    if "<project_is_down" in answer.text:
        message = _MESSAGE.search(answer.text)
        cause = in_a_line(message[1]) if message else "it is down"
        return Health(True, f"the scheduler gives no tasks: {cause}")
    return Health(True)
