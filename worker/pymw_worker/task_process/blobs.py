"""Reads the large data that a job's pickles name by their SHA-256, and takes the values of a partial.

A *blob* is the contents of one large array, string or pickle. The job's data files bring the blobs into the
task's folder (docs/contributors/formats.md). These files come from the server unsigned, but the signed
pickles have each blob's hash.
"""

import os
import sys

from pymw_worker import errors
from pymw_worker.formats import container
from pymw_worker.task_process import program_state

KIND = "bundle"  # this kind of container may have a long list of members
FOLDER = "__pycache__"  # it never counts as a task's output
PREFIX = "pymw_data_"  # of the files' names
BYTES, BYTEARRAY, TEXT = "bytes", "bytearray", "text"  # the types that a blob is loaded as

# By these words, an embedded project has the computer download its files again.
_DAMAGED = "a data file is not the one that the code bundle names"
_ALWAYS_KEPT = 1 << 24  # bytes; a larger blob stays in memory only if it is read a second time

# All by (SHA-256, size):
_members = {}  # the Container and the name of the member
_contents = {}  # what the next call need not read and check again
_read_before = set()

_bytes_read = [0]  # by all calls of `read`


def begin(*blobs):
    """Begin a job whose arguments name these blobs, given as SHA-256 and size of each.

    They are checked now, so that a damaged file fails the job, and not one of its calls. A process that
    serves several jobs forgets the blobs of earlier ones. Raises FormatError.
    """
    wanted = set(zip(blobs[::2], blobs[1::2]))
    _members.clear()
    _read_before.intersection_update(wanted)
    for blob in set(_contents) - wanted:
        _contents.pop(blob, None)  # other libraries' workers run tasks in several threads
    for blob in wanted - set(_contents):
        _contents[blob] = _load(blob)


def bind(pickled):
    """Give the function the values of its partial: the pickle of its group, which the bundle lacks."""
    state = program_state.entered()
    for group in state.groups:
        if program_state.CALLED in group.variables:
            group.data = pickled
            before = _bytes_read[0]
            state.load(group)
            group.bound_bytes = len(pickled) + _bytes_read[0] - before


def read(digest, size, kind):
    """Return a new object with the contents of a blob. Raises FormatError."""
    blob = digest, size
    _bytes_read[0] += size
    data = _contents.pop(blob, None) or _load(blob)
    is_kept = size <= _ALWAYS_KEPT or blob in _read_before
    _read_before.add(blob)
    if is_kept:
        _contents[blob] = data
    if kind == TEXT:
        return data.decode("utf-8", "surrogatepass")
    if kind == BYTES:
        return bytes(data)  # novm: only pickles for Python 3 name blobs
    return data[:] if is_kept else data  # the task may write to it


def _load(blob):
    data = bytearray()  # novm
    try:
        file, name = _members.get(blob) or _find(blob)
        file.copy(name, data.extend)
    except errors.FormatError:
        raise errors.FormatError("%s: %s" % (_DAMAGED, sys.exc_info()[1]))
    return data


def _find(blob):
    """Return the Container that has a blob, and the name of its member. Raises FormatError."""
    for path in _data_files():
        file = container.read(path, KIND)
        members = dict([((each.digest, each.size), (file, each.name)) for each in file.members.values()])
        _members.update(members)
        if blob in members:
            return members[blob]
    raise errors.FormatError("none has the SHA-256 %s" % blob[0])


def _data_files():
    """Yield the paths of the job's data files."""
    for name, package in sys.modules.copy().items():
        if name.startswith(PREFIX):  # a user's interface sends the file in a package of the bundle
            yield os.path.join(os.path.dirname(package.__file__), name)
    for parent in sys.path:  # it has the task's folder, also after os.chdir
        try:
            folder = os.path.join(parent, FOLDER)
            file_names = os.listdir(folder)
        except (EnvironmentError, TypeError):  # the program may put anything into sys.path
            continue
        for name in file_names:
            path = os.path.join(folder, name)
            if name.startswith(PREFIX) and os.path.exists(path):  # an earlier job's link may lead nowhere
                yield path
