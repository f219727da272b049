"""Combines calls of a map into jobs, between a master and an interface where starting a job costs seconds.

The master sees a separate task for each call. So each one fails, is cancelled, counted, retried and saved in
a run separately. calls_per_job.py decides how many calls a job gets.

If jobs outlive the program, all calls get theirs in advance (advance.py). Such jobs never end early, not
even after a crash, because only the program could send their remaining calls out again.
"""

from __future__ import annotations

import logging
import math
import re
import threading
import time
import weakref
from bisect import insort
from collections import deque
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from typing import Any

from pymw_packager.layers.plan import Plan
from pymw_worker.errors import Unloadable

from pymw.boinc.protocol.backend import LimitExceeded
from pymw.boinc.protocol.jobs import TYPICAL_FPOPS
from pymw.boinc.protocol.waiting_reasons import Reason
from pymw.errors import ArgumentError, InterfaceError, PyMWError, ResultsDisagree
from pymw.files import parcels
from pymw.interfaces.abilities import Replace
from pymw.interfaces.base import Interface, Listener, Task
from pymw.interfaces.packing.advance import PORTION, Reserve
from pymw.interfaces.packing.calls_per_job import Calls, Group, JobSize, Limits, Sizes
from pymw.interfaces.packing.job import PackedJob, calls_of
from pymw.programs.bundles import several_calls
from pymw.programs.code_bundle import CodeBundle
from pymw.programs.user_function import UserFunction
from pymw.tasks import ending
from pymw.tasks.dependence import NO_ROOM, Dependence
from pymw.tasks.ending import Ending
from pymw.tasks.options import Options

_PROCESSORS = 2  # assumed for a computer if the number is unknown
_LEAST_PROCESSORS = 16  # assumed in all if the interface does not know: others show only when they take a job
_MAX_PROCESSORS = 256  # the maximum that a computer can claim
_REMEMBERED = 100  # code bundles whose run times are kept
_TASKS = 100_000  # the maximum number here: with more known tasks, they can be distributed better
_FILES_AT_ONCE = 64 << 20  # bytes of the files of jobs that are made together, and so are in memory
_UNPACKED = Reason("unpacked", "it goes into a later job, behind those that the project has")

log = logging.getLogger("pymw")


