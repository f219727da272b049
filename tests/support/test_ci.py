"""`.ci/run` runs the linters and all kinds of tests side by side, and fails if any of them does."""

import os
import shutil
import subprocess

import pytest

from tests.support.require import require
from tests.support.selection import WORKFLOW_FOLDER

GOALS = ("test-all", "test-workflow", "test-python311", "check")
# Each goal waits for the start of the others.
MAKE = """#!/bin/sh
touch "began $1"
for goal in $GOALS; do
    until [ -e "began $goal" ]; do sleep 0.01; done
done
echo "output of $1 with CI=$CI"
[ "$1" != "$FAILING" ]
"""


@pytest.mark.parametrize("failing", ["", *GOALS])
def test_a_failure_of_any_part_fails_the_run(pytestconfig, tmp_path, failing):
    shutil.copytree(pytestconfig.rootpath / ".ci", tmp_path / ".ci")
    (tmp_path / "scripts").mkdir()
    for name, text in {"make": MAKE, "scripts/setup": "#!/bin/sh\n"}.items():
        (tmp_path / name).write_text(text, encoding="utf-8")
        (tmp_path / name).chmod(0o755)
    variables = {**os.environ, "PATH": f"{tmp_path}:{os.environ['PATH']}", "FAILING": failing}
    variables["GOALS"] = " ".join(GOALS)
    done = subprocess.run([tmp_path / ".ci/run"], env=variables, capture_output=True, text=True, check=False)
    lines = [f"output of {goal} with CI=true" for goal in GOALS]
    assert done.stdout.splitlines() == lines + [f"failed: make {failing}"] * bool(failing)
    assert done.returncode == bool(failing)


@pytest.mark.parametrize("name", ["Makefile", ".github/workflows/systems.yml"])
def test_the_workflow_and_its_goal_run_the_tests_that_test_all_leaves_to_them(pytestconfig, name):
    assert f" --quick {WORKFLOW_FOLDER}\n" in (pytestconfig.rootpath / name).read_text(encoding="utf-8")


def test_without_root_the_modes_of_files_hold_but_private_files_can_be_read(pytestconfig, tmp_path):
    script = pytestconfig.rootpath / "scripts/without-root"
    require(subprocess.run([script, "true"], check=False).returncode == 0, "user namespaces")
    (tmp_path / "private").touch(mode=0o600)
    (tmp_path / "closed").touch(mode=0)
    probe = "[ $(id -u) != 0 ] && cat private && ! cat closed"
    command = [script, "sh", "-c", probe]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
