"""Layers of conda's packages, from a mirror that the test serves."""

import hashlib
import json
import socket
import sys

import pytest
from pymw.tasks.options import HERE
from pymw_packager import downloader
from pymw_packager.errors import IncompleteError, PostponedError
from pymw_packager.layers.targets import Target
from pymw_worker.layers import relocation

from tests.embedded.conftest import make_certificate
from tests.layers.conda_channel import (
    BUILT_IN,
    SUBDIRS,
    pure,
)
from tests.layers.index import install, served
from tests.layers.planning import LINUX, MAC, WINDOWS, files_for, plan

pytestmark = [pytest.mark.usefixtures("index", "site"), pytest.mark.slow]


def stated(folder, text, name="environment.yml"):
    (folder / name).write_text(text)
    return folder / name


@pytest.mark.usual
def test_each_usual_platform_gets_conda_s_files_without_links_or_tools_on_this_computer(
    channel, tmp_path, monkeypatch
):
    file = stated(tmp_path, "dependencies: [dock, fitter]\nvariables: {MODE: 3.10}\n")
    monkeypatch.delattr("os.symlink")
    targets = [Target(name, LINUX.python, takes_layers=True) for name in SUBDIRS]
    made = plan(*targets, imports=[], file=file)
    for target in targets:
        files = files_for(made, target)
        site = "Lib/site-packages" if target == WINDOWS else f"lib/python{HERE}/site-packages"
        assert files[f"{site}/fitter/__init__.py"] == b"VERSION = '2.0'\n"
        assert (files["lib/libdock.so"], files["E"], files["e"]) == (b"libdock.so.1", b"1", b"2")
        assert files["etc/dock"] == f"{relocation.PLACEHOLDER}/share".encode()
        assert b"'MODE': '3.10'" in files["lib/pymw_variables.pth"]
        assert b"from fitter import main" in files["Scripts/run.exe" if target == WINDOWS else "bin/run"]
        assert "include/Python.h" not in files
    files = files_for(made, MAC)
    assert files["lib/libdock.so.1"].rstrip(b"\0") == f"\0{relocation.PLACEHOLDER}/share".encode()
    assert len(files["lib/libdock.so.1"]) == len(f"\0{BUILT_IN}/share\0")
    assert files[relocation.LIST] == b"etc/dock\nlib/libdock.so.1"


def test_an_open_version_is_the_program_s_and_another_one_gets_a_warning(
    channel, index, site, tmp_path, caplog
):
    install(site, index.add("fitter", "1.0"))
    index.add("added", needs=["fitter"])  # pip must not look for it
    file = stated(tmp_path, "channels: [bioconda]\ndependencies: [fitter, pip, pip: [added]]\n")
    versions = plan(LINUX, file=file).platforms[LINUX.platform].versions
    assert (versions["fitter"], versions["added"]) == ("1.0", "1.0")
    assert caplog.messages == [
        f"{file} names the channel bioconda, but tasks get all packages from conda-forge"
    ]
    plan(LINUX, file=stated(tmp_path, "dependencies: [fitter>1]\n"))
    assert "fitter is 1.0 here, but" in caplog.text


@pytest.mark.parametrize(
    ("text", "remedy"),
    [
        ("dependencies: [dock=1.0=h123_0]", "conda env export --from-history"),
        ("channels: [bioconda]\ndependencies: [bwa]", "names the channel bioconda"),
    ],
)
def test_a_file_without_a_solution_gets_the_cause(channel, tmp_path, text, remedy):
    with pytest.raises(IncompleteError, match=remedy):
        plan(LINUX, imports=[], file=stated(tmp_path, text))


