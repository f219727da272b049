"""The default interface: runs tasks on the cores of this computer.

    the program's process                                           a worker process (interfaces/pool)
    ┌───────────────────────────────────────────────┐              ┌───────────────────────────────────┐
    │ the dispatcher's and the program's threads    │   batches    │ runs one task after the other,    │
    │   MulticoreInterface.start, cancel, time_out ─┼── socket ───►│ in its own session                │
    │                  ▼                            │              │                                   │
    │   WorkerPool: backlog ─► Worker ─► Process  ◄─┼── memory ───►│ position, limit, unsent reports,  │
    │                  ▲                            │              │ the end of stdout and stderr      │
    │ the thread "pymw multicore" (Loop)            │   reports    │                                   │
    │   reads, starts and replaces processes, and ◄─┼── socket ────┤                                   │
    │   calls the dispatcher                        ├── pipe ─────►│ dies when the pipe closes         │
    └───────────────────────────────────────────────┘              └───────────────────────────────────┘

The threads share the WorkerPool, under its lock. Processes share nothing with each other: a worker that dies
while it holds the lock of a common queue is what hangs multiprocessing.Pool (bpo-22393). The shared memory
outlives a process, and tells which task it died in, what that printed, and the values of the tasks before it.

The rules:

* Never block on a socket or call the dispatcher with the lock held: callbacks submit and cancel.
* A death fails only the task at the process's position. Its other tasks go back to the backlog.
* A task never runs in two processes. To take one back, the master writes the limit and then reads the
  position; the worker writes its position and then reads the limit.
* Only the master holds the pipe. A fork of the program closes its copy, or workers would outlive the master.
"""

from __future__ import annotations

from pymw.interfaces.multicore.interface import MulticoreInterface

__all__ = ["MulticoreInterface"]
