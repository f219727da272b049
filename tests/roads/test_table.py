"""The table itself: CI has every pair of choices, and the manual has every section that it names."""

from itertools import combinations

from tests.docs.blocks import ROOT, anchors_of
from tests.roads import cases, limits
from tests.roads.promises import PROMISES


def pairs_in(chosen):
    return {pair for case in chosen for pair in combinations((case.promise, *case.road), 2)}


def test_ci_has_every_pair_that_the_soak_has():
    everything = [case for promise in PROMISES for case in cases.cases_of(promise)]
    assert pairs_in(cases.covering()) == pairs_in(everything)
    assert {case.promise for case in cases.covering() if case.road.has_parts} == set(PROMISES)
    grouped = {case.promise for case in everything if case.road.groups_submits}
    assert {case.promise for case in cases.covering() if case.road.groups_submits} == grouped


def test_each_promise_and_limit_names_a_section_of_the_manual():
    all_limits = [limit for limit in vars(limits).values() if isinstance(limit, limits.Limit)]
    for row in *PROMISES.values(), *all_limits:
        page, anchor = row.page.split("#")
        assert anchor in anchors_of(ROOT / "docs" / "scientists" / page), row.page
