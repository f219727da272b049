"""Sends requests to the attached project in threads, so that the supervisor can obey the client meanwhile.

It follows no redirection, and reads no more of a reply than a message may have, or than its caller wants.
"""

import os
import select
import socket
import sys
import threading

from pymw_worker.stay import messages, proxies
from pymw_worker.supervisor import environment
from pymw_worker.text import message_of

SLOWEST = 5000.0  # bytes a second; a project refuses a slower ask
_BUFFERED = 4 << 20  # bytes that a system may still be sending when it has taken the last of them
_CONNECT_TIMEOUT = 3.0  # seconds; a firewall that drops packets delays the job's result by this much
_BUSY = (429, 502, 503, 504)  # HTTP statuses
# With this header, the status 503 puts off the result in an ask. A crowded project names a longer time.
PUT_OFF_HEADER = ("Retry-After", "1")
NOT_NOW = "the project cannot store a result now"
_USER_AGENT = "BOINC application (PyMW)"  # services such as Cloudflare challenge a request without one


class Broken(Exception):
    """The project cannot be reached, or has refused a request. The message says why."""


class Unreachable(Broken):
    """The same, but another attempt may succeed."""


class PutOff(Unreachable):
    """The project itself has answered "later" to a result, as when its disk is full."""


class Connection(object):
    """A connection to a project, for one request at a time. Creating it raises Broken.

    Args:
        settings: the volunteer's VolunteerSettings, with the project's URL.

    Attributes:
        is_receiving: whether the body of a reply is arriving.
    """

    def __init__(self, settings):
        from http import client  # novm

        project, proxy = settings.project, settings.preferences.proxy
        self._project, self._proxy = project, proxy
        self._errors = (EnvironmentError, client.HTTPException)
        self._prefix = project.path
        self._has_looked_for_proxy = proxy is not None
        self._is_closed = self.is_receiving = False
        self._file = None  # the response to `get`
        try:
            host, port = proxy or (project.host, project.port)
            if project.scheme == "https":
                self._http = client.HTTPSConnection(host, port, context=_checking_context(settings))
                if proxy:
                    self._http.set_tunnel(project.host, project.port, {"User-Agent": _USER_AGENT})
            else:
                self._http = client.HTTPConnection(host, port)
                if proxy:
                    self._prefix = project.url
        except (ImportError, AttributeError):
            raise Broken("this Python cannot check certificates")
        except (ValueError, EnvironmentError, client.HTTPException):
            raise Broken("the project's URL cannot be used: %s" % message_of(sys.exc_info()[1]))
        self._http.timeout = _CONNECT_TIMEOUT

    def post(self, route, pieces, size):
        """Begin a request, and return its Exchange.

        Args:
            route: below the project's URL.
            pieces: a function that returns the body as an iterable of bytes.
            size: of the body.
        """
        return Exchange(lambda: self._attempt(self._post, route, pieces(), size))

    def get(self, route, offset):
        """Begin to ask for a file from an offset on. When that Exchange is over, `read` brings the bytes."""
        return Exchange(lambda: self._attempt(self._get, route, offset))

    def read(self, size, write):
        """Return an Exchange that passes this many further bytes of the file to `write`, as they arrive."""
        return Exchange(lambda: self._attempt(self._read, size, write))

    def close(self):
        """End the connection, and a request that is under way."""
        self._is_closed = True
        try:
            # An encrypted socket's own method would let the thread continue without encryption.
            socket.socket.shutdown(self._http.sock, socket.SHUT_RDWR)
        except (TypeError, EnvironmentError):  # it is not connected
            pass

    def is_open(self):
        """Return whether an earlier request has left it connected. The server may have closed it since."""
        return self._http.sock is not None

    def _attempt(self, request, *arguments):
        try:
            try:
                return request(*arguments)
            except self._errors:
                reason = message_of(sys.exc_info()[1])
                self._http.close()
                raise Unreachable("the project cannot be reached: %s" % reason)
            except Exception:
                self._http.close()  # the rest of a reply may still be in it
                raise
        finally:
            self.is_receiving = False

    def _connect(self):
        """Open the connection. Raises Broken, and the errors of http.client."""
        if not self._has_looked_for_proxy:
            if proxies.is_detected(self._project):
                raise Broken("the client uses a proxy that Windows has detected")
            self._has_looked_for_proxy = True
        self._http.connect()
        if self._project.must_be_private:
            # Behind a proxy, only a host that is written as an address is known to be private.
            address = self._project.host if self._proxy else self._http.sock.getpeername()[0]
            if not _is_private(address):
                self._http.close()
                raise Broken("tasks cannot read the client's files, and the project does not use HTTPS")

    def _request(self, method, route, headers, body=None, size=0):
        """Send a request with a body of this size, and return the response, whose own body is unread."""
        if self.is_open() and select.select([self._http.sock], [], [], 0)[0]:
            self._http.close()  # the other side has closed it during a pause
        if self._http.sock is None and not self._is_closed:
            self._connect()
        if self._is_closed:
            raise Broken("the connection was closed")
        self._http.sock.settimeout(messages.HOLD + messages.SILENCE + min(size, _BUFFERED) / SLOWEST)
        headers["User-Agent"] = _USER_AGENT
        self._http.request(method, self._prefix + route, body, headers)
        response = self._http.getresponse()
        name, value = PUT_OFF_HEADER
        if response.status == 503 and response.getheader(name) == value:
            raise PutOff(NOT_NOW)
        if response.status != (206 if "Range" in headers else 200):
            kind = Unreachable if response.status in _BUSY else Broken
            raise kind("the project has answered with the HTTP status %d" % response.status)
        return response

    def _get(self, route, offset):
        headers = {"Range": "bytes=%d-" % offset} if offset else {}
        self._file = self._request("GET", route, headers)
        return "".encode("ascii")

    def _read(self, size, write):
        while size:
            data = self._file.read1(size)  # `read` would lose what has arrived before a reset or a timeout
            if not data:
                raise Unreachable("the download was cut short")
            write(data)
            size -= len(data)
        return "".encode("ascii")

    def _post(self, route, body, size):
        headers = {"Content-Type": "application/octet-stream", "Content-Length": "%d" % size}
        response = self._request("POST", route, headers, body, size)
        self.is_receiving = True
        data = response.read(messages.MOST_BYTES + 1)
        if len(data) > messages.MOST_BYTES:
            raise Broken("the project's answer is too long")
        if response.length:
            raise Unreachable("the project's answer was cut short")
        return data


