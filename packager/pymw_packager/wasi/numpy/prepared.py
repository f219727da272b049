"""Prepares numpy's sources for compilers: changed, and configured for WASI by numpy's own build.

Meson asks the compiler what WASI has, and lists each file with its flags. Cython and numpy's scripts write
the C files that numpy keeps as templates. The result is one archive, the same from every machine.
"""

import json
import os
import shlex
import sys
import tarfile
import tempfile
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from functools import partial
from pathlib import Path, PurePosixPath

from pymw_packager import cache, subprocesses
from pymw_packager.errors import PackagerError
from pymw_packager.interpreters import pip
from pymw_packager.progress import Progress
from pymw_packager.wasi import module, sources
from pymw_packager.zig import zig_cache, zig_program, zig_version

HOME = module.HOME / "numpy"
VERSION = "2.3.5"
# The tools that numpy's build needs beside its own copy of meson.
TOOLS = ("cython==3.3.0", "ninja==1.13.2")
OPTIONS = (
    "-Dbuildtype=release",
    "-Db_ndebug=true",
    "-Dblas=none",
    "-Dlapack=none",
    "-Dallow-noblas=true",
    "-Dblas-symbol-suffix=",
    "-Ddisable-optimization=true",  # no instructions that only some processors have
    "-Ddisable-threading=true",
)
# numpy knows this system, which is close to WASI, by its compiler's name.
DEFINITIONS = ("-D__EMSCRIPTEN__=1",)
CROSS_FILE = """\
[binaries]
c = {c}
cpp = {cpp}
ar = {ar}
[properties]
needs_exe_wrapper = true
longdouble_format = 'IEEE_QUAD_LE'
[built-in options]
c_args = {definitions}
cpp_args = {definitions}
[host_machine]
system = 'wasi'
cpu_family = 'wasm32'
cpu = 'wasm'
endian = 'little'
"""
# What meson is told of the Python that numpy is built for, instead of the one that it runs in.
PYTHON_INFO = """\
import json, sysconfig
print(json.dumps({{
    "variables": {{"INCLUDEPY": {include!r}}}, "paths": {{"platlib": "lib", "purelib": "lib"}},
    "install_paths": {{"platlib": "lib", "purelib": "lib"}}, "sysconfig_paths": {{}},
    "version": "3.13", "platform": "wasi-wasm32", "suffix": ".so", "limited_api_suffix": None,
    "is_pypy": False, "is_venv": False, "is_freethreaded": False, "link_libpython": False,
}}))
"""
# The little that numpy's configuration asks Python.h for.
PYTHON_H = """\
#include <math.h>
#include <stdint.h>
#include <stdio.h>
#define PY_LONG_LONG long long
#define HAVE_FTELLO 1
#define HAVE_FSEEKO 1
typedef intptr_t Py_intptr_t;
"""
# Folders of the archive.
BUILD = "build"
PYTHON = "python"
UNITS = "units.json"
LIBRARY = "library"
SOURCES = (".c", ".cc", ".cpp", ".h", ".hpp", ".inc", ".src")
# What a compiler is told about reports and other systems' linkers.
IDLE_FLAGS = ("-W", "-M", "-fdiagnostics", "-fPIC", "-ftrapping-math")
# Parts of numpy that compile or check programs, and those for other installers.
NOT_FOR_TASKS = ("numpy/f2py/", "numpy/distutils/", "numpy/_pyinstaller/", "numpy/conftest.py")


@dataclass(frozen=True)
class Source:
    """A file to compile, by its path below the build's folder, for one of numpy's modules or libraries."""

    part: str
    path: str
    flags: tuple[str, ...]


def digest() -> str:
    """Return the hash of all that numpy's files depend on, without fetching anything."""
    return _digest(sorted(Path(__file__).parent.glob("*.py")), ours())


def _digest(makers: list[Path], files: list[Path]) -> str:
    """Return the hash of Python files that build, of our own sources, and of numpy with our patches."""
    native = cache.digest_of_files(HOME, [*files, *HOME.glob("changes/*.patch")])
    pin = sources.pinned()["numpy"]["sha256"]
    return cache.digest([*map(Path.read_bytes, makers), native, zig_version(), pin])


def ours() -> list[Path]:
    """Return our own C and C++ that numpy's needs."""
    return sorted(path for path in HOME.iterdir() if path.suffix in SOURCES)


def archive(progress: Progress) -> Path:
    """Return the archive of the prepared sources, from the cache or made."""
    key = _digest([Path(__file__)], [])
    return cache.made(f"numpy-{VERSION}.tar", key, partial(_prepare, progress))


def listed(folder: Path) -> list[Source]:
    """Return what is to be compiled, from the folder that the archive was unpacked into."""
    return [
        Source(part, path, tuple(flags))
        for part, path, flags in json.loads((folder / UNITS).read_text(encoding="utf-8"))
    ]


def _prepare(progress: Progress, result: Path) -> None:
    packed = sources.archive("numpy", progress.say)
    with tempfile.TemporaryDirectory(prefix="pymw-numpy-") as work:
        folder = Path(work).resolve() / "numpy"
        tools = Path(work, "tools")
        sources.unpack(packed, folder)
        for patch in sorted(HOME.glob("changes/*.patch")):
            sources.apply_patch(patch, folder)
        progress.say("fetching cython and ninja")
        pip.run(["install", "--target", str(tools), "--no-deps", *TOOLS], "pip could not fetch numpy's tools")
        progress.say(f"configuring numpy {VERSION} for WASI")
        _configure(folder, tools)
        progress.say("generating numpy's sources")
        listed = _generate(folder, tools)
        (folder / UNITS).write_text(json.dumps(listed, indent=0), encoding="utf-8")
        _copy_library(folder)
        _pack(folder, result)


