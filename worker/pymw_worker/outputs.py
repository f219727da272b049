"""Selects the output files in a task's folder, and writes the container in which they are sent.

Compressed bytes differ between computers, so replicas do not compare the container. The result has a digest
of the files' names and contents.
"""

import errno
import fnmatch
import os
import stat
import sys
import time

from pymw_worker import names, text
from pymw_worker.errors import FormatError
from pymw_worker.formats import bundle, container, digests, file_times, manifest, member_names, outcome
from pymw_worker.system import durable, paths

KIND = "files"
_TIMES = "times"  # a fact: that of each member, in the order of their names' UTF-8
NOTHING = digests.sha256_of("".encode("ascii"))  # the digest of no files

_CHUNK = 1 << 16
_CACHE = "__pycache__"
_SHOWN = 3  # files to mention in the log
_MAX_KINDS = 10


# The task itself has removed the permission, or one of its processes is still removing or writing the file.
_UNREADABLE = (errno.EACCES, errno.EPERM, errno.ENOENT)


def left_in(folder):
    """Return the paths of the files in a folder by their names there, with / between the parts.

    Links, devices, and Python's and the worker's own files are left out. Raises OSError.
    """
    files = {}
    folders = [("", paths.whole(folder))]
    while folders:
        prefix, path = folders.pop()
        for name in os.listdir(path):
            inside = prefix + paths.to_text(name)
            below = os.path.join(path, name)
            mode = os.lstat(below).st_mode
            if inside.endswith(durable.TEMPORARY):
                continue
            if stat.S_ISDIR(mode) and name != _CACHE:
                folders.append((inside + "/", below))
            elif stat.S_ISREG(mode) and inside != names.MAIN and not _is_bytecode(inside, below):
                files[inside] = below
    return files


def _is_bytecode(name, path):
    """Return whether Python 2.5 has written a file beside a module. Later ones are told not to."""
    return sys.version_info < (2, 6) and name.endswith((".pyc", ".pyo")) and os.path.isfile(path[:-1])


def missed(folder, bundle_path, data=()):
    """Return the names of some files that a task has written, and that its user may expect back.

    Args:
        folder: the task's folder.
        data: the names of input files in it, besides those of the bundle.
    """
    known = set([names.MAIN, _CACHE] + [name.split("/")[0] for name in data])
    try:
        if not [name for name in os.listdir(paths.of(folder)) if paths.to_text(name) not in known]:
            return []  # as after most tasks
        inputs = bundle.read(bundle_path).inputs()
        left = [name for name in left_in(folder) if not (name in inputs or name in data)]
    except (EnvironmentError, FormatError):  # the task may have taken away permissions
        return []
    # First one file of each folder and type, from which the master writes the option that returns all.
    firsts, others, kinds = [], [], set()
    for name in sorted([name for name in left if "/." not in "/" + name]):
        folder = name.split("/")[0] if "/" in name else ""
        kind = folder or os.path.splitext(name)[1] or name
        (firsts, others)[kind in kinds].append(name)
        kinds.add(kind)
    return (firsts + others[: max(0, _SHOWN - len(firsts))])[:_MAX_KINDS]


def chosen(files, patterns, inputs):
    """Return the files that are sent back. Raises IOError, OSError.

    Args:
        files: as left_in returns them.
        patterns: those that the program has requested.
        inputs: a Member by name for each input file, which is sent only if the task has changed it.
    """
    asked = [pattern.split("/") for pattern in patterns]
    return dict(
        [
            (name, path)
            for name, path in files.items()
            if [True for pattern in asked if _fits(name.split("/"), pattern)]
            and not (name in inputs and _is(path, inputs[name]))
        ]
    )


def check(files, limit=None):
    """Raise FormatError if these files cannot be sent, or have more than `limit` bytes (None: any)."""
    member_names.check(list(files), "the task's folder")
    size = sum([os.path.getsize(path) for path in files.values()])
    if limit is not None and size > limit:
        raise FormatError("the output files have %d bytes; the option disk= allows %d" % (size, limit))


def write(path, files, limit=None):
    """Write a container with these files; return their digest.

    Raises FormatError, IOError, OSError.

    Args:
        files, limit: as for `check`.
    """
    check(files, limit)
    bodies = path + ".bodies" + durable.TEMPORARY
    stream = open(bodies, "wb")
    try:
        try:
            order = sorted(files, key=text.to_bytes)
            members = [_add(stream, name, files[name]) for name in order]
        finally:
            stream.close()
        head = _head(members, [files[name] for name in order])

        def produce(write_piece):
            write_piece(head)
            copy(bodies, write_piece)

        durable.write(path, produce)
    finally:
        durable.discard(bodies)
    return _digest(members)


