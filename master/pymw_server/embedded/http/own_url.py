"""Checks that a project's URL leads to its server.

It may not after the server was started on another login node, or after a laptop has joined another network.
"""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable

import httpx
from pymw.boinc.protocol.markup import element

from pymw_server.embedded.scheduling.replies import ProjectUrls

_CONNECT_SECONDS = 10.0
_ANSWER_SECONDS = 120.0  # the server listens already, but may still be starting its own client
_MOST_CHARACTERS = 4096  # of an answer, which may be another program's

log = logging.getLogger("pymw.server")


def check_in_background(url: str, remedy: Callable[[], str]) -> None:
    """Warn, with the sentences that `remedy` returns, if the project does not answer at its URL."""

    def check() -> None:
        if cause := problem(url):
            log.warning("%s does not lead from here to this server (%s). %s", url, cause, remedy())

    threading.Thread(target=check, name="pymw-own-url", daemon=True).start()


def problem(url: str) -> str:
    """Return why the project does not answer at its URL; "" if it does."""
    timeout = httpx.Timeout(_ANSWER_SECONDS, connect=_CONNECT_SECONDS)
    # The request has no secret, and only volunteers' computers need to trust the certificate. Unlike a
    # client, a transport uses no proxy of the environment, and logs nothing.
    request = httpx.Request("GET", f"{url}get_project_config.php", extensions={"timeout": timeout.as_dict()})
    try:
        with httpx.HTTPTransport(verify=False) as transport:
            response = transport.handle_request(request)
            text = next(response.iter_text(_MOST_CHARACTERS), "")
    except httpx.HTTPError as error:
        return str(error) or type(error).__name__
    if element("master_url", ProjectUrls(url).url) in text:
        return ""
    return f"something else answers there, with status {response.status_code}"
