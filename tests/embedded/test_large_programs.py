"""A large program runs in a real client's sandbox as a small one does. Other large files stay shared."""

import os
import subprocess
from contextlib import closing
from pathlib import Path

import pymw
import pytest
from pymw.files.returning import large_inputs
from pymw_worker import names
from pymw_worker.formats import bundle
from pymw_worker.wrappers.command import Command

from tests.embedded.conftest import Lab
from tests.worker.job import Job

SOON = 300.0
SOLVER = '#!/bin/sh\ncat "$(dirname "$(readlink -f "$0")")/licence"\nexit\n' + "#" * 2000


@pytest.fixture(autouse=True)
def study(tmp_path, monkeypatch):
    monkeypatch.setattr("pymw.files.data_files.LARGE", 1000)
    (tmp_path / "study").mkdir()
    monkeypatch.chdir(tmp_path / "study")
    Path("solver").write_text(SOLVER)
    Path("licence").write_text("beside it")
    Path("mesh").write_bytes(bytes(2000))
    for name in ("solver", "mesh"):  # as all files on a disk of Windows
        Path(name).chmod(0o755)


def solve():
    outputs = [subprocess.check_output([name], text=True) for name in ("./solver", "solver")]
    os.chmod("solver", 0o700)  # noqa: PTH101
    Path("solver").touch()
    return outputs, Path("mesh").is_symlink()


def chmod():
    Path("mesh").chmod(0o700)


def test_a_large_solver_runs_and_other_large_files_explain_themselves(lab: Lab, caplog) -> None:
    lab.add_client()
    with lab.explaining(), pymw.Master("boinc", lab.project.folder) as master:
        with_files = master.options(files=["solver", "licence", "mesh"])
        assert with_files.submit(solve).result(SOON) == (["beside it"] * 2, True)
        command = pymw.command("./solver; test -L mesh", shell=True)
        assert with_files.submit(command).result(SOON).stdout == "beside it"
        for function in (pymw.command("touch mesh"), chmod):
            assert with_files.submit(function).exception(SOON)
            assert f"{function.__name__} has failed. mesh is a large file" in caplog.text
    assert "send it with" not in caplog.text


def time_of_mesh(_):
    return Path("mesh").stat().st_mtime_ns


def test_a_shared_download_has_the_time_of_each_original(lab: Lab) -> None:
    lab.add_client()
    with lab.explaining(), pymw.Master("boinc", lab.project.folder, files=["mesh"]) as master:
        for time in (1_700_000_000_123_456_700, 1_600_000_000_000_000_000):
            os.utime("mesh", ns=(time, time))
            assert master.submit(time_of_mesh, 0).result(SOON) == time
            assert list(master.map(time_of_mesh, range(3), timeout=SOON)) == [time] * 3


def test_a_large_solver_may_also_be_in_a_listed_directory() -> None:
    Path("bin").mkdir()
    Path("solver").rename("bin/solver")
    code = pymw.command("bin/solver").bundle({"bin": "bin"})
    assert [file.name for file in code.large] == ["bin/solver"]


def test_a_command_copies_its_program_if_it_is_a_link_to_a_download(tmp_path, monkeypatch) -> None:
    download = Path("solver").rename(tmp_path / "download")
    download.chmod(0o644)
    Path("solver").symlink_to(download)
    monkeypatch.setenv(names.SLOT_VARIABLE, str(tmp_path))
    assert Command(["./solver"], runnable=["solver"])().stdout == "beside it"
    assert not os.access(download, os.X_OK)


@pytest.mark.slow
def test_a_program_that_exceeds_the_disk_space_names_the_option(tmp_path) -> None:
    Path("solver").write_text(SOLVER + "#" * 200_000)
    code = pymw.command("./solver").bundle({}).data
    job = Job(tmp_path / "client", "", code=code, fields={"rsc_disk_bound": 100_000})
    with closing(job):
        job.client.link("pymw_data_0", str(Path("solver").rename(job.path("download"))))
        assert job.run("--data=solver=pymw_data_0") == 206
    assert "disk=" in job.outcome().message


@pytest.mark.parametrize(
    ("name", "start", "is_program"),
    [
        ("sim", b"\x7fELF", True),
        ("sim.solver", b"\xcf\xfa\xed\xfe", True),
        ("libsim.so.1.2", b"\x7fELF", False),
        ("grid.nc", b"CDF", False),
    ],
)
@pytest.mark.parametrize("mode", [0o644, 0o755])
def test_only_programs_are_copied_whatever_their_permissions(name, start, is_program, mode) -> None:
    Path(name).write_bytes(start + bytes(2000))
    Path(name).chmod(mode)
    code = pymw.command("true").bundle({name: name})
    assert bundle.read(code.data).large_programs() == [name] * is_program


@pytest.mark.parametrize(
    ("error", "stderr", "subject"),
    [
        (OSError(30, "Read-only file system"), "", "The task may have changed mesh."),
        (OSError(30, "Read-only file system", f"../large_{'0' * 32}"), "", "The task may have changed mesh."),
        (PermissionError(1, "Operation not permitted", "./mesh"), "", "mesh is"),
        (subprocess.CalledProcessError(1, "chmod"), "chmod: 'mesh': Read-only file system\n", "mesh is"),
        (subprocess.CalledProcessError(1, "touch", b"", b"touch: mesh: Permission denied"), "", "mesh is"),
        (OSError(30, "Read-only file system", "/data/mesh.out"), "", ""),
        (ValueError("mesh"), "solver: /data/out: Permission denied\n", ""),
    ],
)
def test_only_a_refusal_of_a_shared_file_gets_the_hint(error, stderr, subject) -> None:
    code = pymw.command("./solver mesh").bundle({})
    hint = large_inputs.explain(error, stderr, code)
    assert hint.startswith(subject) and bool(hint) == bool(subject)