def _is_private(address):
    """Return whether this is an IP address that the Internet does not route."""
    import ipaddress  # novm

    try:
        return not ipaddress.ip_address(address.partition("%")[0]).is_global
    except ValueError:
        return False


def _checking_context(settings):
    """Return an SSLContext that accepts the authorities of the system and those of the client."""
    import ssl  # novm

    context = ssl.create_default_context()  # novm
    for path in environment.CERTIFICATES + (settings.certificates(),):
        if os.path.isfile(path):
            context.load_verify_locations(path)
    return context


class Exchange(object):
    """A request that is under way.

    Args:
        request: a function that makes it, and returns the body of the reply.
    """

    def __init__(self, request):
        self._reply = self._error = None
        self._thread = threading.Thread(target=self._run, args=(request,))
        self._thread.daemon = True
        try:
            self._thread.start()
        except RuntimeError:  # the computer allows no more threads now
            self._thread, self._error = None, Unreachable(message_of(sys.exc_info()[1]))

    def is_over(self, seconds=0.0):
        """Return whether it has ended, after waiting at most this long for that."""
        if self._thread is None:
            return True
        self._thread.join(seconds)
        return not self._thread.is_alive()

    def reply(self):
        """Return the body of the reply, when the exchange is over. Raises Broken."""
        if self._reply is None:
            raise self._error
        return self._reply

    def _run(self, request):
        try:
            self._reply = request()
        except Broken:
            self._error = sys.exc_info()[1]
        except Exception:  # http.client also raises ValueError and others for hostile replies
            self._error = Broken(message_of(sys.exc_info()[1]))
