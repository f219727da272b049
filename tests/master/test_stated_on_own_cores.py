"""Own cores refuse a task whose `environment=` asks for other packages than the installed ones."""

from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor

import iniconfig
import pymw
import pytest
from pymw_packager.layers.stated import unmet

pytestmark = pytest.mark.moderate


def imports_a_package():
    return iniconfig.__name__


@pytest.mark.parametrize(
    ("name", "text", "refuses_function", "refuses_command"),
    [
        ("requirements.txt", "iniconfig<0.1", True, True),
        ("requirements.txt", "iniconfig>=0.1\niniconfig<0.1; python_version<'3'", False, False),
        ("requirements.txt", "iniconfig\npytest<1", False, True),
        ("requirements.txt", "not-installed-here", False, True),
        ("environment.yml", "dependencies:\n- iniconfig=0.1=py_0\n", True, True),
        ("environment.yml", "dependencies:\n- python\n- iniconfig>=0.1\n", False, False),
    ],
)
def test_only_a_requirement_that_matters_is_refused(tmp_path, name, text, refuses_function, refuses_command):
    (tmp_path / name).write_text(text)
    with pymw.Master(1, environment=tmp_path / name) as master:
        for work, is_refused in (
            (imports_a_package, refuses_function),
            (pymw.command("sort"), refuses_command),
        ):
            if is_refused:
                with pytest.raises(pymw.InterfaceError, match=r"asks for .*generic"):
                    master.submit(work)
            else:
                master.submit(work).result(60)


@pytest.mark.parametrize("kind", [ThreadPoolExecutor, ProcessPoolExecutor])
def test_other_executors_use_the_installed_packages_too(tmp_path, kind):
    (tmp_path / "old.txt").write_text("iniconfig<0.1")
    (tmp_path / "new.txt").write_text("iniconfig>=0.1")
    with kind(1) as executor, pymw.Master(executor) as master:
        with pytest.raises(pymw.InterfaceError, match=r"asks for iniconfig<0.1"):
            master.options(environment=tmp_path / "old.txt").submit(imports_a_package)
        accepted = master.options(environment=tmp_path / "new.txt").submit(imports_a_package)
        assert accepted.result(60) == "iniconfig"


@pytest.mark.parametrize(
    ("constraint", "is_met"),
    [("=1.2", True), ("1.2.*", True), ("==1.2", False), ("=1.20", False), (">=1,<1.2|1.2.3", True)],
)
def test_conda_s_constraints_are_understood(constraint, is_met):
    assert unmet._is_met("solver", constraint, {"solver": "1.2.3"}) is is_met
