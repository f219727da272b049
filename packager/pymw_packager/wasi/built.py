"""The module and its library, without and with numpy, their licences and one program, from the repository.

With these, an app version for browsers or for 64-bit Linux needs neither sources nor a compiler.
`make programs` writes them. The files with numpy hold only the difference from those without.
"""

import shutil
import sys
import tempfile
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path

import zstandard
from pymw_platforms import Platform, load

from pymw_packager import cache
from pymw_packager.errors import FormatError
from pymw_packager.files import sha256_of, write_bytes
from pymw_packager.progress import PlainProgress
from pymw_packager.wasi import library, licences, module, native
from pymw_packager.wasi.facts import LIBRARY, PACKAGES

FOLDER = module.HOME / "built"
MODULE = "pymw.wasm"
PLATFORM = "x86_64-pc-linux-gnu"  # that of most servers and tests
VARIANTS = ((), PACKAGES)
INPUTS = FOLDER / "inputs.txt"  # for each stored file, the hash of what it was made from, and its own
LICENCES = FOLDER / licences.NAME


def stored(name: str, packages: Sequence[str] = ()) -> Path:
    """Return the repository's compressed file for the module, the library or a platform's program."""
    return FOLDER / f"{'_'.join([*packages, name])}.zst"


def is_current(packages: Sequence[str] = ()) -> bool:
    """Return whether the stored module was made from today's sources, by today's compiler."""
    file = stored(MODULE, packages)
    return _hashes(file) == [module.inputs(packages), sha256_of(file)]


def unpacked(packages: Sequence[str] = ()) -> Path:
    """Return the module in the user's cache. Raises FormatError if the repository's is damaged."""
    return _unpacked(MODULE, packages)


def program(platform: Platform, wasm: Path) -> Path | None:
    """Return a platform's program in the user's cache; None if the repository has none of this module."""
    if platform.name != PLATFORM or _hashes(stored(PLATFORM))[0] != native.inputs(platform, wasm):
        return None
    return _unpacked(PLATFORM, (), native.program_name(platform))


def standard_library(packages: Sequence[str] = ()) -> Path | None:
    """Return the library in the user's cache; None if its sources have changed since it was stored."""
    is_stale = _hashes(stored(LIBRARY, packages))[0] != library.inputs(unpacked(packages))
    return None if is_stale else _unpacked(LIBRARY, packages)


def _noted() -> dict[str, list[str]]:
    lines = INPUTS.read_text(encoding="ascii").splitlines() if INPUTS.exists() else []
    return {name: words for name, *words in map(str.split, lines)}


def _hashes(file: Path) -> list[str]:
    return _noted().get(file.name, ["", ""])


def _unpacked(name: str, packages: Sequence[str], cached_name: str = "") -> Path:
    file = stored(name, packages)
    _, sha256 = _hashes(file)
    if sha256_of(file) != sha256:
        raise FormatError(f"{file} is damaged; install PyMW again.")

    def unpack(result: Path) -> None:
        result.write_bytes(zstandard.ZstdDecompressor(_base(name, packages)).decompress(file.read_bytes()))

    return cache.made(cached_name or name, sha256, unpack)


def _base(name: str, packages: Sequence[str]) -> zstandard.ZstdCompressionDict | None:
    """Return the content that a file with packages refers to instead of repeating it."""
    if not packages:
        return None
    return zstandard.ZstdCompressionDict(_unpacked(name, ()).read_bytes(), zstandard.DICT_TYPE_RAWCONTENT)


def main() -> None:
    """Compile again what is made of something that has changed."""
    progress = PlainProgress(sys.stderr)
    # The variant with packages is written after the one that it refers to, and whenever that is.
    if not all(map(is_current, VARIANTS)):
        for packages in VARIANTS:
            make = partial(module.compiled, packages, progress)
            _store(MODULE, packages, module.inputs(packages), make)
        write_bytes(LICENCES, licences.build(PACKAGES, progress).read_bytes())
    for packages in VARIANTS:  # always, as the time zones may be new
        wasm = unpacked(packages)
        make = partial(shutil.copyfile, library.build(wasm, packages, progress))
        _store(LIBRARY, packages, library.inputs(wasm), make)
    platform, wasm = load(PLATFORM), unpacked()
    if program(platform, wasm) is None:
        make = partial(native.compiled, platform, wasm, progress)
        _store(PLATFORM, (), native.inputs(platform, wasm), make)


def _store(name: str, packages: Sequence[str], inputs: str, make: Callable[[Path], object]) -> None:
    """Write a stored file, and note what it was made from."""
    file = stored(name, packages)
    with tempfile.TemporaryDirectory() as work:
        product = Path(work, "made")
        make(product)
        write_bytes(file, zstandard.ZstdCompressor(22, _base(name, packages)).compress(product.read_bytes()))
    noted = _noted() | {file.name: [inputs, sha256_of(file)]}
    write_bytes(INPUTS, "".join(f"{each} {' '.join(words)}\n" for each, words in noted.items()).encode())


if __name__ == "__main__":
    main()
