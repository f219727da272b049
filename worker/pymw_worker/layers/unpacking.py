"""The process that verifies, unpacks and compiles a job's layers, before the task's own starts.

    PYTHON -c names.START ARCHIVE SLOT TASKS_PYTHON sealed|plain [SHA256 LAYER FOLDER]...

It is separate from the supervisor, which obeys the client meanwhile, and from the task, whose time limit and
sandbox don't apply. However many start at once, and whenever they are killed, a task sees only whole folders:
the holder of the lock makes one under a secret name, renames it, and only then writes its note. Jobs that
start together share the work: each passes over the layers that another is unpacking.
"""

import binascii
import errno
import os
import subprocess
import sys
import time

from pymw_worker import names, outputs, text
from pymw_worker.boinc.slot import host
from pymw_worker.errors import Unloadable
from pymw_worker.formats import digests, outcome
from pymw_worker.layers import folders, relocation
from pymw_worker.supervisor import postponing, process, workspace
from pymw_worker.system import durable, paths
from pymw_worker.system.clock import Deadline

_LOCK_TIMEOUT = 600.0  # seconds for another process to unpack a layer; the client may have suspended it
# A package may carry files for other versions of Python, which do not compile, or broken links.
_COMPILE = """
import os, py_compile, sys
for folder, _, files in os.walk(sys.argv[1]):
    for name in files:
        try:
            if name.endswith(".py"):
                py_compile.compile(os.path.join(folder, name), doraise=True,
                    invalidation_mode=py_compile.PycInvalidationMode.UNCHECKED_HASH)
        except py_compile.PyCompileError:
            pass
        except OSError as error:
            if error.errno in %r:
                sys.exit(%d)
"""


def main():
    """Exit with 0 if the layers are ready, or after writing an outcome that says why they cannot be.

    The status outcome.UNWRITABLE means that a later attempt may succeed.
    """
    slot, python, kind = sys.argv[1:4]
    try:
        try:
            layers = []
            for start in range(4, len(sys.argv), 3):
                digest, archive, path = sys.argv[start : start + 3]
                layers.append(folders.Folder(digest, archive, path, kind == "sealed"))
            _prepare_or_refuse(layers, python)
        except Unloadable:
            error = sys.exc_info()[1]
            path = os.path.join(slot, names.OUTCOME)
            outcome.write(path, outcome.UNLOADABLE, type=error.kind, message=text.message_of(error))
    except (EnvironmentError, MemoryError):
        sys.stderr.write("pymw worker: a layer cannot be unpacked now: %s\n" % text.reason(sys.exc_info()[1]))
        sys.exit(outcome.UNWRITABLE)


def _prepare_or_refuse(layers, python):
    """Prepare layers. Raises Unloadable after an error that will not pass, EnvironmentError after others."""
    with_python = [folder for folder in layers if _has_python(folder, python)]
    with_packages = [folder for folder in layers if folder not in with_python]
    try:
        # The largest first, so that the jobs which share the work end together.
        with_packages.sort(key=lambda folder: -os.path.getsize(folder.archive))
        _prepare_all(with_python, python)  # it compiles the others
        _prepare_all(with_packages, python)
    except EnvironmentError:
        error = sys.exc_info()[1]
        if postponing.can_pass(error):
            raise
        raise Unloadable("a layer cannot be unpacked on this computer: %s" % text.message_of(error))


def _has_python(folder, python):
    return os.path.dirname(python) == folder.path


def _prepare_all(layers, python):
    """Unpack the layers that are not ready. Wait for other processes only when they have all the rest."""
    pending = [folder for folder in layers if not folder.is_ready()]
    deadline = Deadline(_LOCK_TIMEOUT)
    while pending:
        locked = [folder for folder in pending if not _prepare_unless_locked(folder, python)]
        if len(locked) < len(pending):
            deadline = Deadline(_LOCK_TIMEOUT)
        elif deadline.has_passed():
            raise EnvironmentError(errno.EBUSY, "another process has been unpacking it for too long")
        else:
            time.sleep(0.1)
        pending = locked


def _prepare_unless_locked(folder, python):
    """Make a layer ready, which another task may have done meanwhile; return False if one is doing it."""
    lock = host.Lock(folder.path + folders.LOCK)
    if not lock.acquire():
        return False
    try:
        if not (folder.is_ready() or folder.verify()):
            _remove_temporary(folder)
            try:
                _make(folder, python)
            finally:
                _remove_temporary(folder)
    finally:
        lock.release()
    return True


