"""A project's web server, as pymw_setup --check sees it."""

from __future__ import annotations

import http.server
import threading
from contextlib import suppress
from pathlib import Path

from tests.remote.stock_limits import Limits

NO_FILE = b"<data_server_reply>\n    <status>0</status>\n    <file_size>0</file_size>\n</data_server_reply>"
NO_UPLOADS = (
    b"<data_server_reply>\n    <status>1</status>\n    <message>can't write to upload_dir</message>\n"
    b"</data_server_reply>"
)
PAGE = "<html><!-- <scheduler>http://127.0.0.1:{port}/sandbox_cgi/cgi</scheduler> --></html>"
DOWN = (
    '<scheduler_reply>\n<message priority="low">Server error: feeder not running</message>\n'
    "<request_delay>3600</request_delay>\n<project_is_down/>\n</scheduler_reply>"
)
RPC_ERROR = "<error>\n<error_num>-1</error_num>\n<error_msg>{}</error_msg>\n</error>"


def _is_left_unread(request: bytes, answer: bytes) -> bool:
    """BOINC's upload handler reads nothing if it refuses uploads, or else one buffer beyond the query."""
    return answer == NO_UPLOADS or len(request.partition(b"<get_file_size>")[2]) > 4096


def _usual_pages(port: int) -> dict[str, str]:
    return {
        "": PAGE.format(port=port),
        "/sandbox_cgi/cgi": "<scheduler_reply></scheduler_reply>",
        "get_project_config.php": "<project_config></project_config>",
        "get_output.php": "ERROR: no job instance pymw_check",
    }


class Web:
    """A web server that shows a project's files, and what a test puts into `pages`."""

    def __init__(self) -> None:
        web = self
        self.folder = Path()
        self.pages: dict[str, str] = {}
        self.upload_answer = 200, "no such action"
        self.limits = Limits()
        self.result_answer = NO_FILE
        self.largest_result = 1 << 30
        self.moved: dict[str, tuple[int, str]] = {}  # the status and the new URL, by path
        self.refused = ""  # the ending of the names that the server's configuration forbids

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                name = self.path.removeprefix("/sandbox/").partition("?")[0]
                file = web.folder / ("download" if name.startswith("download/") else "html/user")
                file /= name.removeprefix("download/") or "index.php"
                faults = web.pages.get(name, "")
                content = faults.encode() or (file.read_bytes() if file.is_file() else b"")
                self._send(200 if content else 404, content)

            def do_POST(self) -> None:
                body = self.rfile.read(int(self.headers["Content-Length"]))
                if self.path in web.moved:
                    status, location = web.moved[self.path]
                    self.send_response(status)
                    self.send_header("Location", location)
                    self.end_headers()
                elif self.path.endswith("/cgi"):
                    self.do_GET()
                elif b"<get_file_size>" in body and _is_left_unread(body, web.result_answer):
                    self.close_connection = True  # as Apache's mod_cgid does
                elif b"<get_file_size>" in body or not body:
                    self._send(413 if len(body) > web.largest_result else 200, web.result_answer)
                elif b"query_batches" in body:
                    self._send(200, b"<query_batches>\n</query_batches>")
                # BOINC looks at the errors of single files only after it has accepted an account key.
                elif b"<upload_files>" in body:
                    status, _, content = web.limits.answer(body)
                    self._send(status, content)
                else:
                    status, reason = web.upload_answer
                    self._send(status, RPC_ERROR.format(reason).encode())

            def _send(self, status: int, content: bytes) -> None:
                is_refused = web.refused and self.path.endswith(web.refused)
                self.send_response(403 if is_refused else status)
                self.end_headers()
                with suppress(ConnectionError):  # the check does not read every file
                    self.wfile.write(b"Forbidden" if is_refused else content)

            def log_message(self, *_arguments: object) -> None:
                pass

        self._server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.port = self._server.server_address[1]
        self.pages |= _usual_pages(self.port)
        self._thread = threading.Thread(target=self._server.serve_forever)
        self._thread.start()

    def close(self) -> None:
        """Shut it down."""
        self._server.shutdown()
        self._server.server_close()
        self._thread.join()
