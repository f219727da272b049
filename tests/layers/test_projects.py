"""Programs with different environments share a project whose app version has no packages."""

import errno
import time
from collections.abc import Callable
from contextlib import closing
from importlib import metadata
from pathlib import Path

import httpx
import pymw
import pytest
from pymw.boinc.embedded.backend import EmbeddedBackend
from pymw.boinc.embedded.http.serve import only_server
from pymw.boinc.embedded.layout import Layout, held
from pymw.boinc.embedded.project import Project
from pymw.boinc.embedded.records import input_files
from pymw.boinc.protocol.backend import Unreachable
from pymw.boinc.protocol.jobs import STICKY_SECONDS, Input, Workunit
from pymw.boinc.remote import account_key
from pymw.boinc.remote.backend import RemoteBackend
from pymw.cli.main import main
from pymw.interfaces import boinc, environments
from pymw_packager.errors import FetchError
from pymw_packager.interpreters import pip

from tests.bench.packages import Packages
from tests.bench.soak import only_soaking
from tests.embedded.conftest import Lab, http, new_client, opened, project  # noqa: F401
from tests.embedded.fake_volunteer import FakeVolunteer
from tests.embedded.server import wait_for
from tests.layers import two_programs
from tests.layers.index import BALLAST, Index
from tests.layers.two_programs import SOON, add_python

pytestmark = pytest.mark.slow

LINUX, WINDOWS = "x86_64-pc-linux-gnu", "windows_x86_64"


def versions():  # type: ignore[no-untyped-def]
    import iniconfig

    return iniconfig.VERSION, __import__("".join(["sha", "red"])).VERSION


