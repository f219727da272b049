"""Windows: asks whether the network announces a proxy (WPAD), as the client does (client/sysmon_win.cpp)."""

import ctypes

from pymw_worker.windows.functions import BOOL, DWORD, HANDLE, declare

_DEFAULT_PROXY = 0  # WINHTTP_ACCESS_TYPE_DEFAULT_PROXY
_AUTO_DETECT = 1  # WINHTTP_AUTOPROXY_AUTO_DETECT
_BY_DHCP_OR_DNS = 3  # WINHTTP_AUTO_DETECT_TYPE_DHCP and WINHTTP_AUTO_DETECT_TYPE_DNS_A
_LOGIN_FAILURE = 12015  # ERROR_WINHTTP_LOGIN_FAILURE


class _Options(ctypes.Structure):
    """WINHTTP_AUTOPROXY_OPTIONS."""

    _fields_ = [
        ("flags", DWORD),
        ("detection", DWORD),
        ("script_url", ctypes.c_wchar_p),
        ("reserved_pointer", ctypes.c_void_p),
        ("reserved_number", DWORD),
        ("may_log_in", BOOL),
    ]


class _Proxy(ctypes.Structure):
    """WINHTTP_PROXY_INFO."""

    _fields_ = [("access", DWORD), ("servers", ctypes.c_void_p), ("bypass", ctypes.c_void_p)]


def exists(url):
    """Return whether the network has a proxy for this URL. If Windows cannot be asked, the answer is yes."""
    try:
        winhttp = ctypes.WinDLL("winhttp", use_last_error=True)  # novm
    except EnvironmentError:
        return True
    pointer, string = ctypes.c_void_p, ctypes.c_wchar_p
    open_session = declare(winhttp, "WinHttpOpen", HANDLE, string, DWORD, string, string, DWORD)
    find_proxy = declare(winhttp, "WinHttpGetProxyForUrl", BOOL, HANDLE, string, pointer, pointer)
    close_session = declare(winhttp, "WinHttpCloseHandle", BOOL, HANDLE)
    free = declare(ctypes.WinDLL("kernel32"), "GlobalFree", pointer, pointer)
    session = open_session(None, _DEFAULT_PROXY, None, None, 0)
    if not session:
        return True
    options, proxy = _Options(_AUTO_DETECT, _BY_DHCP_OR_DNS), _Proxy()
    try:
        if not find_proxy(session, url, ctypes.byref(options), ctypes.byref(proxy)):
            # The client would log in for the network's script. The worker never sends a password.
            return ctypes.get_last_error() == _LOGIN_FAILURE  # novm
        free(proxy.bypass)
        free(proxy.servers)
        return bool(proxy.servers)
    finally:
        close_session(session)
