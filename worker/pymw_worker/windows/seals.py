"""Windows: notes in a slot that only this user's own programs can have written: encrypted by Windows (DPAPI).

A server can make the client copy files into a slot, with any name, before each start, but it can't encrypt
them for a user.
"""

import ctypes
import os

from pymw_worker.system import durable
from pymw_worker.windows.functions import BOOL, DWORD, HANDLE, declare

_crypt32 = ctypes.windll.crypt32
_NEVER_ASK = 1  # CRYPTPROTECT_UI_FORBIDDEN
_MAX_NOTE_BYTES = 1 << 16  # bytes of a note


class _Blob(ctypes.Structure):
    _fields_ = [("size", DWORD), ("data", HANDLE)]


_ARGUMENTS = [ctypes.c_void_p] * 5 + [DWORD, ctypes.c_void_p]
_protect = declare(_crypt32, "CryptProtectData", BOOL, *_ARGUMENTS)
_unprotect = declare(_crypt32, "CryptUnprotectData", BOOL, *_ARGUMENTS)
_free = declare(ctypes.windll.kernel32, "LocalFree", HANDLE, HANDLE)


def can_be_left(folder):
    """Return whether notes can be written, which needs a user profile. `folder` is not used."""
    note = "a note".encode("ascii")
    return _converted(_unprotect, _converted(_protect, note) or note) == note


def write(path, text):
    """Write or replace a note with an ASCII text. Raises EnvironmentError."""
    note = _converted(_protect, text.encode("ascii"))
    if note is None:
        raise EnvironmentError("Windows cannot encrypt %s" % os.path.basename(path))
    durable.write_bytes(path, note)


def read(path):
    """Return the text of a note; None if it is not one. Raises EnvironmentError if it cannot be read."""
    note = _converted(_unprotect, durable.read_bytes(path, _MAX_NOTE_BYTES))
    try:
        return note.decode("ascii") if note else None
    except UnicodeError:
        return None


def _converted(convert, data):
    """Return bytes encrypted or decrypted; None if Windows refuses."""
    buffer = ctypes.create_string_buffer(data, len(data))
    source, target = _Blob(len(data), ctypes.addressof(buffer)), _Blob()
    if not convert(ctypes.byref(source), None, None, None, None, _NEVER_ASK, ctypes.byref(target)):
        return None
    try:
        return ctypes.string_at(target.data, target.size)
    finally:
        _free(target.data)
