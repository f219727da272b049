"""Makes one attempt of a task late. With a short limit, a busy computer would make the next ones late too."""

from typing import Any


def exceed_limit(task: Any) -> None:
    """End the time limit of a running task now."""
    dispatcher = task.owner
    with dispatcher._lock:
        dispatcher._limits.watch(task, 0)
        dispatcher._tell()
