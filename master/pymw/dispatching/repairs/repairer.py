"""Looks at each attempt that has ended, before the dispatcher does, and holds those that a package may mend.

    interface ──► examined ──────────────────────────────────────► the dispatcher's `ended`
                     └──► the thread "pymw repairs": proof, layers ──┘

Asking the index and making layers takes long, and other results must not wait for it. The dispatcher counts a
held task as running, so it can be cancelled as usual.
"""

from __future__ import annotations

import logging
import threading
import time
from collections.abc import Callable, Iterable
from weakref import WeakSet

from pymw_packager.errors import NetworkError, PackagerError
from pymw_packager.progress import PlainProgress
from pymw_packager.warn_once import WarnOnce

from pymw.dispatching.repairs import notes, reports
from pymw.dispatching.repairs.additions import Additions, Refusal, Verdict
from pymw.dispatching.repairs.causes import Causes, ThisComputer
from pymw.dispatching.repairs.reports import Lack
from pymw.errors import PyMWError
from pymw.interfaces.base import Interface, Task
from pymw.interfaces.environments import NotReadyError
from pymw.tasks.ending import Ending
from pymw.tasks.options import Options

log = logging.getLogger("pymw")

Report = tuple[Task, Ending]

# Seconds for which failed tasks wait for the index: their error may have another cause.
_PATIENCE = 300.0
_PAUSE = 5.0  # seconds between two attempts to reach it
_MAX_SEEN = 10_000  # names in the reports of tasks that have succeeded: a volunteer can invent any number


