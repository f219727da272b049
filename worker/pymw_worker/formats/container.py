"""Writes and reads containers, the format of all files that master and worker exchange.

See docs/contributors/formats.md.

A container is read line by line, because Python 2.5 has no json, and its zipfile raises many exceptions for
damaged files. Sizes are checked before anything is read, and every problem of a file is a FormatError.
"""

import sys

from pymw_worker import text
from pymw_worker.errors import FormatError, Unreadable
from pymw_worker.formats import digests, manifest
from pymw_worker.system import durable

_CHUNK = 1 << 16
_LARGE_SAMPLED, _SAMPLES, _SAMPLE = 1 << 20, 16, 1 << 12
_LARGE_CHUNK = 1 << 22
# Measured numbers shrink by a twentieth, which takes the program longer than sending it takes a slow line.
_WORTH_COMPRESSING = 0.85


class Container(object):
    """A container whose head has been checked. Each member is checked when it is read.

    Attributes:
        facts: a dictionary of text by name.
        members: a dictionary of Member by name.
        digest: SHA-256 of the manifest, which covers every byte of the file.
        signatures: a list of lines, unchecked.
    """

    def __init__(self, source, label, head):
        self.facts = head.facts
        self.members = dict([(member.name, member) for member in head.members])
        self.digest = head.digest
        self.signatures = head.signatures
        self._source = source
        self._label = label

    def read(self, name):
        """Return the bytes of a member. Raises FormatError if it is missing or damaged."""
        parts = []
        self.copy(name, parts.append)
        return "".encode("ascii").join(parts)

    def extract(self, name, path):
        """Write a member to a file, durably. Raises FormatError, OSError or IOError."""
        durable.write(path, lambda write: self.copy(name, write))

    def copy(self, name, write):
        """Call write(piece) for each piece of a member's bytes. They are checked only after the last one.

        Raises FormatError if the member is missing or damaged.
        """
        member = self.members.get(name)
        if member is None:
            raise FormatError("%s has no member %s" % (self._label, name))
        digest = digests.sha256(member.size)
        size = 0
        stream = _open(self._source, self._label)
        try:
            stream.seek(member.offset)
            for piece in _decoded(stream, member, self._label):
                size += len(piece)
                digest.update(piece)
                write(piece)
        finally:
            stream.close()
        if size != member.size or digest.hexdigest() != member.digest:
            raise FormatError("%s is damaged: %s does not have its declared SHA-256" % (self._label, name))


def read(source, kind, limit=None):
    """Read a container's head, check it against the file's size, and return a Container.

    Args:
        source: a path, or under Python 3 also the bytes themselves.
        kind: the kind that it must have.
        limit: bytes that its decoded members may have together; None for no limit.

    Raises:
        FormatError: the file cannot be used.
    """
    label = "the data"
    if not _is_data(source):
        label = text.to_text(str(source))
    stream = _open(source, label)
    try:
        try:
            start = _head(stream, manifest.max_head(kind))
            stream.seek(0, 2)
            size = stream.tell()
        except EnvironmentError:
            raise _unreadable(label)
    finally:
        stream.close()
    head = manifest.parse(start, kind, label)
    _check_size(head, size, limit, label)
    return Container(source, label, head)


def _head(stream, most):
    """Return the beginning of a container, with its whole head unless that is longer than `most` bytes."""
    data = stream.read(_CHUNK)
    while len(data) < most and not manifest.is_whole(data):
        more = stream.read(min(3 * len(data), most - len(data)))
        if not more:
            break
        data += more
    return data


def pack(kind, facts, members, compress=False):
    """Return the bytes of a container. Raises FormatError for names that are not allowed.

    Args:
        facts: a dictionary of text by name.
        members: a dictionary of bytes by name.
        compress: whether to compress members that become smaller.
    """
    return "".encode("ascii").join(_head_and_bodies(kind, facts, members, compress))


def _head_and_bodies(kind, facts, members, compress):
    named = sorted([(text.to_bytes(name), data) for name, data in members.items()])
    bodies = [_encode(text.to_text(name), data, compress) for name, data in named]
    head = manifest.pack(kind, facts, [member for member, _ in bodies])
    return [head] + [body for _, body in bodies]


def compressed(data, kind):
    """Return the same container with members compressed where that makes them smaller. Its digest differs."""
    box = read(data, kind)
    return pack(kind, box.facts, dict([(name, box.read(name)) for name in box.members]), compress=True)


def write(path, kind, facts, members, compress=False):
    """Write a container durably; see pack for the arguments. Raises FormatError, OSError or IOError."""
    pieces = _head_and_bodies(kind, facts, members, compress)
    durable.write_stream(path, lambda stream: stream.writelines(pieces))


