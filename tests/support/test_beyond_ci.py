"""`make release-check` runs what CI never does, and names what it cannot run."""

from tests.support import beyond_ci, selection, soak

TESTS = """
import pytest
from tests.support.soak import more, only_soaking

@pytest.mark.parametrize("case", [*more(1), 2])
def test_partly_in_ci(case): pass

@only_soaking("takes long")
@pytest.mark.parametrize("case", [1, 2])
def test_never_in_ci(case): pass

@pytest.mark.real_parts
def test_with_its_part(): pass

@pytest.mark.only_if(False, reason="needs a client")
def test_without_its_part(): pass
"""


def test_one_case_of_each_runs_and_the_rest_is_named(pytester, monkeypatch, capsys):
    monkeypatch.setattr(soak, "SOAKING", False)
    pytester.makeini("[pytest]\nmarkers = soak")
    pytester.makepyfile(test_some=TESTS)
    passed, _, _ = pytester.inline_run("--beyond-ci", plugins=[selection, beyond_ci]).listoutcomes()
    assert [report.head_line for report in passed] == ["test_never_in_ci[1]", "test_with_its_part"]
    assert "not run: 1 of test_some.py (needs a client)" in capsys.readouterr().out
