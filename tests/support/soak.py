"""Sets how often random tests are repeated: `make soak` has time for them, `make test-all` does not."""

import os

import pytest

SOAKING = os.environ.get("PYMW_SOAK", "") not in ("", "0")


def rounds(usually: int, soaking: int) -> int:
    """Return how often to try. `make soak` finds a test that calls this in its body; others need its mark."""
    return soaking if SOAKING else usually


def only_soaking(reason: str) -> list[pytest.MarkDecorator]:
    """Return the marks of tests that are always too slow for `make test`. reason: why they take so long."""
    return [pytest.mark.soak, pytest.mark.only_if(SOAKING, reason=reason)]


def more(*cases: object) -> list[object]:
    """Return further cases of a parametrized test, for `make soak`."""
    marks = only_soaking("make test-all has another case of its kind")
    return [pytest.param(*(case if isinstance(case, tuple) else (case,)), marks=marks) for case in cases]
