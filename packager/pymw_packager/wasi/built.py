"""The module, its library, its licences and one program, as the repository has them.

With these, an app version for browsers or for 64-bit Linux needs neither sources nor a compiler.
`make programs` writes them.
"""

import shutil
import sys
import tempfile
from collections.abc import Callable
from functools import partial
from pathlib import Path

import zstandard
from pymw_platforms import Platform, load

from pymw_packager import cache
from pymw_packager.errors import FormatError
from pymw_packager.files import sha256_of, write_bytes
from pymw_packager.progress import PlainProgress
from pymw_packager.wasi import library, licences, module, native
from pymw_packager.wasi.facts import LIBRARY

FOLDER = module.HOME / "built"
MODULE = FOLDER / "pymw.wasm.zst"
PLATFORM = "x86_64-pc-linux-gnu"  # that of most servers and tests
PROGRAM_FILE = FOLDER / f"{PLATFORM}.zst"
LIBRARY_FILE = FOLDER / f"{LIBRARY}.zst"
INPUTS = FOLDER / "inputs.txt"  # for each of these files, the hash of what it was made from, and its own
LICENCES = FOLDER / licences.NAME


def is_current() -> bool:
    """Return whether the sources and the compiler of today have made the module."""
    return _hashes(MODULE) == [module.inputs(), sha256_of(MODULE)]


def _hashes(file: Path) -> list[str]:
    lines = INPUTS.read_text(encoding="ascii").splitlines() if INPUTS.exists() else []
    return next((words for name, *words in map(str.split, lines) if name == file.name), ["", ""])


def unpacked() -> Path:
    """Return the module in the user's cache. Raises FormatError if the repository's is damaged."""
    return _unpacked(MODULE, "pymw.wasm")


def program(platform: Platform, wasm: Path) -> Path | None:
    """Return a platform's program in the user's cache; None if the repository has none of this module."""
    if platform.name != PLATFORM or _hashes(PROGRAM_FILE)[0] != native.inputs(platform, wasm):
        return None
    return _unpacked(PROGRAM_FILE, native.program_name(platform))


def standard_library(wasm: Path) -> Path | None:
    """Return the library in the user's cache; None if the repository has none of this module."""
    return _unpacked(LIBRARY_FILE, LIBRARY) if _hashes(LIBRARY_FILE)[0] == library.inputs(wasm) else None


def _unpacked(file: Path, name: str) -> Path:
    _, sha256 = _hashes(file)
    if sha256_of(file) != sha256:
        raise FormatError(f"{file} is damaged; install PyMW again.")

    def unpack(result: Path) -> None:
        result.write_bytes(zstandard.decompress(file.read_bytes()))

    return cache.made(name, sha256, unpack)


def main() -> None:
    """Compile again what is made of something that has changed."""
    progress = PlainProgress(sys.stderr)
    if not is_current():
        _write(MODULE, partial(module.compiled, (), progress))
        write_bytes(LICENCES, licences.build((), progress).read_bytes())
        _note(MODULE, module.inputs())
    platform, wasm = load(PLATFORM), unpacked()
    if program(platform, wasm) is None:
        _write(PROGRAM_FILE, partial(native.compiled, platform, wasm, progress))
        _note(PROGRAM_FILE, native.inputs(platform, wasm))
    _write(
        LIBRARY_FILE, partial(shutil.copyfile, library.build(wasm, (), progress))
    )  # also for new time zones
    _note(LIBRARY_FILE, library.inputs(wasm))


def _write(file: Path, compile_into: Callable[[Path], object]) -> None:
    with tempfile.TemporaryDirectory() as work:
        made = Path(work, "made")
        compile_into(made)
        write_bytes(file, zstandard.ZstdCompressor(22).compress(made.read_bytes()))


def _note(file: Path, inputs: str) -> None:
    """Write down what a file was made from."""
    known = {each.name: _hashes(each) for each in (MODULE, PROGRAM_FILE, LIBRARY_FILE)}
    known[file.name] = [inputs, sha256_of(file)]
    write_bytes(INPUTS, "".join(f"{name} {' '.join(words)}\n" for name, words in known.items()).encode())


if __name__ == "__main__":
    main()
