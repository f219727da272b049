"""`--times` gives each file the processor time of its tests and of their processes."""

import csv

import pytest

BURN = "import time\nwhile time.process_time() < 0.5: pass\nprint(flush=True)\n"
TESTS = f"""
import subprocess, sys, time
import pytest

@pytest.fixture(scope="session")
def server():
    with subprocess.Popen([sys.executable, "-c", {BURN + "input()"!r}], stdin=-1, stdout=-1) as process:
        process.stdout.readline()
        yield
        process.stdin.write(b"\\n")

def burn():
    subprocess.run([sys.executable, "-c", {BURN!r}], check=True)
"""


@pytest.mark.slow
def test_ended_and_running_children_count_once_for_the_file_that_has_used_them(
    pytester, monkeypatch, pytestconfig
):
    monkeypatch.setenv("PYTHONPATH", str(pytestconfig.rootpath))
    pytester.makepyfile(
        test_1_server=f"{TESTS}\ndef test(server): pass",
        test_2_child=f"{TESTS}\ndef test_one(): burn()\ndef test_two(): pass",
        test_3_sleep=f"{TESTS}\ndef test(): time.sleep(0.5)",
    )
    result = pytester.runpytest_subprocess("-n1", "-p", "tests.support.file_times", "--times=new/times.tsv")
    result.assert_outcomes(passed=4)
    result.stdout.fnmatch_lines(["*processor minutes; new/times.tsv *", "* 2  test_2_child.py"])
    with (pytester.path / "new/times.tsv").open(encoding="utf-8") as file:
        rows = list(csv.DictReader(file, delimiter="\t"))
    seconds = {row["file"]: float(row["processor"]) for row in rows}
    assert min(seconds["test_1_server.py"], seconds["test_2_child.py"]) >= 0.5 > seconds["test_3_sleep.py"]
