"""Asks a project's scheduler whether it works, through the web server, as a client would."""

from __future__ import annotations

import http.client
import re
import urllib.error
import urllib.request
from typing import NamedTuple

from pymw.terminal import in_a_line

from pymw_server.stock.home import ServerHome

_TIMEOUT = 5  # seconds: results wait meanwhile
_LARGEST = 1 << 16  # bytes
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
    request = urllib.request.Request(url, headers={"User-Agent": "pymw"})
    try:
        with urllib.request.urlopen(request, timeout=_TIMEOUT) as response:
            reply = response.read(_LARGEST).decode("latin-1")
    except urllib.error.HTTPError as error:
        error.close()
        return Health(error=f"the scheduler {url} answers {error.code} {error.reason}")
    except (OSError, ValueError, http.client.HTTPException):
        return Health()
    if "</scheduler_reply>" not in reply:
        return Health(error=f"{url} does not answer as a scheduler")
    if "<project_is_down" in reply:
        message = _MESSAGE.search(reply)
        cause = in_a_line(message[1]) if message else "it is down"
        return Health(True, f"the scheduler gives no tasks: {cause}")
    return Health(True)
