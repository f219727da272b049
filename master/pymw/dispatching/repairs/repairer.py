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
from pathlib import Path
from typing import NamedTuple
from weakref import WeakKeyDictionary, WeakSet

from pymw_packager.errors import NetworkError, PackagerError
from pymw_packager.progress import PlainProgress
from pymw_packager.warn_once import WarnOnce
from pymw_worker.formats import outcome

from pymw.dispatching import other_environment
from pymw.dispatching.repairs import local_objects, notes, reports, symptoms
from pymw.dispatching.repairs.additions import NO_HELP, Additions, Refusal, Verdict
from pymw.dispatching.repairs.causes import Causes, ThisComputer
from pymw.dispatching.repairs.reports import Lack
from pymw.dispatching.repairs.started_programs import StartedPrograms
from pymw.errors import PyMWError
from pymw.interfaces import task_imports
from pymw.interfaces.base import Interface, Task
from pymw.interfaces.environments import NotReadyError
from pymw.system import doubts
from pymw.tasks.ending import Ending
from pymw.tasks.options import Options

log = logging.getLogger("pymw")

Report = tuple[Task, Ending]

# Seconds for which a failed task waits for the index: as in any outage if its error names what it has
# lacked, and briefly otherwise, because the error may have another cause.
_OUTAGE_SECONDS = 86_400.0
_PATIENCE = 300.0
_PAUSE = 5.0  # seconds between two attempts to reach it
_MAX_SEEN = 10_000  # names in the reports of tasks that have succeeded: a volunteer can invent any number


class _Held(NamedTuple):
    """A failed attempt that a package may mend.

    Attributes:
        causes: What it has lacked.
        named: The packages among these that its error names.
        deadline: The monotonic time until which it waits for the index.
    """

    end: Ending
    causes: Causes
    named: list[str]
    deadline: float


