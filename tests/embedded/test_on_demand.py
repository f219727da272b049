"""`pymw project serve` builds the app version of a platform when its first computer asks."""

import os
import shutil
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from pathlib import Path

import pymw
import pytest
from pymw.cli.main import main
from pymw_packager import app_version, usual
from pymw_packager.progress import Progress
from pymw_packager.recipes import Recipe
from pymw_platforms import load
from pymw_server.embedded import on_demand
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.on_demand import Platforms
from pymw_server.embedded.project import Project, app_versions_in
from pymw_server.embedded.records import database
from pymw_server.embedded.scheduling import request
from pymw_server.embedded.scheduling.scheduler import Scheduler
from pymw_server.embedded.volunteer import Volunteer

from tests.embedded.conftest import Lab
from tests.embedded.fake_volunteer import FakeVolunteer, Reply
from tests.embedded.server import Server, reserved_port
from tests.support.chroot import Chroot
from tests.support.packages import Packages
from tests.support.soak import more
from tests.support.waiting import wait_for
from tests.support.wine import Wine
from tests.windows.debian_client import prefix_with_wine

LINUX, LINUX_32 = "x86_64-pc-linux-gnu", "i686-pc-linux-gnu"
WINDOWS, WINDOWS_32 = "windows_x86_64", "windows_intelx86"
SOON = 500.0


class Builds:
    """A project whose builds end when a test says so, and a scheduler that orders them."""

    def __init__(self, project: Project, packages: Packages, monkeypatch: pytest.MonkeyPatch) -> None:
        self.project, self.layout, self._packages = project, Layout(project.folder), packages
        self.begun: list[str] = []
        self._outcomes: dict[str, str] = {}
        self._monkeypatch = monkeypatch

    @contextmanager
    def serving(self, platforms: Platforms = Platforms.NEEDED) -> Iterator[None]:
        def build(builder: usual.Builder, name: str) -> str:
            self.begun.append(name)
            self.builder = builder
            while name not in self._outcomes and not builder._stopped.wait(0.005):
                pass
            if self._outcomes.get(name) == "lasting":
                builder.given_up.add(name)
            return self._outcomes.get(name, "")

        self._monkeypatch.setattr(usual.Builder, "build", build)
        self._monkeypatch.setattr(Layout, "is_served", lambda self: True)
        with (
            on_demand.building(self.layout, None, platforms) as awaited,
            closing(database.connect(self.layout.database)) as self._db,
        ):
            self._scheduler = Scheduler(self.project.settings, "key", b"secret", str, awaited=awaited)
            yield

    def add(self, platform: str, version: str = usual.VERSION) -> None:
        built = self._packages.get(platform, "none", version=version)
        self.project.add_version(shutil.copytree(built, self.layout.apps / "pymw" / version / platform))

    def end(self, platform: str, problem: str = "") -> None:
        wait_for(lambda: platform in self.begun, "the build", 100, lambda: str(self.begun))
        if not problem:
            self.add(platform)
        self._outcomes[platform] = problem
        wait_for(lambda: self.builder.problems[platform] == problem, "its end", 100, str)

    def ask(self, *platforms: str) -> str:
        """Return the message that a new computer with these platforms gets."""
        client = FakeVolunteer(None, self.project.volunteer_key(), "-".join(platforms), platforms)
        with database.transaction(self._db) as db:
            reply = Reply(self._scheduler.answer(db, request.read(client.request()), {}, "::1", time.time()))
        return reply.text.partition("<message ")[2].partition("</message>")[0]


@pytest.fixture
def builds(project: Project, packages: Packages, monkeypatch: pytest.MonkeyPatch) -> Builds:
    return Builds(project, packages, monkeypatch)


