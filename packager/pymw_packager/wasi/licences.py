"""Collects the licences that must go with the program and the library."""

import tempfile
from collections.abc import Sequence
from functools import partial
from pathlib import Path

from pymw_packager import cache, tools
from pymw_packager.progress import Progress
from pymw_packager.wasi import module, sources
from pymw_packager.zig import zig_version

NAME = "LICENSE.txt"
SOURCES = ("cpython", *module.LIBRARIES, "zstd")
# Where the sources have theirs, and those of what they bundle. Of a C file, only its first comment counts.
LICENCES = {
    "cpython": ("LICENSE", "Doc/license.rst", "Modules/_hacl/Hacl_Hash_SHA2.c"),
    "zlib": ("LICENSE",),
    "bzip2": ("LICENSE",),
    "zstd": ("LICENSE",),
    "numpy": (
        "LICENSE.txt",
        "numpy/_core/include/numpy/libdivide/LICENSE.txt",
        "numpy/_core/src/multiarray/dragon4.c",
        "numpy/fft/pocketfft/LICENSE.md",
        "numpy/linalg/lapack_lite/LICENSE.txt",
        "numpy/ma/LICENSE",
        "numpy/random/LICENSE.md",
        *(
            f"numpy/random/src/{part}/LICENSE.md"
            for part in ("distributions", "mt19937", "pcg64", "philox", "sfc64", "splitmix64")
        ),
    ),
}
# The C library, below the compiler's folder.
C_LIBRARY = ("lib/libc/musl/COPYRIGHT", "lib/libc/wasi/LICENSE", "lib/libc/wasi/LICENSE-MIT")


def build(packages: Sequence[str], progress: Progress) -> Path:
    """Return the file with the licences of the runtime and these packages; write it unless it is cached."""
    names = (*SOURCES, *packages)
    pins = [sources.pinned()[name]["sha256"] for name in names]
    key = cache.digest([NAME, *pins, zig_version(), *C_LIBRARY, repr(LICENCES)])
    return cache.made(NAME, key, partial(_write, names, progress))


def _write(names: Sequence[str], progress: Progress, result: Path) -> None:
    """Write the licence of each source, one after the other."""
    compiler = tools.folder("ziglang") / "ziglang"
    texts = [f"ziglang: {path}\n\n{compiler.joinpath(path).read_text('utf-8')}" for path in C_LIBRARY]
    for name in names:
        with tempfile.TemporaryDirectory(prefix="pymw-licence-") as work:
            sources.unpack(sources.archive(name, progress.say), Path(work), LICENCES[name].__contains__)
            for path in LICENCES[name]:
                text = Path(work, path).read_text("utf-8")
                texts.append(f"{name}: {path}\n\n{text.partition('*/')[0] if path.endswith('.c') else text}")
    result.write_text("\n\n".join(texts), encoding="utf-8", newline="\n")
