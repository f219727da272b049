"""Every test belongs to exactly one gate, and a contributor gets the tests that they name."""

import pytest

from tests.support import gates

TESTS = """
import pytest

@pytest.fixture
def boinc_client(): pass

@pytest.fixture
def mariadb(): pass

def test_quick(): pass

@pytest.mark.slow
def test_slow(): pass

def test_client(boinc_client): pass

@pytest.mark.usual
def test_usual_client(boinc_client): pass

@pytest.mark.usual
def test_usual_database(mariadb): pass
"""
FIRST = ["quick", "usual_client"]
SECOND = ["client", "slow", "usual_database"]


@pytest.mark.parametrize(
    ("arguments", "names"),
    [
        (["--gate=first"], FIRST),
        (["--gate=second"], SECOND),
        (["--gate=first", "--exitfirst"], FIRST),
        ([], sorted(FIRST + SECOND)),
        (["--gate=first", "test_some.py"], sorted(FIRST + SECOND)),
        (["--gate=first", "-k", "test_slow"], ["slow"]),
        (["--gate=first", "-m", "slow"], ["slow"]),
    ],
)
def test_a_gate_has_its_tests_unless_the_command_chooses_others(pytester, arguments, names):
    pytester.makeini("[pytest]\nmarkers = slow")
    pytester.makepyfile(test_some=TESTS)
    passed, _, _ = pytester.inline_run(*arguments, plugins=[gates]).listoutcomes()
    assert sorted(report.nodeid.rpartition("::test_")[2] for report in passed) == names


SLOW_FILE = "import pytest\nfrom suite import *\npytestmark = [\n    pytest.mark.slow,\n]\nprint('Hello')"
SUITE = "import pytest\n@pytest.mark.usual\ndef test_inherited(): pass"


@pytest.mark.parametrize(("gate", "passed"), [("first", 0), ("second", 1)])
def test_a_slow_file_is_imported_only_by_the_gate_that_runs_all_its_tests(pytester, gate, passed):
    pytester.makeini("[pytest]\nmarkers = slow")
    pytester.makepyfile(test_some=SLOW_FILE, suite=SUITE)
    result = pytester.runpytest_inprocess(f"--gate={gate}", "-s", plugins=[gates])
    result.assert_outcomes(passed=passed)
    assert ("Hello" in result.stdout.str()) == bool(passed)
