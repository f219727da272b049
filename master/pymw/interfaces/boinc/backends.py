"""Chooses the backend for a project: embedded, on the stock server, or at a URL."""

# A program needs one backend, and httpx would slow the start of those that use a directory.
# ruff: noqa: PLC0415

from __future__ import annotations

from pathlib import Path

from pymw_packager.user_path import user_path

from pymw.boinc import missing_project, servers
from pymw.boinc.protocol.backend import Backend
from pymw.errors import InterfaceError


def open_backend(home: str | Path, app_dir: str | Path | None, account: str | Path | None = None) -> Backend:
    """Open a project. Raises InterfaceError, ProjectError, KeyFileError.

    Args:
        home: its folder or URL.
        app_dir: contains app versions to add to an embedded project, as folders VERSION/PLATFORM.
        account: file with the account key for a URL; None: use the key in the environment, or else the one
            saved by `pymw account add`.
    """
    if not str(home):
        raise InterfaceError(
            "the BOINC interface needs a project: give its directory or URL, as -p DIR or as "
            'pymw.Master("boinc", project=DIR)'
        )
    if str(home).startswith(("http://", "https://")):
        if app_dir:
            raise InterfaceError("app versions cannot be added by URL: add them on the project's server")
        from pymw.boinc.remote.backend import RemoteBackend

        return RemoteBackend(str(home), user_path(account).absolute() if account else None)
    folder = user_path(home)
    if not folder.is_dir():
        raise InterfaceError(missing_project.message(folder, takes_url=True))
    backend: Backend = servers.find("directories:open_backend")(folder.absolute(), app_dir)
    return backend


def require_closed(home: str, backend: Backend) -> None:
    """Raise InterfaceError if anyone can join the embedded project in this folder or at this URL."""
    if not backend.is_embedded:  # a stock server has more ways to admit people than PyMW can see
        return
    if home.startswith(("http://", "https://")):
        from pymw.boinc.remote.http import HttpClient

        with HttpClient(home) as http:
            is_open = b"<account_creation_disabled" not in http.ask("GET", "get_project_config.php").body
    else:
        is_open = servers.find("directories:creates_accounts")(Path(home))
    if is_open:
        raise InterfaceError(
            f"trusted=True would let strangers run code on this computer: anybody can create an account on "
            f"{home}. Set create_accounts = false in its pymw_project.toml, restart its server, and remove "
            "the accounts that you do not know (the command accounts of pymw project lists them)"
        )
