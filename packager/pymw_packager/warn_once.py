"""Shows a warning only the first time: a map of 10,000 tasks must not print it 10,000 times."""

from __future__ import annotations

import logging
from collections.abc import Callable, Hashable

log = logging.getLogger("pymw")


def _log(message: str) -> None:
    log.warning("%s", message)


class WarnOnce:
    """Remembers the topics that its owner has warned about. Threads may share it."""

    def __init__(self) -> None:
        self._topics: dict[Hashable, object] = {}

    def warn(self, message: str, topic: Hashable = None, show: Callable[[str], object] = _log) -> None:
        """Show a message, unless an earlier one had the same topic.

        Args:
            message: The whole text.
            topic: Equal for two messages that say the same; by default their text.
            show: Shows a text; by default as a warning of the logger "pymw".
        """
        if topic is None:
            topic = message
        # setdefault is atomic. A lock could be held by a thread that a fork does not have.
        this_call = object()
        if self._topics.setdefault(topic, this_call) is not this_call:
            return
        try:
            show(message)
        except BaseException:
            # If the program has turned warnings into errors, each attempt must fail, not only the first.
            del self._topics[topic]
            raise

    def has_warned(self, topic: Hashable) -> bool:
        """Return whether a topic has had its warning, so that a costly check can be skipped."""
        return topic in self._topics
