"""Windows: the files, pipes and sockets that this process can write to, and how often it has written."""

import ctypes
import msvcrt

from pymw_worker.windows.functions import BOOL, DWORD, HANDLE, declare

_THIS_PROCESS = HANDLE(-1)
_DISK, _PIPE = 1, 3  # of GetFileType; a socket counts as a pipe
_WRITING = 2 | 4  # FILE_WRITE_DATA, FILE_APPEND_DATA
_STEP = 4  # between the values of handles
_LONGEST_GAP = 256  # unused values after which none is used, if Windows does not count more handles
_LAST_HANDLE = 1 << 18
_LONGEST_PATH = 1 << 15
_POINTER = ctypes.c_void_p

_kernel32, _ntdll = ctypes.WinDLL("kernel32"), ctypes.WinDLL("ntdll")
_query = declare(_ntdll, "NtQueryObject", ctypes.c_long, HANDLE, ctypes.c_int, _POINTER, DWORD, _POINTER)
_count_handles = declare(_kernel32, "GetProcessHandleCount", BOOL, HANDLE, _POINTER)
_count_operations = declare(_kernel32, "GetProcessIoCounters", BOOL, HANDLE, _POINTER)
_type_of = declare(_kernel32, "GetFileType", DWORD, HANDLE)
_describe = declare(_kernel32, "GetFileInformationByHandle", BOOL, HANDLE, _POINTER)


def count_writes():
    """Return how often this process has called WriteFile; None if Windows does not tell."""
    counters = (ctypes.c_ulonglong * 6)()  # IO_COUNTERS
    if not _count_operations(_THIS_PROCESS, counters):
        return None
    return counters[1]


def identity_of(descriptor):
    """Return what `writable` gives for a file's descriptor, or for a socket's number."""
    try:
        handle = msvcrt.get_osfhandle(descriptor)
    except EnvironmentError:  # that number is a handle already
        handle = descriptor
    return _can_write(_access_to(handle)) and _identity(handle)


def writable():
    """Return the path and the identity of each; a pipe or socket has the path "". Raises OSError."""
    files = []
    for handle, access in _handles():
        kind = _can_write(access) and _type_of(handle)
        if kind in (_DISK, _PIPE):
            files.append((kind == _DISK and _path_of(handle) or "", _identity(handle)))
    return files


def _can_write(access):
    """Ask this first: any other question about a pipe may wait for the thread that reads it."""
    return bool(access and access & _WRITING)


def _access_to(handle):
    """Return what a handle allows; None if there is no such handle."""
    information = (DWORD * 14)()  # PUBLIC_OBJECT_BASIC_INFORMATION
    if _query(handle, 0, information, ctypes.sizeof(information), None) != 0:
        return None
    return information[1]


def _handles():
    """Return the value and the granted access of each. Windows has no list, but hands out low values."""
    count = DWORD()
    if not _count_handles(_THIS_PROCESS, ctypes.byref(count)):
        raise ctypes.WinError()
    handles, gap = [], 0
    for handle in range(_STEP, _LAST_HANDLE, _STEP):
        gap += 1
        access = _access_to(handle)
        if access is not None:
            handles.append((handle, access))
            gap = 0
        elif gap > _LONGEST_GAP and len(handles) >= count.value:
            return handles
    raise OSError("not all handles were found")


def _identity(handle):
    information = (DWORD * 13)()  # BY_HANDLE_FILE_INFORMATION
    if _type_of(handle) != _DISK or not _describe(handle, information):
        return handle
    volume, high_index, low_index = information[7], information[11], information[12]
    if not (high_index or low_index):  # some network drives number no files
        return handle
    return volume, high_index, low_index


def _path_of(handle):
    final_path = declare(_kernel32, "GetFinalPathNameByHandleW", DWORD, HANDLE, _POINTER, DWORD, DWORD)
    path = ctypes.create_unicode_buffer(_LONGEST_PATH)
    final_path(handle, path, _LONGEST_PATH, 0)
    return path.value.replace("\\\\?\\", "", 1)
