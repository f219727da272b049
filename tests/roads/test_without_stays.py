"""The promises on a project whose workers cannot stay."""

import pytest

from tests.roads import cases, roads

pytestmark = [pytest.mark.slow, pytest.mark.soak]


@cases.at(roads.WITHOUT_STAYS)
def test_promise(case, check):
    check(case)
