"""Changes an XML file but preserves all its other bytes: comments, order, indentation, line ends.

Expat reports the bytes at which an element begins and ends; the new text goes there. Before anything is
written, the new file is parsed and compared with the intended one. (lxml would not help: it does not report
the positions of elements, and writes line ends, quotes and empty elements in its own way.)
"""

from __future__ import annotations

import re
import xml.etree.ElementTree as ET
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from html import escape
from typing import Any
from xml.parsers import expat

from pymw.errors import ProjectError

Tree = list[Any]  # tag, attributes, text, children
_BLANK = b" \t\r\n"
_START_TAG = re.compile(rb"""<[^\s/>]+(?:\s+[^\s=>]+\s*=\s*(?:"[^"]*"|'[^']*'))*\s*(/?)>""")
_ENCODING = re.compile(rb"""<\?xml[^>]*?encoding\s*=\s*["']([\w.:-]+)["']""")
_UNIT = b"    "  # of indentation, for files without any: the same as BOINC's


@dataclass
class Node:
    """An element.

    Attributes:
        tag: its name.
        begin, end: its first byte in the file, and the byte after its last one.
        content, content_end: the same for its content; both are `end` for <tag/>.
        empty: whether it is written <tag/>.
        children: the elements inside it.
    """

    tag: str
    begin: int
    end: int = 0
    content: int = 0
    content_end: int = 0
    empty: bool = False
    children: list[Node] = field(default_factory=list)

    def all(self, tag: str) -> Iterator[Node]:
        """Yield its children of this name."""
        return (child for child in self.children if child.tag == tag)


@dataclass(frozen=True)
class New:
    """A new element, which contains either text or children."""

    tag: str
    text: str = ""
    children: tuple[New, ...] = ()

    def lines(self, indent: bytes, unit: bytes) -> list[bytes]:
        """Return it as lines in UTF-8. The first one has no indentation."""
        tag = self.tag.encode()
        if not self.children:
            return [b"<%b>%b</%b>" % (tag, escape(self.text, quote=False).encode(), tag)]
        inner = [
            indent + unit + line if number == 0 else line
            for child in self.children
            for number, line in enumerate(child.lines(indent + unit, unit))
        ]
        return [b"<%b>" % tag, *inner, indent + b"</%b>" % tag]

    @property
    def tree(self) -> Tree:
        """Return the expected result of `_tree` for it."""
        return [self.tag, {}, self.text.strip(), [child.tree for child in self.children]]


