"""`.ci/run` runs the linters beside the tests, and fails if either does."""

import os
import shutil
import subprocess

import pytest

# Each goal waits for the other one's start.
MAKE = """#!/bin/sh
touch "began $1"
until [ -e "began check" ] && [ -e "began test-all" ]; do sleep 0.01; done
echo "output of $1 with CI=$CI"
[ "$1" != "$FAILING" ]
"""


@pytest.mark.parametrize("failing", ["", "check", "test-all"])
def test_a_failure_of_either_part_fails_the_run(pytestconfig, tmp_path, failing):
    shutil.copytree(pytestconfig.rootpath / ".ci", tmp_path / ".ci")
    (tmp_path / "scripts").mkdir()
    for name, text in {"make": MAKE, "scripts/setup": "#!/bin/sh\n"}.items():
        (tmp_path / name).write_text(text, encoding="utf-8")
        (tmp_path / name).chmod(0o755)
    variables = {**os.environ, "PATH": f"{tmp_path}:{os.environ['PATH']}", "FAILING": failing}
    done = subprocess.run([tmp_path / ".ci/run"], env=variables, capture_output=True, text=True, check=False)
    lines = ["output of test-all with CI=true", "output of check with CI=true"]
    assert done.stdout.splitlines() == lines + [f"failed: make {failing}"] * bool(failing)
    assert done.returncode == bool(failing)
