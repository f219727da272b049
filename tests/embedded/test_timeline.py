"""The bars of the owner's timeline can be drawn, whatever times the project has."""

import itertools

from pymw_server.embedded.web import timeline


def test_no_bar_ends_before_it_begins():
    """A start can be later than the page's time, and the server's clock can be set back."""
    for state, sent, started in itertools.product(timeline.State, (90, 110), (None, 95, 105)):
        times = {"sent": sent, "started": started, "received": 99, "elapsed": 3, "held": 4, "lost": 0}
        (attempt,) = timeline._in_lanes([{"state": state, **times}], lanes=1, now=100)
        assert attempt.start <= attempt.end and attempt.lost == 0
