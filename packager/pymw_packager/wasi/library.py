"""Makes the runtime's standard library: one zip for all platforms, compiled by the finished module."""

import tempfile
from collections.abc import Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Any

from pymw_packager import cache
from pymw_packager.files import sha256_of
from pymw_packager.interpreters import compact, contents, runtime
from pymw_packager.interpreters import library as common
from pymw_packager.progress import Progress
from pymw_packager.wasi import module, sources, webassembly
from pymw_packager.wasi.facts import LIBRARY, PYTHON

# What is made of modules that this Python cannot have.
OMITTED = frozenset(["curses", "dbm/gnu", "dbm/ndbm", "dbm/sqlite3", "sqlite3", "venv"])
# Compiled side by side; the same number on every machine, since compiled code depends on what Python compiled
# before it.
PARTS = 8


def build(wasm: Path, packages: Sequence[str], progress: Progress) -> Path:
    """Return the library, from the cache or built.

    Args:
        wasm: the module.
        packages: with compiled parts in the module, whose Python files belong to the library.
        progress: shows the steps.
    """
    makers = [Path(str(maker.__file__)).read_bytes() for maker in (common, compact, contents)]
    zones = [part for name, data in sorted(common.time_zones().items()) for part in (name, data)]
    additions = [module.addition(name) for name in packages]
    key = cache.digest([inputs(wasm), *makers, *zones, *(package.digest() for package in additions)])
    return cache.made(LIBRARY, key, partial(_build, wasm, additions, progress))


def inputs(wasm: Path) -> str:
    """Return the hash of the module and of our own parts of the library."""
    ours = [*sorted(module.GUEST.rglob("*.py")), *sorted(module.CHANGES.glob("*.patch")), Path(__file__)]
    return cache.digest([sha256_of(wasm), *(path.read_bytes() for path in ours)])


def _build(wasm: Path, additions: Sequence[Any], progress: Progress, result: Path) -> None:
    with tempfile.TemporaryDirectory(prefix="pymw-library-") as work:
        folder = Path(work)
        sources.unpack(sources.archive("cpython", progress.say), folder, lambda name: name.startswith("Lib/"))
        for patch in sorted(module.CHANGES.glob("*.patch")):
            sources.apply_patch(patch, folder, only="Lib/")
        modules = contents.without(common.sources(folder / "Lib"), OMITTED) | common.time_zones()
        ours = module.GUEST.rglob("*.py")
        modules |= {file.relative_to(module.GUEST).as_posix(): file.read_bytes() for file in ours}
        for package in additions:
            modules |= package.files(progress)
        _compile(wasm, modules, folder, progress)
        common.pack(folder / "library", result)


def _compile(wasm: Path, modules: Mapping[str, bytes], folder: Path, progress: Progress) -> None:
    """Write `library/` with what `compact` makes of the modules when it runs in the module."""
    plain = folder / "plain"
    for name, content in modules.items():
        runtime.write(plain / name, content)
    common.pack(plain, folder / "lib" / LIBRARY)
    work = folder / "work"
    runtime.write(work / "compact.py", Path(compact.__file__).read_bytes())
    seldom = [name for name in modules if contents.is_among(name, contents.SELDOM)]
    runtime.write(work / "sources", "\n".join(seldom).encode())
    for number, name in enumerate(sorted(modules)):
        runtime.write(work / str(number % PARTS) / name, modules[name])
    python = webassembly.Program(wasm)
    with (
        progress.bar(
            f"compiling the library of Python {PYTHON} (wasi)", sum(map(len, modules.values()))
        ) as advance,
        webassembly.threads() as pool,
    ):

        def compile_part(part: str) -> None:
            python.run(
                ["python", "/build/compact.py", f"/build/{part}", f"python{PYTHON}", "/build/sources"],
                {"/build": work, "/lib": folder / "lib"},
                "the Python library could not be compiled",
                {"PYTHONHASHSEED": "0"},
            )
            advance(sum(len(modules[name]) for name in sorted(modules)[int(part) :: PARTS]))

        list(pool.map(compile_part, map(str, range(PARTS))))
    for part in range(PARTS):
        for file in (work / str(part)).rglob("*"):
            if file.is_file():
                runtime.write(folder / "library" / file.relative_to(work / str(part)), file.read_bytes())
