"""A proxy in front of the served project that gives its own answers."""

from contextlib import contextmanager

import httpx

from tests.remote.web_server import web_server


@contextmanager
def proxy(site, intercept):
    """Yield a URL that leads to a project, except when `intercept` returns an answer for a request."""
    with httpx.Client(trust_env=False, verify=False, timeout=60) as http:

        def answer(path, body):
            if foreign := intercept(path.encode() + body):
                return foreign
            headers = {"Content-Type": "application/x-www-form-urlencoded"}
            if body.startswith(b"--"):
                headers["Content-Type"] = b"multipart/form-data; boundary=" + body.split()[0][2:]
            reply = http.request(
                "POST" if body else "GET", site.url + path[1:], content=body, headers=headers
            )
            return reply.status_code, {"Content-Type": reply.headers["Content-Type"]}, reply.content

        with web_server(answer) as url:
            yield url
