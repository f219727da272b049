"""Tasks on a stock project bring their packages along. test_real_layers.py has the real scheduler."""

import os
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import closing
from dataclasses import replace
from pathlib import Path

import pymw
import pytest
from pymw.boinc.protocol import project_facts
from pymw.boinc.protocol.backend import Job
from pymw.boinc.protocol.job_defaults import Demand
from pymw.boinc.protocol.jobs import Input
from pymw.boinc.stock import variants
from pymw.boinc.stock.backend import ServerBackend
from pymw.boinc.stock.setup import preflight, project_files
from pymw.boinc.stock.setup.steps import read_xml
from pymw.errors import ProjectError
from pymw_packager.client_process import dies_with_us

from tests.layers.index import as_only_index
from tests.stock.fake_server import DEBIAN, FakeServer, Host
from tests.stock.fresh_project import QUICK, FreshProject
from tests.stock.stock_project import StockProject, install_create_work

pytestmark = pytest.mark.slow

DAY = 86_400
HOSTS = (
    DEBIAN,
    Host("i686-pc-linux-gnu", "4.9.0 [libc 2.24 (Debian GLIBC 2.24-11)]"),
    Host("aarch64-unknown-linux-gnu", "Ubuntu 22.04.3 LTS [5.15.0-1046-raspi|libc 2.35]", "fp asimd crc32"),
    Host("arm-unknown-linux-gnueabihf", "Raspbian GNU/Linux 10 (buster) [5.10.17-v7+|libc 2.28]", "half vfp"),
    Host("windows_x86_64", "Professional x64 Edition, (10.00.22631.00)"),
    Host("windows_intelx86", "Home Premium x86 Edition, Service Pack 1, (06.01.7601.00)"),
    Host("windows_arm64", "Core ARM64 Edition, (10.00.26100.00)", ""),
    Host("x86_64-apple-darwin", "21.6.0"),
    Host("i686-apple-darwin", "10.8.0"),
    Host("arm64-apple-darwin", "23.1.0", ""),
)


def install_scheduler(project: FreshProject, strings: str = "desc.json variant.json") -> None:
    (project.folder / "cgi-bin").mkdir(exist_ok=True)
    (project.folder / "cgi-bin" / "cgi").write_text(strings)


def version_of_fitter() -> str:
    import importlib

    return str(importlib.import_module("fitter").VERSION)


