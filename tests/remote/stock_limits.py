"""Makes the served project behave as a stock server with limits."""

from __future__ import annotations

import json
from contextlib import contextmanager
from dataclasses import dataclass

import httpx

from tests.remote.foreign import proxy

MB = 1 << 20


@dataclass
class Limits:
    """A web server and PHP 8.2, with the factory settings, and the answers of BOINC's release 1.6.2."""

    client_max_body_size: int = 1024 * MB
    post_max_size: int = 8 * MB
    upload_max_filesize: int = 2 * MB
    max_file_uploads: int = 20

    def answer(self, body):
        """Return how a request is refused; None if it is not."""
        if len(body) > self.client_max_body_size:
            return 413, {}, b"<h1>413 Request Entity Too Large</h1>"
        if len(body) > self.post_max_size:
            return self._error("can't parse request message: ")
        if not body.startswith(b"--"):
            return None
        delimiter = b"\r\n" + body.split(None, 1)[0]
        parts = [part.partition(b"\r\n\r\n") for part in body.split(delimiter)]  # `email` takes seconds
        sizes = [len(content) for head, _, content in parts if b"filename=" in head]
        if len(sizes) > self.max_file_uploads:
            return self._error(
                f"# of uploaded files ({self.max_file_uploads}) doesn't agree with request ({len(sizes)})"
            )
        if max(sizes) > self.upload_max_filesize:
            return self._error(
                "a upload failed because: The uploaded file exceeds upload_max_filesize of php.ini."
            )
        if b'name="MAX_FILE_SIZE"' in body:
            return self._error("a upload failed because: The uploaded file exceeds the MAX_FILE_SIZE")
        return None

    def _error(self, reason):
        return 200, {}, f"<error><error_num>-1</error_num><error_msg>{reason}</error_msg></error>".encode()


@contextmanager
def as_stock_server(site, limits):
    """Yield a URL at which an embedded project looks like a stock server with these limits."""
    facts = httpx.get(f"{site.url}pymw.json", trust_env=False, verify=False).json()
    facts |= {"agreements": [], "targets": []}

    def intercept(request):
        if request == b"/pymw.json":
            return 200, {}, json.dumps(facts).encode()
        return limits.answer(request.partition(b".php")[2])

    with proxy(site, intercept) as url:
        yield url
