"""Downloads the input files of a guest that are too large for an answer, as a client would.

A download has its own connection, so that the guest's heartbeats continue, and the project can cancel it.
"""

from pymw_worker.stay.client_fields import Forbidden
from pymw_worker.stay.connection import SLOWEST, Broken, Connection, Unreachable
from pymw_worker.supervisor.supervise import POLL_PERIOD
from pymw_worker.system import durable

ROUTE = "download/"  # below the project's URL; the file's name follows
_PIECE = 1 << 20  # bytes
_TIMEOUT = _PIECE / SLOWEST  # seconds for a piece


class Downloader(object):
    """Downloads one file at a time. Contact.insist explains `patience` and `attend`."""

    def __init__(self, contact, clock, patience, attend):
        self._contact = contact
        self._clock = clock
        self._patience = patience
        self._attend = attend
        self._connection = None  # on which the rest of the file is coming

    def fetch(self, name, download, path):
        """Write the file of a messages.Download, or nothing. After an outage it continues where it stopped.

        Raises Broken, Forbidden, EnvironmentError, and what `attend` does.
        """
        try:
            durable.write(path, lambda write: self._copy(name, download, write))
        finally:
            self._close()

    def _copy(self, name, download, write):
        import hashlib

        digest = hashlib.md5()
        for offset in range(0, download.nbytes, _PIECE):
            piece = self._piece(name, offset, min(_PIECE, download.nbytes - offset))
            digest.update(piece)
            write(piece)
        if digest.hexdigest() != download.md5:
            raise Broken("the download of %s is damaged" % name)

    def _piece(self, name, offset, size):
        import io  # novm

        piece = io.BytesIO()  # novm

        def attempt():
            self._check()
            try:
                if self._connection is None:
                    self._connection = Connection(self._contact.settings)
                    self._await(self._connection.get(ROUTE + name, offset + piece.tell()))
                self._await(self._connection.read(size - piece.tell(), piece.write))
            except Unreachable:
                self._close()
                raise

        self._contact.insist(attempt, self._patience, self._attend, piece.tell)
        return piece.getvalue()

    def _await(self, exchange):
        deadline = self._clock.now() + _TIMEOUT
        while not exchange.is_over(POLL_PERIOD):
            self._check()
            if self._clock.now() > deadline:
                raise Broken("the download is too slow")
        exchange.reply()

    def _check(self):
        """Obey the client, the project and the volunteer's settings."""
        self._attend()
        reason = self._contact.obstacle()
        if reason:
            raise Forbidden(reason)

    def _close(self):
        if self._connection is not None:
            self._connection.close()
        self._connection = None


def md5_of(path):
    """Return the MD5 of a file that an earlier run of the worker has downloaded. Raises EnvironmentError."""
    import hashlib

    digest = hashlib.md5()
    stream = durable.open_plain(path)
    try:
        piece = stream.read(_PIECE)
        while piece:
            digest.update(piece)
            piece = stream.read(_PIECE)
    finally:
        stream.close()
    return digest.hexdigest()
