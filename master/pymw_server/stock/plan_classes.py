"""Reads and changes plan_class_spec.xml. As soon as it exists, BOINC's built-in plan classes are gone."""

from __future__ import annotations

import re
from collections.abc import Mapping
from pathlib import Path

from pymw.system.files import PUBLIC, error_context, write_durably

from pymw_server.stock.backups import rewrite
from pymw_server.stock.xml_edit import New, Node, XmlText

NAME = "plan_class_spec.xml"


def add(project: Path, classes: Mapping[str, Mapping[str, str]]) -> list[str]:
    """Add plan classes to the file in a project's folder; return the new ones. Raises ProjectError."""
    path = project / NAME
    text = _read(path)
    new = [name for name in classes if name not in _classes(text)]
    for name in new:
        content = [New(tag, value) for tag, value in {"name": name, **classes[name]}.items()]
        text.append(text.root, New("plan_class", children=tuple(content)))
    if not path.exists():
        with error_context(path, "written"):
            write_durably(path, text.data, PUBLIC)
    elif new:
        rewrite(path, text.data)
    return new


def matching(project: Path, pattern: re.Pattern[str]) -> list[str]:
    """Return the plan classes whose names match a pattern. Raises ProjectError."""
    path = project / NAME
    with error_context(path, "read"):
        # BOINC also accepts files that are not well-formed; those without such classes need no parsing.
        if not path.exists() or not pattern.search(path.read_text("latin-1")):
            return []
    return [name for name in _classes(_read(path)) if pattern.fullmatch(name)]


def remove(project: Path, names: list[str]) -> None:
    """Remove plan classes. The file goes with the last, which restores BOINC's own. Raises ProjectError."""
    if not names:
        return
    path = project / NAME
    text = _read(path)
    for name in names:
        text.remove(_classes(text)[name])
    rewrite(path, text.data)
    if not text.root.children:
        with error_context(path, "removed"):
            path.unlink()


def _read(path: Path) -> XmlText:
    with error_context(path, "read"):
        data = path.read_bytes() if path.exists() else b"<plan_classes>\n</plan_classes>\n"
    return XmlText(data, str(path))


def _classes(text: XmlText) -> dict[str, Node]:
    nodes = text.root.all("plan_class")
    return {text.text(name).strip(): node for node in nodes for name in node.all("name")}
