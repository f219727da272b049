"""Reads and writes files: after a power failure a file is either the old or the new version, complete."""

import binascii
import errno
import os
import stat
import sys
import time

from pymw_worker import text
from pymw_worker.system.clock import Deadline

TEMPORARY = ".pymw-tmp"
TIMEOUT = 5.0  # seconds; antivirus programs hold new files open for a moment

_CHUNK = 1 << 16  # bytes

_syncs = [True]
_syncs_later = [False]

_WINDOWS = sys.platform == "win32"
_BUSY = (5, 32, 33)  # Windows: access denied, sharing violation, lock violation


def do_without_sync():
    """Stop syncing files in this process and its forks.

    Files are still written completely or not at all, unless the power fails.
    """
    _syncs[0] = _syncs_later[0] = False


def postpone_sync():
    """Stop syncing files in this process and its forks, until `resume_sync` is called there."""
    _syncs_later[0] = _syncs[0] or _syncs_later[0]
    _syncs[0] = False


def resume_sync():
    """Undo `postpone_sync`, because there is now something that must survive a power failure."""
    _syncs[0] = _syncs[0] or _syncs_later[0]


def is_syncing():
    """Return whether this process syncs the files that it writes."""
    return _syncs[0]


def sync(path):
    """Return when a plain file, or the names in a folder, are on the disk. Raises OSError or IOError."""
    if os.path.isdir(path):
        _sync_folder(path)
        return
    stream = open_plain(path, "r+b")  # Windows syncs only a file that is open for writing
    try:
        sync_descriptor(stream.fileno())
    finally:
        stream.close()


def read_bytes(path, most=-1):
    """Return the bytes of a file, at most `most` of them. Raises OSError or IOError."""
    stream = open(path, "rb")
    try:
        return stream.read(most)
    finally:
        stream.close()


def open_plain(path, mode="rb"):
    """Open a file in whose place a task may have put a link or a pipe. Raises OSError or IOError for those.

    Args:
        mode: "rb" or "r+b".
    """
    flags = ["O_RDWR" if "+" in mode else "O_RDONLY", "O_BINARY", "O_NOFOLLOW", "O_NONBLOCK"]
    descriptor = os.open(path, sum([getattr(os, flag, 0) for flag in flags]))
    if not stat.S_ISREG(os.fstat(descriptor).st_mode):
        os.close(descriptor)
        raise OSError(errno.EINVAL, "Not a plain file", path)
    return os.fdopen(descriptor, mode)


def read_plain(path, most=-1):
    """Return what `read_bytes` does, of a file that is opened by `open_plain`."""
    stream = open_plain(path)
    try:
        return stream.read(most)
    finally:
        stream.close()


def copy_plain(source, path):
    """Copy a file that is opened by `open_plain` to `path`, as `write` does. Raises OSError or IOError."""
    stream = open_plain(source)
    try:
        pieces = iter(lambda: stream.read(_CHUNK), "".encode("ascii"))
        write(path, lambda write_piece: list(map(write_piece, pieces)))
    finally:
        stream.close()


def check_readable(path):
    """Raise OSError or IOError if the file exists but cannot be read now: a virus scanner may hold it.

    Call it before an unreadable file is treated as damaged.
    """
    if os.path.isfile(path):
        open(path, "rb").close()


def write_in_place(path, data):
    """Write `data` to the file `path`, not durably: only for files that no later run needs.

    Raises OSError or IOError.
    """
    stream = open(path, "wb")
    try:
        stream.write(data)
    finally:
        stream.close()


def write_bytes(path, data):
    """Write `data` to the file `path`. When this returns, it is on the disk.

    Raises OSError or IOError.
    """
    write(path, lambda write_piece: write_piece(data))


def write(path, produce):
    """Write the file `path` from pieces: produce(write_piece) calls write_piece for each.

    If `produce` raises something, `path` stays as it was. Raises OSError or IOError.
    """
    write_stream(path, lambda stream: produce(stream.write))


