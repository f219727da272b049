"""Builds the module: CPython for WASI, with our changes and our start, as one file of WebAssembly.

Neither configure nor make runs, and no native Python is needed: `cpython-*.toml` names the files, and the
program that freezes modules is built for WASI, too. So every machine makes the same bytes.
"""

import importlib
import re
import tempfile
import tomllib
from collections.abc import Mapping, Sequence
from functools import partial
from importlib import resources
from pathlib import Path
from typing import Any

from pymw_packager import cache
from pymw_packager.progress import Progress
from pymw_packager.wasi import compiler, sources, webassembly
from pymw_packager.wasi.compiler import Unit
from pymw_packager.wasi.facts import VERSION
from pymw_packager.zig import zig_version

# The native code: the wheel has it inside pymw_platforms, a checkout beside it.
_PLATFORMS = Path(str(resources.files("pymw_platforms")))
HOME = _PLATFORMS / "wasi" if (_PLATFORMS / "wasi").is_dir() else _PLATFORMS.with_name("wasi")
FILES = HOME / f"cpython-{VERSION}.toml"
CHANGES = HOME / "changes" / f"cpython-{VERSION}"
GUEST = HOME / "guest"

FLAGS = (
    "-target",
    "wasm32-wasi",
    "-O3",
    "-DNDEBUG",
    "-fwrapv",  # not -fno-strict-overflow: pointers would wrap, too, and an access to a field take two steps
    "-fvisibility=hidden",
    "-std=gnu11",
    "-Wno-error=int-conversion",  # WASI's clocks are pointers
    "-IInclude/internal",
    "-IInclude/internal/mimalloc",
    "-IPython",
    "-I.",
    "-IInclude",
)
LINK = (
    "-target",
    "wasm32-wasi",
    "-s",
    "-O3",
    "-Wl,-z,stack-size=8388608",
    "-Wl,--initial-memory=25165824",
    "-lwasi-emulated-signal",
    "-lwasi-emulated-getpid",
    "-lwasi-emulated-process-clocks",
    "-lm",
)
LIBRARIES = ("zlib", "bzip2")  # whose sources have all files in one folder
REACTOR = ("-mexec-model=reactor", "-Wl,--export=__stack_pointer")
# The parts of CPython's archive that are needed.
PARTS = ("Include/", "Lib/", "Modules/", "Objects/", "Parser/", "Programs/", "Python/", "Tools/freeze/")


def build(packages: Sequence[str], progress: Progress) -> Path:
    """Return the module, from the cache or built.

    Args:
        packages: with compiled parts, which it has.
        progress: shows the steps.
    """
    return cache.made("pymw.wasm", inputs(packages), partial(compiled, packages, progress))


def inputs(packages: Sequence[str] = ()) -> str:
    """Return the hash of all that the module is made of."""
    additions = [addition(name) for name in packages]
    ours = cache.digest_of_files(HOME, [FILES, *_ours()])
    pins = [sources.pinned()[name]["sha256"] for name in ("cpython", *LIBRARIES)]
    added = [part for package in additions for part in (package.digest(), *package.LINK)]
    return cache.digest(
        [zig_version(), *FLAGS, *LINK, *REACTOR, Path(__file__).read_bytes(), ours, *pins, *added]
    )


def addition(package: str) -> Any:
    """Return the module that builds a package into ours: `digest`, `objects`, `LINK` and `files`."""
    return importlib.import_module(f"{__package__}.{package}.build")


def _ours() -> list[Path]:
    """Return our own sources that go into the module."""
    return sorted([*CHANGES.glob("*.patch"), *GUEST.glob("*.c"), *GUEST.glob("*.h")])


