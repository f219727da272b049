"""Packs a runtime folder into a payload, a zstd-compressed tar archive: equal files give equal bytes.

Only the names, the bytes and the execute bit of the files count: the archive is sorted, without times,
owners or links. Windows programs are stored as `pe_filter` says. Compressed at level 22 with the largest
window that the launcher accepts (measured by benchmarks/payload_levels.py: a window as large as the runtime
saves less than one per cent more). The bytes depend on the version of the package `zstandard`, but not on the
number of processors.
"""

import gzip
import hashlib
import io
import os
import stat
import tarfile
import threading
import zlib
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import IO, Any

import zstandard
from pymw_platforms import Platform
from pymw_worker.system import durable

from pymw_packager import threads as background
from pymw_packager.errors import FormatError, InterpreterError
from pymw_packager.executables import pe_filter
from pymw_packager.files import PROGRAM_STARTS, error_context, sha256_of
from pymw_packager.names import content_name
from pymw_packager.progress import Progress

LEVEL = 22
# 8 MiB: what Zig's std.compress.zstd accepts by default, and 32-bit machines can spare.
WINDOW_LOG = 23
# Compressed in parallel; the bytes depend on the size of a job, never on the number of threads.
JOB_SIZE = 8 << 20
# The tree in which zstd looks for matches, as large as the window needs. Level 22 would take 512 MB for each
# thread, to remember what no match can reach; the bytes are the same.
CHAIN_LOG = WINDOW_LOG + 1
MOST_THREADS = 8
_PIECE = 1 << 20  # bytes for one call of zstd

HAS_EXECUTE_BIT = os.name != "nt"


@dataclass(frozen=True)
class Payload:
    """A written payload.

    Attributes:
        path: the archive; its name carries its hash.
        sha256: of the archive.
        size: bytes of the files unpacked.
    """

    path: Path
    sha256: str
    size: int


@dataclass(frozen=True)
class Member:
    """A file or folder of a payload: its `/`-separated name, and what the archive says about it."""

    name: str
    size: int
    is_folder: bool
    executable: bool


def pack(
    runtime: Path,
    stem: str,
    folder: Path,
    platform: Platform,
    progress: Progress,
    *,
    threads: int = min(os.cpu_count() or 1, MOST_THREADS),
    level: int | None = None,
) -> Payload:
    """Write `folder/STEM_<hash16>.tar.zst` with everything in `runtime`.

    Raises:
        InterpreterError: the runtime holds a link, a device, or names that the platform cannot tell apart.
        StorageError: something cannot be read or written.
    """
    unnamed = folder / f"{stem}.tmp"
    with error_context(unnamed, "written"), unnamed.open("wb") as file:
        with _CompressingFile(file, _compressor(threads, level or LEVEL)) as output:
            size = write_tar(runtime, output, platform, progress, f"compressing {stem}")
        file.flush()
        durable.sync_descriptor(file.fileno())
    path = folder / content_name(stem, output.sha256.hexdigest(), ".tar.zst")
    with error_context(path, "written"):
        durable.rename(unnamed, path)
        path.chmod(0o644)
    return Payload(path, output.sha256.hexdigest(), size)


def inputs(runtime: Path) -> Iterator[str]:
    """Yield all that the bytes of a runtime folder's payload depend on. Raises as `pack`."""
    yield f"zstandard {zstandard.__version__}, level {LEVEL}"
    yield from (sha256_of(Path(maker)) for maker in (__file__, pe_filter.__file__))
    for member in _members(runtime):
        yield repr(member)
        yield "" if member.is_folder else sha256_of(runtime / member.name)


def write_tar(runtime: Path, file: Any, platform: Platform, progress: Progress, text: str) -> int:
    """Write a tar archive of a runtime folder to a stream, and return the bytes of the folder's files.

    Raises:
        InterpreterError: as `pack`.
        StorageError: something cannot be read.
    """
    members = list(_members(runtime))
    _refuse_twins(members, platform)
    size = sum(member.size for member in members)
    with (
        progress.bar(text, size) as advance,
        tarfile.open(fileobj=file, mode="w|", format=tarfile.PAX_FORMAT) as archive,
    ):
        for member in members:
            _add(archive, runtime, member, advance)
    return size


def read(path: Path) -> Iterator[tuple[Member, IO[bytes] | None]]:
    """Yield each member of a payload with its content (None for a folder), which must be read at once.

    Raises:
        FormatError: it is damaged, needs a larger window than the launcher has, or holds more than files.
        StorageError: it cannot be read.
    """
    try:
        with (
            error_context(path, "read"),
            path.open("rb") as file,
            _decompressed(path, file) as plain,
            tarfile.open(fileobj=plain, mode="r|") as archive,
        ):
            for info in archive:
                if not (info.isreg() or info.isdir()):
                    raise FormatError(f"{path.name} holds {info.name}, which is neither file nor directory.")
                member = Member(info.name, info.size, info.isdir(), bool(info.mode & 0o100))
                content = archive.extractfile(info)
                yield member, content and io.BytesIO(pe_filter.restored(content.read()))
    except (tarfile.TarError, zstandard.ZstdError, gzip.BadGzipFile, zlib.error, EOFError) as error:
        raise FormatError(f"{path.name} is damaged: {error}.") from error