class Packer(Interface):
    """An interface that passes its tasks to another one, and combines calls of a map into jobs.

    It sends jobs in the master's thread, which asks for room or for work after each event. Only `_repack`
    runs in the interface's.
    """

    def __init__(self, interface: Interface, to_keep: bool) -> None:
        """Wrap the interface that runs the jobs. With `to_keep`, each value is needed as bytes, for a run."""
        self._interface = interface
        self._to_keep = to_keep
        self._outlives = to_keep and type(interface).adopt is not Interface.adopt
        self.must_start_early = interface.must_start_early
        self.origin = interface.origin
        self.preparation = interface.preparation
        self.has_runtimes = interface.has_runtimes
        self.on_volunteers = interface.on_volunteers
        # A map may be garbage-collected by a thread that holds the lock, and then cancels its calls.
        self._lock = threading.RLock()
        # By function, and the digest of its bundle. The groups of one list differ in their options.
        self._groups: weakref.WeakKeyDictionary[UserFunction, dict[str, list[Group]]]
        self._groups = weakref.WeakKeyDictionary()
        self._reserves: weakref.WeakKeyDictionary[Group, Reserve] = weakref.WeakKeyDictionary()
        self._starting: Group | None = None  # whose newest jobs the interface does not have yet
        self._sizes: dict[tuple[str, bool], Sizes] = {}  # the least recently used first
        self._single: deque[Task] = deque()  # waiting for a separate job, the most urgent first
        self._jobs: dict[Task, tuple[Task, int]] = {}  # by task: its job, and the number of its call
        self._groups_of: dict[Task, Group] = {}  # by job
        # By the interface's handle, while the interface has the job.
        self._adopted: weakref.WeakValueDictionary[str, PackedJob] = weakref.WeakValueDictionary()
        self._computers: dict[str, int] = {}  # the number of processors of each

    # Called by the master.

    def open(self, listener: Listener) -> None:
        super().open(listener)
        if self.hash_seed is not None:
            self._interface.hash_seed = self.hash_seed
        self._interface.function_counts = self.function_counts
        self._interface.run_leftovers = self.run_leftovers
        if self._outlives:
            self._interface.repack = self._repack
        self._interface.open(self)

    def room(self) -> int:
        """Return how many more tasks fit: more than jobs while a map is being submitted."""
        room = self._room()
        with self._lock:
            waiting = [len(group.waiting) for group in self._all_groups()]
        return max(room, _TASKS - sum(waiting)) if room > 0 and waiting else room

    def start(self, tasks: list[Task]) -> None:
        """Start tasks, or let them wait until there are enough for a job."""
        with self._lock:
            for task in tasks:
                if _may_share(task):
                    self._group(task).add(task)
                else:
                    insort(self._single, task, key=_urgency)
        self._send()

    def no_task(self) -> bool:
        """Send the waiting tasks."""
        return self._send() or self._interface.no_task()

    def no_match(self) -> bool:
        """Send the waiting tasks."""
        return self._send() or self._interface.no_match()

    def adopt(self, tasks: list[tuple[Task, str]]) -> list[Task]:
        """Find jobs of an earlier program again, including those with several calls."""
        single, members = [], dict[str, dict[int, Task]]()
        for task, handle in tasks:
            job_handle, colon, number = handle.rpartition(":")
            if colon:
                members.setdefault(job_handle, {})[int(number)] = task
            else:
                single.append((task, handle))
        with self._lock:
            jobs = [(self._adopt(handle, calls), handle) for handle, calls in members.items()]
        existing = set(self._interface.adopt([(job, handle) for job, handle in jobs if job] + single))
        adopted = [task for task, _ in single if task in existing]
        for job, handle in jobs:
            if job is None or job in existing:
                adopted += members[handle].values()
            else:
                with self._lock:
                    self._adopted.pop(handle, None)
                    self._forget(job)
        return adopted

    def cancel(self, task: Task) -> None:
        """Stop a task; its job continues as long as one of its calls is needed."""
        with self._lock:
            job, number = self._jobs.pop(task, (task, 0))
            if isinstance(job, PackedJob):
                job.tasks.pop(number, None)
                if job.tasks:
                    return
            self._forget(job)
        self._interface.cancel(job)

    def plan(self, bundle: CodeBundle, options: Options) -> Plan:
        return self._interface.plan(bundle, options)

    def attended_platforms(self, options: Options) -> Collection[str]:
        return self._interface.attended_platforms(options)

    def renew(self, tasks: list[Task]) -> None:
        """Give jobs the new options of their calls. Later jobs take them by themselves."""
        with self._lock:
            options = {job: task.options for task in tasks if (job := self._job_of(task)) is not None}
        for job, of_calls in options.items():
            job.options = of_calls
        self._interface.renew(list(options))

    def dependence(self) -> Dependence | None:
        """Add the calls without a job to what the interface says."""
        of_jobs = self._interface.dependence()
        with self._lock:
            calls = len(self._single) + sum(group.without_job() for group in self._all_groups())
            lacks_room = any(each.lacks_room and group.waiting for group, each in self._reserves.items())
        return of_jobs and of_jobs + Dependence(calls, (NO_ROOM,) if lacks_room else ())

    def close(self) -> None:
        self._interface.close()

    def detach(self, wanted: Callable[[], Collection[str]]) -> None:
        """Leave jobs where they are, including those of which only some calls are needed."""
        self._interface.detach(lambda: {handle.partition(":")[0] for handle in wanted()})

    def patience(self, options: Options) -> float | None:
        return self._interface.patience(options)

    def progress(self, task: Task) -> float:
        """Return the progress of the task's job."""
        return self._interface.progress(self._jobs.get(task, (task, 0))[0])

    def reasons(self, tasks: Sequence[Task]) -> dict[Task, Reason]:
        """Return the reasons of the tasks' jobs. A call without a job waits as its group's last job does."""
        with self._lock:
            jobs = {task: self._job_of(task) for task in tasks}
            ahead = {task: self._job_ahead_of(task) for task, job in jobs.items() if job is None}
        asked = dict.fromkeys([*jobs.values(), *ahead.values()])
        of_jobs = self._interface.reasons([job for job in asked if job is not None])
        reasons = {task: of_jobs[job] for task, job in jobs.items() if job in of_jobs}
        for task, job in ahead.items():
            reason = of_jobs.get(job) if job else None
            reasons[task] = _UNPACKED if reason is None or reason.is_running else reason
        return reasons

    def check(self, task: Task) -> None:
        self._interface.check(task)

    def records(self, task: Task) -> bytes:
        """Return the task's reports; nothing for a call that shares a job."""
        return self._interface.records(task)

    def output(self, task: Task) -> tuple[str, str]:
        """Return the end of the task's output; nothing for a call that shares a job."""
        return self._interface.output(task)

    def get_available_workers(self) -> list[Any]:
        return self._interface.get_available_workers()

    def read(self, data: bytes) -> Any:
        return self._interface.read(data)

    # Called by the interface.

    def started(self, task: Task, worker: Any = None) -> bool:
        """Record that a computer has taken a job."""
        with self._lock:
            group = self._groups_of.get(task)
            if group is not None:
                group.note_taken(task)
                self._note_computer(worker, 0)
            tasks = calls_of(task)
        if isinstance(task, PackedJob):
            task.run(worker)
        wanted = [self.listener.started(each, worker) for each in tasks]
        self.listener.room_again()
        return any(wanted)

    def ended(self, reports: Iterable[tuple[Task, Ending]]) -> None:
        """Report how the tasks of these jobs ended; retry calls that failed together in smaller jobs."""
        ends: list[tuple[Task, Ending]] = []
        for job, end in reports:
            with self._lock:
                group = self._groups_of.get(job)
                tasks = calls_of(job)
                for task in tasks:
                    task.worker = job.worker
                self._forget(job)
            if group is None:
                ends.append((job, end))
            else:
                job.bundle = group.of_calls  # a single call may come back, and join a group again
                ends += self._endings(group, job, tasks, end)
        self.listener.ended(ends)

    def room_again(self) -> None:
        self.listener.room_again()

    def note(self, handles: list[tuple[Task, str]]) -> None:
        """Save the interface's handle of a job for each of its tasks, with the number of the call."""
        noted = []
        for job, text in handles:
            if isinstance(job, PackedJob):
                noted += [(task, f"{text}:{number}") for number, task in job.tasks.copy().items()]
            else:
                noted.append((job, text))
        self.listener.note(noted)

    # Internal methods. Call them with the lock held, unless their docstring says otherwise.

    def _all_groups(self) -> Iterator[Group]:
        for by_digest in list(self._groups.values()):
            for groups in by_digest.values():
                yield from groups

    def _job_of(self, task: Task) -> Task | None:
        """Return the job of a task; None for a call that has none yet."""
        if task in self._jobs:
            return self._jobs[task][0]
        return None if not task.done() and _may_share(task) else task

    def _job_ahead_of(self, task: Task) -> Task | None:
        """Return the newest waiting job with this call's function and options: other jobs may need less."""
        bundle = task.bundle
        for group in self._groups.get(task.work, {}).get(bundle.digest, []) if bundle else []:
            if group.options.job_key == task.options.job_key:
                return next(reversed(group.untaken), None)
        return None

    def _group(self, task: Task) -> Group:
        """Return the group of tasks that this one may share a job with."""
        assert task.bundle is not None
        groups = self._groups.setdefault(task.work, {}).setdefault(task.bundle.digest, [])
        for group in groups:
            if group.options.job_key == task.options.job_key:
                return group
        may_stop = not (self._outlives or self._interface.compares_results())
        sizes = self._sizes_of(task.bundle.unbound_digest, may_stop)
        groups.append(Group(task.bundle, task.options, sizes))
        if self._outlives:
            self._reserves[groups[-1]] = Reserve()
        return groups[-1]

    def _sizes_of(self, digest: str, may_stop: bool) -> Sizes:
        """Return what is known of a code bundle's calls: a program may map one function again and again."""
        sizes = self._sizes.pop((digest, may_stop), None) or Sizes(may_stop)
        self._sizes[digest, may_stop] = sizes
        if len(self._sizes) > _REMEMBERED:
            del self._sizes[next(iter(self._sizes))]
        return sizes

    def _note_computer(self, worker: Any, processors: int) -> None:
        """Record a computer, whose name may be "7" or "computer 7", and its processors (0 if unknown)."""
        for name in re.findall(r"\d+", str(worker)):
            self._computers[name] = min(processors, _MAX_PROCESSORS) or self._computers.get(name, _PROCESSORS)

    def _forget(self, job: Task) -> None:
        """Forget a job that has ended, or is no longer needed."""
        group = self._groups_of.pop(job, None)
        if group is not None:
            group.note_end(job)
        for task in calls_of(job):
            self._jobs.pop(task, None)

    def _new_job(self, group: Group, calls: Calls) -> Task:
        """Return a new job for these calls; a single task is its own job."""
        tasks = dict(enumerate(calls.tasks))
        job = PackedJob(tasks, each=group.sizes.pace.seconds * group.speed) if len(tasks) > 1 else tasks[0]
        self._enter(group, job, calls.size)
        return job

    def _enter(self, group: Group, job: Task, size: JobSize) -> None:
        """Record a job that the interface has or gets, and that no computer has taken."""
        tasks = job.tasks if isinstance(job, PackedJob) else {0: job}
        self._groups_of[job] = group
        self._jobs.update((task, (job, number)) for number, task in tasks.items())
        group.note_sent(job, size)

    def _next_calls(self, group: Group, limits: Limits) -> Calls | None:
        """Take the calls for a job that computers need soon, or else for one in advance."""
        calls = group.next(limits)
        if calls is None and group in self._reserves:
            return self._reserves[group].next(group, limits)
        return calls

    def _adopt(self, handle: str, tasks: dict[int, Task]) -> PackedJob | None:
        """Return a job of an earlier program; None if it was found before, and has got these tasks too."""
        job = self._adopted.get(handle)
        is_known = job is not None and job in self._groups_of
        if job is None or not is_known:
            job = self._adopted[handle] = PackedJob(tasks)
            job.is_adopted = True
            self._groups_of[job] = self._group(job.tasks[min(tasks)])
        job.tasks.update(tasks)
        self._jobs.update((task, (job, number)) for number, task in tasks.items())
        return None if is_known else job

    def _send(self) -> bool:
        """Without the lock: give the interface a suitable number of jobs.

        Returns whether to check again at once, because more calls of a map are arriving or are due.
        """
        room = self._room()
        is_in_portions = self._outlives and room > PORTION
        if is_in_portions:
            room = PORTION
        ready, filling_seconds = self._waiting_groups()
        room -= self._send_single(room)
        for group in ready:
            room -= self._send_group(group, room)
        if filling_seconds:
            time.sleep(filling_seconds)
            return True
        return is_in_portions and not room

    def _waiting_groups(self) -> tuple[list[Group], float]:
        """Without the lock: return the groups whose calls can get jobs now, the most urgent first.

        Also return the shortest time for which one of the others still waits for more calls; 0 without any.
        """
        ready, waits = [], []
        with self._lock:
            for group in self._all_groups():
                if not group.without_job():
                    continue
                if seconds := group.filling_seconds():
                    waits.append(seconds)
                else:
                    ready.append(group)
        return sorted(ready, key=_urgency), min(waits, default=0.0)

    def _send_single(self, room: int) -> int:
        """Without the lock: start at most `room` tasks that need separate jobs; return their number."""
        with self._lock:
            taken = [self._single.popleft() for _ in range(min(room, len(self._single)))]
        tasks = [task for task in taken if not task.done()]
        if tasks:
            self._start(None, tasks)
        return len(tasks)

    def _send_group(self, group: Group, room: int) -> int:
        """Without the lock: start at most `room` jobs with a group's calls; return their number."""
        limits = self._limits(group.options)
        jobs: list[Task] = []
        with self._lock:
            while len(jobs) < room and (calls := self._next_calls(group, limits)):
                jobs.append(self._new_job(group, calls))
            self._starting = group if jobs else None
        if jobs:
            self._start(group, jobs)
            self._starting = None
        return len(jobs)

    def _repack(self, replace: Replace) -> None:
        """Without the lock: exchange a portion of the jobs in advance whose sizes have turned out wrong."""
        with self._lock:
            reserves = [(group, reserve) for group, reserve in self._reserves.items() if group.untaken]
        for group, reserve in reserves:
            limits = self._limits(group.options)
            with self._lock:
                if group is self._starting:
                    continue
                outdated, better = reserve.better(group, limits)
                old = {job: group.sent[job] for job in outdated if job in group.sent}
                for job in old:
                    self._forget(job)
                    job.bundle = group.of_calls
                new = [self._new_job(group, calls) for calls in better]
            if old:
                self._exchange(group, old, new, replace)

    def _exchange(self, group: Group, old: dict[Task, JobSize], new: list[Task], replace: Replace) -> None:
        """Without the lock: give the interface new jobs in the place of old ones, or else keep these."""
        try:
            for job in new:
                self._complete(group, job)
            replace(list(old), new)
        except (PyMWError, OSError) as error:
            log.info("waiting jobs cannot be replaced by better ones now: %s", error)
            with self._lock:
                for job in new:
                    self._forget(job)
                for job, size in old.items():
                    job.bundle = group.bundle()
                    self._enter(group, job, size)
            new = list(old)
        for task in [task for job in new for task in calls_of(job) if task.cancelled()]:
            self.cancel(task)  # the interface has not had its job then
        self._cancel_empty(new)

    def _limits(self, options: Options) -> Limits:
        """Without the lock: return what the interface allows for jobs with these options."""
        seconds, max_result = self._interface.job_limits(options)
        with self._lock:
            guess = max(_LEAST_PROCESSORS, sum(self._computers.values()))
        return Limits(
            seconds=seconds,
            processors=self._interface.known_processors() or guess,
            max_result=max_result,
            max_input=self._interface.max_input(),
            turn=self._interface.turn_seconds(),
            free_bytes=self._interface.free_bytes() if self._outlives else None,
        )

    def _room(self) -> int:
        """Without the lock: return the interface's room. If it has failed, fail all waiting tasks."""
        try:
            return self._interface.room()
        except InterfaceError as error:
            end = Ending(ending.REFUSED, error=error)
            with self._lock:
                tasks = [*self._single, *(task for group in self._all_groups() for task in group.take_all())]
                self._single.clear()
            self.listener.ended([(task, end) for task in tasks])
            raise

    def _start(self, group: Group | None, jobs: list[Task]) -> None:
        """Without the lock: start these jobs; those with several calls need their group."""
        batch: list[Task] = []
        size = 0
        for job in jobs:
            if size > _FILES_AT_ONCE:
                self._start_batch(group, batch)
                batch, size = [], 0
            batch.append(job)
            size += sum(parcel.size for task in calls_of(job) for parcel in parcels.of(task.call))
        self._start_batch(group, batch)

    def _start_batch(self, group: Group | None, jobs: list[Task]) -> None:
        """Without the lock: give the interface these jobs together."""
        try:
            if group is not None:
                for job in jobs:
                    self._complete(group, job)
            self._interface.start(jobs)
        except Exception as error:
            self.ended([(job, Ending(ending.REFUSED, error=error)) for job in jobs])
            return
        self._cancel_empty(jobs)

    def _cancel_empty(self, jobs: list[Task]) -> None:
        """Without the lock: cancel the jobs whose calls were cancelled before the interface received them."""
        for job in jobs:
            if isinstance(job, PackedJob) and not job.tasks:
                self._interface.cancel(job)

    def _complete(self, group: Group, job: Task) -> None:
        """Without the lock: give a job its group's bundle, and the arguments of its calls."""
        code = job.bundle = group.bundle()
        if isinstance(job, PackedJob):
            calls = self._number(job)
            pickled = several_calls.pack_several(code, calls, group.time_limit(len(calls)), self._outlives)
            job.call = parcels.joined(pickled, calls)

    def _number(self, job: PackedJob) -> list[bytes]:
        """Without the lock: return the job's calls, and number its tasks: some may have been cancelled."""
        calls: list[bytes] = []
        with self._lock:
            tasks, job.tasks = job.tasks, {}
            for task in tasks.values():
                if (call := task.call) is None:
                    self._jobs.pop(task, None)
                else:
                    job.tasks[len(calls)] = task
                    self._jobs[task] = job, len(calls)
                    calls.append(call)
        return calls

    def _endings(
        self, group: Group, job: Task, tasks: list[Task], end: Ending
    ) -> Iterable[tuple[Task, Ending]]:
        """Without the lock: return how a job's tasks ended, except those that go into other jobs."""
        size = len(end.data or b"")
        ends = job.endings(end, self.read, self._to_keep) if isinstance(job, PackedJob) else [(job, end)]
        with self._lock:
            self._note_computer(end.log.get("host", ""), int(_number(end, "processors")))
            if ends is not None:
                if ends and end.status in (ending.VALUE, ending.EXCEPTION):
                    _note_measurements(group, end, len(ends), size)
                if len(ends) < len(tasks):
                    computed = {task for task, _ in ends}
                    group.give_back([task for task in tasks if task not in computed])
                return _without_crashes(group, ends) if _is_own_packed(job) else ends
            if _concerns_all_calls(end):
                return [(task, end) for task in tasks]
            level = logging.INFO if group.sizes.has_failed else logging.WARNING
            log.log(
                level,
                "a job with %d calls failed, retrying them in smaller jobs: %s",
                len(tasks),
                end.message or end.error,
            )
            group.divide(tasks, job.faulty(end) if isinstance(job, PackedJob) else None)
        return []


