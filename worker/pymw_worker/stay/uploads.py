"""Uploads large output files to the project's upload handler, as a client would."""

import os
import re
import sys

from pymw_worker.stay.connection import NOT_NOW, Broken, PutOff

ROUTE = "file_upload_handler"
_PIECE = 1 << 18
_HEAD = (
    "<data_server_request>\n<file_upload>\n<file_info>\n<name>%s</name>\n<xml_signature>\n%s\n</xml_signature>\n"
    "<max_nbytes>%d</max_nbytes>\n</file_info>\n<nbytes>%d</nbytes>\n<md5_cksum>%s</md5_cksum>\n"
    "<offset>%d</offset>\n<data>\n"
)
_SIZE_QUERY = "<data_server_request>\n<get_file_size>%s</get_file_size>\n</data_server_request>\n"
_ACCEPTED = re.compile("<status>0</status>")
_LATER = re.compile("<status>1</status>")
_SIZE = re.compile("<file_size>([0-9]{1,18})</file_size>")


def send(contact, path, output, patience, attend):
    """Upload a file as a messages.Output. After an outage it continues where it stopped.

    Raises EnvironmentError, and what Contact.insist does, which explains the other arguments.
    """
    size, md5, outages = os.path.getsize(path), _md5(path, attend), contact.outages
    offsets = [0]

    def attempt():
        offset = 0
        if contact.outages > outages:
            offset = min(size, _arrived(contact, output, attend))
            offsets.append(offset)
        head = (_HEAD % (output.file, output.certificate, output.max_nbytes, size, md5, offset)).encode(
            "ascii"
        )
        return _post(contact, lambda: _pieces(path, offset, head), len(head) + size - offset, attend)

    try:
        reply = contact.insist(attempt, patience, attend, lambda: max(offsets))
    except Broken:
        error = sys.exc_info()[1]
        contact.report_failed_delivery(error)
        raise error
    if not _ACCEPTED.search(reply):
        raise Broken("the project has refused an output file")


def _post(contact, pieces, size, attend):
    """Return the upload handler's reply as text. Raises PutOff, and what Contact.post does."""
    reply = contact.post(ROUTE, pieces, size, attend).decode("latin-1")
    if _LATER.search(reply):
        raise PutOff(NOT_NOW)
    return reply


def _arrived(contact, output, attend):
    """Return how many bytes of a file the project has."""
    query = (_SIZE_QUERY % output.file).encode("ascii")
    size = _SIZE.search(_post(contact, lambda: [query], len(query), attend))
    return int(size.group(1)) if size else 0


def _md5(path, attend):
    import hashlib

    digest = hashlib.md5()
    for piece in _pieces(path, 0, "".encode("ascii")):
        digest.update(piece)
        attend()
    return digest.hexdigest()


def _pieces(path, offset, head):
    """Yield `head`, and then a file from an offset on."""
    yield head
    stream = open(path, "rb")
    try:
        stream.seek(offset)
        piece = stream.read(_PIECE)
        while piece:
            yield piece
            piece = stream.read(_PIECE)
    finally:
        stream.close()