def test_a_task_gets_the_packages_for_its_computer(
    fresh_project: FreshProject, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    install_scheduler(fresh_project)
    fresh_project.setup("-p", tmp_path / "tasks", "--unsigned", *QUICK)
    home = fresh_project.home
    assert "<prefer_primary_platform>1<" in (home.folder / "config.xml").read_text()
    assert (100, "windows_x86_64") in fresh_project.versions()
    # Programs that submit by the URL, and those of earlier releases, go without layers.
    assert {target.takes_layers for target in project_facts.read(home.facts).targets} == {False}
    fresh_project.setup("-p", tmp_path / "tasks", "--quorum", 1)
    install_create_work(home)
    index = as_only_index(tmp_path, monkeypatch)
    for system in ("manylinux2014_x86_64", "win_amd64"):
        index.add("fitter", files={"fitter/__init__.py": f"VERSION = {system!r}"}, tag=f"py3-none-{system}")
    command = [sys.executable, "-m", "pymw.boinc.stock.assimilator", "--sleep_interval", "0.1"]
    with (
        closing(FakeServer(home, tmp_path / "volunteers", 1)),
        subprocess.Popen([*dies_with_us(), *command, "-p", home.task_dir], cwd=home.folder) as assimilator,
    ):
        try:
            with pymw.Master("boinc", project=home.folder, packages=["fitter"]) as master:
                assert master.submit(version_of_fitter).result(120) == "manylinux2014_x86_64"
        finally:
            assimilator.terminate()
    (folder,) = (home.folder / variants.FOLDER).iterdir()
    assert [host.platform for host in HOSTS if host.variants(home, folder.name)] == [
        "x86_64-pc-linux-gnu",
        "windows_x86_64",
    ]
    assert not list(home.download_dir.rglob("pymw_bundle_*"))


def test_layers_need_a_new_scheduler_and_must_not_disturb_other_applications(
    fresh_project: FreshProject,
) -> None:
    config = fresh_project.folder / "config.xml"

    def obstacle() -> str:
        return preflight.obstacle_to_layers(fresh_project.home, fresh_project.database, read_xml(config))

    for strings in ("an older one", "variant.json FCGI_Accept"):
        install_scheduler(fresh_project, strings)
        assert "before September 2025, or uses FastCGI" in obstacle()
    install_scheduler(fresh_project)
    assert not obstacle()
    fresh_project.database.change("INSERT INTO app (id, name) VALUES (7, 'theirs')")
    fresh_project.database.change("INSERT INTO app_version (appid, version_num) VALUES (7, 100)")
    assert "affect the application theirs" in obstacle()
    config.write_text(config.read_text().replace("<config>", "<config><prefer_primary_platform/>"))
    assert "affect the application theirs" in obstacle()
    project_files.add_plan_classes(fresh_project.folder, {"mt": {}})
    assert not obstacle()
    config.write_text(config.read_text().replace("_platform/>", "_platform>0</prefer_primary_platform>"))
    assert "turns prefer_primary_platform off" in obstacle()


@pytest.fixture
def backend(project: StockProject) -> Iterator[ServerBackend]:
    """The backend of a project with an app version for each of the hosts."""
    replace(project_facts.read(project.home.facts), variants=True).write(project.home.facts)
    (project.home.folder / variants.FOLDER).mkdir()
    classes = {variants.plan_class(host.platform, ""): variants.conditions(host.platform) for host in HOSTS}
    project_files.add_plan_classes(project.home.folder, classes)
    for name in {host.platform for host in HOSTS} - {"windows_intelx86"}:  # it has that one
        project.insert("app_version", appid=project.app, platformid=project.insert("platform", name=name))
    with closing(ServerBackend(project.home)) as made:
        yield made


def submit(backend: ServerBackend, batch: str, platforms: list[str], count: int = 1) -> None:
    """Submit jobs with a layer for each platform, which they open by the platform's name."""
    layers = [
        Input(backend.stage(f"{batch} {name}".encode(), batch), name, True, (name,)) for name in platforms
    ]
    bundle = backend.stage(b"code", batch)
    job = Job("", bundle, b"arguments", "", Demand(), layers=tuple(layers), platforms=tuple(platforms))
    backend.submit([replace(job, name=f"{batch}_{number}") for number in range(count)], batch)


def test_each_platform_gets_only_its_own_layers(project: StockProject, backend: ServerBackend) -> None:
    submit(backend, "pymw_a", [host.platform for host in HOSTS])
    (folder,) = (project.home.folder / variants.FOLDER).iterdir()
    for host in HOSTS:
        (variant,) = host.variants(project.home, folder.name)
        assert variant["file_refs"].count("<open_name>") == 1
        assert f"<open_name>{host.platform}<" in variant["file_refs"]
    with_musl = Host(DEBIAN.platform, "Alpine Linux v3.19 [6.6.1-0-lts]")
    assert with_musl.variants(project.home, folder.name) == DEBIAN.variants(project.home, folder.name)
    assert not Host("x86_64-pc-freebsd", "14.1-RELEASE").variants(project.home, folder.name)


def test_layers_that_would_overflow_the_scheduler_are_refused(backend: ServerBackend) -> None:
    with pytest.raises(ProjectError, match="150 layers, too many"):
        submit(backend, "pymw_a", [DEBIAN.platform] * 150)


def test_variants_go_two_weeks_after_their_last_batch(project: StockProject, backend: ServerBackend) -> None:
    root = project.home.folder / variants.FOLDER
    (root / "theirs").mkdir()

    def left_after(days: float, batch: str) -> int:
        for folder in root.iterdir():
            os.utime(folder, (time.time(), folder.stat().st_mtime - days * DAY))
        backend.forget(batch)
        return len(list(root.iterdir()))

    submit(backend, "pymw_a", [DEBIAN.platform])
    assert left_after(20, "pymw_other") == 2
    assert left_after(20, "pymw_a") == 2
    assert left_after(13, "pymw_other") == 2
    assert left_after(2, "pymw_other") == 1
    assert (root / "theirs").exists()
