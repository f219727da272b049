"""Combines calls of a map into jobs, between a master and an interface where starting a job costs time.

The master sees a separate task for each call. So each one fails, is cancelled, counted, retried and saved in
a run separately. calls_per_job.py decides how many calls a job gets, and job_table.py records where each is.

If jobs outlive the program, all calls get theirs in advance (advance.py). Such jobs never end early, not
even after a crash, because only the program could send their remaining calls out again.

On an embedded project, calls also end while their job runs (parts.py). There, calls that the program
submits one by one may share jobs, too (submits.py). The calls behind an overdue one get copies
(running_calls.py), and a cancel ends a job after its running call (recalls.py).
"""

from __future__ import annotations

import heapq
import logging
import math
import re
import time
import weakref
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from dataclasses import replace
from operator import itemgetter
from typing import Any

from pymw_packager.layers.plan import Plan
from pymw_packager.warn_once import WarnOnce
from pymw_worker.errors import Unloadable

from pymw.boinc.protocol.backend import LimitExceeded
from pymw.boinc.protocol.jobs import TYPICAL_FPOPS
from pymw.boinc.protocol.waiting_reasons import Reason
from pymw.errors import ArgumentError, InterfaceError, ResultsDisagree
from pymw.files import parcels
from pymw.future import Recall
from pymw.interfaces.base import Interface, Listener, Task
from pymw.interfaces.job_table import Job, JobSize, Lane, Stage
from pymw.interfaces.packing import submits
from pymw.interfaces.packing.advance import PORTION, Reserve
from pymw.interfaces.packing.calls_per_job import Calls, Group, Limits, Sizes
from pymw.interfaces.packing.groups import Groups
from pymw.interfaces.packing.job import GroupJob, PackedJob, calls_of
from pymw.interfaces.packing.recalls import Recalls
from pymw.interfaces.packing.running_calls import RunningCalls
from pymw.programs.code_bundle import CodeBundle
from pymw.system import doubts
from pymw.system.recent import Recent
from pymw.tasks import call_handles, ending
from pymw.tasks.dependence import NO_ROOM, Dependence
from pymw.tasks.ending import Ending
from pymw.tasks.options import Options

_PROCESSORS = 2  # assumed for a computer if the number is unknown
_LEAST_PROCESSORS = 16  # assumed in all if the interface does not know: others show only when they take a job
_MAX_PROCESSORS = 256  # the maximum that a computer can claim
_MOST_COMPUTERS = 10_000  # that are remembered; each start of a join script is a new one
_REMEMBERED = 100  # code bundles whose run times are kept
_TASKS = 100_000  # the maximum number here: with more known tasks, they can be distributed better
_PIECES = 10  # jobs that replace a failed one
_FILES_AT_ONCE = 64 << 20  # bytes of the files of jobs that are made together, and so are in memory
_CANCELLED_EFFECTS = (
    "cancelled calls of {} with shared_disk=True or network=True still run, because they travel with other "
    "calls: if a later map has repeated them, they may overwrite its files, so map them once more afterwards"
)

_Turn = tuple[float, float]
_LAST: _Turn = math.inf, math.inf

log = logging.getLogger("pymw")


