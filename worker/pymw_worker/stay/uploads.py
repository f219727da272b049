"""Uploads a guest's large output files to the project's upload handler, as a client would."""

import os
import re

from pymw_worker.stay.connection import Broken

ROUTE = "file_upload_handler"
_PIECE = 1 << 18
_HEAD = (
    "<data_server_request>\n<file_upload>\n<file_info>\n<name>%s</name>\n<xml_signature>\n%s\n</xml_signature>\n"
    "<max_nbytes>%d</max_nbytes>\n</file_info>\n<nbytes>%d</nbytes>\n<md5_cksum>%s</md5_cksum>\n"
    "<offset>0</offset>\n<data>\n"
)
_ACCEPTED = re.compile("<status>0</status>")


def begin(connection, path, output, patience):
    """Begin to upload a file as a messages.Output; return the Exchange. Raises EnvironmentError."""
    size = os.path.getsize(path)
    head_size = len(_head(output, size, "0" * 32))
    return connection.post(ROUTE, lambda: _body(path, output, size), head_size + size, patience)


def check(exchange):
    """Raise Broken unless the project has taken the file of an Exchange that is over."""
    if not _ACCEPTED.search(exchange.reply().decode("latin-1")):
        raise Broken("the project has refused an output file")


def _body(path, output, size):
    import hashlib

    digest = hashlib.md5()
    for piece in _pieces(path):
        digest.update(piece)
    yield _head(output, size, digest.hexdigest())
    for piece in _pieces(path):
        yield piece


def _head(output, size, md5):
    return (_HEAD % (output.file, output.certificate, output.max_nbytes, size, md5)).encode("ascii")


def _pieces(path):
    stream = open(path, "rb")
    try:
        piece = stream.read(_PIECE)
        while piece:
            yield piece
            piece = stream.read(_PIECE)
    finally:
        stream.close()
