"""Keys are replaced in the middle of a map, under real clients, and no value is lost."""

import random
import time
from contextlib import ExitStack, closing
from pathlib import Path

import pymw
import pytest
from pymw.cli.main import main
from pymw_server.embedded.layout import Layout

from tests.embedded.conftest import opened
from tests.embedded.control import saved_state
from tests.embedded.proxy import Proxy
from tests.reach import roots
from tests.support.packages import Packages
from tests.support.soak import more
from tests.support.waiting import wait_for

LINUX = "x86_64-pc-linux-gnu"


def large_value(number: int) -> bytes:
    """Return a value that is too large for a stay's message, so that it is uploaded with a certificate."""
    time.sleep(1)
    return random.Random(number).randbytes(1_200_000)


@pytest.mark.slow
@pytest.mark.parametrize("debian", ["", *more("sid")])  # this machine's client, and 8.2
def test_all_keys_are_replaced_during_a_map(
    debian: str, boinc_client: None, packages: Packages, tmp_path: Path
) -> None:
    with ExitStack() as stack:
        place = {}
        if debian:
            root = roots.debian(debian, roots.LINUX[LINUX], "boinc-client", "python3")
            folder = stack.enter_context(root.folder()) / "client"
            place = {"folder": folder, "prefix": root.prefix(folder)}
        network = stack.enter_context(closing(Proxy(0, cut=2**40)))
        network.stalled_file = b"pymw_worker"
        lab = stack.enter_context(opened(tmp_path, packages, network.port, signed=True))
        network.target = lab.server.port
        stack.enter_context(lab.explaining())
        project, client = lab.project, lab.add_client(2, **place)
        wait_for(project.hosts, "the client to attach", 120)
        master = stack.enter_context(pymw.Master("boinc", project=project.folder, portable=True))
        values = master.map(large_value, range(6), chunksize=1)
        wait_for(lambda: "Started download of pymw_worker" in client.log(), "the first job", 120)
        for key in (["--code-signing"], ["--upload"], ["--volunteers"], [], ["--code-signing"]):
            assert main(["project", "key", str(project.folder), "--new", *key]) == 0
        public = Layout(project.folder).read_key("code_sign_public")
        wait_for(lambda: public in saved_state(client), "the client to take the new key", 120)
        assert "Finished download of pymw_worker" not in client.log(), "it was sent with the first key"
        network.may_download.set()

        first = next(values)
        assert main(["project", "key", str(project.folder), "--new", "--upload"]) == 0
        expected = [hash(random.Random(number).randbytes(1_200_000)) for number in range(6)]
        assert [hash(each) for each in (first, *values)] == expected
        assert [host.errors for host in project.hosts()] == [0] and project.problems() == []
        assert "upload refused" not in lab.server.log.read_text()
        assert "doesn't validate" not in client.log() and "verification failed" not in client.log()