class XmlText:
    """The content of an XML file, for changes in memory.

    Attributes:
        data: the bytes, with all changes so far.
        root: its root element.
    """

    def __init__(self, data: bytes, name: str) -> None:
        """Parse a file, called `name` in messages. Raises ProjectError if BOINC cannot read it as XML."""
        self._name = name
        if data[:2] in (b"\xff\xfe", b"\xfe\xff"):
            raise ProjectError(f"{name} is in UTF-16, which BOINC does not read: write it in UTF-8")
        match = _ENCODING.match(data.removeprefix(b"\xef\xbb\xbf"))
        self._encoding = match[1].decode() if match else "utf-8"
        self.data = data
        self.root = self._parse()

    def append(self, parent: Node, new: New) -> None:
        """Add an element at the end of `parent`. Raises ProjectError if that is not safe."""
        indent, unit = self._indentation(parent)
        closing = b"</%b>" % parent.tag.encode()
        last = parent.content + len(self.data[parent.content : parent.content_end].rstrip(_BLANK))
        if indent is None:  # everything is on one line
            text = b"".join(new.lines(b"", b""))
            text = b">%b%b" % (text, closing) if parent.empty else text
            last = parent.content_end
        else:
            text = self._newline.join([b"", *new.lines(indent, unit)])
            text = text.replace(self._newline, self._newline + indent, 1)
            if parent.empty:
                text = b">%b%b%b%b" % (text, self._newline, indent.removesuffix(unit), closing)
            elif self._newline[-1:] not in self.data[last : parent.content_end]:
                text += self._newline + indent.removesuffix(unit)
        if parent.empty:
            begin, end = parent.end - 2, parent.end
            begin -= len(self.data[:begin]) - len(self.data[:begin].rstrip(_BLANK))
        else:
            begin = end = last
        path = _path(self.root, parent)
        self._change(begin, end, self._encoded(text), lambda tree: _node(tree, path)[3].append(new.tree))

    def set_text(self, node: Node, text: str) -> None:
        """Change the text of an element without children. Raises ProjectError if that is not safe."""
        path = _path(self.root, node)

        def change(tree: Tree) -> None:
            _node(tree, path)[2:] = [text.strip(), []]

        self._change(
            node.content, node.content_end, self._encoded(escape(text, quote=False).encode()), change
        )

    def remove(self, node: Node) -> None:
        """Remove an element, and its line if it is alone there. Raises ProjectError if that is not safe."""
        path = _path(self.root, node)

        def change(tree: Tree) -> None:
            removed, parent = _node(tree, path), _node(tree, path[:-1])
            parent[3] = [child for child in parent[3] if child is not removed]

        begin, end, margin = node.begin, node.end, self._margin(node.begin)
        if margin is not None and self.data.startswith(self._newline, end):
            begin, end = begin - len(margin), end + len(self._newline)
        self._change(begin, end, b"", change)

    def text(self, node: Node) -> str:
        """Return the text of an element without children. Raises ProjectError."""
        header = b'<?xml version="1.0" encoding="%b"?>' % self._encoding.encode()
        try:
            element = ET.fromstring(header + self.data[node.begin : node.end])
        except ET.ParseError as error:
            raise ProjectError(f"{self._name} has a <{node.tag}> that needs its DTD: {error}") from error
        return "".join(element.itertext())

    @property
    def _newline(self) -> bytes:
        return b"\r\n" if 2 * self.data.count(b"\r\n") > self.data.count(b"\n") else b"\n"

    def _encoded(self, text: bytes) -> bytes:
        return text.decode().encode(self._encoding, "xmlcharrefreplace")

    def _indentation(self, parent: Node) -> tuple[bytes | None, bytes]:
        """Return the indentation of the children of `parent`, and that of one level.

        The first is None if the children do not begin on separate lines.
        """
        outer = self._margin(parent.begin)
        if parent.children:
            inner = self._margin(parent.children[-1].begin)
            if inner is None:
                return None, b""
            if outer is not None and inner.startswith(outer) and inner != outer:
                return inner, inner[len(outer) :]
            return inner, self._unit
        if outer is None and parent is not self.root:
            return None, b""
        return (outer or b"") + self._unit, self._unit

    @property
    def _unit(self) -> bytes:
        """Return the indentation of the root's children."""
        margins = (self._margin(child.begin) for child in self.root.children)
        return next((margin for margin in margins if margin), _UNIT)

    def _margin(self, begin: int) -> bytes | None:
        """Return the white space before a byte on its line; None after other text, and on the first line."""
        line = self.data.rfind(b"\n", 0, begin) + 1
        blanks = self.data[line:begin]
        return None if blanks.strip(b" \t") or line == 0 else blanks

    def _change(self, begin: int, end: int, text: bytes, change: Callable[[Tree], None]) -> None:
        """Replace bytes, if the result parses to what `change` makes of the file's tree."""
        intended, data = _tree(self.data), self.data[:begin] + text + self.data[end:]
        change(intended)
        try:
            after = _tree(data)
        except ET.ParseError:
            after = []
        if after != intended:
            raise self._unsafe(f"add this manually: {text.decode(self._encoding).strip()}")
        self.data = data
        self.root = self._parse()

    def _unsafe(self, reason: str) -> ProjectError:
        return ProjectError(f"{self._name} has a form that this program cannot change safely: {reason}")

    def _parse(self) -> Node:
        parser = expat.ParserCreate()
        document = Node("", 0)
        open_nodes = [document]

        def start(tag: str, attributes: object) -> None:
            node = Node(tag, parser.CurrentByteIndex)
            open_nodes[-1].children.append(node)
            open_nodes.append(node)

        def end(tag: str) -> None:
            self._close(open_nodes.pop(), parser.CurrentByteIndex)

        parser.StartElementHandler, parser.EndElementHandler = start, end
        try:
            parser.Parse(self.data, True)
        except (expat.ExpatError, LookupError, ValueError) as error:
            raise ProjectError(f"{self._name} is not XML: {error}") from error
        return document.children[0]

    def _close(self, node: Node, end_tag: int) -> None:
        tag = _START_TAG.match(self.data, node.begin)
        if not tag:
            raise self._unsafe("its elements are in entities")
        if tag[1]:
            node.empty = True
            node.end = node.content = node.content_end = tag.end()
        else:
            node.content, node.content_end = tag.end(), end_tag
            node.end = self.data.index(b">", end_tag) + 1


def _tree(data: bytes) -> Tree:
    """Parse a file into nested lists of tag, attributes, text and children. Comments count."""
    builder = ET.TreeBuilder(insert_comments=True, insert_pis=True)

    def convert(element: ET.Element) -> Tree:
        text = (element.text or "").strip()
        tails = "".join((child.tail or "").strip() for child in element)
        return [element.tag, dict(element.attrib), text + tails, [convert(child) for child in element]]

    return convert(ET.fromstring(data, parser=ET.XMLParser(target=builder)))


def _path(root: Node, node: Node) -> list[int]:
    """Return the position of an element: the index at each level, from the root's child down."""
    for number, child in enumerate(root.children):
        if child is node:
            return [number]
        if child.begin < node.begin < child.end:
            return [number, *_path(child, node)]
    return []


def _node(tree: Tree, path: Sequence[int]) -> Tree:
    """Return the element at a position in a tree. Comments are not counted."""
    for number in path:
        tree = [child for child in tree[3] if isinstance(child[0], str)][number]
    return tree
