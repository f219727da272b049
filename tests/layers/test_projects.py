"""Programs with different environments share a project whose app version has no packages."""

import errno
import os
import re
import time
from collections.abc import Callable
from concurrent.futures import Future, wait
from contextlib import ExitStack
from importlib import metadata
from pathlib import Path

import httpx
import pymw
import pytest
from pymw.boinc.protocol import waiting_reasons
from pymw.boinc.protocol.backend import Unreachable
from pymw.boinc.protocol.jobs import STICKY_SECONDS, Input, Workunit
from pymw.boinc.remote import account_key
from pymw.boinc.remote.backend import RemoteBackend
from pymw.cli.main import main
from pymw.interfaces import boinc, environments, held_tasks, preparation
from pymw.programs import code_bundle
from pymw.tasks.options import HERE, Options
from pymw_packager.errors import NetworkError
from pymw_packager.interpreters import pip
from pymw_packager.layers import store, targets, xz
from pymw_packager.layers.targets import Target
from pymw_server.embedded.http.serve import only_server
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project
from pymw_server.embedded.records import input_files
from pymw_server.protocol import waiting_causes

from tests.embedded.conftest import Lab, http, new_client, opened, project  # noqa: F401
from tests.embedded.fake_volunteer import FakeVolunteer
from tests.layers import two_programs
from tests.layers.index import BALLAST, Index, Server, install
from tests.layers.two_programs import SOON, add_python
from tests.support.packages import Packages
from tests.support.soak import only_soaking
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow

LINUX, WINDOWS = "x86_64-pc-linux-gnu", "windows_x86_64"


def versions():  # type: ignore[no-untyped-def]
    import iniconfig

    return iniconfig.__name__, __import__("".join(["sha", "red"])).VERSION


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


@pytest.mark.usefixtures("quick_pip")
def test_generic_runs_a_task_in_its_layers_without_the_program_s_other_packages(index: Index) -> None:
    index.add("shared")
    with pymw.Master("generic", packages=["shared", "iniconfig"]) as master:
        assert master.submit(versions).result(SOON)[1] == "1.0"
        with pytest.raises(pymw.errors.ModuleMissing, match="idna"):
            master.submit(eval, "__import__('idna')").result(SOON)
        assert master.submit(found_by_child, ["shared", "idna"]).result(SOON) == [True, False]
        with pytest.raises(pymw.errors.InterfaceError, match=r"absent\.txt does not exist"):
            master.options(environment="absent.txt").submit(versions)


def found_by_child(modules):  # type: ignore[no-untyped-def]
    import subprocess
    import sys

    return [not subprocess.call([sys.executable, "-c", f"import {name}"]) for name in modules]


def tables():  # type: ignore[no-untyped-def]
    import sys
    import sysconfig

    prefixes = sys.prefix, sysconfig.get_path("data")
    return [sorted(path.name for path in Path(prefix, "share").iterdir()) for prefix in prefixes]


@pytest.mark.usefixtures("quick_pip")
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
    assert [target.platform for target in project.targets()] == [LINUX], "this computer's, until one asks"
    files = {name: project.stage(name.encode(), "large") for name in (LINUX, WINDOWS)}
    inputs = tuple(Input(file, name, True, (name,), disk=100) for name, file in files.items())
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


@pytest.fixture
def two_platforms(
    project: Project,  # noqa: F811
    packages: Packages,
    new_client: Callable[..., FakeVolunteer],  # noqa: F811
    index: Index,
    monkeypatch: pytest.MonkeyPatch,
) -> tuple[FakeVolunteer, FakeVolunteer]:
    """A computer with Linux, and one with Windows that has not asked yet. Programs look for it at once."""
    monkeypatch.setattr(Layout, "is_served", lambda self: True)
    monkeypatch.setattr(environments, "_LOOK_SECONDS", 0.0)
    monkeypatch.setattr("pymw.interfaces.boinc.interface._STATUS_SECONDS", 0.0)
    monkeypatch.setattr("pymw.interfaces.boinc.interface._POLL_SECONDS", 0.1)
    monkeypatch.setenv(account_key.VARIABLE, project.owner_key())
    project.add_version(packages.get(WINDOWS, "none"))
    index.add("shared")
    linux, windows = new_client(), new_client(platforms=[WINDOWS])
    linux.ask()
    return linux, windows


