"""Finds the texts in a file of settings that may be paths.

    [frames]
    dark = "frames/dark #2.fits"    # not frames/old.fits

Each format is read with its parser, so that escapes, comments and values of several lines mean what they mean
to the program. For YAML that is the program's own PyYAML. Without a parser that accepts the file, all words
outside of comments count, and the user is warned of the files that they bring.
"""

from __future__ import annotations

import configparser
import json
import re
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, NamedTuple

from pymw.files.strings import looks_like_path
from pymw.programs import config_files
from pymw.system import interrupts

_MAX_SIZE = 1 << 16  # bytes; a larger file holds data
_COMMENT = re.compile(r"(?:^|\s)(?:[#;]|//)")
_BLOCK_COMMENT = re.compile(r"(?<!\S)/\*.*?(?:\*/|\Z)", re.DOTALL)
_QUOTED_OR_WORD = re.compile(r""""([^"\n]+)"|'([^'\n]+)'|([^\s"'=,\[\]{}]+)""")


class SettingsFile(NamedTuple):
    """The values in a file with the paths among their words, and why no parser has read it, if none has."""

    texts: list[str]
    problem: str = ""


def read(path: Path) -> SettingsFile:
    """Read a file of settings. Any other file has no texts."""
    text = config_files.text_of(path, _MAX_SIZE)
    if not text:
        return SettingsFile([])
    problem = ""
    try:
        parse = _PARSERS[path.suffix.lower()]
        values = list(parse(text))
    except (KeyError, ImportError):
        problem = f"there is no parser for {path.suffix} files here"
    except (ValueError, RecursionError, configparser.Error):
        problem = f"the parser for {path.suffix} files rejects it"
    if problem:
        values = list(_unparsed(text))
    # A value may be a command, or a list that the program splits.
    words = [word for value in values for word in _words(value) if looks_like_path(word)]
    return SettingsFile(values + words, problem)


def _json(text: str) -> Iterator[str]:
    return _values(json.loads(text))


def _toml(text: str) -> Iterator[str]:
    tomllib = interrupts.import_module("tomllib")
    return _values(tomllib.loads(text))


def _values(setting: Any) -> Iterator[str]:
    """Yield the strings in a parsed setting. A key counts only if it is written like a path."""
    if isinstance(setting, str):
        yield setting
    elif isinstance(setting, dict):
        yield from filter(looks_like_path, setting)
        yield from _values(list(setting.values()))
    elif isinstance(setting, list):
        for item in setting:
            yield from _values(item)


def _ini(text: str) -> Iterator[str]:
    parser = configparser.RawConfigParser(strict=False, inline_comment_prefixes=("#", ";"))
    parser.optionxform = str  # type: ignore[method-assign, assignment]  # keys keep their case
    parser.read_string(text)
    for section in parser.values():
        for value in _values(dict(section)):
            yield from (line.strip("\"'") for line in value.splitlines())


def _yaml(text: str) -> Iterator[str]:
    """Yield the scalars. Nodes need no constructors for the program's tags, and so run none of its code."""
    yaml = interrupts.import_module("yaml")
    try:
        documents = list(yaml.compose_all(text, Loader=yaml.SafeLoader))
    except yaml.YAMLError as error:
        raise ValueError(error) from error
    pending = list(documents)
    seen = set()  # aliases repeat nodes, and may form circles
    while pending:
        node = pending.pop()
        if id(node) in seen:
            continue
        seen.add(id(node))
        if isinstance(node, yaml.ScalarNode):
            yield from node.value.splitlines()
        elif isinstance(node, yaml.SequenceNode):
            pending += node.value
        else:
            for key, value in node.value:
                pending.append(value)
                if isinstance(key.value, str) and looks_like_path(key.value):
                    pending.append(key)


def _unparsed(text: str) -> Iterator[str]:
    for line in _BLOCK_COMMENT.sub("", text).splitlines():
        setting = _COMMENT.split(line)[0]
        yield from _words(setting)
        value = re.split(r"[=:]", setting, maxsplit=1)[-1]  # it may have spaces, but no quotes
        yield value.strip()


def _words(text: str) -> list[str]:
    return ["".join(groups) for groups in _QUOTED_OR_WORD.findall(text)]


_PARSERS: dict[str, Callable[[str], Iterator[str]]] = {
    ".cfg": _ini,
    ".conf": _ini,
    ".ini": _ini,
    ".json": _json,
    ".toml": _toml,
    ".yaml": _yaml,
    ".yml": _yaml,
}