def _head(members, member_paths):
    """Return the container's head. The files' times are not in the digest, since replicas must agree."""
    if sys.platform != "wasi":  # its clock is not the computer's
        times = " ".join([file_times.of(os.stat(path)) for path in member_paths])
        try:
            return manifest.pack(KIND, {_TIMES: times}, members)
        except FormatError:  # the list may still fit without them
            pass
    return manifest.pack(KIND, {}, members)


def move(path, target):
    """Give a file another name, also on another disk. Raises IOError, OSError."""
    try:
        durable.replace(path, target)
    except OSError:
        durable.write(target, lambda write_piece: copy(path, write_piece))
        _try_time(target, file_times.of(os.stat(path)))
        durable.discard(path)


def unpack(path, folder, digest, limit=None):
    """Write the files of a container into an empty folder. A stranger may have made the container.

    Raises FormatError, IOError, OSError.

    Args:
        digest: what the result says.
        limit: bytes that the files may have.
    """
    box = container.read(path, KIND, limit)
    if _digest(box.members.values()) != digest:
        raise FormatError("the output files are not those that the result names")
    for name in box.members:
        target = os.path.join(folder, *name.split("/"))
        if not os.path.isdir(os.path.dirname(target)):
            os.makedirs(os.path.dirname(target))
        stream = open(target, "wb")
        try:
            box.copy(name, stream.write)
        finally:
            stream.close()
    for name, written in zip(sorted(box.members, key=text.to_bytes), box.facts.get(_TIMES, "").split()):
        if file_times.seconds(written) < time.time():  # a wrong clock must not make a file new for ever
            _try_time(os.path.join(folder, *name.split("/")), written)


def _try_time(path, written):
    try:
        file_times.give(path, written)
    except (OSError, OverflowError):  # not every disk can store every time
        pass


def _fits(parts, pattern):
    """Return whether a file or one of its parent folders matches a pattern; both are lists of parts."""
    if not pattern:
        return True
    if not parts:
        return False
    if pattern[0] == "**":
        return _fits(parts, pattern[1:]) or _fits(parts[1:], pattern)
    return fnmatch.fnmatchcase(parts[0], pattern[0]) and _fits(parts[1:], pattern[1:])


def _is(path, member):
    """Return whether a file has the contents that a manifest declares."""
    if os.path.getsize(path) != member.size:
        return False
    digest = digests.sha256(member.size)
    copy(path, digest.update)
    return digest.hexdigest() == member.digest


def _add(stream, name, path):
    """Add a file to the bodies of a container; return its Member."""
    start = stream.tell()
    digest = digests.sha256(os.path.getsize(path))
    sizes = []
    packers = []

    def add(piece):
        if not sizes:
            packers.extend(_packer(piece))
        sizes.append(len(piece))
        digest.update(piece)
        for packer in packers:
            piece = packer.compress(piece)
        stream.write(piece)

    copy(path, add)
    for packer in packers:
        stream.write(packer.flush())
    encoding = "zlib" if packers else "none"
    return manifest.Member(digest.hexdigest(), sum(sizes), stream.tell() - start, encoding, name)


def _packer(piece):
    """Return a list with a compressor for a file, or an empty one if its first bytes don't compress."""
    try:
        import zlib
    except ImportError:  # some builds of Python lack it
        return []
    if len(zlib.compress(piece, 1)) > 0.9 * len(piece):
        return []
    return [zlib.compressobj(6)]


def copy(path, write):
    """Call write(piece) for each piece of a file. Raises IOError, OSError."""
    stream = open(path, "rb")
    try:
        piece = stream.read(_CHUNK)
        while piece:
            write(piece)
            piece = stream.read(_CHUNK)
    finally:
        stream.close()


def _digest(members):
    lines = [text.to_bytes("%s %d %s\n" % (each.digest, each.size, each.name)) for each in members]
    return digests.sha256_of("".encode("ascii").join(sorted(lines)))


def packed(result, slot, folder, bundle_path, patterns, most):
    """Write the output files for the supervisor, if the task's outcome includes them.

    Returns the result with the files' digest, or one that says why they cannot be sent. Raises IOError,
    OSError.

    Args:
        result: how the task ended, as keyword arguments of outcome.write.
        folder: the task's folder.
        patterns, most: as in arguments.pack.
    """
    if result["status"] not in (outcome.VALUE, outcome.EXCEPTION):
        return result
    try:
        files = chosen(left_in(folder), patterns, bundle.read(bundle_path).inputs())
        return dict(result, files=write(os.path.join(slot, names.PACKED), files, most))
    except FormatError:
        message = text.message_of(sys.exc_info()[1])
    except EnvironmentError:
        error = sys.exc_info()[1]
        if error.errno not in _UNREADABLE:
            raise
        name = paths.to_text(os.path.basename(error.filename or ""))
        if not name or name.endswith(durable.TEMPORARY):  # the worker's own file, so the task is not to blame
            raise
        message = "the output file %s cannot be read: %s" % (name, text.reason(error))
    return dict(status=outcome.UNRETURNABLE, type=outcome.BAD_FILES, message=message)
