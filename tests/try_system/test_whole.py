"""The whole of scripts/try_system, with PyMW's real commands. These runs also renew its rows in reach.md."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from pymw_packager.client_process import free_port

from tests.reach import page, roots
from tests.reach.first_hour import CERTIFICATES
from tests.support.ordinary_user import ordinary_user
from tests.support.soak import only_soaking
from tests.try_system import trials
from tests.windows.scientist import scientist

SECONDS = 3000
pytestmark = [only_soaking("builds several app versions"), pytest.mark.timeout(SECONDS + 600)]

ROOT = Path(__file__).parents[2]
PACKAGE = "scripts/try_system"
# From 2.1 on, numpy uses a function that Wine's C runtime lacks.
IN_WINE = ("numpy<2.1", "psutil")
# Only the steps with a project, because the others are the same with every client.
ONLY_THE_LAB = """
import sys
from scripts.try_system import __main__, builds
builds.steps = lambda commands: {}
sys.exit(__main__.main())
"""
# A process that is ended as by a closed window. Its child must end, too.
KILLED = """
import subprocess, sys, psutil
from scripts.try_system import processes
if sys.argv[1:]:
    processes.end_with_us()
    print(subprocess.Popen([sys.executable, "-c", "import time; time.sleep(120)"]).pid, flush=True)
    input()
else:
    parent = subprocess.Popen([sys.executable, "killed.py", "parent"], stdin=-1, stdout=subprocess.PIPE)
    child = psutil.Process(int(parent.stdout.readline()))
    parent.kill()
    child.wait(60)
"""


def not_working(archive: Path) -> dict[str, str]:
    """Return the results of the steps that don't work, and print all logs for the case of a failure."""
    for name, text in trials.texts(archive).items():
        print(f"===== {name}\n{text}")
    results = trials.results(archive)
    assert set(trials.WITH_CLIENT) < results.keys()
    return {tried: result for tried, result in results.items() if not result.startswith("works")}


def record(archive: Path, config: pytest.Config) -> None:
    if path := config.getoption("--reach"):
        page.update(Path(path), page.rows_in(archive))


def test_every_step_works_on_linux_without_root(tmp_path: Path, pytestconfig: pytest.Config) -> None:
    """This user has no BOINC, so `serve --compute` fetches it."""
    with ordinary_user() as user:
        shutil.copytree(ROOT / PACKAGE, user.home / PACKAGE)
        with user.start("python -m scripts.try_system", stdin=subprocess.DEVNULL) as script:
            try:
                script.wait(SECONDS)
            finally:
                script.terminate()
        archive = shutil.copy(user.home / "pymw-trial.zip", tmp_path / "trial.zip")
        assert user.processes() == []
        assert list(user.home.glob("pymw-try-*")) == []
    record(archive, pytestconfig)
    assert (not_working(archive), script.returncode) == ({}, 0)


def test_the_way_of_a_mac_works_with_linux_s_client(boinc_client: None, tmp_path: Path) -> None:
    archive = tmp_path / "trial.zip"
    command = [sys.executable, "-c", ONLY_THE_LAB, "--mac-client", shutil.which("boinc"), "--output", archive]
    proxy = {"http_proxy": f"http://127.0.0.1:{free_port()}", "no_proxy": ""}  # which does not answer
    done = subprocess.run(command, cwd=ROOT, env=os.environ | proxy, timeout=SECONDS, check=False)
    assert (not_working(archive), done.returncode) == ({}, 0)


@pytest.mark.python311(reason="the numpy that Wine can run has no wheels for the latest versions")
def test_in_wine_every_step_works_that_needs_no_client_and_no_sandbox(
    wheel: Path, tmp_path: Path, pytestconfig: pytest.Config
) -> None:
    system = roots.wine("trixie", "amd64")
    for name in (CERTIFICATES, "etc/resolv.conf", "etc/hosts"):  # the builds download
        (system.path / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(f"/{name}", system.path / name)
    with scientist(system, wheel, IN_WINE) as laptop:
        shutil.copytree(ROOT / PACKAGE, laptop.folder / PACKAGE)
        certificates = laptop.wine.path(system.path / CERTIFICATES)
        variables = {"SSL_CERT_FILE": certificates, "PIP_CERT": certificates, "WINEPATH": "C:\\python"}
        command = ["C:\\python\\python.exe", "-m", "scripts.try_system"]
        done = laptop.wine.run(command, laptop.folder, variables, SECONDS)
        print(done.stdout, done.stderr)
        archive = shutil.copy(laptop.folder / "pymw-trial.zip", tmp_path / "trial.zip")
        (laptop.folder / "killed.py").write_text(KILLED, encoding="utf-8")
        killed = laptop.wine.run([command[0], "killed.py"], laptop.folder, variables, SECONDS)
        assert killed.returncode == 0, killed.stderr
    record(archive, pytestconfig)
    expected = dict.fromkeys(trials.WITH_CLIENT, "skipped")
    expected["the sandbox, as `pymw doctor` sees it"] = (
        "fails: stops nothing"  # Wine ignores integrity levels
    )
    assert (not_working(archive), done.returncode) == (expected, 1)