class Packer(Interface):
    """An interface that passes its tasks to another one, and combines calls of a map into jobs.

    It sends jobs in the master's thread, which asks for room or for work after each event. Only the jobs
    that replace others are made in the interface's.
    """

    def __init__(self, interface: Interface, to_keep: bool) -> None:
        """Wrap the interface that runs the jobs. With `to_keep`, each value is needed as bytes, for a run."""
        self._interface = interface
        self._to_keep = to_keep
        self._outlives = to_keep and interface.adopts
        self.must_start_early = interface.must_start_early
        self.origin = interface.origin
        self.preparation = interface.preparation
        self.has_runtimes = interface.has_runtimes
        self.on_volunteers = interface.on_volunteers
        self.allow, self.trusted = interface.allow, interface.trusted
        self._table = interface.job_table
        self._lock = self._table.lock
        self._groups = Groups()
        self._reserves: weakref.WeakKeyDictionary[Group, Reserve] = weakref.WeakKeyDictionary()
        self._sizes = Recent[tuple[str, bool], Sizes](_REMEMBERED)
        self._warnings = WarnOnce()
        self._own_jobs = Lane()  # the tasks that wait for a job of their own
        self._provisional: weakref.WeakKeyDictionary[Task, Ending] = weakref.WeakKeyDictionary()
        self._computers = Recent[str, int](_MOST_COMPUTERS)  # the number of processors of each
        self._running_calls = RunningCalls(self._table)
        self._recalls = Recalls(interface, self._wait_again)

    # Called by the master.

    @property
    def adopts(self) -> bool:
        return self._interface.adopts

    @property
    def width(self) -> int:  # type: ignore[override]
        return self._interface.width

    def open(self, listener: Listener) -> None:
        super().open(listener)
        if self.hash_seed is not None:
            self._interface.hash_seed = self.hash_seed
        self._interface.function_counts = self.function_counts
        self._interface.run_leftovers = self.run_leftovers
        self._interface.packer = self
        self._interface.open(self)

    def room(self) -> int:
        """Return how many more tasks fit: more than jobs while a map is being submitted."""
        room = self._room()
        with self._lock:
            waiting = [len(group.lane.waiting) for group in self._groups.current()]
        return max(room, _TASKS - sum(waiting)) if room > 0 and waiting else room

    def start(self, tasks: list[Task]) -> None:
        """Start tasks, or let them wait until there are enough for a job."""
        with self._lock:
            self._recalls.note_begun(task for task in tasks if task.attempts > 1)
            self._wait(self._recalls.still_wanted(tasks))
        self._recalls.cancel_unbegun()
        self._send()

    def no_task(self) -> bool:
        """Send the waiting tasks."""
        return self._send() or self._interface.no_task()

    def no_match(self) -> bool:
        """Send the waiting tasks."""
        return self._send() or self._interface.no_match()

    def adopt(self, tasks: list[tuple[Task, str]]) -> list[Task]:
        """Find jobs of an earlier program again, including those with several calls."""
        if not self.adopts:
            return []
        calls_by_job, packed = _by_job(tasks)
        with self._lock:
            jobs = [self._adopt(name, calls, name in packed) for name, calls in calls_by_job.items()]
        new = [job for job in jobs if job is not None]
        without_handle = [(task, handle) for task, handle in tasks if not handle]
        existing = set[Task]()
        try:
            for job in new:
                _complete(job)
            handles = [(job.task, job.name) for job in new]
            existing.update(self._interface.adopt([*handles, *without_handle]))
        finally:
            for job in new:
                if job.task not in existing:
                    self._table.end(job, "the earlier program's job was not found")
                    del calls_by_job[job.name]
        singles = [task for task, _ in without_handle if task in existing]
        return singles + [task for calls in calls_by_job.values() for task in calls.values()]

    def postpone(self, jobs: Sequence[str]) -> bool:
        return self._interface.postpone(jobs)

    def cancel_left(self, jobs: Sequence[str], only_unsent: bool) -> set[str]:
        return self._interface.cancel_left(jobs, only_unsent)

    def cancel(self, task: Task) -> None:
        """Stop a task; its job ends at once without other calls, or else early if it can."""
        with self._lock:
            place = self._table.place_of(task)
            if isinstance(place, Job) and isinstance(place.task, PackedJob):
                place.task.has_cancelled_call = True
            jobs = self._table.jobs_with(task)
            emptied = self._table.remove(task)
            self._recalls.add_jobs(jobs)
        if emptied is not None:
            self._interface.cancel(emptied.task)
        elif place is None:
            self._interface.cancel(task)

    def recall(self, task: Task, when: Recall) -> bool:
        if self._interface.recalls_jobs:
            self._recalls.add_call(task, when)
        return self._interface.recalls_jobs

    def is_behind(self, task: Task) -> bool:
        return self._running_calls.is_behind(task)

    def plan(self, bundle: CodeBundle, options: Options) -> Plan:
        return self._interface.plan(bundle, options)

    def attended_platforms(self, options: Options) -> Collection[str]:
        return self._interface.attended_platforms(options)

    def renew(self, tasks: list[Task]) -> None:
        """Give jobs the new options of their calls, and let the other calls wait with their equals."""
        with self._lock:
            options = {job.task: task.options for task in tasks if (job := self._job_of(task)) is not None}
            self._wait([task for task in tasks if isinstance(self._table.place_of(task), Lane)])
        for task, of_calls in options.items():
            task.options = of_calls
        self._interface.renew(list(options))

    def dependence(self) -> Dependence | None:
        """Add the calls without a job to what the interface says."""
        of_jobs = self._interface.dependence()
        with self._lock:
            calls = self._table.count_waiting()
            reserves = self._reserves.items()
            lacks_room = any(reserve.lacks_room and group.lane.waiting for group, reserve in reserves)
        return of_jobs and of_jobs + Dependence(calls, (NO_ROOM,) if lacks_room else ())

    def close(self) -> None:
        self._interface.close()

    def detach(self, wanted: Callable[[], Collection[str]]) -> None:
        """Leave jobs where they are, including those of which only some calls are needed."""
        self._interface.detach(lambda: {call_handles.read(handle).job for handle in wanted()})

    def patience(self, options: Options) -> float | None:
        return self._interface.patience(options)

    def progress(self, task: Task) -> float:
        """Return the progress of the task's job."""
        job = self._job_of(task)
        return 0.0 if job is None else self._interface.progress(job.task)

    def reasons(self, tasks: Sequence[Task]) -> dict[Task, Reason]:
        """Return the reasons of the tasks' jobs.

        A call without a job waits as its group's last job does, and otherwise like any task that is in line.
        """
        with self._lock:
            places = {task: self._table.place_of(task) for task in tasks}
            jobs = {task: place.task for task, place in places.items() if isinstance(place, Job)}
            lanes = {place for place in places.values() if isinstance(place, Lane)} - {self._own_jobs}
            ahead = {lane: next(reversed(lane.untaken)).task for lane in lanes if lane.untaken}
        of_jobs = self._interface.reasons(list(dict.fromkeys([*jobs.values(), *ahead.values()])))
        in_line: dict[Lane, Reason] = {}
        for lane, job in ahead.items():
            if job in of_jobs and not of_jobs[job].is_running:
                in_line[lane] = of_jobs[job]
        explained = self._running_calls.explained
        reasons = {task: explained(task, of_jobs[job]) for task, job in jobs.items() if job in of_jobs}
        for task, place in places.items():
            if isinstance(place, Lane) and place in in_line:
                reasons[task] = in_line[place]
        return reasons

    def check(self, task: Task) -> None:
        self._interface.check(task)

    def records(self, task: Task) -> bytes:
        """Return the task's reports; nothing for a call that shares a job."""
        job = self._job_of(task)
        return self._interface.records(task if job is None else job.task)

    def output(self, task: Task) -> tuple[str, str]:
        """Return the end of the task's output; nothing for a call that shares a job."""
        return self._interface.output(task)

    def get_available_workers(self) -> list[Any]:
        return self._interface.get_available_workers()

    @property
    def distrusts_values(self) -> bool:
        return self._interface.distrusts_values

    def read(self, data: bytes) -> Any:
        return self._interface.read(data)

    # Called by the interface.

    def started(self, task: Task, worker: Any = None) -> bool:
        """Record that a computer has taken a job."""
        with self._lock:
            if (job := self._table.job_of(task)) is not None:
                self._table.take(job)
            tasks = calls_of(task)
            if isinstance(task, GroupJob):
                self._note_computer(worker, 0)
                task.run(worker)
        wanted = [self.listener.started(each, worker) for each in tasks]
        if job is not None:  # otherwise its end follows at once, and the next job should know its time
            self.listener.room_again()
        return any(wanted)

    def ended(self, reports: Iterable[tuple[Task, Ending]]) -> None:
        """Report how the tasks of these jobs ended; retry calls that failed together in smaller jobs."""
        ends: list[tuple[Task, Ending]] = []
        for task, end in reports:
            if (job := self._table.job_of(task)) is not None:
                self._table.end(job, "its interface has reported its end")
            if isinstance(task, PackedJob):
                self._warn_of_cancelled_effects(task)
                ends += self._last_delivered(task)
            ends += self._endings(task, end) if isinstance(task, GroupJob) else [(task, end)]
        first_ends = dict(reversed(ends))  # a job and its copy may end together
        self._table.finish(first_ends)
        self.listener.ended(list(reversed(first_ends.items())))
        self._recalls.cancel_unbegun()

    def report_delivered(self, jobs: Sequence[Job]) -> None:
        """Report the ends of the calls that have come in the parts of these unfinished jobs."""
        for job in jobs:
            assert isinstance(job.task, PackedJob)
            self._warn_of_cancelled_effects(job.task)
            ends = job.task.delivered_endings(self.read, is_over=False)
            for task, end in ends:
                self._note_delivery(task, end)
            with self._lock:
                ends = [(task, end) for task, end in ends if job in self._table.jobs_with(task)]
                self._table.finish(task for task, _ in ends)
                ends = self._without_crashes(job.task, ends)
            if ends:
                self.listener.ended(ends)

    def copy_overdue(self) -> None:
        """Let the calls that wait behind an overdue one go to idle processors, too."""
        taken = list(self._table.submitted(Stage.TAKEN).values())
        overdue = self._running_calls.look(taken)
        # Without their number, the project decides: it gives the copies only to a processor that asks.
        if not overdue or 0 < self._interface.known_processors() <= len(taken):
            return
        reasons = self._interface.reasons([job.task for job in overdue])
        with self._lock:
            for job in overdue:
                # The project itself takes care of a job whose computer stands still.
                if job.task in reasons and reasons[job.task].is_running:
                    self._copy_later_calls(job)
        self.listener.room_again()

    def send_recalls(self) -> None:
        """Tell the project which jobs must begin no further call."""
        self._recalls.send()

    def take_back(self, job: Job) -> None:
        """Take the calls from a job that the project has cancelled, if that answers its recall."""
        self._recalls.take_back([job])

    def unstopped_jobs(self) -> list[Job]:
        """Return the jobs that keep making cancelled submits, although they were recalled."""
        return self._recalls.unstopped()

    def room_again(self) -> None:
        self.listener.room_again()

    def note(self, handles: list[tuple[Task, str]]) -> None:
        """Save the interface's handle of a job for each of its tasks, with the number of the call."""
        noted = []
        for job, text in handles:
            if isinstance(job, PackedJob) and text:
                noted += [
                    (task, call_handles.write(text, number)) for number, task in job.tasks.copy().items()
                ]
            else:
                noted += [(task, text) for task in calls_of(job)]
        self.listener.note(noted)

    def jobs_for(self, calls: list[Task]) -> list[Job]:
        """Return as few jobs for these calls as their present options allow."""
        jobs: list[Job] = []
        with self._lock:
            for group, tasks in self._by_group(calls, self._may_share).items():
                if group is None:
                    jobs += map(Job.own, tasks)
                elif job := self._new_job(group, Calls(tasks, _size_of(tasks))):
                    jobs.append(job)
        for job in jobs:
            _complete(job)
        return jobs

    def better_jobs(self) -> Iterator[tuple[list[Job], list[Job]]]:
        """Yield a portion of each group's jobs in advance whose sizes have turned out wrong, and new ones."""
        with self._lock:
            reserves = [(group, reserve) for group, reserve in self._reserves.items() if group.lane.untaken]
        for group, reserve in reserves:
            limits = self._limits(group.options)
            with self._lock:
                old, better = reserve.better(group, limits)
                new = [job for calls in better if (job := self._new_job(group, calls))]
            for job in new:
                _complete(job)
            if new:
                yield old, new

    # Internal methods. Call them with the lock held, unless their docstring says otherwise.

    def _warn_of_cancelled_effects(self, job: PackedJob) -> None:
        """Say if a job that has run for its other calls has a cancelled one with effects. Needs no lock."""
        if job.has_cancelled_call and job.tasks and job.options.has_effects:
            self._warnings.warn(_CANCELLED_EFFECTS.format(job.work.name), show=doubts.log)

    def _may_share(self, task: Task) -> bool:
        """Return whether a task may share a job with others.

        False if an option applies to each call, or if it has failed before.
        """
        if task.attempts - task.repairs > 1:
            return False
        if task.work.shares_jobs:
            return task.options.may_share_job
        # A run gives each submit to the project at once, so none waits until others have proved short.
        return submits.may_share(task) and not self._to_keep and self._interface.takes_parts(task.options)

    def _may_share_any_worker(self, task: Task) -> bool:
        """Return the same for a task that has not started: its `worker` is then the one that must run it."""
        return task.worker is None and self._may_share(task)

    def _job_of(self, task: Task) -> Job | None:
        """With or without the lock: return the job of a task; None if it has none."""
        place = self._table.place_of(task)
        return place if isinstance(place, Job) else None

    def _wait(self, tasks: list[Task]) -> None:
        """Let tasks wait for jobs, each in the lane of its function and options."""
        for group, calls in self._by_group(tasks, self._may_share_any_worker).items():
            self._table.wait(calls, group.lane if group else self._own_jobs)
            if group:
                group.note_arrival()
                self._groups.note_waiting(group)
                self._separate_unrepaired(calls, group)

    def _wait_again(self, tasks: list[Task], group: Group | None, most_calls: float = math.inf) -> None:
        """Put calls that a job has not made before the others of their group, or those without a group."""
        for task in tasks:
            task.wait_again()
        lane = group.lane if group else self._own_jobs
        self._table.wait_again(self._recalls.still_wanted(tasks), lane, most_calls)
        if group:
            self._groups.note_waiting(group)

    def _copy_later_calls(self, job: Job) -> None:
        assert isinstance(job.task, PackedJob)
        later = [call for call in job.open_calls() if self.is_behind(call) and call not in self._recalls]
        if later:
            log.info("copying %d calls that wait behind an overdue one in %s", len(later), job.name)
            job.task.copied = job.copied
            self._table.copy(job, later)
            self._wait_again(later, job.task.group)

    def _separate_unrepaired(self, calls: list[Task], group: Group) -> None:
        """Give separate jobs to calls that still lack a module, so that the project tries other computers."""
        if not self._provisional:  # the usual case, and a map may have millions of calls
            return
        for task in calls:
            end = self._provisional.pop(task, None)
            if end is not None and not end.is_repaired:
                self._wait_again([task], group, most_calls=1)

    def _by_group(
        self, tasks: list[Task], may_share: Callable[[Task], bool]
    ) -> dict[Group | None, list[Task]]:
        """Sort tasks into their groups. Those that need a job of their own have None."""
        by_group: dict[Group | None, list[Task]] = {}
        for task in tasks:
            if not task.done():
                by_group.setdefault(self._group(task) if may_share(task) else None, []).append(task)
        return by_group

    def _group(self, task: Task) -> Group:
        """Return the group of tasks that this one may share a job with."""
        if task.work.shares_jobs or self._to_keep:
            return self._groups.of_map(task, self._new_group)
        return self._groups.of_submit(task, self._new_submit_group)

    def _new_group(self, task: Task) -> Group:
        assert task.bundle is not None
        may_stop = not (self._outlives or self._interface.compares_results())
        sizes = self._sizes_of(task.bundle.unbound_digest, may_stop)
        group = Group(task.bundle, task.options, sizes, self._interface.takes_parts(task.options))
        if self._outlives:
            self._reserves[group] = Reserve(self._table)
        return group

    def _new_submit_group(self, task: Task) -> Group:
        assert task.bundle is not None
        sizes = self._sizes_of(task.bundle.unbound_digest, may_stop=True)
        return submits.SubmitGroup(task.bundle, task.options, sizes)

    def _sizes_of(self, digest: str, may_stop: bool) -> Sizes:
        """Return what is known of a code bundle's calls: a program may map one function again and again."""
        key = digest, may_stop
        sizes = self._sizes.get(key) or Sizes(may_stop, self._interface.job_seconds)
        self._sizes.put(key, sizes)
        return sizes

    def _note_computer(self, worker: Any, processors: int) -> None:
        """Record a computer, whose name may be "7" or "computer 7", and its processors (0 if unknown)."""
        for name in re.findall(r"\d+", str(worker)):
            known = min(processors, _MAX_PROCESSORS) or self._computers.get(name)
            self._computers.put(name, known or _PROCESSORS)

    def _new_job(self, group: Group, calls: Calls) -> Job | None:
        """Return a job for those of these calls that have not ended; None if all have."""
        tasks: dict[int, Task] = {}
        arguments: list[bytes] = []
        for task in calls.tasks:
            if (call := task.call) is not None:
                tasks[len(arguments)] = task
                arguments.append(call)
            elif self._table.place_of(task) is group.lane:
                self._table.remove(task)
        if not tasks:
            return None
        if len(tasks) == 1:
            return Job(GroupJob(group, tasks, arguments), tasks, group.lane, calls.size)
        # A job that fails loses its undelivered calls. Repeating them needs the program, and repeats effects.
        survives = self._outlives or group.options.has_effects
        return Job(PackedJob(group, tasks, arguments, survives), tasks, group.lane, calls.size)

    def _next_calls(self, group: Group, limits: Limits) -> Calls | None:
        """Return the calls for a job that computers need soon, or else for one in advance."""
        calls = group.next(limits)
        if calls is None and group in self._reserves:
            return self._reserves[group].next(group, limits)
        return calls

    def _adopt(self, name: str, calls: dict[int, Task], is_packed: bool) -> Job | None:
        """Enter a job of an earlier program; None if it was found before, and has got these calls too."""
        known = self._table.named(name)
        if known is not None and is_packed:
            self._table.claim(known, calls)
            return None
        first = next(iter(calls.values()))
        if is_packed or self._may_share(first):
            group, tasks = self._group(first), dict(calls)
            task = PackedJob(group, tasks, ()) if is_packed else GroupJob(group, tasks, ())
            job = Job(task, tasks, group.lane, _size_of(list(tasks.values())))
        else:
            job = Job.own(first)
        self._table.adopt(job, name)
        return job

    def _send(self) -> bool:
        """Without the lock: give the interface a suitable number of jobs.

        Returns whether to check again at once, because more calls of a map are arriving or are due.
        """
        room = self._room()
        is_in_portions = self._outlives and room > PORTION
        if is_in_portions:
            room = PORTION
        ready, filling_seconds = self._waiting_groups()
        for turn, group in ready:
            # A project gets all jobs at once and orders them itself. Own workers run them as they come.
            room -= self._send_single(room, turn if self.width else _LAST)
            room -= self._send_group(group, room)
        room -= self._send_single(room, _LAST)
        if filling_seconds:
            time.sleep(filling_seconds)
            return True
        return is_in_portions and not room

    def _waiting_groups(self) -> tuple[list[tuple[_Turn, Group]], float]:
        """Without the lock: return the groups whose calls can get jobs now, with their turns, in that order.

        Also return the shortest time for which one of the others still waits for more calls; 0 without any.
        """
        ready, waits = [], []
        with self._lock:
            for group in self._groups.current():
                if not group.lane.waiting:
                    continue
                # For own workers, calls gather while these are busy.
                if not self.width and (seconds := group.filling_seconds()):
                    waits.append(seconds)
                else:
                    ready.append((_turn(next(iter(group.lane.waiting))), group))
        return sorted(ready, key=itemgetter(0)), min(waits, default=0.0)

    def _send_single(self, room: int, last: _Turn) -> int:
        """Without the lock: give at most `room` tasks their own jobs, up to a turn; return their number."""
        jobs = []
        with self._lock:
            for task in heapq.nsmallest(room, self._own_jobs.waiting, key=_turn):
                if task.done():
                    self._table.remove(task)
                elif _turn(task) <= last:
                    jobs.append(Job.own(task))
                    self._table.enter(jobs[-1])
        self._start(jobs)
        return len(jobs)

    def _send_group(self, group: Group, room: int) -> int:
        """Without the lock: start at most `room` jobs with a group's calls; return their number."""
        limits = self._limits(group.options)
        jobs: list[Job] = []
        with self._lock:
            while len(jobs) < room and (calls := self._next_calls(group, limits)):
                if job := self._new_job(group, calls):
                    self._table.enter(job)
                    jobs.append(job)
        self._start(jobs)
        return len(jobs)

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
                lanes = [self._own_jobs, *(group.lane for group in self._groups.current())]
                tasks = [task for lane in lanes for task in lane.waiting]
                for task in tasks:
                    self._table.remove(task)
            self.listener.ended([(task, end) for task in tasks])
            raise

    def _start(self, jobs: list[Job]) -> None:
        """Without the lock: give the interface these jobs, in batches whose files fit into memory."""
        batch: list[Job] = []
        size = 0
        for job in jobs:
            if size > _FILES_AT_ONCE:
                self._start_batch(batch)
                batch, size = [], 0
            batch.append(job)
            size += sum(parcel.size for task in job.open_calls() for parcel in parcels.of(task.call))
        if batch:
            self._start_batch(batch)

    def _start_batch(self, jobs: list[Job]) -> None:
        """Without the lock: give the interface these jobs together."""
        try:
            for job in jobs:
                _complete(job)
            self._interface.start([job.task for job in jobs])
        except Exception as error:
            unfinished = [job for job in jobs if self._table.job_of(job.task) is job]
            self.ended([(job.task, Ending(ending.REFUSED, error=error)) for job in unfinished])
            return
        for job in jobs:
            # Its calls were cancelled before the interface had it.
            if not job.calls and self._table.job_of(job.task) is None:
                self._interface.cancel(job.task)

    def _note_delivery(self, task: Task, end: Ending) -> None:
        """Without the lock: record which computer has made a call that has come in a part."""
        worker = f"computer {end.facts['host']}"
        if not task.running():
            self.listener.started(task, worker)
        task.worker = worker

    def _last_delivered(self, job: PackedJob) -> list[tuple[Task, Ending]]:
        """Without the lock: return the ends in the parts of a job that is over, which loses these calls."""
        ends = job.delivered_endings(self.read, is_over=True)
        if not ends:
            return []
        for task, end in ends:
            self._note_delivery(task, end)
        delivered = {task for task, _ in ends}
        job.tasks = {position: task for position, task in job.tasks.items() if task not in delivered}
        job.copied = {position: task for position, task in job.copied.items() if task not in delivered}
        with self._lock:
            return self._without_crashes(job, ends)

    def _endings(self, job: GroupJob, end: Ending) -> Iterable[tuple[Task, Ending]]:
        """Without the lock: return how a job's tasks ended, except those that go into other jobs."""
        group, tasks, size = job.group, calls_of(job), len(end.data or b"")
        ends = job.endings(end, self.read, self._to_keep)
        computed = {task for task, _ in ends or ()}
        for task in computed.union(tasks):
            task.worker = job.worker
        unfinished = [task for task in tasks if task not in computed]
        with self._lock:
            if unfinished and isinstance(job, PackedJob):
                self._recalls.note_begun(_possibly_begun(job, end))
            self._note_computer(end.log.get("host", ""), int(_number(end, "processors")))
            if ends is None:
                return self._after_failure(job, end, tasks)
            if ends and end.status in (ending.VALUE, ending.EXCEPTION):
                _note_measurements(group, end, job.made_calls, size)
            if unfinished:
                self._wait_again(unfinished, group)
            return self._without_crashes(job, ends)

    def _after_failure(self, job: GroupJob, end: Ending, tasks: list[Task]) -> list[tuple[Task, Ending]]:
        """Return the ends of a failed job's tasks, or queue them again if smaller jobs may succeed."""
        if not tasks or _concerns_all_calls(end):
            return [(task, replace(end)) for task in tasks]
        level = logging.INFO if job.group.sizes.has_failed else logging.WARNING
        reason = end.message or end.error
        log.log(level, "a job with %d calls failed, retrying them in smaller jobs: %s", len(tasks), reason)
        faulty = job.faulty(end) if isinstance(job, PackedJob) else None
        self._divide(job.group, tasks, faulty)
        return []

    def _without_crashes(self, job: GroupJob, ends: list[tuple[Task, Ending]]) -> list[tuple[Task, Ending]]:
        """Return the ends except crashes: these calls get separate jobs, which the project tries elsewhere.

        A crash in an earlier program's job counts at once, because its user has come back for the results.
        A kill does not, because the volunteer's own programs may have needed the memory.
        A provisional end goes to the master, which may add a package, and then starts its call again.
        """
        self._provisional.update((task, end) for task, end in ends if end.is_provisional)
        if not isinstance(job, PackedJob):
            return ends
        final = []
        for task, end in ends:
            if end.status == ending.DIED and (not job.is_adopted or end.is_killed):
                log.info("a call has crashed, retrying it in a separate job: %s", end.message)
                self._recalls.note_begun([task])
                self._wait_again([task], job.group, most_calls=1)
            else:
                final.append((task, end))
        return final

    def _divide(self, group: Group, tasks: list[Task], faulty: Task | None) -> None:
        """Queue the calls of a failed job again: the faulty one by itself, or else all in smaller jobs."""
        group.sizes.note_failure(len(tasks))
        if faulty is None:
            self._wait_again(tasks, group, most_calls=math.ceil(len(tasks) / _PIECES))
        else:
            self._wait_again([task for task in tasks if task is not faulty], group)
            self._wait_again([faulty], group, most_calls=1)


