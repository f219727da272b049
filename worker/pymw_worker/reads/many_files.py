"""Makes one entry of thousands of files, for a report that has no room for a digest and a stamp of each."""

import binascii
import os
import zlib

from pymw_worker.errors import FormatError
from pymw_worker.formats import input_list
from pymw_worker.reads import states

_LONGEST = 1 << 26  # bytes of all names


def condensed(blocks):
    """Return blocks that say the same with fewer bytes."""
    others, files = {}, {}  # by their blocks' head; the latter also by is_relative
    for block in blocks:
        entries = list(map(tuple, input_list.read(block)))
        head = tuple([entry for entry in entries if entry[0] == input_list.HOLDER])
        of_head = others.setdefault(head, [])
        for entry in entries[len(head) :]:
            if entry[0] == input_list.FILE and entry[2]:
                files.setdefault((head, entry[4]), []).append(entry)
            else:
                of_head.append(entry)
    for (head, _), entries in files.items():
        others[head].append(_entry_for(sorted(entries)))
    return [block for head, entries in others.items() for block in input_list.write(entries, head)]


def _entry_for(entries):
    _, paths, digests, stamps, are_relative = zip(*entries)
    # Python 3.15 deprecates `commonprefix`, and `commonpath` refuses paths on different drives.
    first, last = min(paths), max(paths)
    length = 0
    while length < len(first) and first[length] == last[length]:
        length += 1
    folder = os.path.dirname(first[:length])
    names = "\0".join([path[len(folder) :].lstrip(os.sep) for path in paths])
    packed = binascii.b2a_base64(zlib.compress(os.fsencode(names))).decode("ascii").strip()  # novm
    return (
        input_list.FILES,
        folder,
        states.digest_of_names(digests),
        detail_of(stamps, packed),
        are_relative[0],
    )


def detail_of(stamps, earlier_detail):
    """Return the detail of an entry whose files have these stamps."""
    is_recent = [stamp for stamp in stamps if stamp.endswith(states.RECENT)]
    digest = states.RECENT if is_recent else states.digest_of_names(stamps)
    return "%s %s" % (digest, earlier_detail.split(" ")[-1])


def paths_in(folder, detail):
    """Return the paths of an entry's files. Raises FormatError."""
    try:
        unpacker = zlib.decompressobj()
        names = unpacker.decompress(binascii.a2b_base64(detail.split(" ")[-1]), _LONGEST)
        if unpacker.eof:
            return [os.path.join(folder, name) for name in os.fsdecode(names).split("\0")]  # novm
    except (ValueError, zlib.error):
        pass
    raise FormatError("the list of a call's files is damaged")
