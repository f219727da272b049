"""Sends a request to a project's web server, as a BOINC client on another computer does."""

from __future__ import annotations

import ssl
from typing import Any
from urllib.parse import urlsplit

from pymw.boinc.remote.http import is_loopback
from pymw.errors import ProjectError
from pymw_packager import proxies
from pymw_packager.quiet_http import hide_own_requests, httpx

# After any other redirection, the client's libcurl asks again with GET, and without its request.
_KEEP_POST = (301, 307, 308)
_MOST_REDIRECTIONS = 10


def post(url: str, timeout: float, **content: Any) -> httpx.Response:
    """Send one request, and return its answer, even if that is a redirection. Raises ProjectError.

    Args:
        timeout: seconds without progress.
        content: as for httpx.
    """
    hide_own_requests()
    try:
        connections = httpx.HTTPTransport if is_loopback(urlsplit(url).hostname or "") else proxies.Transport
        transport = connections(verify=ssl.create_default_context())
        with httpx.Client(transport=transport, timeout=timeout) as client:
            return client.post(url, **content)
    except (httpx.HTTPError, httpx.InvalidURL, ValueError) as error:
        raise ProjectError(f"{url} cannot be reached: {error}") from error


def post_as_client(url: str, timeout: float, content: bytes) -> httpx.Response:
    """Send a request, and follow the redirections that a client's request survives. Raises ProjectError."""
    for _ in range(_MOST_REDIRECTIONS):
        response = post(url, timeout, content=content)
        if response.status_code not in _KEEP_POST or response.next_request is None:
            break
        url = str(response.next_request.url)
    return response


def status_of(response: httpx.Response) -> str:
    """Return words for an unexpected answer, to follow "it answers"."""
    if response.is_success:
        return "something else"
    status = f"{response.status_code} {response.reason_phrase}"
    if response.is_redirect and response.status_code not in _KEEP_POST:
        return f"{status}, a redirection that loses the request (use 301)"
    return status
