"""The promises on a shared disk."""

import pytest

from tests.roads import cases, roads

pytestmark = [pytest.mark.slow, pytest.mark.soak]


@cases.at(roads.SHARED_DISK)
def test_promise(case, check):
    check(case)
