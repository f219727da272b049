"""The worker of an earlier release and today's return results that agree.

app_version_1.3.0.tar.xz is from commit 55ac0e7b:
`pymw-package --platform x86_64-pc-linux-gnu --interpreter none --app-version 1.30`.
test_staying_worker.py describes the later ones.
"""

import platform
import subprocess
import sys
import tarfile
from pathlib import Path

import pytest

from tests.embedded.conftest import opened
from tests.support.archives import extract
from tests.support.packages import Packages
from tests.support.soak import only_soaking
from tests.support.waiting import wait_for

pytestmark = only_soaking("two real clients work one after the other")

HERE = Path(__file__).parent
LINUX = "x86_64-pc-linux-gnu"
JOBS = 4  # of quorum_program.py


@pytest.mark.skipif(platform.machine() != "x86_64", reason="the stored app version is for x86_64")
@pytest.mark.parametrize(("release", "number"), [("1.3.0", "1.30"), ("1.4.0", "1.40"), ("1.5.0", "1.50")])
def test_a_released_app_version_agrees_with_a_new_one(
    release: str, number: str, boinc_client: None, packages: Packages, tmp_path: Path
) -> None:
    with tarfile.open(HERE / f"app_version_{release}.tar.xz") as archive:
        extract(archive, tmp_path)
    with opened(tmp_path, packages, version=tmp_path / "apps/pymw" / number / LINUX) as lab, lab.explaining():
        command = [sys.executable, HERE / "quorum_program.py", lab.project.folder]
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as program:
            try:
                wait_for(lambda: lab.project.counts().workunits == JOBS, "the jobs", 300)
                old_client = lab.add_client()
                wait_for(lambda: lab.project.counts().results_over == JOBS, "the old worker's results", 300)
                old_client.stop(10)
                assert lab.project.counts().succeeded == 0

                lab.project.add_version(packages.get(LINUX, "none", version="9.00"))
                new_client = lab.add_client()
                printed, _ = program.communicate(timeout=300)
            finally:
                program.kill()
        assert printed == "True True ValueError(4) [0, 1, 8, 27]\n"
        assert "pymw_9.00_" in new_client.log() and f"pymw_{number}_" not in new_client.log()
