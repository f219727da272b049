"""Writes and reads the head of a container: first line, facts, members and seals.

See docs/contributors/formats.md.
"""

import re

from pymw_worker import text
from pymw_worker.errors import FormatError
from pymw_worker.formats import digests, member_names

VERSION = 1
MAX_HEAD = 1 << 20  # most bytes of manifest and seals in files that a stranger may have written
_LARGER = {
    "bundle": 1 << 26,  # about 600,000 files
    "files": 1 << 22,  # some 30,000 files
}

_MAGIC = re.compile("PYMW ([0-9]{1,9}) ([a-z]{1,20})\\Z")
_FACT = re.compile("([a-z][a-z0-9-]{0,63}): (.*)\\Z", re.DOTALL)
_NUMBER = re.compile("(0|[1-9][0-9]{0,17})\\Z")
_DIGEST = re.compile("[0-9a-f]{64}\\Z")
_CONTROL = re.compile("[\\x00-\\x1f\\x7f]")

# A worker looks at a job's two files some twenty times. Equal bytes have an equal Head, whatever their file.
_last_heads = {}  # by kind: the bytes of a head, and its Head
_LARGEST_KEPT = 1 << 16  # bytes


class Member(object):
    """A member as the manifest declares it."""

    def __init__(self, digest, size, stored, encoding, name):
        self.digest = digest
        self.size = size
        self.stored = stored
        self.encoding = encoding
        self.name = name
        self.offset = None  # of the stored bytes in the file

    def line(self):
        return "*member %s %d %d %s %s\n" % (self.digest, self.size, self.stored, self.encoding, self.name)


class Head(object):
    """The contents of a container's head.

    Attributes:
        facts: a dictionary of text by name.
        members: a list of Member.
        digest: SHA-256 of the manifest.
        signatures: a list of lines, unchecked.
        size: the bytes of the head itself.
    """

    def __init__(self, facts, members, digest, signatures, size):
        self.facts = facts
        self.members = members
        self.digest = digest
        self.signatures = signatures
        self.size = size


def max_head(kind):
    """Return how many bytes manifest and seals of a container of this kind may have."""
    return _LARGER.get(kind, MAX_HEAD)


def pack(kind, facts, members):
    """Return the bytes of a head. Raises FormatError.

    Args:
        facts: dictionary of text by name.
        members: list of Member in the order of their names' UTF-8.
    """
    lines = ["PYMW %d %s\n" % (VERSION, kind)]
    for name in sorted(facts):
        line = "%s: %s" % (name, _escape(text.to_text(facts[name])))
        if not _FACT.match(line):
            raise FormatError("%r cannot be the name of a fact" % (name,))
        lines.append(line + "\n")
    member_names.check([member.name for member in members], "the container")
    lines += [member.line() for member in members]
    manifest = "".encode("ascii").join([text.to_bytes(line) for line in lines + ["\n"]])
    head = manifest + text.to_bytes("sha256 %s\n\n" % digests.sha256_of(manifest))
    if len(head) > max_head(kind):
        raise FormatError(
            "the list of its %d files has %d bytes; at most %d are allowed: put them into an archive"
            % (len(members), len(head), max_head(kind))
        )
    return head


def sealed(data, seal):
    """Return the bytes of a container with one more seal. Raises FormatError.

    Args:
        seal: a line without its end. It becomes the last one; a signature covers the manifest, not other
            seals.
    """
    most = max_head(data[:64].split("\n".encode("ascii"))[0].decode("ascii").split(" ")[-1])
    end = _after_empty_line(data, _after_empty_line(data, 0, most, "the data"), most, "the data")
    added = text.to_bytes(seal + "\n")
    if end + len(added) > most:
        raise FormatError("the manifest has no room for another signature")
    return data[: end - 1] + added + data[end - 1 :]


def is_whole(data):
    """Return whether `data`, the beginning of a container, contains its whole head."""
    empty = "\n\n".encode("ascii")
    return data.find(empty, data.find(empty) + 2) > data.find(empty) >= 0