@pytest.mark.slow
class TestChoice:
    def test_a_computer_waits_for_its_best_platform_which_is_built_once(self, builds: Builds) -> None:
        builds.add(WINDOWS_32)
        with builds.serving():
            builds.end(LINUX)
            for platforms in [(WINDOWS, WINDOWS_32), ("windows_arm64", WINDOWS_32, WINDOWS)] * 2:
                assert f"is building its application for computers of type {WINDOWS}" in builds.ask(
                    *platforms
                )
            assert builds.ask(WINDOWS_32) == builds.ask(LINUX, LINUX_32) == ""
            assert "has no application" in builds.ask("arm-unknown-linux-gnueabihf", "--all", "x/../y")
            builds.end(WINDOWS)
            assert builds.ask(WINDOWS, WINDOWS_32) == ""
            assert list(builds.builder.problems) == builds.begun == [LINUX, WINDOWS]

    def test_a_failed_build_gives_way_to_the_next_platform(self, builds: Builds) -> None:
        with builds.serving():
            builds.end(LINUX, "the mirror in /secret is down")
            told = builds.ask(LINUX, LINUX_32)
            assert "could not build" in told and "secret" not in told
            builds.ask(WINDOWS, WINDOWS_32)
            builds.end(WINDOWS, "lasting")
            assert f"type {WINDOWS_32}" in builds.ask(WINDOWS, WINDOWS_32)
            assert LINUX_32 not in builds.builder.problems, "the network would fail it too"

    def test_an_unusual_platform_is_left_to_the_owner(self, builds: Builds) -> None:
        builds.add(LINUX)
        with builds.serving():
            builds.ask("arm-unknown-linux-gnueabihf")
            assert "gnueabihf): build one with `pymw-package" in builds.project.delay()

    def test_a_restart_continues_for_the_known_computers(self, builds: Builds) -> None:
        builds.add(LINUX)
        with builds.serving():
            builds.ask(WINDOWS)
        with builds.serving():
            assert builds.project.delay() == f"the server is building the app version for {WINDOWS}"

    @pytest.mark.parametrize("is_inside", [True, False])
    def test_an_owners_build_replaces_only_its_platform(
        self, builds: Builds, packages: Packages, is_inside
    ) -> None:
        builds.add(LINUX)
        with builds.serving():
            if is_inside:
                builds.add(WINDOWS_32, "1.04")
            else:
                builds.project.add_version(packages.get(WINDOWS_32, "none"))
            assert builds.ask(WINDOWS_32) == ""
            assert f"type {WINDOWS}" in builds.ask(WINDOWS, WINDOWS_32)
            builds.end(WINDOWS)
        assert builds.begun == [WINDOWS]

    def test_a_failed_build_is_not_repeated_once_it_would_be_wrong(self, builds: Builds, monkeypatch) -> None:
        monkeypatch.setattr(usual, "FIRST_DELAY", 0.001)
        with builds.serving():
            recipe = Recipe(platform=load(WINDOWS_32), version="1.00", interpreter="none", network=True)
            builds.project.add_version(app_version.build(recipe, builds.layout.apps, Progress()).folder)
            builds.end(LINUX, "no network")
            wait_for(lambda: builds.builder.is_idle, "the end of the attempts", 100, str)
            assert "has no application" in builds.ask(LINUX_32)
        assert builds.begun == [LINUX]

    def test_all_are_built_beforehand_but_awaited_ones_first(self, builds: Builds) -> None:
        with builds.serving(Platforms.ALL):
            wait_for(lambda: builds.begun, "the first build", 100, str)
            builds.ask(LINUX_32)
            for platform in [
                LINUX,
                LINUX_32,
                *(name for name in usual.BUILDS if name not in (LINUX, LINUX_32)),
            ]:
                builds.end(platform, "lasting")
        assert builds.begun[:2] == [LINUX, LINUX_32] and len(builds.begun) == 7


@pytest.mark.slow
@pytest.mark.parametrize(("platform", "niceness"), [(LINUX, os.nice(0)), (WINDOWS, 19)])
def test_other_platforms_are_built_at_the_priority_that_boinc_ignores(platform: str, niceness: int) -> None:
    program = (
        "import os, types, pymw_packager as package; from pymw_packager import usual\n"
        "package.payload = package.cli = types.SimpleNamespace(main=lambda: os._exit(os.nice(0) + 20))\n"
        "usual.main()"
    )
    command = [sys.executable, "-c", program, "--platform", platform]
    assert subprocess.run(command, check=False, timeout=SOON).returncode - 20 == niceness


