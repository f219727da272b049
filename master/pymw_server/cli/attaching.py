"""Tells a project's owner how computers of each system attach."""

from __future__ import annotations

import platform

# BOINC's installer leaves PATH as it is.
_ON_WINDOWS = r'& "$env:ProgramFiles\BOINC\boinccmd.exe"'


def on_other_systems(url: str, key: str) -> str:
    """Return the lines for Windows, and for a Mac, whose installer has no boinccmd."""
    return (
        f"  on Windows, in PowerShell: {_ON_WINDOWS} --project_attach {url} {key}\n"
        "  on a Mac, or in any BOINC Manager: add a project with that URL, and log in as an existing user,\n"
        "    with any e-mail address, and that key as the password"
    )


def warning_for_own_address(url: str) -> str:
    """Return why others may not reach a URL that has this computer's address; "" if nothing says so."""
    if "microsoft" not in platform.release().lower():
        return ""
    return (
        f"warning: other computers may not reach {url}, because WSL usually has a private network. Turn on "
        "WSL's mirrored networking, or forward the port from Windows. Then create the project with --url and "
        "the address of Windows."
    )
