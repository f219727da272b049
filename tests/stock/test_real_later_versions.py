"""Later app versions on a real BOINC server: what an upgrade keeps, and an offline code signing key."""

from __future__ import annotations

import re
import shlex
import shutil
import subprocess
import sys
import sysconfig
from collections.abc import Iterator
from pathlib import Path

import pymw
import pytest
from pymw_packager import launcher_config
from pymw_server.protocol import code_signing
from pymw_server.stock.setup.installation import read_installation

from tests.stock.real_conformance import SOON, needs_server
from tests.stock.real_neighbour import LONG, opened
from tests.stock.real_server import RealServer, environment_of

pytestmark = [*needs_server, pytest.mark.timeout(3 * LONG)]

WITHOUT_RECORDS = "d348ceeb"  # 1.5.0, the last release that did not record its options


@pytest.fixture
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RealServer]:
    with opened(tmp_path_factory) as made:
        yield made


@pytest.fixture
def offline_key(server: RealServer, tmp_path: Path) -> Iterator[Path]:
    """The code signing key of a project that has PyMW, on another computer."""
    server.install("--quorum", 1, *server.options)
    on_the_server = server.home.key_dir / "code_sign_private"
    offline = shutil.move(on_the_server, tmp_path / "offline")
    yield offline
    shutil.move(offline, on_the_server)


def newest(server: RealServer) -> Path:
    """Return the folder of the app version that volunteers with Linux get."""
    return read_installation(server.home, server.database).newest_folder(server.home)


def python_of_debian() -> str:
    """Return the minor version of this system's Python, the only one that 1.5.0 builds for 32-bit Linux."""
    command = ["/usr/bin/python3", "-c", "import sysconfig; print(sysconfig.get_python_version())"]
    return subprocess.check_output(command, text=True).strip()


def version_of_the_application() -> str:
    import os
    import re
    from pathlib import Path

    text = (Path(os.environ["PYMW_SLOT"]) / "init_data.xml").read_text()
    return f"{int(re.findall('<app_version>(.*?)<', text)[0]) / 100:.2f}"


def python_of_the_task() -> tuple[str, str, bool]:
    import importlib.util

    six = importlib.import_module("six")
    return "{}.{}".format(*sys.version_info), six.__name__, importlib.util.find_spec("_sqlite3") is None


def build_and_sign(server: RealServer, key: Path, *options: object) -> Path:
    """Take the manual's first two steps, and return the directory of the new version."""
    output = server.setup("--upgrade", "--build-only", *options)
    version = (
        server.home.folder / "apps" / "pymw" / re.findall(r"version (\S+) of the application", output)[0]
    )
    for path in [path for path in version.glob("*/*") if path.suffix != ".sig"]:
        command = [server.home.folder / "bin" / "sign_executable", path, key]
        signature = subprocess.run(command, capture_output=True, check=True).stdout
        path.with_name(f"{path.name}.sig").write_bytes(signature)
    return version


def test_the_manual_s_steps_with_an_offline_key_reach_a_client(server: RealServer, offline_key: Path) -> None:
    assert "--build-only" in server.refusal("--upgrade")
    version = build_and_sign(server, offline_key)
    assert f"volunteers do not get version {version.name}" in server.check()
    assert "NOT PUBLISHED" in server.setup()
    for path in version.glob("*/*.sig"):  # the computer with the key runs Windows
        path.write_bytes(path.read_bytes().replace(b"\n", b"\r\n"))
    assert "for tasks signed with 1 key" in server.setup("--upgrade")
    assert "FAULT" not in server.check()
    assert launcher_config.of_app_version(newest(server)).payload is None
    server.start_clients(1)
    with pymw.Master("boinc", project=server.home.folder) as master:
        assert master.submit(version_of_the_application).result(SOON) == version.name


def test_signatures_of_another_key_are_not_published(
    server: RealServer, offline_key: Path, tmp_path: Path
) -> None:
    (tmp_path / "other").write_text(code_signing.generate().text())
    before = newest(server)
    version = build_and_sign(server, tmp_path / "other")
    assert "code_sign_public" in server.refusal("--upgrade")
    assert newest(server) == before
    assert build_and_sign(server, offline_key) == version
    server.setup("--upgrade")
    assert newest(server).parent == version


def test_an_upgrade_keeps_the_python_and_its_packages(server: RealServer, tmp_path: Path) -> None:
    """It begins with a release that did not record them."""
    python = python_of_debian()
    options = "--python-version", python, "--lean", "--package", "six"
    server.install("--quorum", 1, *options, release=environment_of(WITHOUT_RECORDS, tmp_path))
    server.start_clients(1)

    def check_a_task() -> None:
        with pymw.Master("boinc", project=server.home.folder, environment=False, portable=True) as master:
            futures = master.submit(python_of_the_task), master.submit(version_of_the_application)
            values = [future.result(LONG) for future in futures]
        assert values == [(python, "six", True), newest(server).parent.name]

    (named,) = re.findall("looks like `(.+?)`", server.refusal("--upgrade"))
    version = "" if python == sysconfig.get_python_version() else f"--python-version {python} "
    assert re.fullmatch(rf"{version}--lean --package '?six==[\d.]+'?", named)
    server.setup("--upgrade", "--python-version", python, *shlex.split(named))
    assert f"--python-version {python} --package six==" in server.setup("--upgrade").replace("'", "")
    check_a_task()
    server.setup("--upgrade", "--forget-options", *server.options)