def compiled(packages: Sequence[str], progress: Progress, result: Path) -> None:
    """Compile the module into a file."""
    additions = [addition(name) for name in packages]
    with tempfile.TemporaryDirectory(prefix="pymw-cpython-") as work:
        folder = Path(work)
        facts = tomllib.loads(FILES.read_text(encoding="utf-8"))
        _prepare(folder, facts, progress)
        # First: the linker takes the C library's functions for keys of threads where ours come later.
        ours = [Unit(f"guest/{file.name}", ("-DPy_BUILD_CORE",)) for file in _ours() if file.suffix == ".c"]
        units: dict[str, list[Unit]] = {"": ours, "freezer": [], "module": []}
        for group in facts["units"]:
            flags = tuple(group["flags"])
            units[group.get("only", "")] += [Unit(name, flags) for name in group["files"].split()]
        text = f"compiling CPython {VERSION} for WASI"
        objects = compiler.compile_units(folder, units[""] + units["freezer"], FLAGS, text, progress)
        compiler.link(objects, LINK, folder / "freezer.wasm")
        progress.say("freezing modules")
        _freeze(folder, facts["frozen"])
        objects = objects[: len(units[""])]
        text = "compiling the frozen modules"
        last = compiler.compile_units(folder, units["module"], FLAGS, text, progress)
        for package in additions:
            objects += package.objects(folder, progress)
        libraries = [flag for package in additions for flag in package.LINK]
        compiler.link(objects + last, [*LINK, *REACTOR, *libraries], result)


def _prepare(folder: Path, facts: Mapping[str, Any], progress: Progress) -> None:
    """Put all sources into a folder: CPython's with our changes and its configuration, zlib's, and ours."""
    sources.unpack(
        sources.archive("cpython", progress.say),
        folder,
        lambda name: name == "pyconfig.h.in" or (name.startswith(PARTS) and not name.startswith("Lib/test/")),
    )
    for name in LIBRARIES:
        sources.unpack(sources.archive(name, progress.say), folder / name, lambda name: "/" not in name)
    for patch in sorted(CHANGES.glob("*.patch")):
        sources.apply_patch(patch, folder)
    (folder / "guest").mkdir()
    for file in _ours():
        if file.parent == GUEST:
            (folder / "guest" / file.name).write_bytes(file.read_bytes())
    _write_config(folder, facts["config"])
    _write_modules(folder, facts["modules"].split())


def _write_config(folder: Path, config: Mapping[str, Any]) -> None:
    """Write pyconfig.h as configure does: its names are defined, or not."""
    values = dict.fromkeys(config["ones"].split(), "1") | config["values"]

    def line(match: re.Match[str]) -> str:
        name = match[2]
        return f"#{match[1]}define {name} {values[name]}" if name in values else f"/* no {name} */"

    text = (folder / "pyconfig.h.in").read_text(encoding="utf-8")
    text = re.sub(r"^#( *)undef (\w+)$", line, text, flags=re.MULTILINE)
    (folder / "pyconfig.h").write_text(text, encoding="utf-8", newline="\n")


def _write_modules(folder: Path, names: list[str]) -> None:
    """Write Modules/config.c, the table of the modules that are built in."""
    text = (folder / "Modules/config.c.in").read_text(encoding="utf-8")
    declarations = "".join(f"extern PyObject* PyInit_{name}(void);\n" for name in names)
    entries = "".join(f'    {{"{name}", PyInit_{name}}},\n' for name in names)
    text = text.replace("/* -- ADDMODULE MARKER 1 -- */\n", declarations)
    text = text.replace("/* -- ADDMODULE MARKER 2 -- */\n", entries)
    (folder / "Modules/config.c").write_text(text, encoding="utf-8", newline="\n")


def _freeze(folder: Path, frozen: str) -> None:
    """Write the headers with the code of the modules that Python needs before it can import."""
    program = webassembly.Program(folder / "freezer.wasm")
    (folder / "Python/frozen_modules").mkdir(exist_ok=True)

    def freeze(line: str) -> None:
        name, file = line.split()
        header = f"Python/frozen_modules/{name}.h"
        program.run(["freezer", name, file, header], {"/": folder}, f"{file} could not be frozen")

    with webassembly.threads() as pool:
        list(pool.map(freeze, frozen.strip().splitlines()))
