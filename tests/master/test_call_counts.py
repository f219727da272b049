"""A master counts each call once, however its tasks group and repeat them."""

import pymw
import pytest


def every_fourth_raises(number):
    if number % 4 == 0:
        raise ValueError(f"bad {number % 8}")
    return number


@pytest.mark.parametrize("retries", [0, 1])
@pytest.mark.parametrize("chunksize", [None, 1, 7])
def test_a_map_s_calls_are_counted_with_their_errors(chunksize, retries):
    with pymw.Master(1, retries=retries) as master:
        list(master.map(every_fourth_raises, range(200), chunksize=chunksize, errors="return"))
    (counts,) = master._interface.function_counts.values()
    assert (counts.submitted, counts.finished, counts.failed, counts.cancelled) == (200, 150, 50, 0)
    assert counts.causes == {"ValueError: bad 0": 25, "ValueError: bad 4": 25}
