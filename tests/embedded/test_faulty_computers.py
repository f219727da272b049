"""A computer that fails at all its jobs fails no call, and makes a study at most a fifth longer."""

from dataclasses import replace
from functools import cache
from itertools import product

import pytest

from tests.embedded import faulty_computers
from tests.embedded.faulty_computers import HOUR, Study
from tests.support.endings import OF_CLIENTS, OF_WORKERS
from tests.support.soak import more

pytestmark = pytest.mark.slow

STUDIES = {
    "night": Study(6, 600, computers=2, night=6 * HOUR, next_rpc_delay=600),
    "busy": Study(20, 600, computers=2, deadline=1800, next_rpc_delay=60),
    "quorum": Study(15, 600, computers=3, deadline=1800, quorum=2, next_rpc_delay=60),
    "idle": Study(1, 600, computers=2, waves=20, next_rpc_delay=60),
}
LARGE = Study(300, 1800, computers=4, next_rpc_delay=60)


def cases():
    """CI tries each ending at night, where it does most harm, and a few in the other situations."""
    for number, ending in enumerate([*OF_WORKERS, *OF_CLIENTS]):
        for situation, is_late in product(STUDIES, (False, True)):
            is_hardest = is_late == (situation == "idle")
            is_in_ci = is_hardest and (situation == "night" or number % 16 == 0)
            case = (ending, situation, is_late)
            yield from [case] if is_in_ci else more(case)


@pytest.fixture(scope="module")
def seconds_without_it(tmp_path_factory):
    return cache(lambda study: faulty_computers.run(tmp_path_factory.mktemp("healthy"), study).seconds)


@pytest.mark.parametrize(
    ("ending", "situation", "is_late"), list(cases()), ids=lambda value: getattr(value, "name", None)
)
def test_no_ending_harms_a_study(tmp_path, seconds_without_it, ending, situation, is_late):
    outcome = faulty_computers.run(tmp_path, STUDIES[situation], ending, is_late)
    assert outcome.spoiled and not outcome.failed
    assert outcome.seconds <= 1.2 * seconds_without_it(STUDIES[situation])


@pytest.mark.parametrize("night", more(0, 12 * HOUR))
def test_a_small_container_harms_no_study_of_300_calls(tmp_path, seconds_without_it, night):
    study = replace(LARGE, night=night)
    outcome = faulty_computers.run(tmp_path, study, OF_WORKERS[0])
    assert not outcome.failed and outcome.spoiled < 100
    assert outcome.seconds <= 1.2 * seconds_without_it(study)
