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
from collections.abc import Iterator
from contextlib import suppress
from functools import lru_cache

from pymw_worker.task_process.library_settings.place import Place

from pymw.programs import notices, syntax
from pymw.programs.settings import program_text, values
from pymw.programs.settings.values import Settings

# The C library or the interpreter obeys their settings. `sys` and `os` are always imported.
_ACT_WITHOUT_IMPORT = {"locale", "warnings"}
# These variables only choose threads, devices, places or messages. For PATH, see started_programs.py.
_WITHOUT_EFFECT = re.compile(
    r"PATH|TMP|TEMP|TMPDIR|DISPLAY|MPLBACKEND|PYTHON(PATH|WARNINGS|UNBUFFERED|DONTWRITEBYTECODE|HASHSEED)"
    r"|(PYMW|XDG|CUDA|KMP|QT|PIP|UV|CONDA|SSL)_\w*|\w*_(THREADS|PARALLELISM|LOG_LEVEL|VERBOSITY|PROXY|proxy)"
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


def assigned_variables() -> list[str]:
    """Return the environment variables that the main program has set, if they may change a value.

    Only its text can tell them from those that the shell, or the import of a library, has set.
    """
    names = {name for source in program_text.main_sources() for name in _assigned_in(source)}
    present = [name for name in sorted(names) if name in os.environ]
    return [name for name in present if not (_WITHOUT_EFFECT.fullmatch(name) or notices.names_secret(name))]


@lru_cache(maxsize=4096)
def _assigned_in(source: bytes) -> frozenset[str]:
    if b"environ" not in source:
        return frozenset()
    nodes = syntax.all_nodes(syntax.parse_or_empty(source))
    keys = [key for node in nodes for key in _keys_set_by(node)]
    return frozenset(key.value for key in keys if isinstance(key, ast.Constant) and type(key.value) is str)


def _keys_set_by(node: ast.AST) -> Iterator[ast.expr | None]:
    """Yield the keys of `environ[key] = ...`, `environ.setdefault(key, ...)` and `environ.update(...)`."""
    match node:
        case ast.Subscript(owner, key, ast.Store()) if _is_environ(owner):
            yield key
        case ast.Call(ast.Attribute(owner, "setdefault"), [key, *_]) if _is_environ(owner):
            yield key
        case ast.Call(ast.Attribute(owner, "update"), arguments, keywords) if _is_environ(owner):
            yield from (ast.Constant(keyword.arg) for keyword in keywords)
            for argument in arguments:
                yield from argument.keys if isinstance(argument, ast.Dict) else ()


def _is_environ(node: ast.expr) -> bool:
    return syntax.last_name(node) == "environ"
