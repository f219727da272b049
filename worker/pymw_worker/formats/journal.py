"""Writes and reads a *journal*: the file with the finished calls of a running job, in their order.

Each call has its record, as in a part, and then a checksum of that record and its position. The file is never
synced, so a power failure may leave any bytes in it. Only the records before the first damaged one count.
"""

import binascii
import os

from pymw_worker import names
from pymw_worker.formats import parts


def path_beside(checkpoint):
    """Return the path of a job's journal. Loading it runs code, so it has the checkpoint's secret name."""
    return os.path.splitext(checkpoint)[0] + names.JOURNAL_SUFFIX


def pack(record, position):
    """Return the bytes that a call adds to the journal."""
    head = record.head()
    return head[:0].join([head, record.pickle, _checksum(head, record.pickle, position)])


def records(stream, position, limit):
    """Yield the position and the Record of each further intact call. Raises EnvironmentError.

    Args:
        position: of the call at which the stream stands.
        limit: the most bytes of a value.
    """
    while True:
        record = parts.read_record(stream, limit)
        if record is None:
            return
        expected = _checksum(record.head(), record.pickle, position)
        if stream.read(len(expected)) != expected:
            return
        yield position, record
        position += 1


def _checksum(head, pickle, position):
    checksum = binascii.crc32(pickle, binascii.crc32(head, position))
    return ("%08x\n" % (checksum & 0xFFFFFFFF)).encode("ascii")
