"""Windows: a task has low integrity and no privileges, as far as the system permits.

A process of low integrity writes only where a label allows that, which is here its slot (Microsoft calls it
Mandatory Integrity Control; browsers restrict themselves in the same way). It can still read its user's
files, and use the network. Wine has no labels: there a task only loses its privileges. The labels follow
Microsoft's documents and have never run on Windows, so a copy of the process's token tries them first.
"""

import binascii
import ctypes
import errno
import os
import sys

from pymw_worker.windows.functions import BOOL, DWORD, HANDLE, declare, wide

_LABEL = 0x10  # LABEL_SECURITY_INFORMATION
_LOW_SLOT, _NORMAL_SLOT = "S:(ML;OICI;NW;;;LW)", "S:(ML;OICI;NW;;;ME)"  # also for new files and folders in it
_LOW_PROCESS = "S:(ML;;NWNR;;;LW)"
_LOW = "S-1-16-4096"

_TOKEN_RIGHTS = 0x0002 | 0x0008 | 0x0020 | 0x0080  # duplicate, query, adjust privileges and defaults
_ALL_POSSIBLE = 0x02000000
_IMPERSONATION = 2  # both the level and the kind of token
_PRIVILEGES, _INTEGRITY = 3, 25
_IS_INTEGRITY = 0x20
_SEE_PATHS = 23  # without this privilege, a path needs rights to each of its folders
_REMOVED = 4

_kernel32, _advapi32 = ctypes.windll.kernel32, ctypes.windll.advapi32
_POINTER = ctypes.c_void_p

_this_process = declare(_kernel32, "GetCurrentProcess", HANDLE)
_close = declare(_kernel32, "CloseHandle", BOOL, HANDLE)
_free = declare(_kernel32, "LocalFree", HANDLE, HANDLE)
_open_token = declare(_advapi32, "OpenProcessToken", BOOL, HANDLE, DWORD, _POINTER)
_copy_token = declare(
    _advapi32, "DuplicateTokenEx", BOOL, HANDLE, DWORD, _POINTER, ctypes.c_int, ctypes.c_int, _POINTER
)
_query_token = declare(
    _advapi32, "GetTokenInformation", BOOL, HANDLE, ctypes.c_int, _POINTER, DWORD, _POINTER
)
_set_token = declare(_advapi32, "SetTokenInformation", BOOL, HANDLE, ctypes.c_int, _POINTER, DWORD)
_adjust = declare(_advapi32, "AdjustTokenPrivileges", BOOL, HANDLE, BOOL, _POINTER, DWORD, _POINTER, _POINTER)
_act_as = declare(_advapi32, "SetThreadToken", BOOL, _POINTER, HANDLE)
_act_as_before = declare(_advapi32, "RevertToSelf", BOOL)
_parse_sid = declare(_advapi32, "ConvertStringSidToSidW", BOOL, ctypes.c_wchar_p, _POINTER)
_parse_label = declare(
    _advapi32,
    "ConvertStringSecurityDescriptorToSecurityDescriptorW",
    BOOL,
    ctypes.c_wchar_p,
    DWORD,
    _POINTER,
    _POINTER,
)
_label_file = declare(_advapi32, "SetFileSecurityW", BOOL, ctypes.c_wchar_p, DWORD, _POINTER)
_label_object = declare(_advapi32, "SetKernelObjectSecurity", BOOL, HANDLE, DWORD, _POINTER)


class _Integrity(ctypes.Structure):
    _fields_ = [("sid", _POINTER), ("attributes", DWORD)]


def open_slot(folder):
    """Let processes of low integrity write in a slot folder, if Windows has such labels.

    For the worker, before it makes folders for the task.
    """
    _with_label(_LOW_SLOT, lambda label: _label_file(wide(folder), _LABEL, label))


def close_slot(folder):
    """Undo `open_slot`: the client uses the folder for other projects' jobs, too."""
    _with_label(_NORMAL_SLOT, lambda label: _label_file(wide(folder), _LABEL, label))