def _possibly_begun(job: PackedJob, end: Ending) -> Iterator[Task]:
    """Yield the calls of a job that has ended, except those that it has certainly not reached."""
    faulty = job.faulty(end)
    for position, task in sorted(job.tasks.items()):
        if position < job.unbegun:
            yield task
        if task is faulty:
            return


def _turn(task: Task) -> _Turn:
    """Return the key by which waiting tasks get jobs: the most urgent first, and of those the oldest."""
    return -task.options.priority, task.submitted


def _complete(job: Job) -> None:
    if isinstance(job.task, GroupJob):
        job.task.complete()


def _size_of(calls: list[Task]) -> JobSize:
    """Return the size of a job whose calls were not chosen by a plan."""
    return JobSize(len(calls), len(calls), sum(len(task.call or b"") for task in calls))


def _by_job(tasks: list[tuple[Task, str]]) -> tuple[dict[str, dict[int, Task]], set[str]]:
    """Return the tasks with a handle by job and position, and the names of the jobs with several calls."""
    calls_by_job: dict[str, dict[int, Task]] = {}
    packed = set[str]()
    for task, handle in tasks:
        name, position = call_handles.read(handle)
        if position is not None:
            packed.add(name)
            calls_by_job.setdefault(name, {})[position] = task
        elif handle:
            calls_by_job[handle] = {0: task}
    return calls_by_job, packed


