"""`make programs`: builds the native programs whose sources or compiler have changed.

The repository carries the programs, in `pymw_platforms/programs/`, so only those who change the sources need
the compiler. `built.txt` says what each was made from. For 32-bit Macs Zig compiles but does not link;
`macho_linker.py` does.
"""

import hashlib
import os
import re
import sys
import tempfile
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor, as_completed
from pathlib import Path
from typing import NamedTuple

from launcher import macho_linker
from pymw_packager import subprocesses
from pymw_packager.errors import PackagerError
from pymw_packager.files import write_bytes
from pymw_packager.native_programs import BUILT, PROGRAMS, file_name
from pymw_packager.zig import SYSTEM_FLAGS, zig_cache, zig_version
from pymw_platforms import Platform, all_platforms
from pymw_worker.system import durable

SOURCES = Path(__file__).resolve().parent
# Zig's command for a program that we link ourselves.
OBJECT = "build-obj"

# Without anything that could differ from one build to the next.
FLAGS = ("-fstrip", "-fno-unwind-tables")
# The module of the launcher, a folder, that is built to be fast; all else is built to be small.
FAST_MODULE = "fast"
# A cold cache has to compile the C library, too; on a busy machine that takes minutes.
BUILD_SECONDS = 1800


class Built(NamedTuple):
    """A line of `built.txt`: a program, the hash of its inputs, and its own hash."""

    name: str
    inputs: str
    sha256: str


def commands() -> dict[str, list[str]]:
    """Return the arguments with which zig builds each program, by the program's name."""
    by_name = {}
    for platform in all_platforms():
        python = "python_loader.zig" if platform.system == "linux" else "python_dll.zig"
        for kind, source in (("launcher", "launcher.zig"), ("python", python)):
            by_name[file_name(kind, platform)] = _command(source, platform)
    return by_name


def _command(source: str, platform: Platform) -> list[str]:
    command = OBJECT if platform.system == "macos" and platform.bits == 32 else "build-exe"
    flags = ["-target", platform.zig_target, "-mcpu", platform.zig_cpu, *FLAGS]
    root = [*flags, "-O", "small", "--dep", FAST_MODULE, f"-Mroot={source}"]
    fast = [*flags, "-O", "fast", f"-M{FAST_MODULE}={FAST_MODULE}/{FAST_MODULE}.zig"]
    return [command, *SYSTEM_FLAGS[platform.system], *root, *fast]


def inputs(command: list[str]) -> str:
    """Return the hash of a program's inputs: sources, compiler, arguments, and our linker if it is used."""
    digest = hashlib.sha256(" ".join([zig_version(), *command]).encode())
    files = _imported(SOURCES / word.partition("=")[2] for word in command if word.startswith("-M"))
    if command[0] == OBJECT:
        files += sorted(Path(macho_linker.__file__).parent.glob("macho_*.py"))
    for file in files:
        content = file.read_bytes()
        digest.update(f"\0{file.name}\0{len(content)}\0".encode() + content)
    return digest.hexdigest()


def _imported(roots: Iterable[Path]) -> list[Path]:
    """Return source files and all that they import, however indirectly."""
    sources = dict.fromkeys(roots)
    to_read = list(sources)
    while to_read:
        file = to_read.pop()
        names = re.findall(r'@import\("(.+?\.zig)"\)', file.read_text(encoding="utf-8"))
        new = [path for name in names if (path := (file.parent / name).resolve()) not in sources]
        sources |= dict.fromkeys(new)
        to_read += new
    return sorted(sources)


def build(name: str, sources: Path = SOURCES) -> bytes:
    """Return a program, built from a folder of sources.

    Raises:
        PackagerError: it does not compile.
    """
    command = commands()[name]
    with tempfile.TemporaryDirectory(prefix="pymw-zig-") as work:
        program = Path(work, name)  # a signature for Macs has the file's name in it
        caches = ["--cache-dir", str(Path(work, "cache")), "--global-cache-dir", str(zig_cache())]
        zig = [sys.executable, "-m", "ziglang", *command, f"-femit-bin={program}", *caches]
        problem = f"{name} could not be built from {sources}"
        subprocesses.run(zig, PackagerError, problem, folder=sources, seconds=BUILD_SECONDS)
        content = program.read_bytes()
        return macho_linker.link(content) if command[0] == OBJECT else content


def read_built() -> dict[str, Built]:
    """Return the lines of `built.txt`, by the program's name."""
    lines = BUILT.read_text(encoding="utf-8").splitlines() if BUILT.exists() else []
    return {built.name: built for built in (Built(*line.split()) for line in lines)}


def outdated() -> dict[str, str]:
    """Return the programs whose sources or compiler have changed, each with the hash of the new ones."""
    built = read_built()
    wanted = {name: inputs(command) for name, command in commands().items()}
    return {name: new for name, new in wanted.items() if name not in built or built[name].inputs != new}


def main() -> None:
    """Build the outdated programs in parallel. Finished ones are kept after an interruption."""
    names = outdated()
    built = {name: line for name, line in read_built().items() if name in commands()}
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        building = {pool.submit(build, name): name for name in names}
        for number, program in enumerate(as_completed(building), 1):
            name, content = building[program], program.result()
            _write(PROGRAMS / name, content, 0o755)
            built[name] = Built(name, names[name], hashlib.sha256(content).hexdigest())
            lines = [" ".join(built[name]) + "\n" for name in sorted(built)]
            _write(BUILT, "".join(lines).encode(), 0o644)
            print(f"built {name} ({number} of {len(names)})", flush=True)


def _write(file: Path, content: bytes, mode: int) -> None:
    new = file.with_name(f".{file.name}.new")
    write_bytes(new, content, mode)
    durable.rename(new, file)


if __name__ == "__main__":
    try:
        main()
    except PackagerError as error:
        sys.exit(str(error))
