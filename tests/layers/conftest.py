"""A package index, a folder of installed packages and a cache of layers for one test."""

import subprocess
import threading
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace

import pytest
from pymw.programs.own_modules import module_origin
from pymw.tasks.options import HERE
from pymw_packager import cache, subprocesses
from pymw_packager.layers import distributions

from tests.layers.conda_channel import BUILT_IN, SUBDIRS, Channel, in_folder, pure
from tests.layers.index import Index, Server, as_only_index, served
from tests.support.warm_pip import PIP, Run, warm_pip


@pytest.fixture
def channel(tmp_path, server, monkeypatch):
    """Has a Python, a program and two versions of a pure package. It needs the login in .netrc."""
    monkeypatch.setattr(cache, "folder", in_folder(tmp_path, cache.folder))
    monkeypatch.setenv("CONDA_CHANNEL_ALIAS", f"{server.url}/private")
    (tmp_path / "netrc").write_text("machine 127.0.0.1 login me password secret\n")
    monkeypatch.setenv("NETRC", str(tmp_path / "netrc"))
    made = Channel(tmp_path / "private/conda-forge")
    for subdir in SUBDIRS.values():
        made.add(subdir, "python", f"{HERE}.1", {f"bin/python{HERE}": "", "include/Python.h": ""})
        files = {
            "lib/libdock.so.1": f"\0{BUILT_IN}/share\0",
            "etc/dock": f"{BUILT_IN}/share",
            "E": "1",
            "e": "2",
        }
        made.add(subdir, "dock", "1.0", files, {"lib/libdock.so": "libdock.so.1"})
    for version in ("1.0", "2.0"):
        made.add("noarch", "fitter", version, pure(version), depends=["python"])
    return made


@pytest.fixture
def index(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Index:
    """An empty index that is all that pip knows; the cache of layers is empty, too."""
    return as_only_index(tmp_path, monkeypatch)


@pytest.fixture
def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """An empty folder on sys.path, which has all the distributions that layers find."""
    folder = tmp_path / "site"
    folder.mkdir()
    monkeypatch.syspath_prepend(folder)
    # sys.path keeps its other folders, in which the master's threads search at any moment.
    monkeypatch.setattr(distributions, "installed", lambda: distributions.in_folders([folder]))
    return folder


@pytest.fixture
def installed_in_site(site: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Lets the master take the modules in `site` for installed ones, not for the user's own."""
    usual = module_origin.is_installed
    monkeypatch.setattr(
        module_origin, "is_installed", lambda name, file: file.startswith(str(site)) or usual(name, file)
    )


@pytest.fixture
def server(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Server]:
    """A server of the test's folder; the `index` is at /index."""
    monkeypatch.setenv("no_proxy", "127.0.0.1")
    with served(tmp_path) as running:
        yield running


@pytest.fixture(scope="module")
def _warm_pip() -> Iterator[Run]:
    with warm_pip() as run:
        yield run


@pytest.fixture
def quick_pip(monkeypatch: pytest.MonkeyPatch, _warm_pip: Run) -> None:
    """Runs the packager's pip in forks of one process, one command at a time.

    `subprocess` itself stays as it is, because PyMW would send a change of it to tasks.
    """
    lock = threading.Lock()

    def run(command, **options):  # type: ignore[no-untyped-def]
        if list(command[: len(PIP)]) != PIP:
            return subprocess.run(command, **options)  # noqa: PLW1510  the caller decides
        with lock:
            return _warm_pip(command, **options)

    monkeypatch.setattr(subprocesses, "subprocess", SimpleNamespace(**{**vars(subprocess), "run": run}))
