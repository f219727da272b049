"""Keys are replaced in the middle of a map, under real clients, and no value is lost."""

import random
import time
from contextlib import ExitStack
from pathlib import Path

import pymw
import pytest
from pymw.cli.main import main
from pymw_packager import client_folder
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.volunteer import Volunteer

from tests.embedded.conftest import opened
from tests.embedded.control import saved_state
from tests.reach import roots
from tests.support.packages import Packages
from tests.support.soak import more
from tests.support.waiting import wait_for

LINUX = "x86_64-pc-linux-gnu"


def large_value(number: int) -> bytes:
    """Return a value that is too large for a stay's message, so that it is uploaded with a certificate."""
    time.sleep(1)
    return random.Random(number).randbytes(1_200_000)


def limit_downloads(client: Volunteer, bytes_per_second: int) -> None:
    limit, end = f"<max_bytes_sec_down>{bytes_per_second}</max_bytes_sec_down>\n", "</global_preferences>"
    preferences = client_folder.preferences(1).replace(end, limit + end)
    (client.folder / "global_prefs_override.xml").write_text(preferences)
    assert client.answer("--read_global_prefs_override") is not None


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
        lab = stack.enter_context(opened(tmp_path, packages, signed=True))
        stack.enter_context(lab.explaining())
        project, client = lab.project, lab.add_client(2, **place)
        wait_for(project.hosts, "the client to attach", 120)
        limit_downloads(client, 5000)
        master = stack.enter_context(pymw.Master("boinc", project=project.folder, portable=True))
        values = master.map(large_value, range(6), chunksize=1)
        wait_for(lambda: "Started download of pymw_worker" in client.log(), "the first job", 120)
        for key in (["--code-signing"], ["--upload"], ["--volunteers"], [], ["--code-signing"]):
            assert main(["project", "key", str(project.folder), "--new", *key]) == 0
        public = Layout(project.folder).read_key("code_sign_public")
        wait_for(lambda: public in saved_state(client), "the client to take the new key", 120)
        assert "Finished download of pymw_worker" not in client.log(), "it was sent with the first key"
        limit_downloads(client, 10**9)

        first = next(values)
        assert main(["project", "key", str(project.folder), "--new", "--upload"]) == 0
        expected = [hash(random.Random(number).randbytes(1_200_000)) for number in range(6)]
        assert [hash(each) for each in (first, *values)] == expected
        assert [host.errors for host in project.hosts()] == [0] and project.problems() == []
        assert "upload refused" not in lab.server.log.read_text()
        assert "doesn't validate" not in client.log() and "verification failed" not in client.log()
