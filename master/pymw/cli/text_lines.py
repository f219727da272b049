"""Decodes the tables and lists of `pymw map`, line by line, because standard input may never end.

Without `--encoding` they are UTF-8, or UTF-16 with a byte order mark. No other encoding is guessed: the same
bytes are Polish in one code page and French in another. A byte order mark overrules a code page, because
`--encoding` often stays in a command after its table has been saved as UTF-8.
"""

from __future__ import annotations

import codecs
import io
import itertools
import os
import re
from collections.abc import Iterable, Iterator

from pymw_packager.files import line_of_error

from pymw.errors import ArgumentError

_WORKBOOKS = (b"PK\x03\x04", b"\xd0\xcf\x11\xe0")  # .xlsx and .ods, .xls
_LONGEST_MARK = len(codecs.BOM_UTF8)
_UNMARKED = "windows-1252"  # any encoding that no byte order mark names
_UNDECODED = re.compile("[\udc80-\udcff]")  # what "surrogateescape" makes of bytes


def read(name: str, pieces: Iterable[bytes], encoding: str, names_files: bool = False) -> Iterator[str]:
    """Yield a file's lines, without their endings, as its pieces arrive. Raises ArgumentError.

    Args:
        name: The file's name, for errors.
        encoding: The value of `--encoding`; "" if there is none.
        names_files: Whether the name of an existing file passes in any encoding, as `find` lists it.
    """
    pieces = iter(pieces)
    start = _start_of(pieces)
    if start.startswith(_WORKBOOKS):
        raise ArgumentError(f"{name} is a workbook: save the sheet as CSV")
    encoding = _encoding_of(start, encoding)
    characters = codecs.getincrementaldecoder(encoding)("surrogateescape")
    decoder = io.IncrementalNewlineDecoder(characters, translate=True)
    number, rest = 1, ""
    for piece in itertools.chain([start], filter(None, pieces), [b""]):
        try:
            text = rest + decoder.decode(piece, final=not piece)
        except UnicodeDecodeError as error:
            raise _unreadable(name, number + line_of_error(error) - 1, encoding) from error
        except UnicodeError as error:  # as for utf-16 without a byte order mark
            raise _unreadable(name, number, encoding) from error
        # UTF-16 without its mark is often valid UTF-8, with a zero beside each letter.
        if "\0" in text:
            number += text.count("\n", 0, text.index("\0"))
            raise ArgumentError(
                f"line {number} of {name} has zero bytes, as UTF-16 does: save it as UTF-8, or name its "
                "encoding, such as --encoding utf-16-le"
            )
        lines = text.split("\n")
        rest = lines.pop() if piece else ""
        for line in (line.removeprefix("\ufeff") for line in lines):
            if _UNDECODED.search(line) and not (names_files and os.path.lexists(line)):
                raise _unreadable(name, number, encoding)
            yield line
            number += 1


def _start_of(pieces: Iterator[bytes]) -> bytes:
    """Return enough of the first pieces for a byte order mark, but don't wait for a second line."""
    start = b""
    for piece in pieces:
        start += piece
        if len(start) >= _LONGEST_MARK or b"\n" in start:
            break
    return start


def _encoding_of(start: bytes, given: str) -> str:
    """Return the encoding of a file that begins like this. Raises ArgumentError."""
    import webencodings  # noqa: PLC0415  other commands don't need it

    try:
        "a".encode(given or "utf-8")  # this also refuses codecs that are not for text, such as hex
    except (LookupError, UnicodeError) as error:
        raise ArgumentError(f"--encoding {given} is unknown: name one such as cp1252") from error
    if given and codecs.lookup(given).name.startswith("utf-32"):  # its mark begins like that of UTF-16
        return given
    # Its own incremental decoder would hold back a first line of one character.
    _, marked = webencodings.decode(start[:_LONGEST_MARK], _UNMARKED)
    return (given or "UTF-8") if marked.name == _UNMARKED else str(marked.name).upper()


def _unreadable(name: str, number: int, encoding: str) -> ArgumentError:
    return ArgumentError(
        f"line {number} of {name} is not {encoding} text: save it as UTF-8, or name its encoding, "
        "such as --encoding cp1252 (Western Europe) or --encoding cp1250 (Central Europe)"
    )