@pytest.mark.usefixtures("quick_pip")
def test_waiting_tasks_reach_a_platform_whose_first_computer_attaches_later_also_after_outages(
    project: Project,  # noqa: F811
    http: httpx.Client,  # noqa: F811
    two_platforms: tuple[FakeVolunteer, FakeVolunteer],
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    linux, windows = two_platforms
    with pymw.Master("boinc", project=f"{http.base_url}/pymw/", packages="shared") as master:
        future = master.submit(abs, -1)
        wait_for(lambda: project.counts().results_unsent, "the job", SOON, str)
        fail_once(monkeypatch, pip, "run", NetworkError("the index does not answer"))
        fail_once(monkeypatch, RemoteBackend, "stage_files", OSError(errno.ENOSPC, "No space left on device"))
        for method in ("submit", "cancel"):
            fail_once(monkeypatch, RemoteBackend, method, Unreachable("the network is down"))
        wait_for(lambda: "pymw_layer_" in windows.ask().text, "the job with layers for Windows", SOON, str)
        wait_for(lambda: not project.counts().results_unsent, "the end of the first job", SOON, str)
        assert linux.ask().tasks() == [] and not future.done()
        future.cancel()


def test_a_job_without_layers_waits_until_its_packages_are_planned_for_a_new_platform(
    project: Project,  # noqa: F811
    two_platforms: tuple[FakeVolunteer, FakeVolunteer],
    index: Index,
    site: Path,
    installed_in_site: None,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """The app version for Linux has no Python, so it gets no layers. That for Windows has one."""
    _, windows = two_platforms
    windows.ncpus = 2  # one for each job, because a new computer gets no queue
    install(site, index.add("fitter"))
    described = {LINUX: "", WINDOWS: f"{HERE}.99"}
    monkeypatch.setattr(targets, "read", lambda name, *_: Target(name, described[name], takes_layers=True))
    interface = boinc.BOINCInterface(project.folder)
    with pymw.Master(interface) as master, ExitStack() as stack:
        stack.callback(master.cancel)
        master.submit(needs_fitter)
        master.submit(abs, -1)
        wait_for(lambda: project.counts().results_unsent == 2, "the jobs", SOON, str)
        with interface._submitter.making:  # the program has not noticed the computer yet
            assert [task.workunit[-2:] for task in windows.ask().tasks()] == ["_2"], "it needs no packages"
        wait_for(lambda: "pymw_layer_" in windows.ask().text, "the job with layers for Windows", SOON, str)


@pytest.mark.parametrize(
    "first",
    [
        Target(LINUX, takes_layers=True),
        Target(LINUX, f"{HERE}.99", takes_layers=True, packages={"fitter": "1.0"}),
        Target(LINUX, f"{HERE}.99"),
    ],
    ids=["without a Python", "with the package", "too old for layers"],
)
@pytest.mark.parametrize("platform", [WINDOWS, LINUX], ids=["new platform", "new version"])
def test_a_job_without_layers_is_outdated_by_any_app_version_that_needs_them(
    index: Index, site: Path, installed_in_site: None, monkeypatch: pytest.MonkeyPatch, first, platform
) -> None:
    monkeypatch.setattr(environments, "_LOOK_SECONDS", 0.0)
    install(site, index.add("fitter"))
    versions = {LINUX: first}
    made = environments.Environments(
        lambda: list(versions.values()), str, preparation.Preparation(), has_other_versions=True
    )
    task = pymw.Future(None, code_bundle.pickled(needs_fitter), b"", Options(), None)
    before = made.plan(task.bundle, task.options)
    assert before.runs_on == (LINUX,) and not before.platforms, "older workers refuse a list of layers"
    versions[platform] = Target(platform, f"{HERE}.99", takes_layers=True)
    with made.updated([task]) as outdated:
        assert outdated == [task]
    assert made.plan(task.bundle, task.options).platforms[platform].layers


@pytest.mark.usefixtures("quick_pip")
def test_a_started_task_gets_a_new_platform_only_when_its_quorum_needs_it(
    project: Project,  # noqa: F811
    http: httpx.Client,  # noqa: F811
    two_platforms: tuple[FakeVolunteer, FakeVolunteer],
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    linux, windows = two_platforms
    monkeypatch.setattr(waiting_reasons, "_CHECK_PERIOD", 0.0)
    interface = boinc.BOINCInterface(f"{http.base_url}/pymw/")
    interface.set_boinc_args(min_quorum=2)
    with pymw.Master(interface, packages="shared") as master:
        future = master.submit(abs, -1)
        wait_for(lambda: project.counts().results_unsent, "the job", SOON, str)
        (first,) = linux.ask().tasks()
        wait_for(future.running, "the task to be seen running", SOON, str)
        assert windows.ask().tasks() == []
        linux.finish(first.name)
        linux.ask()
        wait_for(lambda: "pymw_layer_" in windows.ask().text, "the job with layers for Windows", SOON, str)
        future.cancel()


def test_packing_and_uploading_are_in_the_task_s_account_with_their_megabytes(
    project: Project,  # noqa: F811
    http: httpx.Client,  # noqa: F811
    index: Index,
    site: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(Layout, "is_served", lambda self: True)
    monkeypatch.setenv(account_key.VARIABLE, project.owner_key())
    monkeypatch.setattr(xz, "BLOCK", 300_000)
    install(site, index.add("fitter", files=BALLAST))
    submitted = Future()
    states = []
    advance = preparation._Transfer.advance

    def advance_and_look(transfer, nbytes):
        advance(transfer, nbytes)
        states.append(submitted.result(SOON).state)

    monkeypatch.setattr(preparation._Transfer, "advance", advance_and_look)
    with pymw.Master("boinc", project=f"{http.base_url}/pymw/", packages="fitter") as master:
        submitted.set_result(master.submit(abs, -1))
        wait_for(lambda: project.counts().results_unsent, "the job", SOON, str)
        submitted.result().cancel()
    packing = f"waiting: preparing packages: packing fitter for {LINUX}, 300 kB of 1 MB"
    assert states[0].startswith(packing)
    assert any(
        re.match(r"waiting: uploading: packages and files, \S+ kB of \S+ kB", state) for state in states
    )


def test_a_second_master_says_only_what_is_new(
    project: Project,  # noqa: F811
    http: httpx.Client,  # noqa: F811
    index: Index,
    site: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    monkeypatch.setattr(Layout, "is_served", lambda self: True)
    monkeypatch.chdir(site.parent)
    install(site, index.add("fitter", files=BALLAST))
    stages = []
    stage = preparation.Preparation.stage

    def note_stage(self, text, **options):
        stages.append(text)
        return stage(self, text, **options)

    monkeypatch.setattr(preparation.Preparation, "stage", note_stage)
    announcements = []
    for name in ("wood.txt", "wood.txt", "stone.txt"):
        Path(name).write_text(name)
        with pymw.Master("boinc", project=project.folder, packages="fitter", files=[name]) as master:
            future = master.submit(abs, -1)
            wait_for(lambda: project.counts().results_unsent, "the job", SOON, str)
            future.cancel()
        announcements.append(capsys.readouterr().err.count(f"files: {name}"))
    assert announcements == [1, 0, 1]
    assert stages.count("uploading") == 1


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


def needs_fitter():  # type: ignore[no-untyped-def]
    import fitter

    return fitter.VERSION


def test_tasks_wait_for_the_first_app_version_and_for_the_index_and_say_why(
    tmp_path: Path,
    packages: Packages,
    index: Index,
    site: Path,
    server: Server,
    installed_in_site: None,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(held_tasks, "_PAUSE", 0.02)
    monkeypatch.setattr(environments, "_FIRST_DELAY", 0.02)
    monkeypatch.setattr(environments, "_LONGEST_DELAY", 0.02)
    monkeypatch.setenv("PIP_INDEX_URL", f"{server.url}/index")
    install(site, index.add("fitter"))
    server.drops = 10**6
    assert main(["project", "create", str(tmp_path / "new"), "--unsigned"]) == 0
    with (
        Project.open(tmp_path / "new") as new,
        only_server(Layout(new.folder)),
        pymw.Master("boinc", new.folder, environment=True) as master,
    ):
        futures = [master.submit(needs_fitter), master.submit(needs_fitter), master.submit(abs, -1)]
        wait_for(
            lambda: "app version" in futures[0].state, "the first reason", SOON, lambda: futures[0].state
        )
        wait_for(lambda: new.counts().results_unsent == 1, "the job without packages", SOON, str)
        new.add_version(packages.get(LINUX, "none"))
        wait_for(lambda: "the connection failed" in futures[0].state, "the second reason", SOON, str)
        futures[1].cancel()
        server.drops = 0
        wait_for(lambda: "packages" not in futures[0].state, "the job with layers", SOON, str)
        wait_for(lambda: new.counts().results_unsent == 2, "both jobs", SOON, str)
        assert not futures[0].done()
        for future in futures:
            future.cancel()


def test_a_task_without_packages_waits_for_a_build_since_it_may_need_another_python() -> None:
    building = waiting_reasons.Reason(waiting_reasons.BUILDING, "the server is building")
    made = environments.Environments(lambda: building, str, preparation.Preparation())
    with pytest.raises(environments.NotReadyError, match="the server is building"):
        made.plan(code_bundle.pickled(abs), Options())
    assert not made.plan(code_bundle.pickled(abs), Options(environment=False)).platforms


def test_packages_are_packed_while_the_app_version_is_built(
    index: Index, site: Path, installed_in_site: None, monkeypatch: pytest.MonkeyPatch
) -> None:
    install(site, index.add("fitter"))
    project_has = [waiting_causes._of_builds([waiting_causes.Build(LINUX)])]
    monkeypatch.setattr(environments, "_FIRST_DELAY", 0)
    made = environments.Environments(lambda: project_has[-1], str, preparation.Preparation())
    code = code_bundle.pickled(needs_fitter)
    with pytest.raises(environments.NotReadyError, match="the server is building"):
        made.plan(code, Options())
    packed = set(store.folder().rglob("*"))
    project_has.append([Target(LINUX, f"{HERE}.99", takes_layers=True)])
    layers = made.plan(code, Options()).platforms[LINUX].all_layers
    assert layers and {layer.path for layer in layers} <= packed


def test_submit_raises_if_an_imported_package_is_withheld(
    project: Project,  # noqa: F811
    packages: Packages,
    index: Index,
    site: Path,
    installed_in_site: None,
    tmp_path: Path,
) -> None:
    project.add_version(packages.get(LINUX, "none"))
    install(site, Index(tmp_path / "own").add("fitter"))
    with pymw.Master("boinc", project.folder, environment=True) as master:
        with pytest.raises(pymw.errors.InterfaceError, match=r'set packages=\["fitter"\]'):
            master.submit(needs_fitter)
        master.options(environment=False).submit(needs_fitter).cancel()
        assert not list(Layout(project.folder).folder.rglob("large_*"))


def test_a_run_warns_if_it_continues_with_other_files_of_a_package(
    index: Index, site: Path, installed_in_site: None, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    for text, warnings in (("first", 0), ("first", 0), ("corrected", 1)):
        install(site, index.add("fitter", files={"fitter/model.py": text}))
        with pymw.Master("generic", packages="fitter", run=tmp_path / "run") as master:
            assert master.submit(needs_fitter).result(SOON) == "1.0"
        assert caplog.text.count("using results from other files of fitter 1.0") == warnings


def token_of_fitter():
    import fitter

    path = Path(fitter.__file__).with_name("token.txt")
    return path.exists() and path.read_text()


def test_a_package_s_file_that_is_kept_back_travels_if_it_is_named_in_files(
    index: Index, site: Path, installed_in_site: None, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    install(site, Index(tmp_path / "own").add("fitter", files={"fitter/token.txt": "<unk>"}))
    with pymw.Master("generic", packages="fitter") as master:
        assert master.submit(token_of_fitter).result(SOON) is False
        assert "name it in files=" in caplog.text
        named = master.options(files=[site / "fitter/token.txt"])
        assert named.submit(token_of_fitter).result(SOON) == "<unk>"


def fails_if_told(fails):
    import fitter

    return 1 / (not fails), fitter.VERSION


@pytest.mark.usefixtures("quick_pip")
def test_a_run_warns_only_of_results_that_it_has_and_so_does_pymw_retry(
    index: Index, site: Path, installed_in_site: None, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    for text, calls in (("first", [True]), ("corrected", [True, False])):
        install(site, index.add("fitter", files={"fitter/model.py": text}))
        with pymw.Master("generic", packages="fitter", run=tmp_path / "run") as master:
            wait([master.submit(fails_if_told, fails) for fails in calls], SOON)
    assert "using results" not in caplog.text
    install(site, index.add("fitter", files={"fitter/model.py": "corrected again"}))
    assert main(["retry", "--failed", str(tmp_path / "run")]) == 1
    assert caplog.text.count("using results from other files of fitter 1.0") == 1


def test_a_continued_run_gives_its_values_and_refuses_new_tasks_whose_package_is_withheld(
    project: Project,  # noqa: F811
    packages: Packages,
    index: Index,
    site: Path,
    installed_in_site: None,
    tmp_path: Path,
) -> None:
    project.add_version(packages.get(LINUX, "none"))
    install(site, Index(tmp_path / "own").add("fitter"))
    with pymw.Master("generic", packages="fitter", run=tmp_path / "run") as master:
        master.submit(fails_if_told, False).result(SOON)
    with pymw.Master("boinc", project.folder, environment=True, run=tmp_path / "run") as master:
        assert master.submit(fails_if_told, False).result(SOON) == (1, "1.0")
        with pytest.raises(pymw.errors.InterfaceError, match=r'set packages=\["fitter"\]'):
            master.submit(fails_if_told, True)


def test_a_stated_file_s_variables_reach_the_task(index: Index, tmp_path: Path) -> None:
    (tmp_path / "environment.yml").write_text(
        "dependencies: [python]\nvariables: {MODE: it's größer}\n", "utf-8"
    )
    with pymw.Master("generic", environment=tmp_path / "environment.yml") as master:
        assert master.submit(os.getenv, "MODE").result(SOON) == "it's größer"
