"""`pymw project join-script`, and the archives of BOINC's client that it adds to a project."""

import hashlib
import re
import shutil
import subprocess
import sys
import tarfile
from collections.abc import Iterator
from pathlib import Path

import httpx
import pytest
from pymw.cli.main import main
from pymw_packager import client_archive
from pymw_packager.debian import apt, named_mirror
from pymw_server.embedded import backup
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project

from tests.embedded.conftest import Lab, served
from tests.support.require import require
from tests.support.soak import only_soaking

pytestmark = pytest.mark.slow


def archives_in(script: bytes) -> dict[str, str]:
    """Return the hashes that a script expects, by the archives' names."""
    return dict(re.findall(r"archive=(\S+)\s+size=\d+ hash=(\w+)", script.decode()))


@pytest.fixture
def without_apt(lab: Lab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Layout]:
    """A project on a cluster's login node."""
    monkeypatch.setenv("PATH", str(tmp_path))
    with Project.create(tmp_path / "login", name="Lab", url="http://login.example.org:8080/pymw/") as project:
        yield Layout(project.folder)


def test_the_client_has_the_socket_without_which_it_verifies_large_files_slowly(join_script: bytes) -> None:
    assert b"--gui_rpc_unix_domain" in join_script and b"--no_gui_rpc" not in join_script


@only_soaking("downloads and packs the client again")
def test_a_server_without_apt_packs_the_same_client_from_a_mirror(
    lab: Lab, join_script: bytes, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv(named_mirror.VARIABLE, apt.archives("amd64")[apt.MAIN])
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.delitem(client_archive.ARCHITECTURES, "aarch64")  # it would double the time
    with Project.create(tmp_path / "login", name="Lab", url="http://login.example.org:8080/pymw/") as project:
        assert main(["project", "join-script", str(project.folder), "--output", str(tmp_path / "new")]) == 0
    (archive,) = archives_in((tmp_path / "new").read_bytes())
    assert archive in archives_in(join_script)


def test_a_server_without_apt_takes_archives_from_elsewhere(
    lab: Lab, join_script: bytes, without_apt: Layout, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    output = tmp_path / "join.sh"
    command = ["project", "join-script", str(without_apt.folder), "--output", str(output)]
    assert main(command) != 0 and not output.exists()
    assert re.search(
        "has no apt.*--debian-mirror URL.* copy the directory spare/join into", capsys.readouterr().err
    )

    shutil.copytree(Layout(lab.project.folder).join, without_apt.join)
    output.touch(0o644)
    assert main(command) == 0
    assert archives_in(output.read_bytes()) == archives_in(join_script)
    assert output.stat().st_mode & 0o777 == 0o700
    said = capsys.readouterr()
    assert f"sh < {output}" in said.out and not said.err

    (for_arm,) = without_apt.join.glob("*aarch64*")
    for_arm.write_bytes(b"cut off")
    assert main(command) == 0 and len(archives_in(output.read_bytes())) == 1
    assert re.search("is damaged.*\n.*aarch64 processors cannot join", capsys.readouterr().err)

    assert main([*command[:-1], str(tmp_path)]) != 0
    assert "is a directory" in capsys.readouterr().err


def test_a_file_that_stdout_leads_to_becomes_private(
    lab: Lab, join_script: bytes, without_apt: Layout, tmp_path: Path
) -> None:
    shutil.copytree(Layout(lab.project.folder).join, without_apt.join)
    output = tmp_path / "join.sh"
    with output.open("wb") as file:
        command = [sys.executable, "-m", "pymw.project", "join-script", without_apt.folder]
        subprocess.run(command, stdout=file, check=True, timeout=60)
    assert output.stat().st_mode & 0o077 == 0
    script = output.read_text()
    assert script.startswith("#!/bin/sh\n") and not re.search("@[A-Z_]+@", script)
    assert without_apt.read_key("volunteer_key") in script and without_apt.read_key("owner_key") not in script


def test_a_restored_project_serves_what_earlier_scripts_name(
    lab: Lab, join_script: bytes, tmp_path: Path
) -> None:
    backup.write(Layout(lab.project.folder), tmp_path / "backup.tar")
    backup.restore(tmp_path / "backup.tar", tmp_path / "restored")
    with Project.open(tmp_path / "restored") as project, served(project) as port:
        assert len(archives_in(join_script)) == 2
        for name, sha256 in archives_in(join_script).items():
            answer = httpx.get(
                f"http://127.0.0.1:{port}/pymw/download/{name}", trust_env=False, verify=False, timeout=60
            )
            assert hashlib.sha256(answer.content).hexdigest() == sha256 and sha256 in name


def test_the_client_for_arm_starts_and_has_its_licences(lab: Lab, join_script: bytes, tmp_path: Path) -> None:
    require(shutil.which("qemu-aarch64"), "QEMU: apt-get install qemu-user")
    (archive,) = Layout(lab.project.folder).join.glob("*aarch64*")
    subprocess.run(["tar", "-xzf", archive], cwd=tmp_path, check=True)
    start = ["qemu-aarch64", "lib/ld.so", "--library-path", "lib", "bin/boinc", "--version"]
    assert "aarch64-unknown-linux-gnu" in subprocess.check_output(start, cwd=tmp_path, text=True, timeout=60)
    with tarfile.open(archive) as opened:
        names = set(opened.getnames())
    assert {"licenses/libc6", "licenses/libcurl4t64", "licenses/common-licenses/LGPL-3"} <= names
    assert "licenses/boinc-client" in names


def test_shellcheck_finds_nothing(join_script: bytes) -> None:
    require(shutil.which("shellcheck"), "ShellCheck: apt-get install shellcheck")
    command = ["shellcheck", "--norc", "--severity=info", "-"]
    checked = subprocess.run(command, input=join_script, capture_output=True, timeout=240, check=False)
    assert checked.returncode == 0, checked.stdout.decode()
