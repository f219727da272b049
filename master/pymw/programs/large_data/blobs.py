"""Takes the large data out of pickles, and names them by their contents.

    model = numpy.load("model.npy")                # 200 MB
    with pymw.Master("boinc") as master:
        for seed in range(1000):                   # 200 GB of downloads, if each call had its own copy
            master.submit(simulate, model, seed)

A *blob* is the contents of one large array or string. This works on finished pickles: pickle writes such an
object as one instruction outside of its frames (PEP 3154), and that instruction is replaced by a call that
reads the blob. So a task gets the objects that the whole pickle would give it. The reader is
pymw_worker/task_process/blobs.py.
"""

from __future__ import annotations

import hashlib
import io
import pickle
import struct
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, NamedTuple
from weakref import WeakValueDictionary

from pymw_worker.task_process import blobs as reader

from pymw.programs.large_data.stored_data import LEAST

SMALLEST = 1 << 16  # bytes of a blob; a smaller one costs less in each job than one more request does
_SAMPLED = 64  # bytes of a blob
PROTOCOL = pickle.PROTO + b"\x05"


class _Instruction(NamedTuple):
    """An instruction of pickle that is followed by a length and that many bytes."""

    length_format: str
    loads_as: str  # "" if the bytes are more instructions


_WITH_LENGTH = {
    pickle.FRAME: _Instruction("<Q", ""),
    pickle.BINBYTES: _Instruction("<I", reader.BYTES),
    pickle.BINBYTES8: _Instruction("<Q", reader.BYTES),
    pickle.BYTEARRAY8: _Instruction("<Q", reader.BYTEARRAY),
    pickle.BINUNICODE: _Instruction("<I", reader.TEXT),
    pickle.BINUNICODE8: _Instruction("<Q", reader.TEXT),
}


class Blob:
    """Large data. The program has one such object for equal contents, as long as a pickle names it.

    Attributes:
        data: The contents.
        sha256: Their hash, in hexadecimal.
        size: Their bytes.
        calls: How many calls have had it among their arguments.
    """

    def __init__(self, data: bytes, sha256: str) -> None:
        self.data = data
        self.sha256 = sha256
        self.size = len(data)
        self.calls = 0

    @property
    def is_shared(self) -> bool:
        """Whether several calls have it among their arguments."""
        return self.calls > 1


_blobs: WeakValueDictionary[str, Blob] = WeakValueDictionary()  # by SHA-256
# The latest blob with each size and sample of bytes. Comparing with it is much quicker than hashing.
_similar: WeakValueDictionary[tuple[int, bytes], Blob] = WeakValueDictionary()


class Place(NamedTuple):
    """An instruction of a pickle, from `start` to `end`, and the blob that it loads."""

    start: int
    end: int
    loads_as: str
    blob: Blob


class Named(NamedTuple):
    """A pickle, and the blobs that it names."""

    pickle: bytes
    blobs: tuple[Blob, ...]


class Call(bytes):
    """The pickled arguments of a task, which keep the blobs that they name."""

    blobs: tuple[Blob, ...] = ()

    def __reduce__(self) -> tuple[Any, ...]:
        return bytes, (bytes(self),)  # an interface may pickle task.call, and must not send the blobs again


def of(call: Any) -> tuple[Blob, ...]:
    """Return the blobs that the arguments of a task name."""
    return call.blobs if isinstance(call, Call) else ()


def naming(pickled: bytes, blobs: Iterable[Blob]) -> bytes:
    """Return arguments that keep these blobs."""
    unique = tuple(dict.fromkeys(blobs))
    if not unique:
        return pickled
    call = Call(pickled)
    call.blobs = unique
    return call


def named(pickled: bytes, least: int = LEAST) -> Named:
    """Return a pickle without its large data, if these have at least `least` bytes together."""
    places = find(pickled, least)
    return Named(replaced(pickled, places), blobs_at(places))


def find(pickled: bytes, least: int = LEAST) -> list[Place]:
    """Return the places of a pickle's large data; none unless these have `least` bytes together."""
    if len(pickled) < least or not pickled.startswith(PROTOCOL):  # for Python 2, bytes are written as text
        return []
    instructions = list(_large_instructions(pickled))
    if sum(size for _, _, _, size in instructions) < least:
        return []
    return [
        Place(start, end, loads_as, _blob_at(pickled, end - size, end))
        for start, end, loads_as, size in instructions
    ]


def blobs_at(places: Iterable[Place]) -> tuple[Blob, ...]:
    """Return the blobs of some places, each once."""
    return tuple(dict.fromkeys(place.blob for place in places))


def count_call(blobs: Iterable[Blob]) -> None:
    """Note that one more call has these blobs among its arguments."""
    for blob in blobs:
        blob.calls += 1


def replaced(pickled: bytes, places: Sequence[Place]) -> bytes:
    """Return a pickle that reads the blobs at these places from the job's data files."""
    if not places:
        return pickled
    pieces = []
    position = 0
    for place in places:
        pieces.append(pickled[position : place.start])
        pieces.append(call_of_reader("read", place.blob.sha256, place.blob.size, place.loads_as))
        position = place.end
    pieces.append(pickled[position:])
    return b"".join(pieces)


def call_of_reader(function: str, *arguments: str | int | bytes) -> bytes:
    """Return the instructions that call a function of the worker's module.

    pickle itself would put objects into the memo, and so shift the numbers that the pickle around them uses.
    """
    pieces = [pickle.GLOBAL, f"{reader.__name__}\n{function}\n".encode(), pickle.MARK]
    for argument in arguments:
        if isinstance(argument, bytes):
            pieces += pickle.BINBYTES8, struct.pack("<Q", len(argument)), argument
        elif isinstance(argument, int):
            pieces += pickle.INT, f"{argument}\n".encode()
        else:
            pieces += pickle.UNICODE, f"{argument}\n".encode("ascii")
    return b"".join([*pieces, pickle.TUPLE, pickle.REDUCE])


def _large_instructions(pickled: bytes) -> Iterator[tuple[int, int, str, int]]:
    """Yield the start, the end, the type and the size of each large instruction outside of the frames."""
    import pickletools  # noqa: PLC0415  only large data need it

    stream = io.BytesIO(pickled)
    while (start := stream.tell()) < len(pickled):
        instruction = _WITH_LENGTH.get(pickled[start : start + 1])
        if instruction is None:
            next(pickletools.genops(stream))  # skips one instruction
            continue
        (size,) = struct.unpack_from(instruction.length_format, pickled, start + 1)
        data_start = start + 1 + struct.calcsize(instruction.length_format)
        end = stream.seek(data_start + size)
        if size >= SMALLEST and instruction.loads_as:
            yield start, end, instruction.loads_as, size


def _blob_at(pickled: bytes, start: int, end: int) -> Blob:
    size = end - start
    sample = size, pickled[start : end : size // _SAMPLED]
    blob = _similar.get(sample)
    if blob is not None and pickled.startswith(blob.data, start):
        return blob
    sha256 = hashlib.sha256(memoryview(pickled)[start:end]).hexdigest()
    # It gets a copy, because a view would keep the whole pickle alive, with the data of other blobs.
    blob = _blobs.get(sha256) or _blobs.setdefault(sha256, Blob(pickled[start:end], sha256))
    _similar[sample] = blob
    return blob
