"""The promises on a project whose workers stay."""

import pytest

from tests.roads import cases, roads

pytestmark = [pytest.mark.slow, pytest.mark.soak]


@cases.at(roads.WITH_STAYS)
def test_promise(case, check):
    check(case)
