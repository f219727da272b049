"""A temporary Windows in the installed Wine. The user's own prefix, desktop and menus are never touched."""

import os
import re
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from pymw_packager import process_environment
from pymw_packager.temporary_folder import work_folder
from pymw_packager.try_out.process import CannotRunError, Runner, last_line

NAME = "Wine"
_DOWNLOADED = "mscoree,mshtml"  # Wine asks to download them when it meets a fresh prefix
_MENUS = "winemenubuilder.exe"
# These take most of the time of a start. And on a busy machine, the service that runs Wine's drivers can
# crash while it starts, which Wine reports on the program's stderr.
_SERVICES = "services.exe,explorer.exe"
# They would open windows, or limit the new prefix to 32 bits. Debian 13's Wine aborts if TMPDIR is set.
_UNWANTED_VARIABLES = ("DISPLAY", "WAYLAND_DISPLAY", "WINEARCH", "TMPDIR")


def program() -> str | None:
    """Return the path of the installed Wine."""
    path = shutil.which("wine") or shutil.which("wine64")
    return str(Path(path).absolute()) if path else None


def variables(prefix: str, *, has_services: bool = False) -> dict[str, str]:
    """Return the environment variables with which Wine uses a prefix, quietly and without questions."""
    turned_off = [_DOWNLOADED, _MENUS] if has_services else [_DOWNLOADED, _MENUS, _SERVICES]
    return {"WINEPREFIX": prefix, "WINEDLLOVERRIDES": f"{','.join(turned_off)}=", "WINEDEBUG": "-all"}


@contextmanager
def windows(wine: str) -> Iterator[Runner]:
    """Create a Windows; afterwards end all its processes, and remove it. Raises CannotRunError."""
    server = _server_of(wine)
    with work_folder() as folder:
        environment = {
            name: value
            for name, value in process_environment.copy().items()
            if name not in _UNWANTED_VARIABLES
        }
        environment |= variables(str(folder / "prefix"))
        environment["WINEDLLOVERRIDES"] += ";winedbg.exe="  # after a crash, it would wait for the user
        # Wine links the user's folders into the prefix, and writes caches.
        environment |= dict.fromkeys(("HOME", "XDG_CACHE_HOME", "XDG_CONFIG_HOME"), str(folder))
        runner = Runner(NAME, [wine], environment)
        try:
            created = runner.run(["cmd", "/c", "exit"], folder)  # the first program fills the prefix
            if created.status != 0:
                raise CannotRunError(f"a Wine that starts, but {wine} fails: {last_line(created.output)}")
            yield runner
        finally:
            for option in ("--kill", "--wait"):
                Runner(environment=environment).run([server, option], folder)


def missing_function(stderr: str) -> str:
    """Return the function of Windows for whose lack Wine has ended a program; "" if it has not."""
    match = re.search(r"wine: .*unimplemented function ([^\s,]+)", stderr, re.IGNORECASE)
    return match[1] if match else ""


def _server_of(wine: str) -> str:
    """Return the path of a Wine's own wineserver. Raises CannotRunError."""
    folders = [str(Path(wine).resolve().parent), *os.get_exec_path()]
    server = shutil.which(os.environ.get("WINESERVER") or "wineserver", path=os.pathsep.join(folders))
    if server is None:
        raise CannotRunError(f"the program wineserver, which belongs to {wine}, on PATH")
    return server
