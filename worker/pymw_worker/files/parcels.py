"""Puts the files that a call names into the task's folder, for as long as that call runs.

The pickle of a job's arguments first calls `receive` with all its parcels. The pickle of each call then calls
`put` with the keys of its own. docs/contributors/formats.md describes a parcel.
"""

import binascii
import os
import stat
import sys

from pymw_worker import errors, names, text
from pymw_worker.formats import container, file_times
from pymw_worker.system import durable, paths

NAME = "pymw_parcels"  # of this module in those pickles, which runs save; old_paths.py leads it here
KIND = "bundle"  # this kind of container may have a long list of members
LIST = "list"  # the member that names the files; the others have their numbers as names
# Parcels that are separate files of a job are in this folder, which never counts as a task's output.
FOLDER = "__pycache__"
# How a parcel is given: as bytes, as text, or as the name and digest of a separate file.
BYTES, BASE64, BESIDE = "bytes", "base64", "beside"

_parcels = {}  # by key: the Container, and the task's folder
_made = []  # for the running call: the path of each file with its size and time, and of each folder with None
_linked = []  # for the running call: the PlacedFiles with its symbolic links, if it has any
_earlier = []  # the keys of the last call in this folder, which may be that of an earlier job


def receive(*arguments):
    """Keep the parcels of a job, given as key, form and content of each. Raises FormatError, Untrusted."""
    folder = os.getcwd()
    _parcels.clear()
    if not _is_worker():  # there, a kept process has the same folder for all jobs
        del _earlier[:]
    for start in range(0, len(arguments), 3):
        key, form, content = arguments[start : start + 3]
        if form == BESIDE:
            parcel = _read_beside(folder, *content.split(" "))
        elif form == BASE64:
            parcel = _read(folder, key, binascii.a2b_base64(content.encode("ascii")))
        else:
            parcel = _read(folder, key, content)
        _parcels[key] = parcel, folder


def put(keys, *links):
    """Unpack the parcels of one call. Raises FormatError, IOError, OSError.

    Args:
        links: for each symbolic link, the name of its file and its own. Either may be of the code bundle.
    """
    for key in keys.split(" "):
        parcel, folder = _parcels[key]
        for number, entry in enumerate(parcel.read(LIST).split("\0".encode("ascii"))):
            time, is_executable, name = entry.split(" ".encode("ascii"), 2)
            time = time.decode("ascii")
            path = _made_room_for(folder, name)
            if not os.path.lexists(path):
                _write(parcel, str(number), path, int(is_executable), time)
            elif not (_is_worker() and _has_time(path, time)):  # there, from before the last checkpoint
                continue
            _made.append((path, (parcel.members[str(number)].size, os.path.getmtime(path))))
    if links and os.name == "posix":
        _link(folder, links)
    _earlier[:] = [keys]
    if not _is_worker():  # a process of a pool would keep them until its next task
        _parcels.clear()


def remove():
    """Remove the files of the call that has ended, unless it has changed them: they are not its output."""
    while _linked:
        _linked.pop().remove()
    while _made:
        path, state = _made.pop()
        try:
            if state is None:
                if not _is_current(path):  # an initializer may have gone there for all calls
                    os.rmdir(path)
            elif (os.path.getsize(path), os.path.getmtime(path)) == state:
                os.remove(path)
        except EnvironmentError:  # the call has removed the file, or has left one in the folder
            pass


def _link(folder, links):
    """Turn copies into symbolic links."""
    from pymw_worker.files import placed_files

    placed = placed_files.PlacedFiles(_is_worker())
    _linked.append(placed)
    link_paths = [paths.below(folder, name) for name in links]
    for target, link in zip(link_paths[::2], link_paths[1::2]):
        if os.path.realpath(link) != os.path.realpath(target):  # or the bundle has made it a link already
            placed.point(target, link)


def _has_time(path, time):
    """Return whether a file has a time, as exactly as its disk can store it. FAT has steps of two seconds."""
    if not os.path.exists(path):
        return False
    actual = os.path.getmtime(path)
    return abs(actual - file_times.seconds(time)) < (0.01 if actual % 1 else 2)


def _is_current(folder):
    try:
        return os.name != "nt" and folder == os.getcwd()  # Windows refuses to remove it
    except OSError:  # the call has removed the current one
        return False


def _is_worker():
    return names.SLOT_VARIABLE in os.environ


def _made_room_for(folder, name):
    """Create the folders of a file, remove what an earlier call has left there, and return its path."""
    if text.PYTHON_3:
        name = name.decode("utf-8", "surrogateescape")
    elif os.name == "nt":
        folder, name = folder.decode("mbcs"), name.decode("utf-8")
    path = folder
    for part in name.split("/"):
        if not os.path.lexists(path):
            os.mkdir(path)
            _made.append((path, None))
        path = os.path.join(path, part)
    if _earlier and os.path.lexists(path):
        durable.remove(path)
    return path


def _write(parcel, member, path, is_executable, time):
    """Write a file under a temporary name first: after a crash, a part of it must not pass for the whole."""
    temporary = os.path.join(os.path.dirname(path), ".pymw_part")
    stream = open(temporary, "wb")
    try:
        parcel.copy(member, stream.write)
        if _is_worker() and sys.platform != "wasi":  # only a worker's folder is used again after a crash
            stream.flush()
            os.fsync(stream.fileno())
    finally:
        stream.close()
    if is_executable:
        os.chmod(temporary, os.stat(temporary).st_mode | stat.S_IXUSR)
    file_times.give(temporary, time)
    durable.rename(temporary, path)


def _read_beside(folder, name, digest):
    """Return a parcel that the server has sent; only the digest in the arguments is signed."""
    parcel = container.read(os.path.join(folder, *str(name).split("/")), KIND)
    if parcel.digest != digest:
        raise errors.Untrusted("the data file %s is not the one that the arguments name" % name)
    return parcel


def _read(folder, key, data):
    if text.PYTHON_3:
        return container.read(data, KIND)
    # Python 2 cannot tell bytes from a path.
    if not os.path.isdir(os.path.join(folder, FOLDER)):
        os.mkdir(os.path.join(folder, FOLDER))
    path = os.path.join(folder, FOLDER, str(key[:16]))
    stream = open(path, "wb")
    try:
        stream.write(data)
    finally:
        stream.close()
    return container.read(path, KIND)
