"""A transfer outlasts the worker's patience while it advances, and keeps each byte that has arrived."""

import io
import re
from http.client import HTTPResponse
from types import SimpleNamespace

import pytest
from pymw_worker.stay import contact, messages, uploads
from pymw_worker.stay.connection import Connection, PutOff, Unreachable

SIZE, PATIENCE = 9_000_000, 10.0


class DroppingLine(contact.Contact):
    """A contact whose uploads break after some bytes, and three seconds of its own clock."""

    def __init__(self, nbytes):
        self._nbytes = nbytes
        self._clock, self._connection, self.is_patient = self, None, True
        self.seconds = self.outages = self.arrived = 0

    def now(self):
        return self.seconds

    def sleep(self, seconds):
        self.seconds += seconds

    def report_failed_delivery(self, error):
        pass

    def post(self, route, pieces, size, attend):
        offset = re.search(rb"<offset>(\d+)", next(iter(pieces())))
        if offset:
            self.sleep(3)
            self.arrived = min(SIZE, int(offset[1]) + self._nbytes)
            if self.arrived < SIZE:
                raise Unreachable("dropped")
        return b"<status>0</status><file_size>%d</file_size>" % self.arrived


class FullProject(DroppingLine):
    """A contact whose project reads each file and then puts it off, as that of PyMW 1.9 does."""

    def __init__(self):
        super().__init__(0)
        self.sent = 0

    def obstacle(self):
        return ""

    def post(self, route, pieces, size, attend):
        self._request_size = size
        self.sent += size
        return b"<status>1</status>" if size > SIZE else b"<status>0</status><file_size>0</file_size>"


@pytest.fixture
def upload(tmp_path, monkeypatch):
    def send(line):
        monkeypatch.setattr(contact, "time", line)
        (tmp_path / "value").write_bytes(bytes(SIZE))
        uploads.send(line, tmp_path / "value", messages.Output("value", SIZE, "00."), PATIENCE, lambda: None)

    return send


def test_an_upload_that_advances_is_finished(upload):
    line = DroppingLine(700_000)
    upload(line)
    assert line.arrived == SIZE and line.seconds > 3 * PATIENCE


@pytest.mark.parametrize("nbytes", [0, 1000])
def test_an_upload_that_only_trickles_is_given_up(upload, nbytes):
    line = DroppingLine(nbytes)
    with pytest.raises(Unreachable):
        upload(line)
    assert line.seconds < 2 * PATIENCE


def test_a_file_that_is_put_off_is_sent_ever_more_seldom(upload, monkeypatch):
    monkeypatch.setattr(messages, "BEAT", 600)
    line = FullProject()
    with pytest.raises(PutOff):
        upload(line)
    assert PATIENCE <= line.seconds < PATIENCE + 1
    assert 3 * SIZE < line.sent < 7 * SIZE


@pytest.mark.parametrize("head", [b"Content-Length: 9\r\n\r\n", b"Transfer-Encoding: chunked\r\n\r\n9\r\n"])
@pytest.mark.parametrize("error", [ConnectionResetError, TimeoutError])
def test_the_bytes_before_an_error_are_kept(head, error):
    class Socket(io.BytesIO):
        def makefile(self, mode):
            return io.BufferedReader(self)

        def readinto(self, buffer):
            if count := super().readinto(buffer):
                return count
            raise error

    response = HTTPResponse(Socket(b"HTTP/1.1 200 OK\r\n" + head + b"some"))
    response.begin()
    arrived = io.BytesIO()
    with pytest.raises(error):
        Connection._read(SimpleNamespace(_file=response), 9, arrived.write)
    assert arrived.getvalue() == b"some"