def write_stream(path, fill):
    """Write the file `path` by fill(stream); otherwise as `write`.

    The stream is a temporary file in the same folder, which is synced and renamed.
    """
    temporary = "%s.%d-%s%s" % (path, os.getpid(), _random_digits(), TEMPORARY)
    try:
        stream = open(temporary, "wb")
        try:
            fill(stream)
            stream.flush()
            if _syncs[0]:
                sync_descriptor(stream.fileno())
        finally:
            stream.close()
        replace(temporary, path)
    except:
        discard(temporary)
        raise


def write_reserved(reserved, path, data):
    """Write the file `path` even on a full disk, by overwriting another file that then takes its name.

    Without that file it is written like any other. Raises OSError or IOError.
    """
    stream = open(reserved, "r+b" if os.path.exists(reserved) else "wb")
    try:
        stream.write(data)
        stream.truncate()
        stream.flush()
        sync_descriptor(stream.fileno())
    finally:
        stream.close()
    replace(reserved, path)


def replace(src, dst):
    """Do what `rename` does, and return when the new name is on the disk. Raises OSError."""
    rename(src, dst)
    _sync_folder(os.path.dirname(dst) or os.curdir)


def rename(src, dst):
    """Rename a file or a folder atomically, without syncing; an existing file `dst` is replaced.

    On Windows it retries for some seconds while another program, such as a virus scanner, has a file open.
    Raises OSError.
    """
    _when_not_busy(lambda: _rename(src, dst), dst)


def remove(path):
    """Remove a file that must not stay. It retries as `rename` does. Raises OSError."""
    _when_not_busy(lambda: os.remove(path), path)


def _when_not_busy(change, path):
    """Call change(), which replaces or removes `path`, until no other program is in its way."""
    deadline = Deadline(TIMEOUT)
    pause = 0.01
    while True:
        try:
            change()
            return
        except OSError:
            error = sys.exc_info()[1]
            if getattr(error, "winerror", None) not in _BUSY or deadline.has_passed():
                raise
            if os.path.isdir(path):  # Windows never replaces a folder, and calls that "access denied", too
                raise
        time.sleep(pause)
        pause = min(pause * 2, 0.5)


def sweep(folder, prefix=""):
    """Remove the temporary files with this prefix that a killed process has left in `folder`."""
    for name in os.listdir(folder):
        if name.startswith(prefix) and name.endswith(TEMPORARY):
            discard(os.path.join(folder, name))


def _rename(src, dst):
    if hasattr(os, "replace"):
        os.replace(src, dst)  # novm: Python >= 3.3
    elif _WINDOWS:
        _move_file(src, dst)
    else:
        os.rename(src, dst)


def _move_file(src, dst):
    """os.replace for Python < 3.3 on Windows, whose os.rename refuses an existing target."""
    import ctypes

    replace_existing, write_through = 1, 8
    kernel = ctypes.windll.kernel32
    if not kernel.MoveFileExW(_wide(src), _wide(dst), replace_existing | write_through):
        code = kernel.GetLastError()
        raise WindowsError(code, "cannot rename %s to %s (Windows error %d)" % (src, dst, code))  # noqa: F821


def _wide(path):
    if isinstance(path, text.TEXT):
        return path
    return path.decode("mbcs")


def sync_descriptor(descriptor):
    """Return when a file is on the disk. On macOS, fsync leaves it in the drive's cache (fsync(2))."""
    if sys.platform == "darwin":
        import fcntl

        try:
            fcntl.fcntl(descriptor, fcntl.F_FULLFSYNC)
            return
        except EnvironmentError:
            pass  # not all file systems have it
    os.fsync(descriptor)


def _sync_folder(folder):
    """Make a new name in the folder durable. Windows cannot sync folders."""
    if _WINDOWS or not _syncs[0]:
        return
    try:
        handle = os.open(folder, os.O_RDONLY)
    except OSError:
        return
    try:
        os.fsync(handle)
    except OSError:
        pass
    os.close(handle)


def _random_digits():
    return str(binascii.hexlify(os.urandom(4)).decode("ascii"))  # str: Python 2 mixes no unicode into paths


def discard(path):
    """Remove a file that is no longer needed, if that is possible now: a virus scanner may have it open."""
    try:
        os.remove(path)
    except OSError:
        pass
