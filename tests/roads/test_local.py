"""The promises on this computer."""

import pytest

from tests.roads import cases, roads

pytestmark = [pytest.mark.slow, pytest.mark.soak]


@cases.at(roads.LOCAL)
def test_promise(case, check):
    check(case)
