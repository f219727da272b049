"""Tests that don't apply are deselected, and CI accepts no skip."""

import pytest

from tests.bench import selection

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