class _Trial(NamedTuple):
    """How a task has failed before it got some packages, and the bytes of each."""

    symptom: symptoms.Symptom
    sizes: dict[str, int]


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
        self._programs = StartedPrograms(self._computer, interface.on_volunteers)
        self._warnings = WarnOnce()
        self._doubts = doubts.Doubts()
        self._closing = threading.Event()
        self._lock = threading.Lock()
        self._additions: dict[str, Additions] = {}  # by the function's name
        self._held: dict[Task, _Held] = {}
        self._outdated: WeakSet[Task] = WeakSet()  # whose present attempt began before the last addition
        self._trials: WeakKeyDictionary[Task, _Trial] = WeakKeyDictionary()
        self._seen: set[tuple[str, Lack]] = set()
        self._thread: threading.Thread | None = None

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
        passed = [(task, end) for task, end in ends if not self._takes(task, end)]
        for task, end in passed:
            if reports.has_failed(end) and not end.advice:
                end.advice = notes.of_unstarted_command(task, end)
        if self._trials:
            for task, end in passed:
                self._judge_trial(task, end)
        return passed

    def holds(self, task: Task) -> bool:
        """Return whether a task's attempt has ended, although the dispatcher has not been told yet."""
        return task in self._held

    def holds_any(self) -> bool:
        """Return whether tasks wait for a package that they have lacked."""
        return bool(self._held)

    def close(self) -> None:
        """Stop working on the held tasks."""
        self._closing.set()

    def _may_add(self, options: Options) -> bool:
        """Return whether PyMW chooses a task's packages: a file that states them is followed as it is."""
        if options.runtime or options.shared_disk or options.environment not in (None, True):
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
        if not task.done() and self._note_local_object(task, end):
            return False
        if task.options.shared_disk:  # it has all packages that the program has
            other_environment.check(task, end, self._doubts)
            return False
        reported = [] if task.done() or end.error is not None else reports.of(end)
        found_only_here = [] if task.done() or self._interface.on_volunteers else reports.found_by(end)
        try:
            self._programs.check(task, end)
            if found_only_here:
                self._note_found(task, end, found_only_here)
            if not reported:
                return False
            if not reports.has_failed(end):
                self._note_success(task, end, reported)
                return False
            if reports.has_failed_for_file(end):  # and not for what its libraries have probed for
                reported = reports.named_by_exception(end, reported)
            present = reports.packages_of(end)
            causes = self._computer.causes(reported, present)
            proven = self._computer.causes(reports.named_by_error(end, reported), present)
        except Exception:  # the program's own finders may raise anything, and the task must still end
            log.debug("what a task has lacked cannot be looked up", exc_info=True)
            return False
        if not (causes.packages and self._may_add(task.options)):
            refused = _not_chosen(causes.packages, task.options)
            end.advice = notes.of_failure(task, end, causes, refused, proven.packages)
            if proven.programs:  # as for a missing file: the error looks like the function's own
                self._doubts.warn(f"{task.work.name} has failed. {end.advice}", topic=task.work.name)
            return False
        self._hold(task, end, causes, proven)
        return True

    def _hold(self, task: Task, end: Ending, causes: Causes, proven: Causes) -> None:
        """Keep an attempt for the thread that looks for its packages. Its error names the `proven` ones."""
        patience = _OUTAGE_SECONDS if proven.packages else _PATIENCE
        with self._lock:
            self._held[task] = _Held(end, causes, proven.packages, time.monotonic() + patience)
            if self._thread is None:
                self._thread = threading.Thread(target=self._work, name="pymw repairs", daemon=True)
                self._thread.start()

    def _judge_trial(self, task: Task, end: Ending) -> dict[str, int]:
        """Keep or take back the packages that a task has tried. Return them if its next attempt decides."""
        if task.done() or end.status not in outcome.STATUSES:  # a lost or late attempt shows nothing
            return {}
        with self._lock:
            trial = self._trials.pop(task, None)
            if trial is None:
                return {}
            additions = self._additions_of(task)
        if symptoms.of(end).error != trial.symptom.error:
            additions.confirm(trial.sizes)
        elif end.is_repaired:  # a library may have one message for all that it lacks
            return trial.sizes
        elif dropped := additions.take_back(trial.sizes, trial.symptom.kind):
            log.warning("%s", notes.of_taking_back(task, dropped))
        return {}

    def _note_local_object(self, task: Task, end: Ending) -> bool:
        """Say if a task needs an object of the program's processes; return whether that has failed it."""
        if reports.has_failed(end):
            note = local_objects.of_failure(end)
            end.advice = note or end.advice
            return bool(note)
        if not self._interface.on_volunteers and (warning := local_objects.of_rehearsal(task, end)):
            self._doubts.warn(warning)
        return False

    def _is_news(self, task: Task, reported: list[Lack]) -> bool:
        """Return whether a function reports some of these things for the first time, and remember them."""
        entries = {(task.work.name, lack) for lack in reported}
        if len(self._seen) > _MAX_SEEN or entries <= self._seen:
            return False
        self._seen.update(entries)
        return True

    def _note_found(self, task: Task, end: Ending, found: list[Lack]) -> None:
        """Name what a task has found only because it runs on the program's computer."""
        if task.bundle is None or not self._is_news(task, found):
            return
        causes = self._computer.causes(found, reports.packages_of(end))
        packages = causes.packages
        if packages:
            imports = task_imports.of(task.bundle)
            modules = imports.certain | imports.optional
            sent = self._computer.catalogue.sent_with(modules, task.options.packages)
            packages = [name for name in packages if name not in sent]
        listed = dict(task.options.listed_files)
        programs = [path for path in causes.programs if Path(path).name not in listed]
        if packages or programs:
            self._doubts.warn(notes.of_rehearsal(task, packages, programs))

    def _note_success(self, task: Task, end: Ending, reported: list[Lack]) -> None:
        if not self._is_news(task, reported):
            return
        causes = self._computer.causes(reported, reports.packages_of(end))
        packages = causes.packages
        if packages:
            catalogue = self._computer.catalogue
            in_bundle = catalogue.in_bundle(task.bundle.modules) if task.bundle else set()
            packages = catalogue.worth_naming(packages, reports.packages_of(end))
            packages = [name for name in packages if name not in in_bundle]
        if task.options.runtime or task.options.environment is False:  # the user wants none
            packages = []
        if causes.modules or packages or causes.programs:
            with doubts.Collecting(task.work.doubts):  # a process reports each lack only once
                self._doubts.warn(notes.of_success(task, end, causes.modules, packages, causes.programs))

    # The thread.

    def _work(self) -> None:
        while True:
            with self._lock:
                if self._closing.is_set() or not self._held:
                    self._thread = None
                    return
                task, held = next(iter(self._held.items()))
            try:
                if not task.done():
                    self._repair(task, held)
            except (NotReadyError, NetworkError) as error:
                self._wait(str(error).rstrip("."))
                continue
            except Exception:  # otherwise the task would never end
                if not self._closing.is_set():
                    doubts.log_exception("the packages that a task has lacked cannot be added")
            self._give_back(task, held.end)

    def _wait(self, reason: str) -> None:
        """Pause before the next attempt to reach the index, and end the tasks that have waited enough."""
        now = time.monotonic()
        with self._lock:
            overdue = {task: held for task, held in self._held.items() if now >= held.deadline}
        for task, held in overdue.items():
            refused = {name: Refusal(reason, (name,)) for name in held.causes.packages}
            held.end.advice = notes.of_failure(task, held.end, held.causes, refused, held.named)
            self._give_back(task, held.end)
        if self._held:
            message = f"a task lacks a package, and PyMW keeps trying to add it: {reason}"
            self._warnings.warn(message, "waiting")
            self._closing.wait(_PAUSE)

    def _give_back(self, task: Task, end: Ending) -> None:
        try:
            self._ended([(task, end)])
        except Exception:  # this thread must stay for the other tasks
            doubts.log_exception("the end of a task cannot be handled")
            task.stop()
        with self._lock:
            if self._held[task].end is end:  # its next attempt may have ended already
                del self._held[task]

    def _repair(self, task: Task, held: _Held) -> None:
        """Add the packages that an attempt has lacked; record the outcome in its ending."""
        with self._lock:
            additions = self._additions_of(task)
        end, causes = held.end, held.causes
        symptom = symptoms.of(end, names_package=bool(held.named))
        useless = [name for name in additions.useless_for(symptom.kind) if name in causes.packages]
        promising = [name for name in causes.packages if name not in useless]
        # Libraries try many optional imports. These are added only if the named packages are not enough.
        named = [name for name in promising if name in held.named]
        verdict = self._verdict(task, additions, named, held.named) if named else Verdict({}, {})
        if not (verdict.added or self._gets_any(task, named, verdict)):
            verdict = self._verdict(task, additions, promising, held.named)
        verdict.refused.update({name: Refusal(NO_HELP, (name,)) for name in useless})
        if verdict.added:
            log.warning("%s", notes.of_addition(task, verdict.added))
            self._update_unfinished(task.work.name, additions)
        end.is_repaired = self._gets_any(task, causes.packages, verdict)
        end.advice = notes.of_failure(task, end, causes, verdict.refused, held.named)
        undecided = self._judge_trial(task, end) | additions.on_trial(causes.packages)
        if end.is_repaired and undecided:
            with self._lock:
                self._trials[task] = _Trial(symptom, undecided)

    def _gets_any(self, task: Task, packages: list[str], verdict: Verdict) -> bool:
        """Return whether a task's next attempt may have one of the packages that its last one has lacked."""
        with self._lock:
            is_outdated = task in self._outdated
        # Not only an added package: it may have come as the dependency of another.
        return is_outdated and any(name not in verdict.refused for name in packages)

    def _verdict(self, task: Task, additions: Additions, packages: list[str], named: list[str]) -> Verdict:
        """Add packages. Raises NotReadyError or NetworkError if the project or the index does not answer."""
        try:
            return additions.add(packages, named, task, self._interface, self._computer.catalogue)
        except (NotReadyError, NetworkError):
            raise
        except (PyMWError, PackagerError) as error:
            reason = str(error).rstrip(".")
            return Verdict({}, {name: Refusal(reason, (name,)) for name in packages})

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
