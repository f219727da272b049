"""Reads and writes the messages between BOINC's clients and servers: they look like XML, but are not.

A request may contain text that XML parsers reject, such as a task's raw stderr. So a scanner reads one
element after the other and skips everything that it does not understand. Callers decode bytes as Latin-1,
which loses none. Reading takes time in proportion to a text's length, for any content.
"""

from __future__ import annotations

import math
import re
from collections.abc import Iterator

from pymw.boinc.protocol import job_names

# A tag, with its element's content and end if it contains no other elements.
_ELEMENT = re.compile(r"<([A-Za-z_][A-Za-z0-9_.]{0,63})\s*(?:(/)>|>(?:([^<]*)</\1>)?)")
_CONTROL = re.compile(r"[\x00-\x1f\x7f-\x9f]+")
_UNCLOSED = 20  # elements without an end; after this many, the rest of the text is skipped
_NUMBER = re.compile("[0-9]+")
_ESCAPED_BYTES = re.compile("(?:&#(?:12[89]|1[3-9][0-9]|2[0-4][0-9]|25[0-5]);)+")
_CDATA, _CDATA_END = "<![CDATA[", "]]>"
STDERR_END = "]]>\n</stderr_out>"


class BadRequest(Exception):
    """A request is malformed. The sender gets the message."""


class Fields(dict[str, str]):
    """The elements of a text by name. If several have the same name, the first one counts."""

    def __init__(self, text: str) -> None:
        super().__init__()
        for tag, content in elements(text):
            self.setdefault(tag, content)

    def text(self, tag: str, longest: int = 255) -> str:
        """Return an element's text on one line, without control characters; "" if it is missing."""
        return " ".join(_CONTROL.sub(" ", self.get(tag, "")).split())[:longest]

    def name(self, tag: str = "name") -> str:
        """Return an element that names a workunit, result or file; "" if it is missing or not a name."""
        name = self.get(tag, "").strip()
        return name if job_names.is_name(name) else ""

    def number(self, tag: str, default: float = 0.0, low: float = 0.0, high: float = 1e18) -> float:
        """Return an element's number, clipped to the bounds; the default if it is missing or not a number."""
        try:
            number = float(self.get(tag, "").strip()[:40])
        except ValueError:
            return default
        return min(max(number, low), high) if math.isfinite(number) else default

    def integer(self, tag: str, default: int = 0, low: int = 0, high: int = 2**31 - 1) -> int:
        """Return an element's whole number, as `number` does."""
        return int(self.number(tag, default, low, high))


def elements(text: str) -> Iterator[tuple[str, str]]:
    """Yield the name and the content of each element, in order. <a/> is the same as <a></a>."""
    unclosed = set[str]()
    matches = _ELEMENT.finditer(text)
    while match := next(matches, None):
        tag, slash, content = match.groups()
        if content is not None:
            yield tag, content
        elif slash:
            yield tag, ""
        elif tag not in unclosed:
            start = match.end()
            end = text.find(f"</{tag}>", start)
            if end >= 0:
                yield tag, text[start:end]
                matches = _ELEMENT.finditer(text, end + len(tag) + 3)
                continue
            unclosed.add(tag)
            if len(unclosed) == _UNCLOSED:
                return


def inside(text: str, root: str) -> str:
    """Return the content of the root element. Raises BadRequest if it is missing or has no end."""
    start = text.find(f"<{root}>")
    end = text.rfind(f"</{root}>")
    if start < 0:
        raise BadRequest(f"no {root}")
    if end < start:
        raise BadRequest("no end tag")
    return text[start + len(root) + 2 : end]


def without_raw_text(text: str) -> tuple[str, list[str]]:
    """Cut out all CDATA sections, because a task's output may look like elements.

    Returns the text, in which a NUL, a number and a NUL replace each section, and the sections.
    """
    text = text.replace("\0", " ")
    pieces, sections, at = list[str](), list[str](), 0
    last_end = text.rfind(STDERR_END)
    while (start := text.find(_CDATA, at)) >= 0:
        begin = start + len(_CDATA)
        end = text.find(STDERR_END, begin) if begin <= last_end else text.find(_CDATA_END, begin)
        if end < 0:
            break
        pieces += [text[at:start], f"\0{len(sections)}\0"]
        sections.append(text[begin:end])
        at = end + len(_CDATA_END)
    return "".join([*pieces, text[at:]]), sections


def raw_text(content: str, sections: list[str]) -> str:
    """Return the first CDATA section that was in this content; "" if there was none."""
    match = re.search("\0([0-9]+)\0", content)
    return sections[int(match[1])] if match else ""


def as_printed(stderr: str) -> str:
    """Return stderr as the task printed it.

    A client writes each byte beyond ASCII as `&#N;`, and on Windows each line has gained a carriage return.
    """
    text = _ESCAPED_BYTES.sub(_bytes_of, stderr)
    return "\n".join(line.rstrip("\r") for line in text.split("\n"))


def _bytes_of(match: re.Match[str]) -> str:
    return bytes(map(int, _NUMBER.findall(match[0]))).decode("utf-8", "replace")


def escape(text: str) -> str:
    """Escape text for a client, to which only these three characters are special."""
    return text.replace("&", "&amp;").replace("<", "&lt;").replace(">", "&gt;")


def element(tag: str, value: object) -> str:
    """Return an element on a separate line."""
    return f"<{tag}>{value}</{tag}>\n"


def block(tag: str, *content: str) -> str:
    """Return an element that contains lines."""
    return f"<{tag}>\n{''.join(content)}</{tag}>\n"
