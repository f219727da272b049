"""Provides the function that tries a promise on a road."""

from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path

import pytest

pytest.register_assert_rewrite("tests.roads.promises", "tests.roads.trip")

from tests.embedded.conftest import same_app_versions  # noqa: E402
from tests.roads.cases import Case  # noqa: E402
from tests.roads.labs import Labs  # noqa: E402
from tests.roads.promises import PROMISES  # noqa: E402
from tests.roads.trip import Trip  # noqa: E402
from tests.roads.witness import listening  # noqa: E402

__all__ = ["same_app_versions"]


@pytest.fixture(scope="module")
def labs(tmp_path_factory: pytest.TempPathFactory, packages) -> Iterator[Labs]:
    with closing(Labs(tmp_path_factory.mktemp("labs"), packages)) as labs:
        yield labs


@pytest.fixture
def check(labs: Labs, tmp_path: Path) -> Callable[[Case], None]:
    def check(case: Case) -> None:
        promise, road = PROMISES[case.promise], case.road
        site = labs.get(road.place, promise.platforms) if road.has_project else None
        try:
            with listening() as witness:
                trip = Trip(road, tmp_path, witness, site)
                promise.check(trip)
                trip.wait_for_project()
                trip.check_road()
        except BaseException:
            labs.close()  # or its jobs would fail the next tests, too
            raise

    return check
