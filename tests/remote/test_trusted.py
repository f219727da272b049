"""A master may unpickle the values of a project that strangers cannot join."""

import functools
import os

import pymw
import pytest
from pymw.boinc.remote.account_key import VARIABLE
from pymw.pymw import PyMW_Master

from tests.remote.conftest import opened, quick

pytestmark = pytest.mark.slow


def test_a_closed_project_returns_any_value_to_a_master_that_trusts_it(tmp_path, packages, monkeypatch):
    with quick(), opened(tmp_path, packages, 1) as site:
        monkeypatch.setenv(VARIABLE, site.key)
        for project in (site.url, site.project.folder):
            with pymw.Master("boinc", project=project, trusted=True) as master:
                assert master.submit(functools.partial, max, 3).result(120)(2) == 3
        with pymw.Master("boinc", project=site.url) as master:
            assert type(master.submit(functools.partial, max, 3).exception(120)) is pymw.UntrustedResult


class Front:
    """A user's interface of the original's kind, which passes its tasks on."""

    def __init__(self, behind):
        self.execute_task, self._cleanup = behind.execute_task, behind.close


def test_values_are_not_unpickled_if_a_user_s_interface_passes_tasks_to_volunteers(site):
    with pymw.Master(Front(pymw.BOINCInterface(site.url))) as master:
        assert master.submit(divmod, 7, 2).result(120) == (3, 1)
        assert master.submit(print).result(120) is None
        assert type(master.submit(divmod, 7, 0).exception(120)) is ZeroDivisionError
        assert type(master.submit(functools.partial, max, 3).exception(120)) is pymw.UntrustedResult


_SCRIPT = """
import os, pickle, sys

class Probe:
    def __reduce__(self):
        return os.mkdir, (pickle.load(open(sys.argv[1], "rb")),)

with open(sys.argv[2], "wb") as output:
    pickle.dump(Probe(), output, 2)
"""


def test_a_script_s_output_is_not_unpickled_behind_a_user_s_interface(site, tmp_path):
    (tmp_path / "script.py").write_text(_SCRIPT, encoding="utf-8")
    with PyMW_Master(Front(pymw.BOINCInterface(site.url))) as master:
        _, value = master.get_result(master.submit_task(str(tmp_path / "script.py"), str(tmp_path / "made")))
    assert b"mkdir" in value and not (tmp_path / "made").exists()


@pytest.mark.parametrize("is_behind", [False, True])
def test_a_volunteer_s_value_is_not_unpickled_when_its_run_continues_here(site, tmp_path, is_behind):
    def probe(folder):
        class Probe:
            def __reduce__(self):
                return os.mkdir, (folder,)

        return Probe()

    volunteers = pymw.BOINCInterface(site.url)
    for interface in (Front(volunteers) if is_behind else volunteers, 1):
        with pymw.Master(interface, run=tmp_path / "run") as master:
            assert type(master.submit(probe, str(tmp_path / "made")).exception(120)) is pymw.UntrustedResult
    assert not (tmp_path / "made").exists()


def test_a_project_that_anybody_can_join_is_not_trusted(idle, monkeypatch):
    monkeypatch.setenv(VARIABLE, idle.key)
    for project in (idle.url, idle.project.folder):
        with pytest.raises(pymw.InterfaceError, match="create_accounts = false"):
            pymw.Master("boinc", project=project, trusted=True)
