"""Decides from a program's costs whether the comparison fails."""

from typing import NamedTuple

from benchmarks.compare.measuring import RIGHT, STOPPED, Cost

SCALES = (1, 10)
MOST_RATIO = 1.5  # to the release's cost
MOST_GROWTH = 15  # of the cost, at ten times the size


class Costs(NamedTuple):
    """The costs of a program in one place, for each of SCALES."""

    ours: list[Cost]
    release: list[Cost]


def faults(costs: Costs, is_cost_needed: bool) -> list[str]:
    """Return a few words for each way in which a program fails."""
    if endings := {cost.ending for cost in costs.ours} - {RIGHT}:
        return ["stopped at its limit" if endings == {STOPPED} else "a wrong value or exception"]
    found = [f"{each} at ten times the size" for each in _excesses(costs.ours[1], costs.ours[0], MOST_GROWTH)]
    for scale, ours, theirs in zip(SCALES, costs.ours, costs.release, strict=True):
        if theirs.ending == RIGHT and not is_cost_needed:  # a wrong value is cheap
            found += [
                f"{each} of the release at size {scale}" for each in _excesses(ours, theirs, MOST_RATIO)
            ]
    return found


def _excesses(cost: Cost, base: Cost, most: float) -> list[str]:
    ratios = {"time": cost.seconds / base.seconds, "memory": cost.megabytes / base.megabytes}
    return [f"{ratio:.1f} times the {name}" for name, ratio in ratios.items() if ratio > most]