def _note_measurements(group: Group, end: Ending, calls: int, nbytes: int) -> None:
    """Record a job's time and its computer's speed, which decide the size of the next jobs."""
    seconds = _number(end, "elapsed") or end.elapsed or 0.0
    is_timed = "call" in end.facts and not _number(end, "restarts")
    call_seconds = _number(end, "call") if is_timed else None
    group.sizes.note(calls, seconds, call_seconds, nbytes, end.log.get("host", ""))
    group.sizes.has_had_guest |= "guest" in end.facts
    group.speed = _number(end, "fpops", TYPICAL_FPOPS) / TYPICAL_FPOPS


def _concerns_all_calls(end: Ending) -> bool:
    """Return whether a job has failed for a reason that smaller jobs would have, too."""
    if end.is_local:
        return True
    if isinstance(end.error, LimitExceeded):
        return not end.error.is_about_arguments
    if end.error is not None:
        return not isinstance(end.error, ResultsDisagree | ArgumentError)
    if end.is_function_unloadable:
        return True
    return end.status == ending.UNLOADABLE and end.type in (Unloadable.PYTHON, Unloadable.UNTRUSTED)


def _number(end: Ending, fact: str, default: float = 0.0) -> float:
    try:
        number = float(end.log[fact])
    except (KeyError, ValueError):
        return default
    return number if 0 <= number < math.inf else default