@pytest.mark.slow
def test_before_the_first_start_no_build_by_hand_is_advised(project: Project, capsys) -> None:
    assert main(["doctor", str(project.folder)]) == 1
    said = capsys.readouterr().out
    assert "pymw project serve" in said and "pymw-package" not in said
    assert main(["project", "status", str(project.folder), "--json"]) == 0
    assert "pymw-package" not in capsys.readouterr().out


@contextmanager
def served(folder: Path, packages: Packages) -> Iterator[Lab]:
    """Yield a project whose server builds. For 64-bit Linux, test_readme_project.py shows that."""
    with ExitStack() as ending:
        port = ending.enter_context(reserved_port())
        url = f"http://127.0.0.1:{port}/pymw/"
        project = ending.enter_context(Project.create(folder / "lab", name="Lab", url=url, unsigned=True))
        own = packages.get(LINUX, "none", version=usual.VERSION)
        shutil.copytree(own, Layout(project.folder).apps / "pymw" / usual.VERSION / LINUX)
        lab = Lab(project, Server(project.folder, port, builds=True), folder)
        ending.callback(lab.server.kill)
        ending.callback(lambda: [client.stop(10) for client in lab.clients])
        lab.server.start()
        with lab.explaining():
            yield lab


def where():
    import struct
    import sys

    return sys.platform, 8 * struct.calcsize("P")


def computes(lab: Lab, client: Volunteer, platform: str) -> tuple[str, int]:
    """Start a client and a program; return where the program's task has run."""
    lab.clients.append(client)
    client.start()
    with pymw.Master("boinc", project=lab.project.folder) as master:
        future = master.submit(where)

        def is_done() -> bool:
            with suppress(OSError):  # at the lowest priority, the build would stall beside other tests
                os.setpriority(os.PRIO_PGRP, lab.server.pid, 0)
            return future.done()

        wait_for(is_done, "the task's value", 2 * SOON, lab.tell)
    assert f"is building its application for computers of type {platform}" in client.log()
    assert {folder.name for folder in app_versions_in(Layout(lab.project.folder))} == {LINUX, platform}
    return future.result()


@pytest.mark.parametrize("platform", more(LINUX_32))  # CI has the next test
@pytest.mark.slow
@pytest.mark.timeout(1200)
@pytest.mark.python311(reason="a pickled function goes to 32-bit Linux, which has only Debian's Pythons")
def test_a_real_client_of_32_bit_linux_gets_its_app_version(
    boinc_client: None, chroot: Chroot, chroot_folder: Path, packages: Packages, tmp_path: Path, platform: str
) -> None:
    folder = chroot_folder / "client"
    with served(tmp_path, packages) as lab:
        prefix = [*chroot.prefix(folder), "setarch", "i686"]
        client = Volunteer(folder, lab.project.settings.url, lab.project.volunteer_key(), 1, prefix)
        assert computes(lab, client, platform) == ("linux", 32)


@pytest.mark.slow
@pytest.mark.timeout(1200)
def test_the_launcher_under_wine_gets_its_app_version(
    boinc_client: None, wine: Wine, packages: Packages, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Debian's client names 32-bit Linux first, for which a server without apt cannot build."""
    without_apt = tmp_path / "bin"
    without_apt.mkdir()
    (without_apt / "setpriv").symlink_to(shutil.which("setpriv"))
    with ExitStack() as ending:
        with monkeypatch.context() as patch:
            patch.setenv("PATH", str(without_apt))
            lab = ending.enter_context(served(tmp_path, packages))
        folder = wine.c / "BOINC"
        prefix = prefix_with_wine(wine, folder)
        client = Volunteer(folder, lab.project.settings.url, lab.project.volunteer_key(), 1, prefix)
        config = folder / "cc_config.xml"
        options = f"<options><alt_platform>{WINDOWS_32}</alt_platform>"
        config.write_text(config.read_text().replace("<options>", options))
        assert computes(lab, client, WINDOWS_32) == ("win32", 32)
