"""`make compare` fails for the reasons that it states, and for no others."""

import pytest

from benchmarks.compare import catalogue
from benchmarks.compare.measuring import RIGHT, STOPPED, WRONG, Cost
from benchmarks.compare.verdicts import Costs, faults
from benchmarks.features.catalogue import FEATURES

USUAL = Cost(RIGHT, 2.0, 100.0)


@pytest.mark.parametrize(
    ("ours", "release", "is_cost_needed", "expected"),
    [
        (Cost(RIGHT, 3.0, 150.0), USUAL, False, []),
        (Cost(RIGHT, 4.0, 100.0), USUAL, False, ["2.0 times the time of the release at size 10"]),
        (Cost(RIGHT, 2.0, 160.0), USUAL, False, ["1.6 times the memory of the release at size 10"]),
        (Cost(RIGHT, 4.0, 100.0), USUAL, True, []),
        (Cost(RIGHT, 4.0, 100.0), USUAL._replace(ending=WRONG), False, []),
        (Cost(RIGHT, 32.0, 100.0), USUAL, True, ["16.0 times the time at ten times the size"]),
        (USUAL._replace(ending=WRONG), USUAL, True, ["a wrong value or exception"]),
        (USUAL._replace(ending=STOPPED), USUAL, True, ["stopped at its limit"]),
    ],
)
def test_what_fails_at_the_larger_size(ours, release, is_cost_needed, expected):
    assert faults(Costs([USUAL, ours], [USUAL, release]), is_cost_needed) == expected


def test_the_catalogue_names_only_programs_that_exist():
    assert {*catalogue.ON_CLIENT, *catalogue.NEEDED_COSTS} <= set(catalogue.PROGRAMS)


def test_each_feature_has_its_own_name_and_two_different_programs_that_compile():
    assert len({feature.name for feature in FEATURES}) == len(FEATURES)
    for feature in FEATURES:
        ours, peer = feature.sides(20)
        assert (ours.command, ours.files) != (peer.command, peer.files), feature.name
        for side in (ours, peer):
            compile(side.files.get("program.py", ""), feature.name, "exec")