def write_pieces(path, kind, facts, members):
    """Write a container durably, without a copy of its members. Raises FormatError, OSError or IOError.

    Args:
        members: a list of pieces by name: bytes, or other buffers of bytes.
    """
    named = sorted([(text.to_bytes(name), pieces) for name, pieces in members.items()])
    declared = [manifest.Member("0" * 64, 0, 0, "none", text.to_text(name)) for name, _ in named]
    for member, (_, pieces) in zip(declared, named):
        member.size = member.stored = sum([len(piece) for piece in pieces])

    def fill(stream):
        stream.write(manifest.pack(kind, facts, declared))
        # Hashed while they are written, because another thread of the task may change an array.
        for member, (_, pieces) in zip(declared, named):
            digest = digests.sha256(member.size)
            for piece in pieces:
                for start in range(0, len(piece), _LARGE_CHUNK):
                    part = text.BYTES(piece[start : start + _LARGE_CHUNK])
                    digest.update(part)
                    stream.write(part)
            member.digest = digest.hexdigest()
        stream.seek(0)
        stream.write(manifest.pack(kind, facts, declared))

    durable.write_stream(path, fill)


def _is_data(source):
    return text.PYTHON_3 and isinstance(source, text.BYTES)


def _open(source, label):
    if _is_data(source):
        return text.BytesIO(source)
    try:
        return open(source, "rb")
    except EnvironmentError:
        raise _unreadable(label)


def _unreadable(label):
    """Return the FormatError for a file that the system does not let us read; to be called in `except`."""
    error = sys.exc_info()[1]
    return Unreadable("%s cannot be read: %s" % (label, text.reason(error)), error)


def _check_size(head, size, limit, label):
    """Set each member's offset. Raises FormatError unless they fill a file of this size."""
    offset = head.size
    for member in head.members:
        member.offset = offset
        offset += member.stored
    if offset > size:
        raise FormatError("%s is truncated: %d of its %d bytes are there" % (label, size, offset))
    if offset < size:
        raise FormatError("%s has %d bytes too many" % (label, size - offset))
    total = sum([member.size for member in head.members])
    if limit is not None and total > limit:
        raise FormatError("%s is too large: %d bytes, at most %d are allowed" % (label, total, limit))


def _encode(name, data, compress):
    """Return (Member, stored bytes)."""
    body, encoding = data, "none"
    packed = (deflated(data) if compress else None) or data
    if len(packed) < len(data):
        body, encoding = packed, "zlib"
    return manifest.Member(digests.sha256_of(data), len(data), len(body), encoding, name), body


def deflated(data):
    """Return the bytes of a member in the encoding zlib; None if that is impossible or pointless."""
    try:
        import zlib
    except ImportError:  # some builds of Python lack zlib
        return None
    if len(data) > _LARGE_SAMPLED and not is_worth_compressing(data):
        return None
    return zlib.compress(data, 6)  # level 9 takes 12 times as long for numbers, and saves a thousandth


def is_worth_compressing(data):
    """Return whether a sample of large data shrinks clearly. Raises ImportError without zlib."""
    import zlib

    starts = range(0, len(data), max(_SAMPLE, len(data) // _SAMPLES))
    sample = data[:0].join([data[start : start + _SAMPLE] for start in starts])
    return len(zlib.compress(sample, 1)) <= _WORTH_COMPRESSING * len(sample)


def _decoded(stream, member, label):
    """Yield the decoded bytes of a member in pieces, never more than it declares."""
    if member.encoding == "none":
        return _stored_pieces(stream, member.stored)
    return _inflated_pieces(stream, member, label)


def _stored_pieces(stream, size):
    while size > 0:
        piece = stream.read(min(size, _CHUNK))
        if not piece:
            return
        size -= len(piece)
        yield piece


def _inflated_pieces(stream, member, label):
    try:
        import zlib
    except ImportError:
        raise FormatError("%s is compressed, and this Python has no zlib" % label)
    inflater = zlib.decompressobj()
    left = member.size
    try:
        for packed in _stored_pieces(stream, member.stored):
            while packed:
                piece = inflater.decompress(packed, min(left + 1, _CHUNK))
                packed = inflater.unconsumed_tail
                left -= len(piece)
                if left < 0:
                    raise FormatError("%s is damaged: %s is larger than declared" % (label, member.name))
                if piece:
                    yield piece
            if inflater.unused_data:
                raise FormatError("%s is damaged: %s has extra bytes" % (label, member.name))
    except zlib.error:
        raise FormatError("%s is damaged: %s cannot be decompressed" % (label, member.name))
