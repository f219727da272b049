"""Windows: a plain path for a folder in a client's data folder, which may have any name.

Many programs split paths at spaces (PuLP), or only know the characters of the ANSI code page.
"""

import ctypes
import re

from pymw_worker.windows.functions import DWORD, declare, wide

_PLAIN = re.compile("[!-~]+\\Z")
_LONGEST = 32768  # characters of a path


def of(folder):
    """Return a folder's path in 8.3 names, if its own is not plain and the disk has such names."""
    if _PLAIN.match(folder):
        return folder
    library = ctypes.WinDLL("kernel32")
    shorten = declare(library, "GetShortPathNameW", DWORD, ctypes.c_wchar_p, ctypes.c_wchar_p, DWORD)
    short = ctypes.create_unicode_buffer(_LONGEST)
    if shorten(wide(folder), short, _LONGEST) and _PLAIN.match(short.value):
        return str(short.value)
    return folder
