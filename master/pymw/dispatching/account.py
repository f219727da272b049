"""The account of where a master's unfinished tasks are.

`future.state`, `master.why()`, the progress bar and `pymw status` all read it here, so that they agree. The
first of these that applies is a task's reason: the interface's reason for that task; that a worker has it;
the long step that the interface is in; that it is in line.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from pymw.boinc.protocol.waiting_reasons import Census, Reason, Share, spread
from pymw.interfaces.base import Interface, Task

RUNNING = Reason("running", "a worker has it", is_running=True)
IN_LINE = Reason("in line", "it is in line for a worker", is_running=False)

# The most tasks whose reasons are looked up, of those that workers have and of the others.
_SAMPLE_OF_STARTED = 400
_SAMPLE_OF_WAITING = 100


def in_line(interface: Interface) -> Reason:
    """Return the reason of tasks that no worker has, and of which the interface knows nothing."""
    return interface.preparation.reason() or IN_LINE


def reasons(interface: Interface, tasks: Sequence[Task]) -> dict[Task, Reason]:
    """Return the reason of each of these tasks, which the interface has."""
    stated, waiting = interface.reasons(tasks), in_line(interface)
    reasons = {}
    for task in tasks:
        reason = stated.get(task) or (RUNNING if task.running() else waiting)
        reasons[task] = replace(reason, is_running=task.running()) if reason.is_running is None else reason
    return reasons


def shares(interface: Interface, handed_over: Sequence[Task], queued: int) -> list[Share]:
    """Count tasks by their reasons, given those that the interface has and the number of the others."""
    started, waiting = list[Task](), list[Task]()
    for task in handed_over:
        (started if task.running() else waiting).append(task)
    census = Census()
    for tasks, most in ((started, _SAMPLE_OF_STARTED), (waiting, _SAMPLE_OF_WAITING)):
        if tasks:
            sample = reasons(interface, spread(tasks, most))
            census.add([(reason, 1) for reason in sample.values()], len(tasks))
    census.add([(in_line(interface), 1)], queued)
    return census.shares()
