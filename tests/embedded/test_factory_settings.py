"""A whole program under BOINC 8 with untouched preferences, which pause it when other programs compute."""

import re
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pymw
import pytest
from pymw.interfaces.boinc import BOINCInterface
from pymw_server.embedded.volunteer import Volunteer

from tests.embedded import idle_computer
from tests.embedded.conftest import Lab, opened
from tests.reach import roots
from tests.support.packages import Packages
from tests.support.soak import rounds
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow

SECONDS = 5
_OTHERS = re.compile(r"delta_nbrc ([0-9.]+)")  # seconds that a sample has blamed on other programs


def compute(seconds):  # type: ignore[no-untyped-def]
    """Keep a processor busy."""
    import time

    end = time.process_time() + seconds
    while time.process_time() < end:
        sum(range(100000))
    return seconds


@pytest.fixture
def lab(boinc_client: None, packages: Packages, tmp_path: Path) -> Iterator[Lab]:
    """A lab whose jobs stay, as those of a new project do."""
    with opened(tmp_path, packages) as created:
        yield created


def with_factory_settings(lab: Lab, folder: Path, prefix: list[str]) -> Volunteer:
    """Return a client that has no preferences of its own, and logs how it counts."""
    settings = lab.project.settings
    client = Volunteer(folder, settings.url, lab.project.volunteer_key(), 2, prefix)
    (folder / "global_prefs_override.xml").unlink()
    flags = folder / "cc_config.xml"
    flags.write_text(
        flags.read_text().replace("<log_flags>", "<log_flags><mem_usage_debug>1</mem_usage_debug>")
    )
    lab.clients.append(client)
    return client


def test_a_map_of_short_calls_does_not_pause_an_idle_computer(lab: Lab) -> None:
    calls = rounds(4, 40)
    root = roots.debian("sid", "amd64", "boinc-client", "python3")
    with root.folder() as folder, ExitStack() as ending, lab.explaining():
        stat = folder / "stat"
        prefix = root.prefix(folder / "client")
        # After the chroot's /proc is mounted, and before it is entered.
        mount = ["sh", "-c", f'mount --bind "{stat}" "{root.path}/proc/stat" && exec "$@"', "sh"]
        prefix[prefix.index("env") : prefix.index("env")] = mount
        client = with_factory_settings(lab, folder / "client", prefix)
        ending.callback(client.stop, 10)  # before its folder goes
        with (
            idle_computer.counting(stat, lambda: client.pid),
            pymw.Master(BOINCInterface(lab.project.folder), portable=True) as master,
        ):
            values = master.map(compute, [SECONDS] * calls)
            client.start()
            assert list(values) == [SECONDS] * calls
            samples = len(_OTHERS.findall(client.log()))
            wait_for(lambda: len(_OTHERS.findall(client.log())) > samples, "the client to count again", 120)
            log = client.log()
    assert "version 8." in log and re.search(r"non-BOINC CPU (load|usage) exceeds 25", log, re.IGNORECASE)
    assert "Suspending computation" not in log
    # On a busy machine the calls are too slow to cause a pause, however they are counted.
    blamed = [float(seconds) for seconds in _OTHERS.findall(log)]
    assert blamed and sum(blamed) < 0.25 * SECONDS * calls, blamed
