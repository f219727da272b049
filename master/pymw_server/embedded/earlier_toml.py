"""Reads the settings of a project from before 2.0.0, which need not be valid TOML, and rewrites them once.

Those releases accepted `Create-Accounts = True`, and a word processor's curly quotes.
"""

from __future__ import annotations

import json
import logging
import re
import tomllib
from pathlib import Path
from typing import Any

from pymw.errors import ProjectError
from pymw.system import files

_MARK = "settings.strict"  # an empty file beside the settings: they are TOML, and are never repaired
_SETTING = re.compile(r"\s*[\"']?([\w-]+)[\"']?\s*=\s*(.*?)\s*")
# A quoted text with at least one curly quote.
_QUOTED = re.compile("(?=.*[“”„‟«»‘’‚‛])[\"'“”„‟«»‘’‚‛](.*)[\"'“”„‟«»‘’‚‛]")
_AT_LINE = re.compile(r"\(at line (\d+)")

log = logging.getLogger("pymw.server")


def mark_strict(path: Path) -> None:
    """Record that a settings file needs no repair from now on. Raises OSError."""
    files.write_durably(path.with_name(_MARK), b"", files.PRIVATE)


def text_of(path: Path) -> str:
    """Return the text of a settings file, repaired if it has not been upgraded yet. Raises ProjectError."""
    text = files.read_text(path)
    return text if path.with_name(_MARK).exists() else _repaired(text)


def upgrade(path: Path) -> None:
    """Rewrite the lines of a settings file that need a repair, unless it has been upgraded."""
    if path.with_name(_MARK).exists():
        return
    try:
        text = files.read_text(path)
    except ProjectError:  # reading the settings reports that
        return
    repaired = _repaired(text)
    if _values(repaired) is None:  # likewise
        return
    try:
        if repaired != text:
            files.write_durably(path.resolve(), repaired.encode(), files.PRIVATE)
            log.info("%s is rewritten as valid TOML, with the same settings", path)
        mark_strict(path)
    except OSError as error:  # the project works without it, as on a full disk
        log.warning("%s is upgraded at the server's next start: %s", path, error)


def _repaired(text: str) -> str:
    """Return the text with its faults corrected, up to the first whose intention is not clear."""
    lines = text.split("\n")
    for _ in range(len(lines) + 1):
        try:
            values = tomllib.loads("\n".join(lines))
        except tomllib.TOMLDecodeError as error:
            position = _AT_LINE.search(str(error))
            index = int(position[1]) - 1 if position else -1
            meant = _meant(lines[index])
            if meant == lines[index]:
                break
            lines[index] = meant
        else:
            _normalize_names(lines, values)
            break
    return "\n".join(lines)


def _meant(line: str) -> str:
    """Return a line as valid TOML, if its intention is clear."""
    match = _SETTING.fullmatch(line)
    if match is None:
        return line
    name, value = match.groups()
    if re.fullmatch("(?i)true|false", value):
        return f"{name} = {value.lower()}"
    if curly := _QUOTED.fullmatch(value):
        return f"{name} = {json.dumps(curly[1], ensure_ascii=False)}"
    return f"{name} = {value}"  # TOML rejects some kinds of white space


def _normalize_names(lines: list[str], values: dict[str, Any]) -> None:
    """Write names in lower case, with underscores. Of two spellings the later counts."""
    meant = _normalized(values)
    counting = {_normal(name): name for name in values}
    for index, line in enumerate(lines):
        match = _SETTING.fullmatch(line)
        if match is None or match[1] not in values:
            continue
        name = _normal(match[1])
        lines[index] = line.replace(match[1], name, 1) if counting[name] == match[1] else f"# {line}"
        if lines[index] != line and _normalized(_values("\n".join(lines)) or {}) != meant:
            lines[index] = line  # it is a part of a long string


def _values(text: str) -> dict[str, Any] | None:
    try:
        return dict(tomllib.loads(text))
    except tomllib.TOMLDecodeError:
        return None


def _normalized(values: dict[str, Any]) -> dict[str, Any]:
    return {_normal(name): value for name, value in values.items()}


def _normal(name: str) -> str:
    return name.lower().replace("-", "_")
