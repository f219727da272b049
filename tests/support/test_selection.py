"""Tests that don't apply are deselected, and CI accepts no skip."""

import pytest

from tests.support import selection, soak

TESTS = """
import pytest

class TestInterface:
    stops, hears = True, False

    @pytest.mark.needs("stops")
    def test_promised(self): pass

    @pytest.mark.needs("stops", "hears")
    def test_not_promised(self): assert False

@pytest.mark.only_if(False, reason="another kernel")
def test_elsewhere(): assert False

@pytest.mark.skipif(True, reason="no compiler")
def test_marked(): pass

def test_skipping(): pytest.importorskip("absent")
"""


@pytest.mark.parametrize(
    ("in_ci", "outcomes"), [(False, {"skipped": 3}), (True, {"failed": 1, "errors": 2})], ids=["home", "CI"]
)
def test_a_skip_fails_only_in_ci(pytester, monkeypatch, in_ci, outcomes):
    monkeypatch.setattr(selection, "IN_CI", in_ci)
    pytester.makepyfile(test_some=TESTS, test_whole_file="import pytest; pytest.importorskip('absent')")
    result = pytester.runpytest_inprocess("--continue-on-collection-errors", plugins=[selection])
    result.assert_outcomes(passed=1, deselected=2, **outcomes)


SAMPLED = """
import pytest

class Suite:
    @pytest.mark.sample
    def test_always(self): pass

    def test_inherited(self): pass

@pytest.mark.sampled
class TestOne(Suite):
    def test_own(self): pass
"""


@pytest.mark.parametrize(
    ("soaking", "marked", "names"),
    [(False, "", ["test_always", "test_own"]), (True, "soak", ["test_inherited"])],
)
def test_a_sampled_class_leaves_its_other_inherited_tests_to_soak(
    pytester, monkeypatch, soaking, marked, names
):
    monkeypatch.setattr(soak, "SOAKING", soaking)
    pytester.makeini("[pytest]\nmarkers = soak")
    pytester.makepyfile(test_some=SAMPLED)
    passed, _, _ = pytester.inline_run("-m", marked, plugins=[selection]).listoutcomes()
    assert [report.nodeid.rpartition("::")[2] for report in passed] == names


def test_a_test_that_asks_for_its_rounds_is_in_soak_without_a_mark(pytester):
    pytester.makeini("[pytest]\nmarkers = soak")
    pytester.makepyfile(test_some="rounds = max\ndef test_random(): rounds(1, 9)\ndef test_plain(): pass")
    passed, _, _ = pytester.inline_run("-m", "soak", plugins=[selection]).listoutcomes()
    assert [report.nodeid.rpartition("::")[2] for report in passed] == ["test_random"]


def test_a_quick_run_does_not_import_files_whose_marks_leave_it_nothing(pytester):
    pytester.makepyfile(
        test_slow="pytestmark = pytest.mark.slow\nassert False",
        test_moderate="pytestmark = [pytest.mark.usual, pytest.mark.moderate]\nassert False",
        test_mixed="import pytest\n@pytest.mark.slow\ndef test_slow(): pass\ndef test_quick(): pass",
    )
    result = pytester.runpytest_inprocess("--quick", "-m", "not moderate", plugins=[selection])
    result.assert_outcomes(passed=1, deselected=1)


def test_a_file_that_only_seems_to_be_slow_is_an_error(pytester):
    pytester.makepyfile(test_some="TEXT = '''\npytestmark = pytest.mark.slow\n'''\ndef test_quick(): pass")
    assert pytester.runpytest_inprocess(plugins=[selection]).ret == pytest.ExitCode.USAGE_ERROR


FOR_311 = "import pytest\n@pytest.mark.python311\ndef test_old(): pass\ndef test_any(): pass"


@pytest.mark.parametrize(("is_311", "passed"), [(True, 2), (False, 1)])
def test_the_mark_python311_leaves_a_test_to_that_python(pytester, monkeypatch, is_311, passed):
    monkeypatch.setattr(selection, "IS_PYTHON_311", is_311)
    pytester.makepyfile(test_some=FOR_311)
    pytester.runpytest_inprocess(plugins=[selection]).assert_outcomes(passed=passed, deselected=2 - passed)


def test_a_run_of_that_mark_imports_only_the_files_that_name_it(pytester, monkeypatch):
    monkeypatch.setattr(selection, "IS_PYTHON_311", True)
    pytester.makepyfile(test_some=FOR_311, test_other="assert False")
    result = pytester.runpytest_inprocess("-m", "python311", plugins=[selection])
    result.assert_outcomes(passed=1, deselected=1)


def test_that_mark_from_another_file_is_an_error(pytester):
    pytester.makepyfile(old=FOR_311, test_some="from old import test_old")
    assert pytester.runpytest_inprocess(plugins=[selection]).ret == pytest.ExitCode.USAGE_ERROR


def test_each_test_runs_either_with_the_workflow_s_tests_or_without_them(pytester):
    tests = "import pytest\ndef test_quick(): pass\n@pytest.mark.slow\ndef test_slow(): pass"
    pytester.makepyfile(**{"tests/master/test_inside": tests, "tests/mastery/test_outside": tests})

    def names(*options):
        passed, _, _ = pytester.inline_run(*options, plugins=[selection]).listoutcomes()
        return [report.nodeid for report in passed]

    workflow = names("--quick", selection.WORKFLOW_FOLDER)
    assert workflow == ["tests/master/test_inside.py::test_quick"]
    assert sorted(workflow + names("--no-workflow")) == sorted(names())
