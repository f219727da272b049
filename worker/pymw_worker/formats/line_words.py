"""The lines that a master and a resident worker exchange: any text or path is one word of a line."""

import os
import re

from pymw_worker import text

# These characters stay. Others become %XX for each byte of UTF-8, or of the path as Unix has it.
_PLAIN = re.compile("[A-Za-z0-9/._=,:@+~-]")
_ESCAPED = re.compile("%([0-9A-Fa-f]{2})")


def escape(word):
    """Return a word as ASCII text without spaces or control characters. One space separates words.

    Args:
        word: str, or the bytes of a path.
    """
    if not isinstance(word, text.BYTES):
        word = _encoded(word)
    return "".join([_escaped(byte) for byte in word.decode("latin-1")])


def unescape(word):
    """Return the original str from the result of `escape`. Raises ValueError."""
    if "%" in _ESCAPED.sub("", word):
        raise ValueError("a percent sign without two hexadecimal digits")
    data = _ESCAPED.sub(lambda match: chr(int(match.group(1), 16)), word)
    if text.PYTHON_3:
        data = data.encode("latin-1")
    return _decoded(data)


def _escaped(byte):
    if _PLAIN.match(byte):
        return str(byte)
    return "%%%02X" % ord(byte)


def _encoded(word):
    if hasattr(os, "fsencode"):
        return os.fsencode(word)  # novm: Python 3.2
    return word.encode("utf-8")


def _decoded(data):
    if hasattr(os, "fsdecode"):
        return os.fsdecode(data)  # novm: Python 3.2
    if text.PYTHON_3:
        return data.decode("utf-8")
    if os.name == "nt":
        return data.decode("utf-8").encode("mbcs")
    return data


class Splitter(object):
    """Collects the pieces of a stream until lines are complete."""

    def __init__(self):
        self._rest = "".encode("ascii")

    def feed(self, piece):
        """Add a piece; return the lines that are complete now, without line ends."""
        lines = (self._rest + piece).split("\n".encode("ascii"))
        self._rest = lines.pop()
        return lines