def test_two_programs_share_a_client_that_is_killed_and_gets_an_altered_layer(
    boinc_client: None, packages: Packages, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with opened(tmp_path, packages, signed=True) as lab, lab.explaining():
        add_python(lab, packages, LINUX)
        first, second = two_programs.play(lab, LINUX, lab.add_client(ncpus=2), monkeypatch)
        assert first["sandbox"] == second["sandbox"]


def total(numbers):  # type: ignore[no-untyped-def]
    import scipy.linalg

    return float(scipy.linalg.norm(numbers)), scipy.__version__


class TestRealPackages:
    pytestmark = only_soaking("packing and compiling each takes half a minute")

    def test_numpy_and_scipy_travel(self, boinc_client: None, packages: Packages, tmp_path: Path) -> None:
        import numpy

        with opened(tmp_path, packages, signed=True) as lab, lab.explaining():
            add_python(lab, packages, LINUX)
            lab.add_client()
            with pymw.Master("boinc", project=lab.project.folder) as master:
                assert list(master.map(total, [numpy.array([3, 4])])) == [(5.0, metadata.version("scipy"))]

    def test_a_program_of_conda_forge_finds_its_data(
        self, boinc_client: None, packages: Packages, tmp_path: Path
    ) -> None:
        (tmp_path / "environment.yml").write_text("dependencies: [file, pip: [idna==3.10]]\n")
        with opened(tmp_path, packages, signed=True) as lab, lab.explaining():
            lab.add_client()
            with pymw.Master("boinc", lab.project.folder, environment=tmp_path / "environment.yml") as master:
                version = master.submit(pymw.command("file --version")).result(SOON).stdout
                assert f"magic file from {tmp_path}" in version
                command = pymw.command("python -c 'import idna; print(idna.__version__)'")
                assert master.submit(command).result(SOON).stdout == "3.10\n"


def test_generic_runs_a_task_in_its_layers_without_the_program_s_other_packages(index: Index) -> None:
    index.add("iniconfig", metadata.version("iniconfig"))
    index.add("shared")
    with pymw.Master("generic", packages="shared") as master:
        assert master.submit(versions).result(SOON)[1] == "1.0"
        with pytest.raises(pymw.errors.ModuleMissing, match="idna"):
            master.submit(eval, "__import__('idna')").result(SOON)
        with pytest.raises(pymw.errors.InterfaceError, match=r"absent\.txt does not exist"):
            master.options(environment="absent.txt").submit(versions).result(SOON)


def tables():  # type: ignore[no-untyped-def]
    import sys
    import sysconfig

    prefixes = sys.prefix, sysconfig.get_path("data")
    return [sorted(path.name for path in Path(prefix, "share").iterdir()) for prefix in prefixes]


def test_packages_find_their_data_below_the_prefix(index: Index) -> None:
    for name in ("one", "two"):  # each is large enough for a separate layer
        data = {f"{name}-1.0.data/data/share/{folder}/table": "" for folder in (name, "man")}
        index.add(name, files={**data, f"{name}/ballast.txt": BALLAST["ballast.txt"]})
    with pymw.Master("generic", packages=["one", "two"]) as master:
        assert master.submit(tables).result(SOON) == [["one", "two"]] * 2


def test_pymw_map_gives_a_command_its_packages_and_the_run_records_them(
    index: Index, tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    index.add("fitter", "2.0")
    (tmp_path / "needs.py").write_text('# /// script\n# dependencies = ["fitter"]\n# ///\n')
    options = ["-i", "generic", "--environment", str(tmp_path / "needs.py"), "--run", str(tmp_path / "run")]
    command = ["python", "-c", "import fitter; print(fitter.VERSION)"]
    assert main(["map", "--raw", *options, "--", *command, ":::", "once"]) == 0
    assert capfd.readouterr().out == "2.0\n"
    (task,) = pymw.load_run(tmp_path / "run")
    assert task.log["packages"] == "fitter==2.0"


def test_a_computer_gets_only_the_layers_of_its_platform_also_when_a_reply_was_lost(
    project: Project,  # noqa: F811
    packages: Packages,
    new_client: Callable[..., FakeVolunteer],  # noqa: F811
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(Layout, "is_served", lambda self: True)
    project.add_version(packages.get(WINDOWS, "none"))
    assert [target.platform for target in project.targets()] == [WINDOWS, LINUX]
    files = {name: project.stage(name.encode(), "data") for name in (LINUX, WINDOWS)}
    inputs = tuple(Input(file, name, True, (name,)) for name, file in files.items())
    project.submit([Workunit(name="windows", inputs=inputs, platforms=(WINDOWS,))])
    linux = new_client()
    assert linux.ask().tasks() == []
    assert [target.platform for target in project.targets()] == [LINUX]
    assert f"it needs {WINDOWS}, for which its packages" in project.reasons(["windows"])["windows"].text
    project.submit([Workunit(name="both", inputs=inputs, platforms=(LINUX, WINDOWS))])
    for reply in (linux.ask(lose=True), linux.ask()):
        assert [task.workunit for task in reply.tasks()] == ["both"]
        assert files[LINUX] in reply.text and files[WINDOWS] not in reply.text
    assert f"and {len(LINUX)} bytes of packages" in linux.http.get("/pymw/").text.replace("\xa0", " ")


def fail_once(monkeypatch: pytest.MonkeyPatch, owner: object, name: str, error: Exception) -> None:
    """Let the next call of a function raise an error."""
    original = getattr(owner, name)

    def fail(*_: object) -> None:
        monkeypatch.setattr(owner, name, original)
        raise error

    monkeypatch.setattr(owner, name, fail)


def test_waiting_tasks_reach_a_platform_whose_first_computer_attaches_later_also_after_outages(
    project: Project,  # noqa: F811
    packages: Packages,
    http: httpx.Client,  # noqa: F811
    new_client: Callable[..., FakeVolunteer],  # noqa: F811
    index: Index,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(Layout, "is_served", lambda self: True)
    monkeypatch.setattr(environments, "_LOOK_SECONDS", 0.0)
    monkeypatch.setattr(boinc, "_STATUS_SECONDS", 0.0)
    monkeypatch.setattr(boinc, "_POLL_SECONDS", 0.1)
    monkeypatch.setenv(account_key.VARIABLE, project.owner_key())
    project.add_version(packages.get(WINDOWS, "none"))
    index.add("shared")
    linux, windows = new_client(), new_client(platforms=[WINDOWS])
    linux.ask()
    with pymw.Master("boinc", project=f"{http.base_url}/pymw/", packages="shared") as master:
        future = master.submit(abs, -1)
        wait_for(lambda: project.counts().results_unsent, SOON, "the job", str)
        fail_once(monkeypatch, pip, "run", FetchError("the index does not answer"))
        fail_once(monkeypatch, RemoteBackend, "stage", OSError(errno.ENOSPC, "No space left on device"))
        for method in ("submit", "cancel"):
            fail_once(monkeypatch, RemoteBackend, method, Unreachable("the network is down"))
        wait_for(lambda: "pymw_layer_" in windows.ask().text, SOON, "the job with layers for Windows", str)
        wait_for(lambda: not project.counts().results_unsent, SOON, "the end of the first job", str)
        assert linux.ask().tasks() == [] and not future.done()
        future.cancel()


def test_a_server_from_before_layers_gets_no_jobs_with_them(project: Project, packages: Packages) -> None:  # noqa: F811
    project.add_version(packages.get(LINUX, "none"))
    layout = Layout(project.folder)
    with closing(EmbeddedBackend(project.folder)) as backend:
        with held(layout.lock, "is held"):
            assert not backend.targets()[0].takes_layers
        with only_server(layout):
            assert backend.targets()[0].takes_layers


def test_a_project_keeps_a_layer_for_two_weeks_after_its_last_job(
    project: Project,  # noqa: F811
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    layer, began = project.stage(b"layer", "large"), time.time()
    project.submit([Workunit(name="job", batch="long", inputs=(Input(layer, "layer", True),))])
    project.cancel(batch="long")
    for weeks, exists in ((3, True), (4.9, True), (5, False)):
        now = began + weeks * STICKY_SECONDS / 2 + (not exists) * 2 * input_files.GRACE
        monkeypatch.setattr(time, "time", lambda now=now: now)
        project.forget("long")
        assert Layout(project.folder).download(layer).exists() == exists
