"""Long files start early and apart, and quick ones last."""

from tests.support import order

FIXTURES = """
import pytest

@pytest.fixture
def boinc_client(): pass

@pytest.fixture
def packages(): pass
"""


def test_the_longest_files_exist(pytestconfig):
    assert [name for name in order.LONGEST if not (pytestconfig.rootpath / name).is_file()] == []


def test_files_that_wait_are_spread_among_the_others_with_the_longest_first(pytester, monkeypatch):
    monkeypatch.setattr(order, "LONGEST", ["test_very_long.py", "test_not_chosen.py", "test_long.py"])
    pytester.makeconftest(FIXTURES)
    pytester.makepyfile(
        test_long="def test(): pass",
        test_very_long="def test(): pass",
        test_mpi="def test(): pass",
        test_quick="def test(): pass",
        test_slow_1="def test(packages): pass",
        test_slow_2="def test(packages): pass",
        test_slow_3="def test(packages): pass",
        test_waits="def test(boinc_client): pass",
        test_waits_twice="def test_2(boinc_client): pass\ndef test_1(boinc_client): pass",
    )
    run = pytester.inline_run("--collect-only", plugins=[order])
    (finish,) = run.getcalls("pytest_collection_finish")
    assert [item.nodeid for item in finish.session.items] == [
        "test_very_long.py::test",
        "test_long.py::test",
        "test_waits_twice.py::test_2",
        "test_waits_twice.py::test_1",
        "test_slow_1.py::test",
        "test_slow_2.py::test",
        "test_waits.py::test",
        "test_slow_3.py::test",
        "test_quick.py::test",
        "test_mpi.py::test",
    ]
