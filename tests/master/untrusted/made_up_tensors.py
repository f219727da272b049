"""Writes torch's pickles of tensors without torch, with any sizes and strides."""

import itertools
import pickle
import struct

# What torch 2.13 writes for a storage, with its class, name, device and number of elements.
_FILE = (
    b"\x80\x02\x8a\nl\xfc\x9cF\xf9 j\xa8P\x19.\x80\x02M\xe9\x03.\x80\x02}q\x00(X\x10\x00\x00\x00"
    b"protocol_versionq\x01M\xe9\x03X\r\x00\x00\x00little_endianq\x02\x88"
    b"X\n\x00\x00\x00type_sizesq\x03}q\x04(X\x05\x00\x00\x00"
    b"shortq\x05K\x02X\x03\x00\x00\x00intq\x06K\x04X\x04\x00\x00\x00longq\x07K\x04uu."
    b"\x80\x02(X\x07\x00\x00\x00storageq\x00ctorch\n%bStorage\nq\x01%bq\x02%bq\x03%bNtq\x04Q."
    b"\x80\x02]q\x00%bq\x01a.%b"
)
_ODD = [-1, -(1 << 63), 1 << 31, 1 << 47, 1 << 62, 1 << 64, 1.0, True, None, "1", (1,)]


def _text(text):
    return b"X" + struct.pack("<I", len(text)) + text.encode()


def _part(value):
    return pickle.dumps(value, 3)[2:-1]


def file(data, count, kind="Float", device="cpu", name="580124208"):
    """Return the saved form of a storage that states this number of elements."""
    parts = kind.encode(), _text(name), _text(device), _part(count), _text(name), struct.pack("<q", count)
    return _FILE % parts + data


def tensor(saved, offset, shape, strides):
    """Return the pickle of a view of a saved storage."""
    storage = b"ctorch.storage\n_load_from_bytes\n" + _part((saved,)) + b"R"
    view = b"".join(map(_part, (offset, shape, strides, False))) + b"ccollections\nOrderedDict\n)R"
    return b"\x80\x03ctorch._utils\n_rebuild_tensor_v2\n(" + storage + view + b"tR."


def of_floats(numbers, name="0"):
    """Return the pickle of a tensor with one dimension."""
    saved = file(struct.pack(f"<{len(numbers)}f", *numbers), len(numbers), name=name)
    return tensor(saved, 0, (len(numbers),), (1,))


def random_case(chance):
    """Return a pickle, and its elements as nested lists; None in their place if it must be refused."""
    count = chance.randrange(30)
    dimensions = chance.randrange(4)
    offset = chance.randrange(4)
    shape = [chance.randrange(1, 4) for _ in range(dimensions)]
    strides = [chance.randrange(6) for _ in range(dimensions)]
    data = struct.pack(f"<{count}f", *range(count))
    fault = chance.choice([None, None, "empty", "size", "stride", "offset", "dimensions", "bytes"])
    if fault == "bytes":
        data = chance.choice([data + b"\0", data + bytes(4), data[:-1] or b"\0"])
    elif fault == "dimensions":
        strides.append(1)
    elif fault == "offset":
        offset = chance.choice(_ODD)
    elif fault is not None:
        odd = 0 if fault == "empty" else chance.choice(_ODD)
        place = chance.randint(0, dimensions)
        shape.insert(place, 2 if fault == "stride" else odd)
        strides.insert(place, odd if fault == "stride" else chance.randrange(2))
    pickled = tensor(file(data, count), offset, tuple(shape), tuple(strides))
    if fault not in (None, "empty"):
        return pickled, None
    for index in itertools.product(*map(range, shape)):
        if offset + sum(i * stride for i, stride in zip(index, strides, strict=True)) >= count:
            return pickled, None
    return pickled, _elements(offset, shape, strides)


def _elements(offset, shape, strides):
    if not shape:
        return float(offset)
    return [_elements(offset + i * strides[0], shape[1:], strides[1:]) for i in range(shape[0])]
