"""Sends a request to a project's web server, as a BOINC client on another computer does."""

from __future__ import annotations

import time
from typing import Any, NamedTuple
from urllib.parse import urlsplit

from pymw.boinc.remote.http import new_client
from pymw.errors import ProjectError
from pymw_packager.quiet_http import httpx

# After any other redirection, the client's libcurl asks again with GET, and without its request.
_KEEP_POST = (301, 307, 308)
_MOST_REDIRECTIONS = 10
_LARGEST = 1 << 16  # bytes of an answer that are read; the right ones are far shorter


class Answer(NamedTuple):
    """What the web server has answered.

    Attributes:
        phrase: its words for the status, such as "Not Found".
        text: the start of the body.
        location: the URL to which it redirects; "" if it does not.
    """

    status: int
    phrase: str
    text: str
    location: str

    @property
    def is_success(self) -> bool:
        """Whether the status is one of success."""
        return 200 <= self.status < 300

    def describe(self) -> str:
        """Return words for an unexpected answer, to follow "it answers"."""
        if self.is_success:
            return "something else"
        status = f"{self.status} {self.phrase}"
        if 300 <= self.status < 400 and self.status not in _KEEP_POST:
            return f"{status}, a redirection that loses the request (use 301)"
        return status


def post(url: str, timeout: float, **content: Any) -> Answer:
    """Send one request, and return its answer, even if that is a redirection. Raises ProjectError.

    Args:
        timeout: seconds without progress, and for the answer's whole body.
        content: as for httpx.
    """
    try:
        client = new_client(urlsplit(url).hostname or "", timeout)
        with client, client.stream("POST", url, **content) as response:
            text = _read_start(response, timeout).decode(errors="replace")
            location = str(response.next_request.url) if response.next_request else ""
            return Answer(response.status_code, response.reason_phrase, text, location)
    except (httpx.HTTPError, httpx.InvalidURL, ValueError) as error:
        raise ProjectError(f"{url} cannot be reached: {error}") from error


def post_as_client(url: str, timeout: float, content: bytes) -> Answer:
    """Send a request, and follow the redirections that a client's request survives. Raises ProjectError."""
    for _ in range(_MOST_REDIRECTIONS):
        answer = post(url, timeout, content=content)
        if answer.status not in _KEEP_POST or not answer.location:
            break
        url = answer.location
    return answer


def _read_start(response: httpx.Response, timeout: float) -> bytes:
    """Return the start of a body, which may be endless or come drop by drop. Raises httpx.HTTPError."""
    deadline = time.monotonic() + timeout
    body = bytearray()
    for piece in response.iter_raw():
        body += piece
        if len(body) >= _LARGEST:
            break
        if time.monotonic() > deadline:
            raise httpx.ReadTimeout("the answer is too slow")
    return bytes(body[:_LARGEST])
