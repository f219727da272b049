"""Sets how often random tests are repeated: `make soak` has time for them, `make test-all` does not."""

import os

import pytest

SOAKING = os.environ.get("PYMW_SOAK", "") not in ("", "0")


def rounds(usually: int, soaking: int) -> int:
    """Return how often to try. `make soak` finds a test that calls this in its body; others need its mark."""
    return soaking if SOAKING else usually


def only_soaking(reason: str) -> pytest.MarkDecorator:
    """Return the mark of tests that only `make soak` runs. reason: why `make test-all` leaves them out."""
    return pytest.mark.soak(only_because=reason)


def is_left_to_soak(item: pytest.Item) -> bool:
    """Return whether a test is marked by `only_soaking`, and this run is no soak."""
    return not SOAKING and any("only_because" in mark.kwargs for mark in item.iter_markers("soak"))


def more(*cases: object) -> list[object]:
    """Return further cases of a parametrized test, for `make soak`."""
    marks = only_soaking("make test-all has another case of its kind")
    return [pytest.param(*(case if isinstance(case, tuple) else (case,)), marks=marks) for case in cases]
