"""A web server's answer to a probe can neither fill a waiting program's memory nor hold it up."""

import gzip
import http.server
import itertools
import threading
import time
from contextlib import contextmanager, suppress

import pytest
from pymw.errors import ProjectError
from pymw_server.stock import client_requests


@contextmanager
def answering(pieces, headers=()):
    """Serve one request with these pieces of a body; yield the URL."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            self.send_response(200)
            for header in headers:
                self.send_header(*header)
            self.end_headers()
            with suppress(ConnectionError):
                for piece in pieces:
                    self.wfile.write(piece)

        def log_message(self, *_):
            pass

    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as server:
        server.timeout = 60
        thread = threading.Thread(target=server.handle_request)
        thread.start()
        try:
            yield f"http://127.0.0.1:{server.server_port}/cgi"
        finally:
            thread.join()


def test_only_the_start_of_a_huge_answer_is_read():
    with answering(itertools.repeat(b"x" * 10_000, 10_000)) as url:
        assert client_requests.post(url, 60, content=b"").text == "x" * 65_536


def test_a_compressed_answer_is_not_expanded():
    packed = gzip.compress(bytes(10_000_000))
    with answering([packed], [("Content-Encoding", "gzip")]) as url:
        assert len(client_requests.post(url, 60, content=b"").text) <= len(packed)


def test_an_answer_that_comes_drop_by_drop_is_given_up():
    def drops():
        for _ in range(6000):
            time.sleep(0.01)
            yield b"x"

    with answering(drops()) as url, pytest.raises(ProjectError, match="cannot be reached"):
        client_requests.post(url, 0.2, content=b"")