def _urgency(waiting: Task | Group) -> float:
    return -waiting.options.priority


def _is_own_packed(job: Task) -> bool:
    return isinstance(job, PackedJob) and not job.is_adopted


def _without_crashes(group: Group, ends: list[tuple[Task, Ending]]) -> list[tuple[Task, Ending]]:
    """Return the ends except crashes: these calls get separate jobs, which the project tries elsewhere.

    A crash in an earlier program's job counts at once, because its user has come back for the results.
    """
    for task, end in ends:
        if end.status == ending.DIED:
            log.info("a call has crashed, retrying it in a separate job: %s", end.message)
            group.isolate(task)
    return [(task, end) for task, end in ends if end.status != ending.DIED]


def _note_measurements(group: Group, end: Ending, calls: int, nbytes: int) -> None:
    """Record a job's time and its computer's speed, which decide the size of the next jobs."""
    seconds = _number(end, "elapsed") or end.elapsed or 0.0
    is_timed = "call" in end.facts and not _number(end, "restarts")
    call_seconds = _number(end, "call") if is_timed else None
    group.sizes.note(calls, seconds, call_seconds, nbytes, end.log.get("host", ""))
    group.speed = _number(end, "fpops", TYPICAL_FPOPS) / TYPICAL_FPOPS


def _concerns_all_calls(end: Ending) -> bool:
    """Return whether a job has failed for a reason that smaller jobs would have, too."""
    if isinstance(end.error, LimitExceeded):
        return not end.error.is_about_arguments
    if end.error is not None:
        return not isinstance(end.error, ResultsDisagree | ArgumentError)
    if end.is_function_unloadable:
        return True
    return end.status == ending.UNLOADABLE and end.type in (Unloadable.PYTHON, Unloadable.UNTRUSTED)


def _may_share(task: Task) -> bool:
    """Return whether a task may share a job with others.

    False if an option applies to each call, if it must run on a certain worker, or if it has failed before.
    """
    if task.worker is not None or task.attempts - task.repairs > 1:
        return False
    return task.work.shares_jobs and task.options.may_share_job


def _number(end: Ending, fact: str, default: float = 0.0) -> float:
    try:
        number = float(end.log[fact])
    except (KeyError, ValueError):
        return default
    return number if 0 <= number < math.inf else default
