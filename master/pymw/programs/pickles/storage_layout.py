"""Makes a storage of torch that has only the elements of some views of another.

    DATA[2], DATA[5:7], DATA[6]     two blocks: row 2, and rows 5 and 6
    DATA[:, 0], DATA[:, 3]          two blocks, each with a column and no gaps
    DATA[:, 0], DATA[2]             one block: they share an element, so they keep their strides

A block of the last kind has zeros in the place of the elements that no view covers.
"""

from __future__ import annotations

import math
import sys
from collections.abc import Iterable, Iterator, Set
from typing import Any, NamedTuple


class View(NamedTuple):
    """The place of a tensor in a storage. The offset and the strides count elements of `itemsize` bytes."""

    itemsize: int
    offset: int
    shape: tuple[int, ...]
    strides: tuple[int, ...]

    @property
    def start(self) -> int:
        """The position of its first byte."""
        return self.offset * self.itemsize

    @property
    def end(self) -> int:
        """The position after its last byte."""
        if 0 in self.shape:
            return self.start
        last = sum((length - 1) * stride for length, stride in zip(self.shape, self.strides, strict=True))
        return self.start + (last + 1) * self.itemsize

    @property
    def stored_shape(self) -> tuple[int, ...]:
        """Its shape without the repetitions that `expand` has made."""
        pairs = zip(self.shape, self.strides, strict=True)
        return tuple(length if stride else min(length, 1) for length, stride in pairs)

    @property
    def nbytes(self) -> int:
        """The size of its elements without these repetitions."""
        return math.prod(self.stored_shape) * self.itemsize

    def packed(self) -> View:
        """Return a view of the same shape that has no gaps, and its dimensions in the same order."""
        strides, step = list(self.strides), 1
        for axis in sorted(range(len(strides) - 1, -1, -1), key=self.strides.__getitem__):
            if strides[axis]:
                strides[axis] = step
                step *= max(self.shape[axis], 1)
        return self._replace(offset=0, strides=tuple(strides))

    def is_dense(self) -> bool:
        """Return whether it has each byte between its start and its end exactly once."""
        axes = zip(self.shape, self.strides, self.packed().strides, strict=True)
        return all(length == 1 or stride == packed for length, stride, packed in axes)

    def fills(self, nbytes: int) -> bool:
        """Return whether it has all bytes of a storage of this size."""
        return self.nbytes == nbytes and self.is_dense()

    def shifted(self, nbytes: int) -> View:
        """Return the same view some bytes later."""
        return self._replace(offset=self.offset + nbytes // self.itemsize)


class Layout(NamedTuple):
    """A new storage, and the place in it for each view of the old one."""

    storage: Any
    views: dict[View, View]


class _Block(NamedTuple):
    """A part of a new storage, as a tensor of bytes, and the places of some views in that part."""

    data: Any
    views: dict[View, View]


def of(storage: Any, views: Set[View]) -> Layout | None:
    """Return the layout for some views of an untyped storage; None if they cover all of it."""
    source = _as_bytes(storage)
    filled = sorted((view for view in views if view.nbytes), key=lambda view: (view.start, view))
    places = {view: view.packed() for view in views if not view.nbytes}
    blocks = [block for run in _runs(filled) for block in _blocks(source, run)]
    if len(blocks) == 1 and blocks[0].data.untyped_storage().data_ptr() == storage.data_ptr():
        data = blocks[0].data
        if len(data) == len(source):
            return None
        start = data.storage_offset()
        return Layout(storage[start : start + len(data)], places | blocks[0].views)  # this copies nothing
    alignment = max(view.itemsize for view in views)
    sizes = [_rounded_up(len(block.data), alignment) for block in blocks]
    target = source.new_zeros(sum(sizes))
    position = 0
    for block, size in zip(blocks, sizes, strict=True):
        target[position : position + len(block.data)] = block.data
        places.update((view, place.shifted(position)) for view, place in block.views.items())
        position += size
    return Layout(target.untyped_storage(), places)


def _runs(views: Iterable[View]) -> Iterator[list[View]]:
    """Yield sorted views in groups whose ranges of bytes overlap or touch."""
    run: list[View] = []
    end = 0
    for view in views:
        if run and view.start > end:
            yield run
            run = []
        run.append(view)
        end = max(end, view.end)
    if run:
        yield run


def _blocks(source: Any, views: list[View]) -> list[_Block]:
    """Return the blocks for the views of one run."""
    alignment = max(view.itemsize for view in views)
    start = views[0].start // alignment * alignment
    end = max(view.end for view in views)
    span = source[start:end]
    places = {view: view.shifted(-start) for view in views}
    is_aligned = start == views[0].start and len(span) % alignment == 0
    if is_aligned and all(view.is_dense() for view in views):
        return [_Block(span, places)]
    if len(views) == 1 and _is_without_repetitions(views[0]):
        return [_packed_block(source, views[0])]
    is_covered = span.new_zeros(len(span))
    for place in places.values():
        _elements(is_covered, place).fill_(1)
    covered = int(is_covered.count_nonzero())
    if is_aligned and covered == len(span):
        return [_Block(span, places)]
    if covered == sum(view.nbytes for view in views):  # no two elements share a byte
        return [_packed_block(source, view) for view in views]
    return [_Block(span * is_covered, places)]


def _is_without_repetitions(view: View) -> bool:
    """Return whether each stride steps over all that the smaller ones reach, unlike those of `unfold`."""
    reach = 0
    for stride, length in sorted(zip(view.strides, view.stored_shape, strict=True)):
        if length > 1 and stride <= reach:
            return False
        reach += (length - 1) * stride
    return True


def _packed_block(source: Any, view: View) -> _Block:
    data, place = source.new_empty(view.nbytes), view.packed()
    _elements(data, place).copy_(_elements(source, view))
    return _Block(data, {view: place})


def _elements(data: Any, view: View) -> Any:
    """Return a view of a whole storage's bytes, with a last dimension for the bytes of each element."""
    strides = [stride * view.itemsize for stride in view.strides]
    return data.as_strided((*view.stored_shape, view.itemsize), (*strides, 1), view.start)


def _as_bytes(storage: Any) -> Any:
    torch = sys.modules["torch"]
    return torch.empty(0, dtype=torch.uint8, device=storage.device).set_(storage)


def _rounded_up(size: int, step: int) -> int:
    return -(-size // step) * step
