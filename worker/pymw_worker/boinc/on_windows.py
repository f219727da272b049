"""Windows: the client's shared memory, the slot's lock, and a check that the client is alive.

mmap.mmap(-1, 8192, tagname=NAME) is not used, because it creates a new mapping if the client has none.
"""

import ctypes

from pymw_worker.boinc.channels import TOTAL
from pymw_worker.windows.functions import DWORD, HANDLE, declare, wide

_kernel32 = ctypes.windll.kernel32
_INVALID_HANDLE = HANDLE(-1).value

_FILE_MAP_ALL_ACCESS = 0x000F001F
_GENERIC_READ_WRITE = 0xC0000000
_OPEN_ALWAYS = 4
_FILE_FLAG_DELETE_ON_CLOSE = 0x04000000
_ERROR_ACCESS_DENIED = 5
_ERROR_SHARING_VIOLATION = 32
_SYNCHRONIZE = 0x00100000
_WAIT_OBJECT_0 = 0


_open_file_mapping = declare(_kernel32, "OpenFileMappingW", HANDLE, DWORD, ctypes.c_int, ctypes.c_wchar_p)
_map_view_of_file = declare(_kernel32, "MapViewOfFile", HANDLE, HANDLE, DWORD, DWORD, DWORD, ctypes.c_size_t)
_create_file = declare(
    _kernel32, "CreateFileW", HANDLE, ctypes.c_wchar_p, DWORD, DWORD, ctypes.c_void_p, DWORD, DWORD, HANDLE
)
_open_process = declare(_kernel32, "OpenProcess", HANDLE, DWORD, ctypes.c_int, DWORD)
_wait_for_single_object = declare(_kernel32, "WaitForSingleObject", DWORD, HANDLE, DWORD)
_close_handle = declare(_kernel32, "CloseHandle", ctypes.c_int, HANDLE)


def attach(folder, init_data):
    """Map the memory that the client has named. Raises EnvironmentError or ValueError."""
    name = init_data.text("comm_obj_name")
    if not name:
        raise ValueError("the client has not named it")
    # A client that runs as a service uses the global name. It comes last, because each client counts its
    # names from 0: beside such a service, the global name belongs to another client's task.
    for prefix in ("shm_", "Global\\shm_"):
        handle = _open_file_mapping(_FILE_MAP_ALL_ACCESS, 0, wide(prefix + name))
        if handle:
            address = _map_view_of_file(handle, _FILE_MAP_ALL_ACCESS, 0, 0, TOTAL)
            if not address:
                raise ctypes.WinError()
            return (ctypes.c_char * TOTAL).from_address(address)
    raise ctypes.WinError()


class Lock(object):
    """A file that only one process can have open. Windows deletes it when that process ends."""

    def __init__(self, path):
        self._path = path
        self._handle = None

    def acquire(self):
        """Try once; return whether that succeeded. Raises EnvironmentError if the file cannot be created."""
        nobody_else = 0
        handle = _create_file(
            wide(self._path),
            _GENERIC_READ_WRITE,
            nobody_else,
            None,
            _OPEN_ALWAYS,
            _FILE_FLAG_DELETE_ON_CLOSE,
            None,
        )
        if handle in (None, _INVALID_HANDLE):
            error = ctypes.GetLastError()
            if error in (_ERROR_SHARING_VIOLATION, _ERROR_ACCESS_DENIED):
                return False
            raise ctypes.WinError(error)
        self._handle = handle
        return True

    def release(self):
        """Unlock the file, which deletes it."""
        if self._handle is not None:
            _close_handle(self._handle)
            self._handle = None


class ClientProcess(object):
    """The client's process. While this handle is open, Windows gives its id to no other process."""

    def __init__(self, pid):
        self._handle = _open_process(_SYNCHRONIZE, 0, pid)
        self._forbidden = not self._handle and ctypes.GetLastError() == _ERROR_ACCESS_DENIED

    def alive(self):
        """Return whether it is alive. Assume so if this process may not open it."""
        if not self._handle:
            return self._forbidden
        return _wait_for_single_object(self._handle, 0) != _WAIT_OBJECT_0