def _decompressed(path: Path, file: IO[bytes]) -> Any:
    if path.suffix == ".gz":  # for browsers
        return gzip.open(file)
    return zstandard.ZstdDecompressor(max_window_size=1 << WINDOW_LOG).stream_reader(file)


class _CompressingFile:
    """Compresses what is written into a file, and hashes the result. Use it in `with`.

    A call of zstd may take half a minute, in which Python handles no signal. So other threads make the calls.
    """

    def __init__(self, file: IO[bytes], compressor: zstandard.ZstdCompressor) -> None:
        self.sha256 = hashlib.sha256()
        self._file = file
        self._stream = compressor.compressobj()
        self._turn = threading.Lock()
        self._pending = bytearray()

    def __enter__(self) -> "_CompressingFile":
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        if kind is not None:
            # Freeing an unfinished stream would wait for its jobs with the GIL, and so stop all threads.
            background.start(self._stream.flush, self._turn)
            return
        self._compress_pending(is_last=True)

    def write(self, data: bytes, /) -> int:
        self._pending += data
        if len(self._pending) >= _PIECE:
            self._compress_pending(is_last=False)
        return len(data)

    def _compress_pending(self, is_last: bool) -> None:
        piece, self._pending = bytes(self._pending), bytearray()

        def compress() -> bytes:
            return self._stream.compress(piece) + (self._stream.flush() if is_last else b"")

        compressed = background.result(background.start(compress, self._turn))
        self.sha256.update(compressed)
        self._file.write(compressed)


def _compressor(threads: int, level: int) -> zstandard.ZstdCompressor:
    """Return a compressor whose bytes do not depend on the number of threads, 1 or more."""
    parameters = zstandard.ZstdCompressionParameters.from_level(
        level,
        window_log=WINDOW_LOG,
        chain_log=CHAIN_LOG,
        threads=threads,
        job_size=JOB_SIZE,
        overlap_log=9,
    )
    return zstandard.ZstdCompressor(compression_params=parameters)


def _members(runtime: Path) -> Iterator[Member]:
    """Yield what the folder holds, sorted by name, folders before what is in them."""
    with error_context(runtime, "read"):
        for path in sorted(runtime.rglob("*"), key=lambda path: path.relative_to(runtime).parts):
            status = path.lstat()
            is_folder = stat.S_ISDIR(status.st_mode)
            if not (is_folder or stat.S_ISREG(status.st_mode)):
                raise InterpreterError(
                    f"{path} is neither a file nor a directory; a payload can hold no links."
                )
            name = path.relative_to(runtime).as_posix()
            executable = is_folder or _is_executable(path, status)
            yield Member(name, 0 if is_folder else status.st_size, is_folder, executable)


def _is_executable(file: Path, status: os.stat_result) -> bool:
    """Return whether a file gets the execute bit. Windows has none, so there the file's content decides."""
    if HAS_EXECUTE_BIT:
        return bool(status.st_mode & 0o100)
    with file.open("rb") as stream:
        return stream.read(4).startswith(PROGRAM_STARTS)


def _refuse_twins(members: list[Member], platform: Platform) -> None:
    """Raise InterpreterError if two names are one to a file system that ignores case."""
    if platform.system == "linux":
        return
    seen: dict[str, str] = {}
    for member in members:
        twin = seen.setdefault(member.name.casefold(), member.name)
        if twin != member.name:
            raise InterpreterError(
                f"the runtime holds both {twin} and {member.name}, which are one file on {platform.title}."
            )


def _add(archive: tarfile.TarFile, runtime: Path, member: Member, advance: Callable[[int], None]) -> None:
    """Append one member, with no trace of when and where it was made."""
    info = tarfile.TarInfo(member.name)
    info.mode = 0o755 if member.executable else 0o644
    if member.is_folder:
        info.type = tarfile.DIRTYPE
        archive.addfile(info)
        return
    content = pe_filter.stored((runtime / member.name).read_bytes())
    info.size = len(content)
    archive.addfile(info, _Counted(io.BytesIO(content), advance))


class _Counted(io.RawIOBase):
    """Reads from a file and reports how much, so that a bar moves within a large file, too."""

    def __init__(self, file: IO[bytes], advance: Callable[[int], None]) -> None:
        self._file = file
        self._advance = advance

    def read(self, size: int = -1, /) -> bytes:
        data = self._file.read(size)
        self._advance(len(data))
        return data