class Repairer:
    """Repairs the tasks of one master whose interface has the volunteers' worker. Any thread may use it.

    Args:
        interface: Runs the tasks.
        unfinished: Returns all tasks that have not been settled.
        ended: Gets the held tasks back. It tries those again whose ending `is_repaired`.
    """

    def __init__(
        self,
        interface: Interface,
        unfinished: Callable[[], list[Task]],
        ended: Callable[[list[Report]], None],
    ) -> None:
        self._interface = interface
        self._unfinished = unfinished
        self._ended = ended
        self._computer = ThisComputer()
        self._warnings = WarnOnce()
        self._closing = threading.Event()
        self._lock = threading.Lock()
        self._additions: dict[str, Additions] = {}  # by the function's name
        self._held: dict[Task, tuple[Ending, Causes]] = {}
        self._outdated: WeakSet[Task] = WeakSet()  # whose present attempt began before the last addition
        self._seen: set[tuple[str, Lack]] = set()
        self._thread: threading.Thread | None = None
        self._unreachable_since: float | None = None

    def complete(self, tasks: Iterable[Task]) -> None:
        """Give tasks that are about to start the packages which their functions have lacked."""
        with self._lock:
            for task in tasks:
                if not self._may_add(task.options):
                    continue
                additions = self._additions_of(task)
                task.options = additions.completed(task.options)
                # In a run, the job may be an earlier program's, from before the addition.
                if additions.sizes and task.record is not None and task.record.handed:
                    self._outdated.add(task)
                else:
                    self._outdated.discard(task)

    def examined(self, ends: Iterable[Report]) -> Iterable[Report]:
        """Return the attempts that are not held, with their notes."""
        return [(task, end) for task, end in ends if not self._takes(task, end)]

    def holds(self, task: Task) -> bool:
        """Return whether a task's attempt has ended, although the dispatcher has not been told yet."""
        return task in self._held

    def close(self) -> None:
        """Stop working on the held tasks."""
        self._closing.set()

    def _may_add(self, options: Options) -> bool:
        """Return whether PyMW chooses a task's packages: a file that states them is followed as it is."""
        if options.runtime or options.environment not in (None, True):
            return False
        # Otherwise generic has no layers, and the task has all packages of its Python.
        return bool(self._interface.on_volunteers or options.environment or options.packages)

    def _additions_of(self, task: Task) -> Additions:
        """Call it with the lock held."""
        name = task.work.name
        if name not in self._additions:
            self._additions[name] = Additions(name)
            if remembered := self._additions[name].sizes:
                PlainProgress().say(notes.of_memory(task, remembered))
        return self._additions[name]

    def _takes(self, task: Task, end: Ending) -> bool:
        """Hold an attempt that a package may mend; for any other, write the notes and return False."""
        reported = [] if task.done() or end.error is not None else reports.of(end)
        if not reported:
            return False
        try:
            if not reports.has_failed(end):
                self._note_success(task, end, reported)
                return False
            causes = self._computer.causes(reported, reports.packages_of(end))
        except Exception:  # the program's own finders may raise anything, and the task must still end
            log.debug("what a task has lacked cannot be looked up", exc_info=True)
            return False
        if not (causes.packages and self._may_add(task.options)):
            end.advice = notes.of_failure(task, causes, _not_chosen(causes.packages, task.options))
            return False
        with self._lock:
            self._held[task] = end, causes
            if self._thread is None:
                self._thread = threading.Thread(target=self._work, name="pymw repairs", daemon=True)
                self._thread.start()
        return True

    def _note_success(self, task: Task, end: Ending, reported: list[Lack]) -> None:
        function = task.work.name
        if len(self._seen) > _MAX_SEEN or all((function, lack) in self._seen for lack in reported):
            return
        self._seen.update((function, lack) for lack in reported)
        causes = self._computer.causes(reported, reports.packages_of(end))
        packages = causes.packages
        if task.options.runtime or task.options.environment is False:  # the user wants none
            packages = []
        if causes.modules or packages:
            self._warnings.warn(notes.of_success(task, causes.modules, packages))

    # The thread.

    def _work(self) -> None:
        while True:
            with self._lock:
                if self._closing.is_set() or not self._held:
                    self._thread = None
                    return
                task, (end, causes) = next(iter(self._held.items()))
            try:
                if not task.done():
                    self._repair(task, end, causes)
            except Exception:  # otherwise the task would never end
                if not self._closing.is_set():
                    log.exception("the packages that a task has lacked cannot be added")
            self._give_back(task, end)

    def _give_back(self, task: Task, end: Ending) -> None:
        try:
            self._ended([(task, end)])
        except Exception:  # this thread must stay for the other tasks
            log.exception("the end of a task cannot be handled")
            task.stop()
        with self._lock:
            if self._held[task][0] is end:  # its next attempt may have ended already
                del self._held[task]

    def _repair(self, task: Task, end: Ending, causes: Causes) -> None:
        """Add the packages that an attempt has lacked; note in its ending what has come of that."""
        with self._lock:
            additions = self._additions_of(task)
        verdict = self._verdict(task, additions, causes.packages)
        if verdict.added:
            log.warning("%s", notes.of_addition(task, verdict.added))
            self._update_unfinished(task.work.name, additions)
        with self._lock:
            is_outdated = task in self._outdated
        # Not only if it has named an added package: that may have come as the dependency of another.
        end.is_repaired = is_outdated and any(name not in verdict.refused for name in causes.packages)
        end.advice = notes.of_failure(task, causes, verdict.refused)

    def _verdict(self, task: Task, additions: Additions, packages: list[str]) -> Verdict:
        """Add packages; wait for a while if the index or the project does not answer."""
        while True:
            try:
                verdict = additions.add(packages, task, self._interface, self._computer.catalogue)
                self._unreachable_since = None
                return verdict
            except (PyMWError, PackagerError) as error:
                reason = str(error).rstrip(".")
                if not (isinstance(error, NotReadyError | NetworkError) and self._waits(task, reason)):
                    return Verdict({}, {name: Refusal(reason, (name,)) for name in packages})

    def _waits(self, task: Task, reason: str) -> bool:
        """Pause before the next attempt; return False if there must be none."""
        self._unreachable_since = self._unreachable_since or time.monotonic()
        if task.done() or time.monotonic() - self._unreachable_since > _PATIENCE:
            return False
        self._warnings.warn(f"a task lacks a package, and PyMW keeps trying to add it: {reason}", "waiting")
        return not self._closing.wait(_PAUSE)

    def _update_unfinished(self, function: str, additions: Additions) -> None:
        """Give the new packages to the function's other tasks, so that they don't all fail once."""
        # An Executor's task drops its function when it has ended, which may be just now.
        tasks = [task for task in self._unfinished() if getattr(task.work, "name", None) == function]
        tasks = [task for task in tasks if self._may_add(task.options)]
        with self._lock:
            for task in tasks:
                task.options = additions.completed(task.options)
            self._outdated.update(tasks)
        self._interface.renew(tasks)


def _not_chosen(packages: list[str], options: Options) -> dict[str, Refusal]:
    """Return the refusals for a task whose packages PyMW does not choose; none if it can have no layers."""
    if options.runtime or options.environment is False:
        return {}
    reason = "the task has no layers"
    if isinstance(options.environment, str):
        reason = f"{options.environment} does not list it"
    return {name: Refusal(reason, (name,)) for name in packages}
