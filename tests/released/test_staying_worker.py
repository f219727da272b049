"""The workers of earlier releases stay on today's server, and run what today's master sends.

app_version_1.4.0.tar.xz is from commit e9a0bb05:
`pymw-package --platform x86_64-pc-linux-gnu --interpreter none --app-version 1.40`.
app_version_1.5.0.tar.xz is from commit 5cebfebe, with `--app-version 1.50`.
app_version_1.6.0.tar.xz is from commit f6b01b84, with `--app-version 1.60`.
"""

import platform
import subprocess
import sys
import tarfile
from pathlib import Path

import pytest
from pymw_server.embedded.records import app_versions

from tests.embedded.books import guests_done
from tests.embedded.conftest import opened
from tests.support.archives import extract
from tests.support.packages import Packages
from tests.support.soak import more

HERE = Path(__file__).parent
# Its maps need an initializer, large data, a file that changes, and output files. The last one has
# jobs of several calls, which these workers cannot deliver in parts.
PROGRAM = """
import sys
from pathlib import Path
import pymw

LARGE = bytes(range(256)) * 20_000

def prepare(value):
    global offset
    offset = value

def scaled(index):
    value = LARGE[index] * int(Path("factor.txt").read_text()) + offset
    Path(f"value{index}.txt").write_text(str(value))
    return value

with pymw.Pool(2, prepare, (100,), interface="boinc", project=sys.argv[1], files=True) as pool:
    for factor in (1, 2, 3):
        Path("factor.txt").write_text(str(factor))
        print(pool.map(scaled, range(4)), Path("value3.txt").read_text())
    assert pool.map(abs, range(0, -500, -1)) == list(range(500))
    try:
        pool.apply(scaled, (len(LARGE),))
    except IndexError:
        print("raised", flush=True)
    input()  # the program removes its jobs at its end, and the test counts them first
"""


@pytest.mark.skipif(platform.machine() != "x86_64", reason="the stored app version is for x86_64")
@pytest.mark.parametrize(
    ("release", "number"), [("1.4.0", "1.40"), ("1.6.0", "1.60"), *more(("1.5.0", "1.50"))]
)
def test_a_released_app_version_runs_several_maps_as_guests(
    release: str, number: str, boinc_client: None, packages: Packages, tmp_path: Path
) -> None:
    with tarfile.open(HERE / f"app_version_{release}.tar.xz") as archive:
        extract(archive, tmp_path)
    (version,) = tmp_path.glob(f"apps/pymw/{number}/*")
    work = tmp_path / "work"
    work.mkdir()
    (work / "program.py").write_text(PROGRAM)
    with opened(tmp_path, packages, version=version) as lab, lab.explaining():
        with lab.project._reading() as db:
            (added,) = app_versions.all_versions(db)
        assert not app_versions.can_download(lab.project._layout, added)
        lab.add_client()
        command = [sys.executable, "program.py", lab.project.folder]
        with subprocess.Popen(
            command, cwd=work, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
        ) as program:
            try:
                printed = [program.stdout.readline().strip() for _ in range(4)]
                guests = guests_done(lab.project)
                program.communicate("\n", timeout=120)
            finally:
                program.kill()
        assert printed == [
            "[100, 101, 102, 103] 103",
            "[100, 102, 104, 106] 106",
            "[100, 103, 106, 109] 109",
            "raised",
        ]
        assert guests
        assert [host.errors for host in lab.project.hosts()] == [0]