def test_this_platform_gets_the_very_builds_that_conda_has_installed_and_an_edit_is_noticed(
    channel, site, tmp_path, server, monkeypatch
):
    python = channel.add("linux-64", "python", f"{HERE}.0", {"bin/python": "old"})
    record = channel.add("noarch", "fitter", "1.0", pure("1.0"), depends=["python"], build="mine")
    for path, text in pure("1.0").items():
        (site / path.partition("/")[2]).parent.mkdir(exist_ok=True)
        (site / path.partition("/")[2]).write_text(text)
    sha256 = hashlib.sha256((site / "fitter/__init__.py").read_bytes()).hexdigest()
    record["paths_data"] = {"paths": [{"_path": "site-packages/fitter/__init__.py", "sha256": sha256}]}
    (tmp_path / "conda-meta").mkdir()
    for each in (python, record):
        (tmp_path / f"conda-meta/{each['name']}.json").write_text(json.dumps(each))
    monkeypatch.setattr(sys, "prefix", str(tmp_path))
    assert files_for(plan(LINUX), LINUX)["bin/python"] == b"old"
    assert {path.rpartition("/")[2] for path, _ in server.requests} == {python["fn"], record["fn"]}
    versions = plan(WINDOWS, packages=[]).platforms[WINDOWS.platform].versions
    assert (versions["fitter"], versions["python"]) == ("1.0", f"{HERE}.1")
    (site / "fitter/__init__.py").write_text("mended")
    assert files_for(plan(LINUX, packages=["fitter"]), LINUX)["lib/fitter/__init__.py"] == b"mended"


def test_pixi_s_lock_file_names_the_archives_of_each_platform(channel, tmp_path, caplog):
    records = [
        channel.records["linux-64"][f"python-{HERE}.1-0.tar.bz2"],
        channel.records["noarch"]["fitter-1.0-0.tar.bz2"],
    ]
    urls = [
        f"https://conda.example/conda-forge/{each['subdir']}/{each['name']}-{each['version']}-0.tar.bz2"
        for each in records
    ]
    lock = {
        "environments": {"default": {"packages": {"linux-64": [{"conda": url} for url in urls]}}},
        "packages": [
            {"conda": url, "sha256": each["sha256"]} for url, each in zip(urls, records, strict=True)
        ],
    }
    made = plan(LINUX, WINDOWS, imports=[], file=stated(tmp_path, json.dumps(lock), "pixi.lock"))
    assert {name: each.versions["fitter"] for name, each in made.platforms.items()} == {LINUX.platform: "1.0"}
    assert "pixi workspace platform add" in caplog.text


def test_a_mirror_with_its_own_certificate_and_a_login_in_condarc(channel, tmp_path, monkeypatch):
    for name in ("CONDA_CHANNEL_ALIAS", "NETRC"):
        monkeypatch.delenv(name)
    condarc = tmp_path / "condarc"
    monkeypatch.setenv("CONDARC", str(condarc))
    file = stated(tmp_path, "dependencies: [dock]")
    certificate, key = make_certificate(tmp_path)
    with served(tmp_path, (certificate, key)) as server:
        alias = f"channel_alias: {server.url.replace('//', '//me:secret@')}/private\n"
        condarc.write_text(alias)
        with pytest.raises(IncompleteError, match="certificate is not trusted") as refusal:
            plan(MAC, imports=[], file=file)
        condarc.write_text(f"{alias}ssl_verify: {certificate}\n")
        made = plan(MAC, imports=[], file=file)
    assert "etc/dock" in files_for(made, MAC)
    assert "secret" not in f"{refusal.value} {made.fact} {files_for(made, MAC)}"


def test_one_warning_names_all_versions_that_depend_on_the_platform(channel, tmp_path, caplog):
    channel.add("win-64", "dock", "1.1", {"etc/dock": ""})
    channel.add("win-64", "python", f"{HERE}.2", {"python.exe": ""})
    plan(LINUX, WINDOWS, imports=[], file=stated(tmp_path, "dependencies: [dock]"))
    (warning,) = caplog.messages
    assert warning.startswith(
        f"dock is 1.0 or 1.1; python is {HERE}.1 or {HERE}.2, depending on the platform"
    )


def test_a_mirror_that_is_away_is_asked_once_and_cached_platforms_still_get_tasks(channel, tmp_path, server):
    file = stated(tmp_path, "dependencies: [dock]")
    plan(LINUX, imports=[], file=file)
    server.drops = 100
    made = plan(WINDOWS, MAC, LINUX, imports=[], file=file)
    assert (list(made.platforms), made.is_provisional, server.drops) == ([LINUX.platform], True, 99)


def test_a_silent_mirror_postpones(channel, tmp_path, monkeypatch):
    monkeypatch.setattr(downloader, "SILENCE", 0.1)
    with socket.create_server(("127.0.0.1", 0)) as silent:
        monkeypatch.setenv("CONDA_CHANNEL_ALIAS", f"http://127.0.0.1:{silent.getsockname()[1]}")
        with pytest.raises(PostponedError, match="the server does not answer"):
            plan(LINUX, imports=[], file=stated(tmp_path, "dependencies: [dock]"))
