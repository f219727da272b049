"""A server's clock on a Mac, whose time.monotonic() stands still while the lid is closed."""

from types import SimpleNamespace

import pytest
from pymw_server.embedded.http import rounds


def test_sleep_is_not_a_jump_of_the_clock(monkeypatch: pytest.MonkeyPatch) -> None:
    slept = 0.0
    mac = SimpleNamespace(
        time=lambda: 1e9 + slept,
        monotonic=lambda: 5.0,
        CLOCK_MONOTONIC=6,
        clock_gettime=lambda _: 5.0 + slept,
    )
    monkeypatch.setattr(rounds, "time", mac)
    clock = rounds.SystemClock(0)
    slept = 8 * 3600.0
    assert clock.jump() == 0 and clock.is_trusted