def _make(folder, python):
    work, copy = _temporary(folder), _temporary(folder)
    _copy_verified(folder, copy)
    files = _extract(copy, work)
    relocation.apply(paths.whole(work), folder.path)
    if _has_python(folder, python):
        python = os.path.join(work, os.path.basename(python))
    _compile(work, python)
    description = folders.describe(work)
    _check_present(files, work)  # afterwards, or the note could vouch for a folder that lacks one
    if os.path.lexists(folder.path):
        durable.replace(folder.path, _temporary(folder))
    durable.replace(work, folder.path)  # it waits for virus scanners, which open the new files
    try:
        _remove_temporary(folder)  # before the note, after which no start looks for what a kill has left
    finally:
        folder.write_note(description)  # also if Windows keeps the old files, because a task has them open


def _check_present(files, work):
    """Raise Unloadable if one of the files that were unpacked into the folder `work` is gone."""
    for path in files:
        if not os.path.lexists(path):
            name = os.path.relpath(path, paths.whole(work))  # novm
            raise Unloadable("%s vanished from a layer; a virus scanner may have removed it" % name)


def _temporary(folder):
    return "%s.%s%s" % (folder.path, binascii.hexlify(os.urandom(4)).decode("ascii"), folders.TEMPORARY)


def _remove_temporary(folder):
    home, own = os.path.split(folder.path)
    for name in os.listdir(home):
        if name.startswith(own + ".") and name.endswith(folders.TEMPORARY):
            workspace.remove(os.path.join(home, name))


def _copy_verified(folder, copy):
    """Copy the archive, because the server could replace it after the check. Raises Unloadable."""
    digest = digests.sha256(os.path.getsize(folder.archive))
    stream = open(copy, "wb")
    try:
        outputs.copy(folder.archive, lambda piece: (digest.update(piece), stream.write(piece)))
    finally:
        stream.close()
    if digest.hexdigest() != folder.digest:
        name = os.path.basename(folder.archive)
        reason = "the layer %s is not the one that the code bundle names" % name
        raise Unloadable(reason, Unloadable.DAMAGED)


def _extract(path, target):
    """Unpack an archive into a new folder; return the paths of its files. Raises Unloadable."""
    try:
        import lzma  # novm
    except ImportError:
        raise Unloadable("this Python has no lzma, which the task's layers need", Unloadable.MODULE)
    import shutil
    import tarfile

    os.mkdir(target)
    files, links = [], []
    stream = lzma.open(path)  # novm
    try:
        archive = tarfile.open(fileobj=stream, mode="r|")
        for member in archive:
            file = os.path.normpath(os.path.join(target, member.name))
            if not (member.isreg() or member.issym()) or not file.startswith(os.path.join(target, "")):
                raise Unloadable("a layer has the member %r, which is not a file in it" % member.name)
            file = paths.whole(file)
            if not os.path.isdir(os.path.dirname(file)):
                os.makedirs(os.path.dirname(file))
            if member.issym():
                links.append((member.linkname, file))
                continue
            files.append(file)
            flags = os.O_WRONLY | os.O_CREAT | os.O_TRUNC | getattr(os, "O_BINARY", 0)
            written = os.fdopen(os.open(file, flags, member.mode & 493), "wb")  # at most 0755
            try:
                shutil.copyfileobj(archive.extractfile(member), written)
            finally:
                written.close()
    finally:
        stream.close()
    for link in links:  # last, so that no file is written through one
        os.symlink(*link)
    return files


def _compile(path, python):
    """Compile the modules now: tasks cannot write here, and each would take three times as long to import."""
    program = _COMPILE % (postponing.PASSING, outcome.UNWRITABLE)
    status = subprocess.call([python, "-B", "-S", "-W", "ignore", "-c", program, paths.whole(path)])
    if status in (outcome.UNWRITABLE, process.KILLED) or status in process.ENDED_FROM_OUTSIDE:
        raise EnvironmentError(errno.EAGAIN, "its modules cannot be compiled now")
    if status:
        raise Unloadable("the task's Python does not run on this computer: exit status %d" % status)