def enter(slot):
    """Restrict this process and its future children; return a description for the task's log."""
    token = HANDLE()
    if not _open_token(_this_process(), _TOKEN_RIGHTS, ctypes.byref(token)):
        return "none"
    try:
        parts = []
        if _can_work_with_low_integrity(token, slot) and _lower_this_process(token):
            parts.append("low integrity")
        if _remove_privileges(token):
            parts.append("no privileges")
        return ", ".join(parts + ["network"]) if parts else "none"
    finally:
        _close(token)


def _with_label(text, use):
    """Return use(label) with the label that a text describes; False if Windows has no labels."""
    label = _POINTER()
    if not _parse_label(wide(text), 1, ctypes.byref(label), None):
        return False
    try:
        return bool(use(label))
    finally:
        _free(label)


def _can_work_with_low_integrity(token, slot):
    """Return False if this system has no low integrity, or if only that keeps a task from writing its files.

    A lowered token cannot be raised again, so this thread tries it with a copy of the process's token. Only
    the slot is tried: the task's folders inherit its label, unless an earlier start of the task changed them.
    """
    copy = HANDLE()
    if not _copy_token(token, _ALL_POSSIBLE, None, _IMPERSONATION, _IMPERSONATION, ctypes.byref(copy)):
        return False
    try:
        if not _lower(copy) or not _is_low(copy):
            return False
        if not _act_as(None, copy):
            return True
        try:
            refusal = _refusal_to_write(slot)
        finally:
            _act_as_before()
    finally:
        _close(copy)
    # A full disk, or permissions that refuse every token, are no reason to give up the sandbox.
    return refusal != errno.EACCES or _refusal_to_write(slot) is not None


def _refusal_to_write(folder):
    """Return the errno with which this thread fails to create and remove a file in a folder, or None.

    One call asks for all of these rights, so a virus scanner cannot come between two steps. The name is
    random, or a task could leave something in its way.
    """
    name = "pymw_trial_" + str(binascii.hexlify(os.urandom(8)).decode("ascii"))
    try:
        os.close(os.open(os.path.join(folder, name), os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_TEMPORARY))
    except EnvironmentError:
        return sys.exc_info()[1].errno
    return None


def _lower_this_process(token):
    """Lower this process's integrity. Its children must still be able to open it, for multiprocessing."""
    process = _this_process()
    return _with_label(_LOW_PROCESS, lambda label: _label_object(process, _LABEL, label)) and _lower(token)


def _lower(token):
    sid = _POINTER()
    if not _parse_sid(wide(_LOW), ctypes.byref(sid)):
        return False
    try:
        integrity = _Integrity(sid, _IS_INTEGRITY)
        return bool(_set_token(token, _INTEGRITY, ctypes.byref(integrity), ctypes.sizeof(integrity)))
    finally:
        _free(sid)


def _is_low(token):
    """Return whether the token has low integrity, since Wine claims to lower one but does not."""
    label = _queried(token, _INTEGRITY)
    if label is None:
        return False
    # The last of a SID's numbers is the level.
    sid = _Integrity.from_address(ctypes.addressof(label)).sid
    count = ord(ctypes.string_at(sid + 1, 1))
    return DWORD.from_address(sid + 4 + 4 * count).value <= 0x1000


def _remove_privileges(token):
    """Permanently remove all privileges of this process except one; return whether that succeeded."""
    privileges = _queried(token, _PRIVILEGES)
    if privileges is None:
        return False
    words = (DWORD * (ctypes.sizeof(privileges) // 4)).from_address(ctypes.addressof(privileges))
    for number in range(words[0]):
        at = 1 + 3 * number  # two words of the privilege's name, one of its attributes
        if words[at] != _SEE_PATHS:
            words[at + 2] = _REMOVED
    return bool(_adjust(token, 0, privileges, 0, None, None))


def _queried(token, kind):
    """Return the system's structure with a fact about a token, or None."""
    size = DWORD()
    _query_token(token, kind, None, 0, ctypes.byref(size))
    structure = ctypes.create_string_buffer(size.value + 4)
    if not size.value or not _query_token(token, kind, structure, size, ctypes.byref(size)):
        return None
    return structure
