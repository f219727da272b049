"""The systemd unit of a project's server."""

from __future__ import annotations

import getpass
import sys
from collections.abc import Sequence
from pathlib import Path

from pymw_packager.interpreters.conda import unpinned

from pymw_server.embedded.settings import Settings

_FIRST_FREE_PORT = 1024  # lower ports need a capability
# Forbids what the server never needs. `systemd-analyze security` rates these settings.
_HARDENING = """\
NoNewPrivileges=true
UMask=0077
PrivateTmp=true
PrivateDevices=true
DevicePolicy=closed
ProtectSystem=strict
ProtectHome=read-only
ProtectProc=invisible
ProtectClock=true
ProtectControlGroups=true
ProtectHostname=true
ProtectKernelLogs=true
ProtectKernelModules=true
ProtectKernelTunables=true
LockPersonality=true
RemoveIPC=true
RestrictAddressFamilies=AF_INET AF_INET6 AF_UNIX
RestrictNamespaces=true
RestrictRealtime=true
RestrictSUIDSGID=true
SystemCallArchitectures=native
SystemCallFilter=@system-service
SystemCallFilter=~@privileged @resources
# Builds lower their own priority.
SystemCallFilter=setpriority
SystemCallErrorNumber=EPERM"""


def text(folder: Path, settings: Settings, port: int, options: Sequence[str] = ()) -> str:
    """Return a unit that runs `pymw project serve` with these options at boot, as the current user.

    The server may write only to the project's folder and a cache.
    """
    capability = "CAP_NET_BIND_SERVICE" if port < _FIRST_FREE_PORT else ""
    command = [sys.executable, "-m", "pymw.project", "serve", str(folder), *options]
    # A service has none of the user's environment variables.
    permission = f" {unpinned.VARIABLE}=1" if unpinned.is_allowed() else ""
    return f"""\
[Unit]
Description=BOINC project {settings.name.replace("%", "%%")}
After=network-online.target
Wants=network-online.target

[Service]
User={getpass.getuser()}
ExecStart={" ".join(_quoted(word) for word in command).replace("$", "$$")}
ExecReload=/bin/sh -c "kill -HUP $MAINPID"
Restart=on-failure
RestartSec=5
# By default, systemd stops the whole service when the kernel kills one of its tasks for lack of memory.
OOMPolicy=continue
TimeoutStopSec=30
LimitNOFILE=65536
ReadWritePaths={_quoted(str(folder))}
CacheDirectory=pymw
Environment=XDG_CACHE_HOME=%C{permission}
AmbientCapabilities={capability}
CapabilityBoundingSet={capability}
{_HARDENING}

[Install]
WantedBy=multi-user.target
"""


def _quoted(word: str) -> str:
    """Quote a word for systemd, to which % begins a specifier. $ begins a variable only in Exec lines."""
    if word.replace("-", "").replace(".", "").isalnum() and word.isascii():
        return word
    escaped = word.replace("\\", "\\\\").replace('"', '\\"').replace("%", "%%")
    return f'"{escaped}"'
