"""The projects that the tests of a file share. Their clients are fakes that run the real worker."""

import shutil
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from functools import cache
from pathlib import Path

import pytest
from pymw.boinc.remote.account_key import VARIABLE
from pymw.tasks.options import HERE
from pymw_packager import task_keys, worker_archive
from pymw_server.embedded.http import serve
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project
from pymw_server.embedded.records import shared_disks
from pymw_worker import names

from tests.embedded.conftest import served
from tests.remote.conftest import Site
from tests.remote.volunteers import volunteers
from tests.roads.roads import Place
from tests.support.packages import Packages
from tests.support.waiting import wait_for

# Computers only claim their platforms. tests/embedded/test_32_bit_client.py has a real one with 32 bits.
WIDE, NARROW = "x86_64-pc-linux-gnu", "i686-pc-linux-gnu"


class Labs:
    """Keeps a project open for as long as the following tests need the same computers."""

    def __init__(self, folder: Path, packages: Packages) -> None:
        self._folder = folder / "open"
        self._packages = packages
        self._stack = ExitStack()
        self._sites: dict[tuple[object, ...], Site] = {}

    def get(self, place: Place, platforms: tuple[str, ...]) -> Site:
        """Return a project with a computer for each platform."""
        key = place.has_stays, place.has_shared_disk, platforms
        if key not in self._sites:
            self.close()
            self._folder.mkdir()
            self._stack.callback(shutil.rmtree, self._folder, ignore_errors=True)
            self._sites[key] = self._stack.enter_context(self._opened(place, platforms))
        return self._sites[key]

    def close(self) -> None:
        self._sites.clear()
        self._stack.close()

    @contextmanager
    def _opened(self, place: Place, platforms: tuple[str, ...]) -> Iterator[Site]:
        folder = self._folder
        about = {"name": "Lab", "url": "http://127.0.0.1:8080/pymw/", "unsigned": not place.has_shared_disk}
        with Project.create(folder / "lab", **about) as project, pytest.MonkeyPatch.context() as patch:
            layout, account = Layout(project.folder), project.owner_key()
            public = layout.task_key.with_suffix(".pub")
            trust = (task_keys.read_public(public),) if place.has_shared_disk else ()
            for platform in platforms:
                project.add_version(self._packages.get(platform, "none", trust=trust))
            patch.setenv(VARIABLE, account)
            patch.setattr(worker_archive, "build_for_this_computer", _worker_with_network)
            with serve.only_server(layout), served(project) as port:
                url = f"http://127.0.0.1:{port}/pymw/"
                with volunteers(url, account, len(platforms), folder, place.has_stays, platforms) as clients:
                    site = Site(project, url, clients)
                    if place.has_shared_disk:
                        self._share_disk(site, *trust)
                    wait_for(lambda: len(project.hosts()) == len(platforms), "the computers to join")
                    yield site

    def _share_disk(self, site: Site, key: str) -> None:
        """Do what the script of `join-script --shared-disk` does."""
        (self._folder / "job_variables").write_text(b"PATH=/usr/bin:/bin\0".hex(" "))
        for client in site.clients:
            client.options = ["--trust", key]
            client.variables = {names.PERMISSION_VARIABLE: f"{key} 0022 {self._folder}"}
            client.platforms = (*client.platforms, shared_disks.PLATFORM)


@cache
def _worker_with_network() -> bytes:
    _, archive = worker_archive.build(HERE, network=True)
    return archive
