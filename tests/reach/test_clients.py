"""The BOINC clients of Debian's releases, each on its own release, one at a time and together."""

from contextlib import ExitStack
from pathlib import Path

import pymw
import pytest
from pymw.interfaces.boinc import BOINCInterface
from pymw_server.embedded.records.job_queries import Success

from tests.embedded import work
from tests.embedded.conftest import opened
from tests.reach import roots, tasks
from tests.reach.plugin import Reached
from tests.support.packages import Packages, value_in
from tests.support.soak import SOAKING, only_soaking

# Debian's releases, and the platform that a client asks for there.
SYSTEMS = [
    *((suite, "x86_64-pc-linux-gnu") for suite in ("bullseye", "bookworm", "trixie", "sid")),
    ("trixie", "aarch64-unknown-linux-gnu"),
    ("trixie", "arm-unknown-linux-gnueabihf"),
]
RELEASES = {"bullseye": "11", "bookworm": "12", "trixie": "13", "sid": "unstable"}
SECONDS = 500  # QEMU takes ten times as long as a processor

pytestmark = pytest.mark.usefixtures("boinc_client")


@only_soaking("unpacks whole systems")
@pytest.mark.parametrize("python", ["found", "embedded"])
@pytest.mark.parametrize(("suite", "platform"), SYSTEMS)
def test_a_client_alone(
    suite: str,
    platform: str,
    python: str,
    packages: Packages,
    tmp_path: Path,
    reached: Reached,
) -> None:
    reached(table="clients", system=f"Debian {RELEASES[suite]}, {platform}", python=python)
    root = roots.debian(suite, roots.LINUX[platform], "boinc-client", "python3")
    kind = ("auto", "embedded") if python == "embedded" else ("none", "system")
    version = packages.get(platform, *kind)
    with root.folder() as folder, opened(tmp_path, packages, version=version) as lab, lab.explaining():
        client = lab.add_client(folder=folder / "client", prefix=root.prefix(folder / "client"))
        with pymw.Master(BOINCInterface(lab.project.folder), portable=True) as master:
            future = master.submit(tasks.where)
            path, minor = future.result(SECONDS)
        assert future.log["boinc-platform"] == platform
        assert ("pymw_runtime_" in path) == (python == "embedded"), path
        reached(client=client.version().removeprefix("BOINC client "), python=f"{minor}, {python}")


@pytest.mark.soak
def test_old_and_new_clients_and_pythons_agree(packages: Packages, tmp_path: Path, reached: Reached) -> None:
    suites = (
        [suite for suite, platform in SYSTEMS if platform == "x86_64-pc-linux-gnu"] if SOAKING else ["trixie"]
    )
    reached(table="clients", system="all x86_64 systems, with one task", client="all", python="all, found")
    with ExitStack() as systems, opened(tmp_path, packages) as lab, lab.explaining():
        numbers = [0.1, 1e300, -0.0, 7, 2**70]
        everybody = {"target_nresults": len(suites) + 1, "min_quorum": len(suites) + 1}
        lab.project.submit([work.workunit(lab.project, "one", tasks.mean, numbers, **everybody)])
        lab.add_client()  # this machine's
        for suite in suites:
            root = roots.debian(suite, "amd64", "boinc-client", "python3")
            folder = systems.enter_context(root.folder()) / "client"
            lab.add_client(folder=folder, prefix=root.prefix(folder))
        finished = work.outcome(lab.project, "one", SECONDS, lab.tell)
        assert isinstance(finished.outcome, Success), finished.outcome
        assert value_in(finished.outcome.files["pymw_result"]) == tasks.mean(numbers)
        assert len(lab.project.hosts()) == len(suites) + 1
