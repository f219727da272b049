"""Tasks for a Python that PyMW cannot send, such as the C:\\Python25 of a volunteer."""

import pytest
from pymw.tasks.options import HERE
from pymw_packager.errors import IncompleteError
from pymw_packager.layers.plan import Plan
from pymw_packager.layers.planner import Planner
from pymw_packager.layers.targets import Target
from pymw_packager.layers.wanted import Request
from pymw_packager.warn_once import WarnOnce

from tests.layers.planning import LINUX, WINDOWS

WITHOUT_A_PYTHON = Target(LINUX.platform, takes_layers=True)


def plan(request, targets):
    return Planner(HERE, lambda: "", WarnOnce()).plan(request, targets)


@pytest.mark.parametrize("pythons", ["2.5", "2.5-2.7", "3.6", "3.9"])
@pytest.mark.parametrize("targets", [[WINDOWS], [WINDOWS, LINUX], [WINDOWS, WITHOUT_A_PYTHON]])
def test_a_task_without_packages_goes_to_all_platforms_as_it_is(pythons, targets):
    assert plan(Request(pythons), targets) == Plan()


def test_a_task_that_asks_for_layers_is_refused():
    with pytest.raises(IncompleteError, match=r"not 2\.5"):
        plan(Request("2.5", environment=True), [WINDOWS])
