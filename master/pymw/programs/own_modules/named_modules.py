"""Finds the user's modules that only a string or a file of settings names, for `files=True`.

    # conf/model.yaml
    _target_: models.Ricker

hydra imports `models`, but no import statement shows that. The user has allowed PyMW to send what the program
names, and only the program's own strings and files are read here: never what a volunteer reports.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Iterable, Set
from pathlib import Path

from pymw.programs import config_files, syntax
from pymw.programs.own_modules import module_files, module_origin
from pymw.programs.own_modules.module_origin import Owner

_MAX_FILE = 1 << 20  # bytes; a larger file holds data
_LONGEST = 200  # characters of a name
IMPORTERS = ("import_module", "__import__", "run_module", "resolve_name", "locate")
# "models", "models.Ricker", "models:Ricker", and the "models." of f"models.{name}"
_ANY_NAME = re.compile(r"[A-Za-z_]\w*(?:[.:][A-Za-z_]\w*)*\.?", re.ASCII)
# A single word proves nothing by itself: "secrets" must not send secrets.py.
_DOTTED_NAME = re.compile(r"(?<![\w./-])[A-Za-z_]\w*(?:[.:][A-Za-z_]\w*)+(?![\w/-])", re.ASCII)


class FoundModule(str):
    """A name that PyMW has added to the option `modules`. Unlike the user's, it sends no unnamed variable."""


def find(
    strings: Iterable[str], files: Iterable[Path] = (), mentions: Set[str] = frozenset()
) -> frozenset[str]:
    """Return the names of the user's modules that these strings, or the settings in these files, name.

    Args:
        strings: The task's arguments, variables and literals.
        files: The files that it gets.
        mentions: The names in its code. A single word, such as "plot", counts only if it imports by name.
    """
    pattern = _DOTTED_NAME if mentions.isdisjoint(IMPORTERS) else _ANY_NAME
    names = dict.fromkeys(text for text in strings if len(text) <= _LONGEST and pattern.fullmatch(text))
    for file in files:
        text = config_files.text_of(file, _MAX_FILE)
        names.update(dict.fromkeys(_DOTTED_NAME.findall(text)))
    dotted = {name.rstrip(".").replace(":", ".") for name in names}
    tops = set(map(module_origin.top_of, dotted))
    own_tops = {top for top in tops if module_origin.is_owned_by(top, Owner.USER)}
    modules = (_module_of(name) for name in dotted if module_origin.top_of(name) in own_tops)
    return frozenset(filter(None, modules))


def in_namespace(package: str) -> list[str]:
    """Return the modules in a folder without `__init__.py`. Such a package is not sent as a whole."""
    folders = map(Path, module_origin.locations(package))
    names = sorted(file.stem for folder in folders for file in folder.glob("*.py"))
    return [f"{package}.{name}" for name in names if name.isidentifier()]


def _module_of(name: str) -> str:
    """Return the user's module that has this name, or that defines its last parts; "" if there is none."""
    module, spec = "", None
    for prefix in module_origin.prefixes(name):
        if (prefix_spec := module_origin.spec_of(prefix)) is None:
            break
        module, spec = prefix, prefix_spec
    if spec is None or not spec.has_location or not module_origin.is_owned_by(module, Owner.USER):
        return ""
    attribute = name.removeprefix(module).lstrip(".").partition(".")[0]
    if not attribute:
        return module
    # "results.csv" is a file, even if there is a results.py that writes it.
    source = module_files.source_of(module, spec) or b""
    return module if _defines(source, attribute) else ""


def _defines(source: bytes, name: str) -> bool:
    """Return whether a module's text may give a value to a name. `import csv` does not count."""
    try:
        tree = syntax.parse(source)
    except (SyntaxError, ValueError):
        return False
    for node in ast.walk(tree):
        if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef):
            defined = [node.name]
        elif isinstance(node, ast.ImportFrom):
            defined = [alias.asname or alias.name for alias in node.names]
        elif isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store):
            defined = [node.id]
        else:
            continue
        if name in defined or "*" in defined:
            return True
    return False
