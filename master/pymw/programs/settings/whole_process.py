"""Finds the settings that act on the whole process, even if a task never imports their module.

    locale.setlocale(locale.LC_ALL, "de_DE.UTF-8")     # for strftime("%B") and f"{x:n}"
    os.environ["TZ"] = "Asia/Tokyo"                    # for compiled code, libraries and other programs

Each of them holds in every call, or is a doubt. A worker reports a setting that its computer refuses.
"""

from __future__ import annotations

import ast
import codecs
import locale
import os
import re
import sys
from collections.abc import Container, Iterable, Iterator
from contextlib import suppress
from functools import lru_cache
from pathlib import Path

from pymw_worker.task_process.library_settings.place import Place

from pymw.programs import notices, syntax
from pymw.programs.settings import program_text, values
from pymw.programs.settings.values import Settings

# The C library or the interpreter obeys their settings. `sys` and `os` are always imported.
_ACT_WITHOUT_IMPORT = {"locale", "warnings"}
# These variables only choose threads, devices, places or messages. For PATH, see started_programs.py.
WITHOUT_EFFECT = re.compile(
    r"PATH|TMP|TEMP|TMPDIR|DISPLAY|MPLBACKEND|PYTHON(PATH|WARNINGS|UNBUFFERED|DONTWRITEBYTECODE|HASHSEED)"
    r"|(PYMW|XDG|CUDA|KMP|OMP|QT|PIP|UV|CONDA|SSL|JOBLIB|LOKY|TQDM)_\w*|MPLCONFIGDIR"
    r"|\w*_(THREADS|THREADING_LAYER|PARALLELISM|CACHE_DIR|LOG_LEVEL|VERBOSITY|PROXY|proxy)"
)


def modules_to_import(settings: Settings) -> set[str]:
    """Return the modules that every task must import, because a worker writes their settings only then."""
    return {Place(place).module for place, _ in values.that_matter(settings)} & _ACT_WITHOUT_IMPORT


def changed_encoding() -> str:
    """Return the encoding that the program has given to `open` by a locale; "" if it is the usual one."""
    if sys.platform != "win32":  # where no locale changes it
        with suppress(LookupError):
            encoding = codecs.lookup(locale.getpreferredencoding(do_setlocale=False)).name
            if encoding not in ("utf-8", "ascii", sys.getfilesystemencoding()):
                return encoding
    return ""


def assigned_variables(imported: Container[str]) -> list[str]:
    """Return the environment variables that the program has set, if they may change a value.

    Only its text can tell them from those that the shell, or the import of a library, has set.

    Args:
        imported: The program's modules that the task imports, and which so set their variables there.
    """
    names = {name for source in program_text.main_sources() for name in _assigned_in(source, is_main=True)}
    for text in program_text.texts():
        if text.module not in imported:
            names.update(_assigned_in(text.source, is_main=False))
    present = [name for name in sorted(names) if name in os.environ]
    return [name for name in present if not (WITHOUT_EFFECT.fullmatch(name) or notices.names_secret(name))]


def is_set_by_program(name: str) -> bool:
    """Return whether a variable differs from what this process was started with, as far as Linux says."""
    try:
        at_start = Path("/proc/self/environ").read_bytes().split(b"\0")
    except OSError:
        return False
    return os.fsencode(f"{name}={os.environ.get(name)}") not in at_start


def _assigned_in(source: bytes, is_main: bool) -> set[str]:
    if b"environ" not in source:
        return set()
    certain, possible = _names_in(source, is_main)
    return {*certain, *filter(is_set_by_program, possible.intersection(os.environ))}


@lru_cache(maxsize=4096)
def _names_in(source: bytes, is_main: bool) -> tuple[frozenset[str], frozenset[str]]:
    """Return the variables that a text sets by name; and all its strings, if it sets others, as in a loop."""
    body = syntax.parse_or_empty(source).body
    if not is_main:  # a program may use few of a module's functions
        body = [statement for statement in body if not isinstance(statement, ast.FunctionDef | ast.ClassDef)]
    nodes = [node for statement in body for node in ast.walk(statement)]
    keys = [key for node in nodes for key in _keys_set_by(node)]
    are_named = all(isinstance(key, ast.Constant) for key in keys)
    return _strings_among(keys), _strings_among([] if are_named else nodes)


def _strings_among(nodes: Iterable[ast.AST | None]) -> frozenset[str]:
    constants = [node.value for node in nodes if isinstance(node, ast.Constant)]
    return frozenset(value for value in constants if isinstance(value, str))


def _keys_set_by(node: ast.AST) -> Iterator[ast.expr | None]:
    """Yield the keys that a node writes to `environ`; None for those of a mapping that is made elsewhere."""
    match node:
        case ast.Subscript(owner, key, ast.Store()) if _is_environ(owner):
            yield key
        case ast.Call(ast.Attribute(owner, "setdefault"), [key, *_]) if _is_environ(owner):
            yield key
        case ast.AugAssign(owner, ast.BitOr(), mapping) if _is_environ(owner):
            yield from _keys_of(mapping)
        case ast.Call(ast.Attribute(owner, "update"), mappings, keywords) if _is_environ(owner):
            yield from (ast.Constant(keyword.arg) if keyword.arg else None for keyword in keywords)
            for mapping in mappings:
                yield from _keys_of(mapping)


def _keys_of(mapping: ast.expr) -> list[ast.expr | None]:
    return mapping.keys if isinstance(mapping, ast.Dict) else [None]


def _is_environ(node: ast.expr) -> bool:
    return syntax.last_name(node) == "environ"
