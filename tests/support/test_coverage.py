"""`make coverage` sees what processes run, however they start and end."""

import subprocess

from pymw_packager import worker_archive

from tests.support import coverage

KILLED = """
import os, sys
sys.path[0] = sys.argv[1]
from pymw_worker.task_process import leaving
os.closerange(3, 100)
leaving._status_after(None)
os.kill(os.getpid(), 9)
"""


def test_lines_of_a_killed_worker_count(find_python, tmp_path):
    subprocess.run([find_python("3.13"), "-m", "venv", "--without-pip", tmp_path], check=True)
    (site_folder,) = tmp_path.glob("lib/*/site-packages")
    (archive := tmp_path / "pymw_worker.zip").write_bytes(worker_archive.build()[1])
    status, reached = coverage.measure([tmp_path / "bin/python", "-I", "-c", KILLED, archive], site_folder)
    name = "pymw_worker/task_process/leaving.py"
    lines = coverage.SOURCES[name].read_text("utf-8").splitlines()
    ran = {lines[number - 1].strip() for number in reached[name]}
    assert status == -9 and "return 0" in ran and "return 1" not in ran
    assert not reached["pymw/master.py"] and not list(site_folder.iterdir())