def parse(data, kind, label):
    """Parse the head of a container; return a Head, whose Members are shared. Raises FormatError.

    Args:
        data: the first max_head(kind) bytes of the container, or fewer.
        kind: the kind that it must have.
        label: the file's name in messages.
    """
    known, head = _last_heads.get(kind, (None, None))
    if head is None or not data.startswith(known):
        head = _parse(data, kind, label)
        if head.size <= _LARGEST_KEPT:
            _last_heads[kind] = data[: head.size], head
    return Head(dict(head.facts), list(head.members), head.digest, list(head.signatures), head.size)


def _parse(data, kind, label):
    _check_first_line(data, kind, label)
    most = max_head(kind)
    end = _after_empty_line(data, 0, most, label)
    size = _after_empty_line(data, end, most, label)
    seals = _decode(data[end:size], label).split("\n")[:-2]
    digest = digests.sha256_of(data[:end])
    if seals[0] != "sha256 " + digest:
        raise FormatError("%s is damaged: its manifest does not have its declared SHA-256" % label)
    facts, members = _parse_lines(_decode(data[:end], label).split("\n")[1:-2], label)
    return Head(facts, members, digest, seals[1:], size)


def _check_first_line(head, kind, label):
    newline = "\n".encode("ascii")
    magic = "PYMW ".encode("ascii")
    if not head.startswith(magic):
        if magic.startswith(head):
            raise FormatError("%s is truncated: only %d bytes are there" % (label, len(head)))
        raise FormatError("%s is not a PyMW file" % label)
    first = head[:64].split(newline)[0]
    match = _MAGIC.match(first.decode("latin-1"))
    if not match or newline not in head[:64]:
        raise FormatError("%s is truncated or damaged: its first line is not complete" % label)
    if int(match.group(1)) != VERSION:
        raise FormatError(
            "%s has format version %s, this PyMW reads version %d: install the PyMW that wrote it"
            % (label, match.group(1), VERSION)
        )
    if match.group(2) != kind:
        raise FormatError("%s is of the kind %s, not %s" % (label, match.group(2), kind))


def _after_empty_line(head, start, most, label):
    position = head.find("\n\n".encode("ascii"), start)
    if position >= 0:
        return position + 2
    if len(head) < most:
        raise FormatError("%s is truncated: its manifest has no end" % label)
    raise FormatError("%s is damaged: its manifest is longer than %d bytes" % (label, most))


def _decode(data, label):
    try:
        return data.decode("utf-8")
    except UnicodeError:
        raise FormatError("%s is damaged: its manifest is not UTF-8" % label)


def _parse_lines(lines, label):
    facts, members = {}, []
    previous = ""
    for line in lines:
        if line.startswith("*member "):
            members.append(_parse_member(line, label))
            continue
        match = _FACT.match(line)
        if members or not match or match.group(1) <= previous:
            raise FormatError("%s is damaged: its manifest contains the line %r" % (label, line[:80]))
        previous = str(match.group(1))
        facts[previous] = _unescape(match.group(2), label)
    if members != sorted(members, key=lambda member: text.to_bytes(member.name)):
        raise FormatError("%s is damaged: its members are not in order" % label)
    member_names.check([member.name for member in members], label)
    return facts, members


def _parse_member(line, label):
    fields = line.split(" ", 5)[1:]
    if len(fields) == 5:
        digest, size, stored, encoding, name = fields
        if _DIGEST.match(digest) and _NUMBER.match(size) and _NUMBER.match(stored):
            if encoding == "zlib" or (encoding == "none" and size == stored):
                return Member(str(digest), int(size), int(stored), str(encoding), name)
    raise FormatError("%s is damaged: a member has an invalid declaration" % label)


def _escape(value):
    """Return text as one line: backslashes and control characters become \\xNN."""
    value = value.replace("\\", "\\x5c")
    return _CONTROL.sub(lambda match: "\\x%02x" % ord(match.group()), value)


def _unescape(value, label):
    parts = value.split("\\x")
    try:
        plain = parts[0] + "".join([chr(int(part[:2], 16)) + part[2:] for part in parts[1:]])
    except (ValueError, UnicodeError):
        plain = None
    if plain is None or _escape(plain) != value:
        raise FormatError("%s is damaged: its manifest contains an invalid character" % label)
    return plain
