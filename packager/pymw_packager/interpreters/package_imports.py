"""Reads what installed packages import: their own tests, and modules that a lean Python lacks."""

import ast
import contextlib
import re
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path

from pymw_packager.errors import UsageError
from pymw_packager.interpreters import contents
from pymw_packager.parsing import undisturbed

TESTS = "tests"
# Finds every import statement with that word, and little else. Parsing all files with the word takes seconds.
_IMPORT_OF_TESTS = re.compile(
    rb"(^|[:;\xbf])[ \t\f]*(from|import)\b([\w\s.,()\\\x80-\xff]|#.*\n)*?\btests\b", re.MULTILINE
)
_WORDS = "|".join(name.rpartition("/")[2] for name in contents.NOT_LEAN | contents.NOT_LEAN_EXTENSIONS)
LACKING_WORD = re.compile(rf"^(import|from) .*\b({_WORDS})\b".encode(), re.MULTILINE)


def unneeded_tests(folder: Path) -> list[Path]:
    """Return the folders of tests in site-packages that can be removed, without their subfolders.

    Some are imported: `import tables` loads `tables.tests`, and `import astropy` a module of `astropy.tests`.
    """
    unneeded = {path for path in folder.rglob(TESTS) if next(path.glob("test_*.py"), None)}
    kept = [folder] if unneeded else []
    while kept:
        files = [file for path in kept for file in path.rglob("*.py") if unneeded.isdisjoint(file.parents)]
        names = _imported_with_tests(files, folder)
        # Tests that stay may import the tests of other packages.
        kept = [path for path in unneeded if ".".join(path.relative_to(folder).parts) in names]
        unneeded.difference_update(kept)
    return sorted(path for path in unneeded if unneeded.isdisjoint(path.parents))


def _imported_with_tests(files: Iterable[Path], folder: Path) -> set[str]:
    """Return all modules and packages that those of the files import whose imports mention tests."""
    names: set[str] = set()
    for file in files:
        if file.name == "conftest.py":  # only pytest imports that
            continue
        if _may_import_tests(file.read_bytes()):
            for module in _imported(file, folder, ast.walk):
                names |= _with_packages(module)
    return names


def _may_import_tests(source: bytes) -> bool:
    return TESTS.encode() in source and _IMPORT_OF_TESTS.search(source) is not None


def require_importable(folder: Path) -> None:
    """Check that a lean Python can import the packages in a folder such as `site-packages`.

    Raises:
        UsageError: one needs a module that is left out.
    """
    pending = [(path.stem, path.stem) for path in sorted(folder.iterdir()) if path.stem.isidentifier()]
    seen = {module for _, module in pending}
    while pending:
        package, module = pending.pop()
        path = folder.joinpath(*module.split("."))
        file = path / "__init__.py" if path.is_dir() else path.with_suffix(".py")
        if not file.is_file():
            continue
        for name in _imported(file, folder, _unconditional):
            if _is_lacking(name, folder):
                raise UsageError(
                    f"{package} needs {name}, which a lean Python lacks; leave out --lean, or {package}."
                )
            names = _with_packages(name) - seen
            pending += [(package, name) for name in sorted(names)]
            seen |= names


def notes(folder: Path) -> Iterator[str]:
    """Yield a note for each package with parts that a lean Python cannot import.

    A task may do without them: `import scipy` works, but `import scipy.stats` needs pydoc.
    """
    lacking: dict[str, dict[str, str]] = {}
    for file in sorted(folder.rglob("*.py")):
        if LACKING_WORD.search(file.read_bytes()):  # parsing all of scipy takes seconds
            module = ".".join(file.relative_to(folder).with_suffix("").parts)
            names = (name for name in _imported(file, folder, _unconditional) if _is_lacking(name, folder))
            if name := next(names, None):
                examples = lacking.setdefault(module.partition(".")[0], {})
                examples.setdefault(name.partition(".")[0], f"{module} needs {name}")
    for package, examples in lacking.items():
        parts = ", ".join(examples.values())
        yield f"note: parts of {package} fail in a lean Python ({parts}); if tasks use them, leave out --lean"


def _is_lacking(module: str, folder: Path) -> bool:
    """Return whether a lean Python with the packages in a folder lacks a module."""
    if module.startswith("distutils") and (folder / "setuptools").exists():
        return False  # which has its own copy
    return contents.is_not_lean(module)


def _with_packages(module: str) -> set[str]:
    """Return what importing a module loads: ``a`` and ``a.b`` for ``a.b``."""
    parts = module.split(".")
    return {".".join(parts[:length]) for length in range(1, len(parts) + 1)}


def _unconditional(tree: ast.Module) -> Iterable[ast.AST]:
    """Return the statements that always run; packages handle a missing module in functions, `try` or `if`."""
    return tree.body


def _imported(file: Path, folder: Path, nodes: Callable[[ast.Module], Iterable[ast.AST]]) -> Iterator[str]:
    """Yield the modules that some nodes of a package's file import, and names that may be modules."""
    package = file.relative_to(folder).parent.parts
    with contextlib.suppress(SyntaxError, ValueError):  # for another version of Python: it can't be imported
        for node in nodes(undisturbed(ast.parse, file.read_bytes())):
            if isinstance(node, ast.Import):
                yield from (alias.name for alias in node.names)
            elif isinstance(node, ast.ImportFrom):
                above = package[: len(package) - node.level + 1] if node.level else ()
                origin = ".".join([*above, *([node.module] if node.module else [])])
                yield origin
                yield from (f"{origin}.{alias.name}" for alias in node.names)
