"""A Python that is newer than PyMW's pins: what programs are told, and what an owner can allow."""

import json
import subprocess
from dataclasses import replace

import pymw_platforms
import pytest
from pymw.boinc.protocol.project_facts import Pythons, shortage
from pymw.cli.main import main
from pymw_packager import interpreters
from pymw_packager.errors import FetchError, IncompleteError, InterpreterError
from pymw_packager.interpreters import library
from pymw_packager.interpreters.conda import channel, unpinned
from pymw_packager.layers import store
from pymw_packager.layers.targets import Target
from pymw_packager.quiet_http import httpx
from pymw_server.embedded.project import Project

from tests.embedded.conftest import make_certificate
from tests.layers.index import served
from tests.layers.planning import LINUX, plan

pytestmark = pytest.mark.slow

PLATFORM = pymw_platforms.load(LINUX.platform)
OLDER = replace(LINUX, python="3.9.1")


@pytest.fixture
def mirror(tmp_path, monkeypatch):
    """A mirror with HTTPS that has the running Python, while PyMW's pins end with 3.9."""
    pins = channel.pinned(PLATFORM.name)[library.RUNNING]
    records = {"linux-64": {}, "noarch": {}}
    for pin, file in zip(pins, channel.fetch(pins, print), strict=True):
        subdir = pin.path.partition("/")[0]
        (tmp_path / channel.NAME / subdir).mkdir(parents=True, exist_ok=True)
        (tmp_path / channel.NAME / pin.path).symlink_to(file)
        others = [other.package for other in pins if other != pin and pin.package == "python"]
        record = {"name": pin.package, "version": pin.version, "sha256": pin.sha256, "depends": others}
        records[subdir][pin.file] = record | {"build": "0", "build_number": 0, "subdir": subdir}
    for subdir, packages in records.items():
        (tmp_path / channel.NAME / subdir / "repodata.json").write_text(
            json.dumps({"packages.conda": packages})
        )
    (tmp_path / "pins").write_text("".join(f"{PLATFORM.name} 3.9 {pin.path} {pin.sha256}\n" for pin in pins))
    monkeypatch.setattr(channel, "PINS", tmp_path / "pins")
    monkeypatch.setattr(store, "folder", lambda: tmp_path / "layers")
    certificate, key = make_certificate(tmp_path)
    with served(tmp_path, (certificate, key)) as server:
        monkeypatch.setenv("CONDA_CHANNEL_ALIAS", server.url)
        monkeypatch.setenv("CONDA_SSL_VERIFY", str(certificate))
        monkeypatch.setenv(unpinned.VARIABLE, "1")
        yield server


def test_builds_and_programs_get_it_only_while_it_is_allowed(mirror, tmp_path, monkeypatch):
    runtime = interpreters.build(PLATFORM, "auto", None, [], tmp_path / "runtime", print)
    printed = subprocess.check_output([runtime.folder / runtime.executable, "-V"], text=True, timeout=60)
    assert printed.startswith(f"Python {library.RUNNING}.")
    assert plan(OLDER, imports=["pluggy"]).platforms[PLATFORM.name].python
    monkeypatch.setenv(unpinned.VARIABLE, "0")
    with pytest.raises(IncompleteError, match=r"PYMW_UNPINNED_PYTHON=1 .*use Python 3\.9 for your program"):
        plan(OLDER, imports=["pluggy"])


@pytest.mark.parametrize(("minor", "advice"), [("3.99", "only if conda-forge has"), ("new", "choose one")])
def test_a_version_that_the_source_lacks_is_refused(minor, advice, mirror, tmp_path):
    with pytest.raises(InterpreterError, match=advice):
        interpreters.build(PLATFORM, "auto", minor, [], tmp_path / "runtime", print)


def test_files_must_have_the_source_s_hashes(mirror, tmp_path):
    listed = tmp_path / channel.NAME / "linux-64/repodata.json"
    listed.write_text(listed.read_text().replace(channel.pinned(PLATFORM.name)["3.9"][0].sha256, "0" * 64))
    with pytest.raises(FetchError, match="instead of 0000"):
        interpreters.build(PLATFORM, "auto", None, [], tmp_path / "runtime", print)


def test_hashes_come_only_over_https_with_a_checked_certificate(mirror, monkeypatch):
    monkeypatch.setenv("CONDA_SSL_VERIFY", "false")
    with pytest.raises(FetchError, match="certificate is not trusted"):
        unpinned.files(PLATFORM.name, library.RUNNING, print)
    plain = mirror.url.replace("https:", "http:")
    redirecting = httpx.MockTransport(lambda _: httpx.Response(302, headers={"Location": plain}))
    monkeypatch.setattr("pymw_packager.proxies.Transport", lambda *_, **__: redirecting)
    for url in (plain, mirror.url):
        monkeypatch.setenv("CONDA_CHANNEL_ALIAS", url)
        with pytest.raises(FetchError, match="name an HTTPS mirror"):
            unpinned.files(PLATFORM.name, library.RUNNING, print)


@pytest.mark.parametrize(
    ("platform", "needed", "advice"),
    [
        ("windows_intelx86", "3.15", "not 3.15; use Python 3.14 for your program"),
        ("i686-pc-linux-gnu", "3.14", "not 3.14; use Python 3.13 for your program"),
        (PLATFORM.name, "3.99", "PYMW_UNPINNED_PYTHON=1 to take it from conda-forge, use Python 3.15"),
        (PLATFORM.name, "3.8-", "--python-version 3.10"),
        ("windows_arm64", "3.12", "--interpreter PATH"),
    ],
)
def test_a_program_advises_no_version_that_the_packager_refuses(platform, needed, advice):
    text = shortage("simulate", needed, False, [Pythons("3.7", "2.5-")], lambda: [Target(platform)]).text
    assert advice in text and f"--python-version {needed}" not in text


def test_a_unit_for_systemd_keeps_the_permission(tmp_path, monkeypatch, capsys):
    monkeypatch.setenv(unpinned.VARIABLE, "1")
    with Project.create(tmp_path / "lab", name="Lab", url="http://127.0.0.1:8080/pymw/") as project:
        assert main(["project", "systemd", str(project.folder)]) == 0
    assert "=%C PYMW_UNPINNED_PYTHON=1\n" in capsys.readouterr().out
