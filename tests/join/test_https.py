"""A join script for a project with HTTPS, on a computer that keeps its certificates where Debian does not."""

from pathlib import Path

import pymw
import pytest
from pymw_server.embedded.project import Project

from tests.embedded.conftest import Lab, make_certificate
from tests.embedded.server import Server, reserved_port
from tests.join.computers import with_debian
from tests.join.conftest import script_of
from tests.join.watching import has_left, number_in, wait_on
from tests.support.packages import Packages
from tests.support.soak import only_soaking

pytestmark = [pytest.mark.slow, only_soaking("make test-all has scripts for HTTP, and clients for HTTPS")]


def test_the_client_trusts_what_its_computer_trusts(packages: Packages, tmp_path: Path) -> None:
    chain, key = make_certificate(tmp_path)
    with (
        reserved_port() as port,
        Project.create(
            tmp_path / "lab", name="Lab", url=f"https://127.0.0.1:{port}/", unsigned=True
        ) as project,
        with_debian(tmp_path / "desk") as computer,
    ):
        project.add_version(packages.get("x86_64-pc-linux-gnu"))
        computer.put("join.sh", script_of(project.folder))
        server = Server(project.folder, port, "--certificate", str(chain), "--key", str(key))
        lab = Lab(project, server, tmp_path)
        server.start()
        try:
            assert "certificate" in computer.run("sh join.sh --idle 1", status=1)
            bundle = computer.root / "etc/pki/tls/certs/ca-bundle.crt"
            bundle.parent.mkdir(parents=True)
            bundle.write_bytes(chain.read_bytes())
            script = computer.start("CURL_CA_BUNDLE=/etc/pki/tls/certs/ca-bundle.crt sh join.sh --idle 20")
            with pymw.Master("boinc", project=project.folder) as master:
                future = master.submit(abs, -3)
                wait_on(computer, future.done, "the value", lab)
                assert future.result() == 3
            assert script.wait() == 0 and has_left(lab, number_in(script.said()))
        finally:
            server.kill()
