"""Writes and reads the lists of what calls have read (docs/contributors/formats.md, "The inputs of a call").

A *block* is one line of JSON with some entries. Calls that have read the same have equal blocks.
"""

from pymw_worker.errors import FormatError
from pymw_worker.formats import digests

# The kinds of entries. Each has a name, a state, a detail, and whether the call has used a relative path.
FILE = "file"  # the digest of its contents, and its stamp
FILES = "files"  # a folder, and thousands of files in it (reads/many_files.py)
CONSUMED = "consumed"  # the same for a file that was gone when the call ended
FOUND = "found"  # the call has only learned that the file exists
ABSENT = "absent"
LISTED = "listed"  # a pattern, the digest of its matches, and the kinds of names that don't count
WROTE = "wrote"  # like FILE, as the call has left it
VARIABLE = "variable"  # only a name: the program has the value
HOLDER = "holder"  # begins a block that a process has kept: the module and the variable that have it
UNKNOWN = "unknown"  # the file has changed while the call ran, or the list is incomplete

LINE = "pymw: inputs: "  # begins a finding: "=NAME BLOCK", or a call's position and its blocks' names
ALL_CALLS = "*"  # in the place of a position

_KINDS = (FILE, FILES, CONSUMED, FOUND, ABSENT, LISTED, WROTE, VARIABLE, HOLDER, UNKNOWN)
_TYPES = [str, str, str, str, int]
_IN_BLOCK = 32  # entries

INCOMPLETE = '[["%s", "", "", "", 0]]' % UNKNOWN


def write(entries, head=()):
    """Return the blocks for a list of entries, each of which begins with those in `head`."""
    import json  # novm

    starts = range(0, len(entries), _IN_BLOCK)
    return [json.dumps(list(head) + entries[start : start + _IN_BLOCK]) for start in starts]


def name_of(block):
    """Return the name by which a report and a run refer to a block."""
    return digests.sha256_of(block.encode("utf-8", "replace"))[:16]


def read(block):
    """Return the entries of a block. Raises FormatError."""
    import json  # novm

    try:
        entries = json.loads(block)
    except (ValueError, RuntimeError):  # the latter for deep nesting
        entries = None
    if type(entries) is not list or not all(map(_is_entry, entries)):
        raise FormatError("the list of a call's inputs is damaged")
    return entries


def _is_entry(entry):
    return type(entry) is list and list(map(type, entry)) == _TYPES and entry[0] in _KINDS
