"""Real parts that no package index has. Environment variables name them (docs/contributors/testing.md)."""

import os
import shutil
from pathlib import Path

import pytest
from pymw_server.embedded.volunteer import Volunteer

from tests.support.wine import Wine

WINDOWS_CLIENT = "PYMW_WINDOWS_CLIENT"
WINDOWS_PYTHON = "PYMW_WINDOWS_PYTHON25"
LINUX_PYTHON = "PYMW_PYTHON25"

DATA_FOLDER = "BOINC größe"
# The client's arguments follow. Wine takes only pipes, not Linux's files, as standard streams.
_START = r"""wine 'C:\Program Files\BOINC\boinc.exe' --dir 'C:\{folder}' "$@" 2>&1 | cat"""
# Or the client would ask the network for a proxy, and look for other systems to run jobs in.
_ALONE = "<proxy_info><no_autodetect>1</no_autodetect></proxy_info><dont_use_wsl>1</dont_use_wsl>"


def needs(*variables: str) -> list[pytest.MarkDecorator]:
    """Return the marks of a test that needs these parts."""
    are_named = all(os.environ.get(variable) for variable in variables)
    return [pytest.mark.real_parts, pytest.mark.only_if(are_named, reason=f"needs {', '.join(variables)}")]


def path_of(variable: str) -> Path:
    """Return where a part is."""
    return Path(os.environ[variable]).expanduser().absolute()


def install_python(wine: Wine) -> None:
    """Put Python 2.5 where its installer does."""
    shutil.copytree(path_of(WINDOWS_PYTHON), wine.c / "Python25")


def install_client(wine: Wine) -> None:
    """Put the client and boinccmd where their installer does."""
    shutil.copytree(path_of(WINDOWS_CLIENT), wine.c / "Program Files" / "BOINC")


def windows_client(wine: Wine, url: str, key: str) -> Volunteer:
    """Install the client on a 64-bit Windows, attached to a project; the caller starts and stops it."""
    install_client(wine)
    folder = wine.c / DATA_FOLDER
    prefix = [*wine.chroot.prefix(folder, wine.environment()), "sh", "-c", _START.format(folder=DATA_FOLDER)]
    client = Volunteer(folder, url, key, prefix=prefix)
    config = folder / "cc_config.xml"
    config.write_text(config.read_text().replace("<options>", f"<options>{_ALONE}"))
    return client
