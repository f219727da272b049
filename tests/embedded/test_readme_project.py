"""One project, made as the README says, with the app versions that `serve` builds and a real client.

The tests share it, and run in this order: the first ones while `serve` still builds.
"""

import re
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack, closing
from pathlib import Path

import numpy
import pymw
import pytest
from pymw.boinc.protocol.statuses import Outcome
from pymw_packager import launcher_config, usual
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project
from pymw_server.embedded.records import database

from tests.docs.blocks import ROOT
from tests.embedded.conftest import Lab
from tests.embedded.server import Server, reserved_port
from tests.reach.first_hour import PROGRAM_ON_VOLUNTEERS
from tests.support.soak import rounds
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow

LINUX = "x86_64-pc-linux-gnu"
SOON = 500.0
THREE_WEEKS = 21 * 86_400


@pytest.fixture(scope="module")
def port() -> Iterator[int]:
    with reserved_port() as reserved:
        yield reserved


@pytest.fixture(scope="module")
def readme(boinc_client: None, port: int, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lab]:
    """The project just after `create` and the start of `serve`, with one client that attaches."""
    folder = tmp_path_factory.mktemp("readme")
    create = ["project", "create", "lab", "--url", f"http://127.0.0.1:{port}/pymw/"]
    subprocess.run([Path(sys.executable).with_name("pymw"), *create], cwd=folder, check=True, timeout=SOON)
    with Project.open(folder / "lab") as project, ExitStack() as ending:
        lab = Lab(project, Server(project.folder, port, builds=True), folder)
        lab.server.start()
        ending.callback(lab.server.stop)
        ending.callback(lab.add_client().stop, 10)
        yield lab


@pytest.fixture(scope="module")
def built(readme: Lab) -> Lab:
    """The same project when it has its app version."""
    wait_for(lambda: readme.project.counts().app_versions, "an app version", SOON, readme.tell)
    return readme


@pytest.fixture(scope="module")
def programs(readme: Lab) -> Iterator[list[subprocess.Popen[str]]]:
    """The README's program, started at once, and again when the app version is built."""
    folder = readme.project.folder.parent
    (folder / "program.py").write_text(PROGRAM_ON_VOLUNTEERS, encoding="utf-8")
    started = []
    with ExitStack() as ending:

        def start() -> None:
            command, pipe = [sys.executable, "program.py"], subprocess.PIPE
            program = ending.enter_context(
                subprocess.Popen(command, cwd=folder, stdout=pipe, stderr=pipe, text=True)
            )
            ending.callback(program.kill)
            started.append(program)

        start()
        for _ in range(rounds(0, 8)):  # at more moments of the build
            time.sleep(4)
            start()
        wait_for(lambda: readme.project.counts().app_versions, "an app version", SOON, readme.tell)
        start()
        yield started


def test_programs_are_told_that_the_server_is_building(readme: Lab) -> None:
    reason = readme.project.delay()
    is_built = readme.project.counts().app_versions > 0  # on a very busy machine
    assert is_built or reason == f"the server is building the app version for {LINUX}"


@pytest.mark.usefixtures("programs")
def test_volunteers_are_taken_as_soon_as_the_first_app_version_is_built(readme: Lab) -> None:
    wait_for(lambda: readme.project.counts().app_versions, "an app version", SOON, readme.tell)
    apps, log = Layout(readme.project.folder).apps, readme.server.log.read_text()
    config = launcher_config.of_app_version(apps / "pymw" / usual.VERSION / LINUX)
    assert config.trust and config.payload
    assert f"building the app version for {LINUX}" in log
    assert "compiling the library" in log
    assert usual.missing(apps) == [name for name in usual.BUILDS if name != LINUX]


def test_the_readme_s_program_succeeds_whenever_it_is_started(
    programs: list[subprocess.Popen[str]], built: Lab
) -> None:
    expected = sum(numpy.random.default_rng(seed).normal() for seed in range(20))
    with built.explaining():
        for program in programs:
            printed, complaints = program.communicate(timeout=rounds(1, 3) * SOON)
            assert program.returncode == 0, complaints
            assert float(printed) == pytest.approx(expected)
            assert "pymw-package" not in complaints and "keeps trying" not in complaints
            (summary,) = [line for line in complaints.splitlines() if line.startswith("Spot checks:")]
            assert f"`{summary}`" in (ROOT / "README.md").read_text(encoding="utf-8")


def mistyped():  # type: ignore[no-untyped-def]
    import tabulat  # type: ignore[import-not-found]

    return tabulat.__name__


def test_a_typo_is_reported_after_one_attempt(built: Lab) -> None:
    with built.explaining(), pymw.Master("boinc", project=built.project.folder) as master:
        before = attempts(built)
        with pytest.raises(pymw.errors.ModuleMissing, match="tabulat"):
            master.submit(mistyped).result(SOON)
        assert attempts(built) == before + 1


def attempts(lab: Lab) -> int:
    """Return how many results of the project's present jobs were sent to computers, and not given back."""
    with closing(database.connect(Layout(lab.project.folder).database)) as db:
        query = "SELECT count(host) FROM result WHERE outcome != ?"
        return int(db.execute(query, (Outcome.DIDNT_NEED,)).fetchone()[0])


def with_a_package():  # type: ignore[no-untyped-def]
    import iniconfig

    return iniconfig.__file__


def test_after_three_idle_weeks_the_volunteer_holds_only_the_app_version(built: Lab) -> None:
    (client,) = built.clients
    with built.explaining():
        with pymw.Master("boinc", project=built.project.folder) as master:
            assert ".layer" in master.submit(with_a_package).result(SOON)
        client.stop(10)
        (folder,) = (client.folder / "projects").glob("127.*")
        version = Layout(built.project.folder).apps / "pymw" / usual.VERSION / LINUX
        own = re.compile(r"pymw_runtime_.*|pymw_pythons\.txt.*|pymw_decoy")  # what it makes itself

        def others() -> list[str]:
            names = [path.name for path in folder.iterdir()]
            return [name for name in names if not (version / name).exists() and not own.fullmatch(name)]

        assert [name for name in others() if ".layer" in name]
        # The client's clock cannot be set, but all that it remembers of a file's age can.
        state = client.folder / "client_state.xml"
        expiry = re.compile(r"(?<=<sticky_expire_time>)[0-9]+")
        state.write_text(expiry.sub(lambda moment: str(int(moment[0]) - THREE_WEEKS), state.read_text()))
        client.start()
        wait_for(lambda: not others(), "an empty folder", 200, lambda: str(others()))
        wait_for(lambda: "name:" not in client.tasks(), "the end of the tidying task", 200, client.tasks)
    assert built.project.hosts()[0].errors == 0