def _configure(folder: Path, tools: Path) -> None:
    """Run meson, which finds out what WASI has and what is to be done."""
    include = folder / PYTHON
    include.mkdir()
    (include / "Python.h").write_text(PYTHON_H, encoding="utf-8")
    meson = folder / "vendored-meson/meson"
    introspection = PYTHON_INFO.format(include=str(include))
    (meson / "mesonbuild/scripts/python_info.py").write_text(introspection, encoding="utf-8")
    zig = [zig_program()]
    cross = CROSS_FILE.format(
        c=[*zig, "cc", "-target", "wasm32-wasi"],
        cpp=[*zig, "c++", "-target", "wasm32-wasi"],
        ar=[*zig, "ar"],
        definitions=list(DEFINITIONS),
    )
    (folder / "cross.txt").write_text(cross, encoding="utf-8")
    setup = [sys.executable, str(meson / "meson.py"), "setup", BUILD, "--cross-file", "cross.txt", *OPTIONS]
    _run(setup, "numpy could not be configured", folder, tools)


def _generate(folder: Path, tools: Path) -> list[tuple[str, str, list[str]]]:
    """Write the generated files, and return part, path and flags of each file to compile."""
    build = folder / BUILD
    ninja = [str(_ninja(tools)), "-C", str(build)]
    rules = _run([*ninja, "-t", "targets", "all"], "numpy's files could not be listed", folder, tools)
    rule_of = dict(line.rsplit(": ", 1) for line in rules.splitlines() if ": " in line)
    made = ("CUSTOM_COMMAND", "cython_COMPILER")
    generated = [name for name, rule in rule_of.items() if rule in made and not name.startswith("meson-")]
    _run([*ninja, *generated], "numpy's sources could not be generated", folder, tools)
    commands = _run([*ninja, "-t", "compdb"], "numpy's files could not be listed", folder, tools)
    start = commands.index("[\n")
    return [
        (PurePosixPath(entry["output"]).parts[-2], entry["file"], list(_flags(entry["command"], folder)))
        for entry in json.loads(commands[start:])
        if entry["output"].endswith(".o")
    ]


def _flags(command: str, folder: Path) -> Iterator[str]:
    """Yield what a command tells the compiler about the language, the definitions and where headers are."""
    for word in shlex.split(command.replace("\\", "/")):
        if word.startswith(("-I", "-D", "-U", "-std", "-O", "-f")) and not word.startswith(IDLE_FLAGS):
            yield word.replace(f"{folder.as_posix()}/{BUILD}", ".").replace(folder.as_posix(), "..")


def _copy_library(folder: Path) -> None:
    """Gather the Python files as they would be installed."""
    plan = json.loads((folder / BUILD / "meson-info/intro-install_plan.json").read_text(encoding="utf-8"))
    for kind in ("python", "configure", "install_subdirs"):
        for source, where in plan[kind].items():
            if where["tag"] != "python-runtime":
                continue
            place = PurePosixPath(where["destination"].partition("/")[2])
            for file in [Path(source), *Path(source).rglob("*")]:
                name = (place / file.relative_to(source).as_posix()).as_posix()
                if file.suffix == ".py" and "tests" not in file.parts and not name.startswith(NOT_FOR_TASKS):
                    target = folder / LIBRARY / name
                    target.parent.mkdir(parents=True, exist_ok=True)
                    text = _without_our_paths(file.read_text(encoding="utf-8"))
                    target.write_text(text, encoding="utf-8", newline="\n")


def _without_our_paths(text: str) -> str:
    """Name the tools without their folders, which numpy's __config__.py would take to every volunteer."""
    return text.replace(str(sys.executable), "python").replace(str(zig_program()), "zig")


def _pack(folder: Path, result: Path) -> None:
    """Pack what is needed, in the same order and without dates or owners."""
    with tarfile.open(result, "w", format=tarfile.PAX_FORMAT) as tar:
        for path in sorted(folder.rglob("*"), key=lambda path: path.relative_to(folder).as_posix()):
            name = path.relative_to(folder).as_posix()
            wanted = path.suffix in SOURCES or name == UNITS or name.startswith(LIBRARY + "/")
            if (
                path.is_file()
                and wanted
                and not name.startswith((PYTHON, "vendored-meson", f"{BUILD}/meson-"))
            ):
                member = tarfile.TarInfo(f"numpy/{name}")
                member.size = path.stat().st_size
                with path.open("rb") as content:
                    tar.addfile(member, content)


def _ninja(tools: Path) -> Path:
    return tools / "bin" / ("ninja.exe" if sys.platform == "win32" else "ninja")


def _run(command: list[str], problem: str, folder: Path, tools: Path) -> str:
    with tempfile.TemporaryDirectory(prefix="pymw-zig-") as cache:
        environment: Mapping[str, str] = {
            **os.environ,
            "PYTHONPATH": str(tools),
            "PYTHONHASHSEED": "0",
            "PYTHONDONTWRITEBYTECODE": "1",
            "PATH": os.pathsep.join([str(tools / "bin"), os.environ.get("PATH", "")]),
            "NINJA": str(_ninja(tools)),
            "ZIG_LOCAL_CACHE_DIR": cache,
            "ZIG_GLOBAL_CACHE_DIR": str(zig_cache()),
        }
        return subprocesses.run(
            command, PackagerError, problem, environment=environment, folder=folder, seconds=3600
        )
