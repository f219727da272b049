"""`make test PART=` and `make test-changed` leave out only tests that a change cannot reach."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support import parts
from tests.support.parts import ALWAYS, PARTS, ROOT

FILES = parts.python_files()
TESTS = {file for file in FILES if Path(file).name.startswith("test_")}


def reached(*changed):
    return parts.reached(changed, FILES) & TESTS


def test_every_test_belongs_to_one_part():
    for file in TESTS - ALWAYS:
        assert sum(file.startswith(part.tests) for part in PARTS.values()) == 1, file


def test_the_table_names_only_what_exists():
    for part in PARTS.values():
        assert part.runs <= PARTS.keys()
        assert all((ROOT / path).exists() for path in part.sources + part.tests)


@pytest.mark.parametrize(
    ("package", "source"),
    [
        ("pymw_worker", "worker/pymw_worker/names.py"),
        ("pymw_packager", "packager/pymw_packager/names.py"),
        ("pymw", "master/pymw/master.py"),
        ("pymw_server.embedded", "master/pymw_server/embedded/settings.py"),
        ("pymw_server.stock", "master/pymw_server/stock/computers.py"),
    ],
)
def test_a_change_reaches_every_test_that_imports_its_package(package, source):
    statement = re.compile(rf"^\s*(from|import) {package}\b", re.MULTILINE)
    importing = {file for file in TESTS if statement.search(FILES[file])}
    assert importing
    assert importing <= reached(source)


def test_a_change_leaves_out_the_parts_that_do_not_run_it():
    found = reached("master/pymw_server/stock/computers.py")
    assert {"tests/stock/test_layers.py", "tests/master/interfaces/test_boinc_server.py"} <= found
    assert not {"tests/worker/test_kills.py", "tests/master/test_map.py"} & found
    assert "tests/master/test_map.py" not in reached("docs/runs.md")
    assert reached("tests/worker/test_kills.py") == ALWAYS | {"tests/worker/test_kills.py"}


def test_a_change_to_a_helper_reaches_the_tests_that_use_it():
    found = reached("tests/master/interfaces/conformance.py")
    assert any(file.startswith("tests/embedded/") for file in found)
    assert reached("tests/support/fixtures.py") == TESTS


def test_a_change_to_a_test_reaches_the_tests_that_run_it_in_another_python():
    assert "tests/windows/test_worker_suite.py" in reached("tests/worker/suite/check_process.py")
    assert "tests/test_pythons.py" in reached("tests/master/test_whole_programs.py")


def test_a_change_that_belongs_to_no_part_reaches_all_tests():
    assert reached("requirements.lock") == TESTS


def test_changes_include_new_renamed_and_uncommitted_files(tmp_path):
    def git(*arguments):
        author = ["-c", "user.name=test", "-c", "user.email=test@example.org"]
        subprocess.run(["git", *author, *arguments], cwd=tmp_path, check=True, capture_output=True)

    for name in ("same", "edited", "old name"):
        (tmp_path / name).write_text(name)
    git("init")
    git("add", ".")
    git("commit", "--message", "first")
    git("mv", "old name", "größe")
    (tmp_path / "edited").write_text("")
    (tmp_path / "new").write_text("")
    assert parts.changed_since("HEAD", tmp_path) == {"edited", "new", "old name", "größe"}
    with pytest.raises(pytest.UsageError, match="since nowhere"):
        parts.changed_since("nowhere", tmp_path)


@pytest.mark.slow
def test_pytest_collects_only_the_part():
    command = [sys.executable, "-m", "pytest", "--collect-only", "-qq", "--part", "support"]
    printed = subprocess.check_output(command, cwd=ROOT, text=True)
    collected = set(re.findall(r"^(tests/\S+\.py): \d+$", printed, re.MULTILINE))
    assert {"tests/support/test_parts.py", "tests/test_structure.py"} <= collected
    assert collected <= parts.of_part("support", TESTS)
