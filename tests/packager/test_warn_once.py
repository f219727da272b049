"""A warning appears once for each topic."""

import pytest
from pymw_packager.warn_once import WarnOnce


def test_the_text_is_the_topic_unless_another_is_given(caplog):
    warnings = WarnOnce()
    for message in ("100% full", "100% full", "slow"):
        warnings.warn(message)
    for jobs in (3, 4):
        warnings.warn(f"{jobs} jobs wait", topic="waiting")
    assert caplog.messages == ["100% full", "slow", "3 jobs wait"]
    assert warnings.has_warned("waiting")
    assert not WarnOnce().has_warned("waiting")


def test_a_warning_that_is_an_error_raises_each_time():
    def refuse(message):
        raise UserWarning(message)

    warnings = WarnOnce()
    for _ in range(2):
        with pytest.raises(UserWarning):
            warnings.warn("stale", show=refuse)
