"""The commands with which a build ends work as they are printed."""

import os
import re
import shutil
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

import psutil
import pymw
import pytest
from pymw_packager import cli, usual
from pymw_packager.client_process import answers, dies_with_us
from pymw_server.embedded.project import Project
from pymw_server.embedded.volunteer import Volunteer

from tests.docs.blocks import ROOT, blocks_of, shape
from tests.embedded.server import reserved_port
from tests.reach import roots
from tests.support.packages import QUICK_PACKAGE, VERSION
from tests.support.soak import more, only_soaking
from tests.support.waiting import wait_for
from tests.support.wine import as_installed

pytestmark = pytest.mark.slow

LINUX, LINUX_32 = "x86_64-pc-linux-gnu", "i686-pc-linux-gnu"
SOON = 500


@pytest.fixture(autouse=True)
def new_user(tmp_path, monkeypatch):
    """An empty current folder, and PyMW's commands on PATH. Only the compression is quicker than usual."""
    for name in ("bin", "work"):
        (tmp_path / name).mkdir()
    command = tmp_path / "bin" / "pymw-package"
    command.write_text(f"#!{sys.executable}{QUICK_PACKAGE}")
    command.chmod(0o755)
    monkeypatch.setenv("PATH", f"{command.parent}:{Path(sys.executable).parent}:{os.environ['PATH']}")
    monkeypatch.chdir(tmp_path / "work")


def shell(line, status=0, **variables):
    environment = {**os.environ, **variables}
    done = subprocess.run(
        line, shell=True, env=environment, capture_output=True, text=True, timeout=SOON, check=False
    )
    assert done.returncode == status, f"{line}\n{done.stdout}{done.stderr}"
    return done.stdout


def commands(printed):
    return re.findall("^  (pymw.*)", printed, re.MULTILINE)


def bits():
    import struct

    return 8 * struct.calcsize("P")


@pytest.mark.timeout(1200)
@pytest.mark.python311(reason="a pickled function goes to 32-bit Linux, which has only Debian's Pythons")
def test_from_a_bare_build_to_a_value_from_a_real_client(boinc_client, chroot, chroot_folder):
    trial, create, rebuild, serve = commands(shell(f"pymw-package --platform {LINUX_32}"))
    printed = shell(trial)
    assert "works in BOINC client" in printed and printed.count("ran a task") == 2
    with ExitStack() as ending:
        port = ending.enter_context(reserved_port())
        shell(f"{create} --url http://127.0.0.1:{port}/pymw/")  # tests stay on loopback
        signed_trial, same_serve = commands(shell(rebuild))
        assert shell(signed_trial).count("ran a task") == 2 and same_serve == serve
        log = Path("server.log")
        server = ending.enter_context(
            subprocess.Popen([*dies_with_us(), *serve.split()], stderr=ending.enter_context(log.open("w")))
        )
        ending.callback(server.terminate)
        wait_for(lambda: answers(port), "the server", SOON, log.read_text)
        project = ending.enter_context(Project.open("lab"))
        folder = chroot_folder / "client"
        prefix = [*chroot.prefix(folder), "setarch", "i686"]
        client = Volunteer(folder, project.settings.url, project.volunteer_key(), 1, prefix)
        ending.callback(client.stop, 10)
        client.start()
        with pymw.Master("boinc", project="lab") as master:
            assert master.submit(bits).result(SOON) == 32
    assert re.findall("INFO building the app version for (.*)", log.read_text()) == [usual.own_platform()]


def processes_with(text):
    return [each for each in psutil.process_iter(["environ"]) if text in str(each.info["environ"])]


def test_from_a_bare_build_to_a_trial_in_wine(chroot, chroot_folder):
    installed = as_installed(chroot, chroot_folder)
    built = shell("pymw-package --platform windows_intelx86", **installed)
    trial, *_ = commands(built)
    home = chroot_folder / "home"
    home.mkdir()
    printed = shell(trial, **installed, HOME=str(home), WINEPREFIX=str(home / "mine"), WINEARCH="win64")
    assert "works in Wine" in printed
    (shown,) = [block for block in blocks_of(ROOT / "README.md") if trial in block.text]
    assert set(map(shape, shown.output)) <= set(map(shape, (built + printed).splitlines()))
    assert processes_with(f"{chroot_folder.name}/tmp/") == []
    assert [*home.iterdir(), *Path(installed["TMPDIR"]).iterdir()] == []


@only_soaking("unpacks another Wine")
@pytest.mark.parametrize(
    ("suite", "with_32_bits"),
    [
        ("bookworm", "It needs a Wine that runs 32-bit programs"),
        ("trixie", "windows_intelx86: works in Wine"),
    ],
)
def test_a_64_bit_wine_runs_what_it_can(suite, with_32_bits, packages):
    for platform in ("windows_intelx86", "windows_x86_64"):
        shutil.copytree(packages.get(platform), f"apps/pymw/{VERSION}/{platform}")
    system = roots.wine(suite, "amd64")
    with system.folder() as folder:
        printed = shell("pymw-package --try apps", **as_installed(system, folder))
    assert with_32_bits in printed
    assert "windows_x86_64: works in Wine" in printed


@pytest.fixture
def build(capsys):
    def run(*options):
        assert cli.main(["--platform", LINUX, "--interpreter", "none", *options]) == 0
        return capsys.readouterr().out

    return run


@pytest.mark.parametrize("unsigned", [False, *more(True)])
def test_an_existing_project_gets_a_higher_version_with_the_same_options(build, unsigned):
    with Project.create(
        Path("anna's lab"), name="Lab", url="http://127.0.0.1/x/", unsigned=unsigned
    ) as project:
        build(
            "--output=other",
            "--app-version",
            "1.07",
            *([] if unsigned else ["--key=anna's lab/keys/task.pub"]),
        )
        project.add_version(f"other/pymw/1.07/{LINUX}")
        _, rebuild, _ = commands(build("--module", "lzma", "bz2", "--output=my apps", "--network"))
        assert "--module lzma bz2 --network" in rebuild
        assert "A running server finds it" in shell(rebuild)
        assert project.add_version(f"anna's lab/apps/pymw/1.08/{LINUX}")


def test_a_build_into_a_project_without_its_key_is_corrected(build):
    Project.create(Path("lab"), name="Lab", url="http://127.0.0.1/x/").close()
    printed = build("--output", "lab/apps")
    assert f"remove lab/apps/pymw/1.00/{LINUX}" in printed
    trial, _ = commands(shell(commands(printed)[1]))
    assert trial == f"pymw-package --try lab/apps/pymw/1.01/{LINUX}"


def test_a_new_project_does_not_take_the_name_of_another_folder(build):
    Path("lab").mkdir()
    assert "pymw project create lab2\n" in build()


def test_a_stock_server_is_left_to_pymw_setup(build):
    Path("bin").mkdir()
    Path("bin", "update_versions").touch()
    assert build().endswith("run pymw_setup.\n")


def test_a_platform_without_a_python_says_how_to_get_one():
    printed = shell("pymw-package --platform i686-apple-darwin")
    assert "--platform i686-apple-darwin --interpreter Python-3.7.17.tgz" in printed
