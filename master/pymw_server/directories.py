"""Opens a project's directory for a program, whichever kind of project is in it."""

# A program needs one backend, and the libraries of the other (PyMySQL) would slow its start.
# ruff: noqa: PLC0415

from __future__ import annotations

from pathlib import Path

from pymw.boinc.protocol.backend import Backend
from pymw.errors import InterfaceError, ProjectError
from pymw_packager.user_path import user_path


def open_backend(folder: Path, app_dir: str | Path | None) -> Backend:
    """Open the project in a directory. Raises InterfaceError, ProjectError.

    Args:
        folder: the directory of an embedded project, or of a stock server's project.
        app_dir: contains app versions to add to an embedded project, as folders VERSION/PLATFORM.
    """
    if (folder / "config.xml").exists():
        if app_dir:
            raise InterfaceError(
                f"{folder} is a project of the stock BOINC server: pymw_setup adds application versions to it"
            )
        from pymw_server.stock.backend import ServerBackend
        from pymw_server.stock.home import ServerHome

        return ServerBackend(ServerHome.open(folder))
    from pymw_server.embedded.backend import EmbeddedBackend

    if app_dir:
        _add_versions(folder, user_path(app_dir))
    return EmbeddedBackend(folder)


def creates_accounts(folder: Path) -> bool:
    """Return whether anyone can create an account on the embedded project in this directory."""
    from pymw_server.embedded.project import Project

    with Project.open(folder) as project:
        return project.settings.create_accounts


def _add_versions(home: Path, app_dir: Path) -> None:
    from pymw_server.embedded.project import Project

    folders = sorted({path.parent for path in app_dir.rglob("version.xml")})
    if not folders:
        raise ProjectError(
            f"{app_dir} does not contain an app version, which is a directory with a version.xml: build one "
            "with pymw-package"
        )
    with Project.open(home) as project:
        for folder in folders:
            project.add_version(folder)
