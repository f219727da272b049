"""The page for browsers as a stock BOINC server has it: files, without a header, beside the scheduler."""

import http.server
import itertools
import mimetypes
import threading
from collections.abc import Iterator, Mapping
from contextlib import contextmanager

import httpx
from pymw_packager.names import BROWSER_PAGE
from pymw_server.embedded.web import browser
from pymw_server.embedded.web.browser import StockProject

PATH = "/pymw/"


@contextmanager
def served(
    project: str, faults: Mapping[str, str] = {}, unanswered: int = 0, blocked: Mapping[str, int] = {}
) -> Iterator[str]:
    """The URL of the page. All other requests go to the server of an embedded project at this URL.

    faults: code that runs after a script, by its name. unanswered: the first POSTs, which get no answer.
    blocked: the status that requests get instead, by the first part of their path in the project.
    """
    site = browser.site(StockProject("Stock", PATH), 4_700_000)
    site |= {name: site[name] + code.encode() for name, code in faults.items()}
    posts, ending = itertools.count(), threading.Event()

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            name = self.path.partition("?")[0].removeprefix(PATH + BROWSER_PAGE)
            if name.startswith("/"):
                return self.do_POST()
            name = name or "index.html"
            return self._answer(200, mimetypes.guess_type(name)[0], site[name])

        def do_POST(self) -> None:
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            if self.command == "POST" and next(posts) < unanswered:
                ending.wait()
                return
            if status := blocked.get(self.path.removeprefix(PATH).partition("/")[0]):
                self._answer(status, None, b"blocked")
                return
            answer = httpx.request(
                self.command, httpx.URL(project).join(self.path), content=body, trust_env=False, timeout=60
            )
            self._answer(answer.status_code, answer.headers.get("Content-Type"), answer.content)

        def _answer(self, status: int, kind: str | None, content: bytes) -> None:
            self.send_response(status)
            self.send_header("Content-Type", kind or "text/plain")
            self.end_headers()
            self.wfile.write(content)

        def log_message(self, *_arguments: object) -> None:
            pass

    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    thread = threading.Thread(target=server.serve_forever)
    thread.start()
    try:
        yield f"http://127.0.0.1:{server.server_address[1]}{PATH}{BROWSER_PAGE}"
    finally:
        ending.set()
        server.shutdown()
        server.server_close()
        thread.join()
