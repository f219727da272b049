"""Compiles and links C with zig, in parallel.

The bytes depend only on the sources, the flags and zig's version.
"""

import hashlib
import os
import re
import tempfile
from collections.abc import Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from pymw_packager import cache, process_environment, subprocesses
from pymw_packager.errors import PackagerError
from pymw_packager.progress import Progress
from pymw_packager.zig import zig_cache, zig_program, zig_version

# No names of this machine, no dates, no warnings about other people's code; and nothing that gives one target
# other bits than another: no a*b+c in one step, no check of undefined behaviour that some targets lack.
FLAGS = (
    "-g0",
    "-w",
    "-fno-sanitize=undefined",
    "-ffp-contract=off",
    "-Wno-builtin-macro-redefined",
    '-D__DATE__="Jan 01 1980"',
    '-D__TIME__="00:00:00"',
)
# For the largest file on a slow and busy machine.
SECONDS = 3600

INCLUDE = re.compile(
    rb'^[ \t]*#[ \t]*include(?:_next)?[ \t]*(?:["<]([^">\n]+)[">]|([A-Za-z_]))', re.MULTILINE
)
HEADERS = (".h", ".inc", ".c")


@dataclass(frozen=True)
class Unit:
    """A C file to compile: its POSIX path in the source folder, and its extra flags."""

    source: str
    flags: tuple[str, ...] = ()


def compile_units(
    folder: Path, units: Sequence[Unit], flags: Sequence[str], text: str, progress: Progress
) -> list[Path]:
    """Compile the units, and return their object files in the same order.

    Args:
        folder: the source folder.
        units: the files to compile.
        flags: the flags for all of them, including the target.
        text: the label of the progress display.
        progress: shows how many bytes of source are done.
    """
    includes = _Includes(folder)
    sizes = {unit: (folder / unit.source).stat().st_size for unit in units}
    with progress.bar(text, sum(sizes.values())) as advance:
        pool = ThreadPoolExecutor(os.cpu_count())
        try:

            def compile_one(unit: Unit) -> tuple[Unit, Path]:
                compiled = _object(folder, unit, flags, includes)
                advance(sizes[unit])
                return unit, compiled

            # The largest first, so that no processor waits for one of them at the end.
            objects = dict(pool.map(compile_one, sorted(units, key=lambda unit: -sizes[unit])))
        finally:
            pool.shutdown(cancel_futures=True)
    return [objects[unit] for unit in units]


def link(objects: Iterable[Path], flags: Sequence[str], program: Path) -> None:
    """Link objects into a program."""
    with tempfile.TemporaryDirectory(prefix="pymw-link-") as work:
        # Their names are the same on every machine, and short enough for Windows in a file of arguments.
        arguments = Path(work, "objects")
        arguments.write_text("\n".join(f'"{path.as_posix()}"' for path in objects), encoding="utf-8")
        _zig(["cc", *flags, f"@{arguments}", "-o", str(program)], f"{program.name} could not be linked")


def build_program(
    folder: Path, source: str, objects: Iterable[Path], flags: Sequence[str], program: Path
) -> None:
    """Compile a Zig program and link it with C objects."""
    command = ["build-exe", *flags, source, *map(str, objects), f"-femit-bin={program}"]
    _zig(command, f"{program.name} could not be built", folder)
    program.chmod(0o755)


def _object(folder: Path, unit: Unit, flags: Sequence[str], includes: "_Includes") -> Path:
    """Return the object of one unit, from the cache or compiled."""
    arguments = [*FLAGS, *flags, *unit.flags, "-c", unit.source]
    folders = [flag[2:] for flag in arguments if flag.startswith("-I")]
    key = cache.digest([zig_version(), *arguments, includes.digest(unit.source, folders)])
    return cache.made("object.o", key, partial(_compile, folder, unit, arguments))


def _compile(folder: Path, unit: Unit, arguments: Sequence[str], result: Path) -> None:
    _zig(["cc", *arguments, "-o", str(result)], f"{unit.source} could not be compiled", folder)


def _zig(arguments: Sequence[str], problem: str, folder: Path | None = None) -> None:
    """Run zig, with a cache that keeps only the C libraries that it compiles."""
    with tempfile.TemporaryDirectory(prefix="pymw-zig-") as work:
        caches = {"ZIG_LOCAL_CACHE_DIR": work, "ZIG_GLOBAL_CACHE_DIR": str(zig_cache())}
        subprocesses.run(
            [zig_program(), *arguments],
            PackagerError,
            problem,
            environment={**process_environment.copy(), **caches},
            folder=folder,
            seconds=SECONDS,
        )


class _Includes:
    """Finds what a C file includes, so that it is compiled again only when one of these files changes.

    Conditions are ignored: what any configuration would include counts. Each file is read once.
    """

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._read: dict[Path, tuple[str, list[str], bool]] = {}

    def digest(self, source: str, folders: Sequence[str]) -> str:
        """Return one hash of a source and all that it includes, however indirectly.

        Args:
            source: its path below the folder.
            folders: in which includes are looked for, by their paths below the folder or absolute ones.
        """
        roots = [self._folder / name for name in folders]
        hashes: dict[Path, str] = {}
        to_read = [self._folder / source]
        while to_read:
            file = to_read.pop()
            if file in hashes:
                continue
            hashes[file], names, any_file = self._facts(file)
            for name in names:
                candidates = (root / name for root in (file.parent, *roots))
                to_read += [path for path in candidates if path.is_file()][:1]
            if any_file:  # a macro names it
                to_read += [path for path in self._folder.rglob("*") if path.suffix in HEADERS]
        return hashlib.sha256("".join(sorted(hashes.values())).encode()).hexdigest()

    def _facts(self, file: Path) -> tuple[str, list[str], bool]:
        """Return a file's hash, the names that it includes, and whether any #include uses a macro."""
        if file not in self._read:
            content = file.read_bytes()
            matches = INCLUDE.findall(content)
            names = [name.decode(errors="replace") for name, _ in matches if name]
            facts = (hashlib.sha256(content).hexdigest(), names, any(macro for _, macro in matches))
            self._read[file] = facts
        return self._read[file]
