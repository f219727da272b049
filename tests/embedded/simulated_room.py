"""The model of a computer with little memory and disk, for simulation.py.

Its client starts jobs without regard to memory, as a real one does before it has measured them. It downloads
and deletes sticky files as it is told, but keeps those that its own jobs name. Its workers keep a process for
each of two programs, within their allowances.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import replace

from pymw.boinc.protocol.jobs import Workunit
from pymw_server.embedded.scheduling.request import SchedulerRequest
from pymw_worker.stay import messages
from pymw_worker.stay.messages import Ask
from pymw_worker.supervisor.keeper import MOST_KEPT

from tests.embedded.fake_volunteer import Reply
from tests.embedded.server_core import ServerCore
from tests.embedded.simulated_client import Client, Job, Task

_LOADING = 3.0  # seconds from a reply until its job has its memory
# Seconds for which a processor may idle beside work that fits: a stay ends, and the client asks a few times.
_PATIENCE = 60.0


class SmallClient(Client):
    """A Client that checks its limits. `workunits` and `sizes` are by the names of workunits and files."""

    def __init__(self, *arguments, workunits: Mapping[str, Workunit], sizes: Mapping[str, int]) -> None:
        super().__init__(*arguments)
        self._workunits, self._sizes = workunits, sizes
        self._sticky: set[str] = set()
        self._processes: dict[str, dict[str, float]] = {}  # by job and program, the most recently used last
        self._idle_since: float | None = None
        self._has_started_task = False  # since the last check

    def check(self, unsent: Collection[str]) -> None:
        """Assert that it is within its limits, and that none of these workunits waits for what is kept."""
        tasks = [self._workunit(job.task) for job in self._jobs.values() if job.task]
        memory = sum(map(self._memory, self._started()))
        assert memory <= self.model.memory, f"it holds {memory / 1e6:.0f} MB"
        assert self._free_disk() >= 0
        for task in tasks:
            assert self._large(task) <= self._files(), f"a file of {task.name} was deleted"
        free_memory = self.model.memory - sum(task.memory_bound for task in tasks)
        free_disk = self.model.disk - self._bytes({file for task in tasks for file in self._large(task)})
        waiting = [self._workunits[name] for name in unsent]
        # Smaller ones may have to wait for a larger one whose turn has come.
        all_fit = all(each.memory_bound <= free_memory and each.disk_bound <= free_disk for each in waiting)
        if not (waiting and all_fit and len(tasks) < self.model.processors) or self._has_started_task:
            self._idle_since = None
        elif self._idle_since is None:
            self._idle_since = self._time
        else:
            assert self._time - self._idle_since < _PATIENCE, f"{waiting[0].name} waits for what is kept"
        self._has_started_task = False

    def _workunit(self, task: Task) -> Workunit:
        return self._workunits[task.given.name.partition("_")[0]]

    # Memory.

    def _memory(self, job: Job) -> float:
        is_loaded = job.task and (job.task is not job.own or job.task.elapsed >= _LOADING)
        return self._kept(job) + (self._workunit(job.task).memory_bound if is_loaded else 0.0)

    def _kept(self, job: Job) -> float:
        return sum(self._processes.get(job.own.given.name, {}).values())

    def _about(self, job: Job, task: Task | None, state: str) -> Ask:
        ask = super()._about(job, task, state)
        if state == messages.DONE:
            workunit = self._workunit(task)
            self._processes.setdefault(job.own.given.name, {})[workunit.batch] = workunit.memory_bound
        ask.kept = self._kept(job)
        return ask

    def _talk(self, job: Job, server: ServerCore) -> None:
        before = job.task
        server.allowance = None
        super()._talk(job, server)
        processes = self._processes.setdefault(job.own.given.name, {})
        need = self._workunit(job.task).memory_bound if job.task else 0.0
        if job.task and job.task is not before:
            self._has_started_task = True
            processes.pop(self._workunit(job.task).batch, None)  # the guest runs in it
            while len(processes) >= MOST_KEPT:
                del processes[next(iter(processes))]
        while processes and server.allowance is not None and need + self._kept(job) > server.allowance:
            del processes[next(iter(processes))]
        if job.task not in (None, job.own):
            job.due = self._time + messages.BEAT

    # Disk.

    def _large(self, workunit: Workunit) -> set[str]:
        """Return the inputs that are too large for an answer to a worker."""
        return {file.file for file in workunit.inputs if file.file in self._sizes}

    def _files(self) -> set[str]:
        named = {file for job in self._jobs.values() for file in self._large(self._workunit(job.own))}
        return self._sticky | named

    def _bytes(self, files: Collection[str]) -> int:
        return sum(self._sizes.get(name, 0) for name in files)

    def _free_disk(self) -> float:
        return self.model.disk - self._bytes(self._files())

    def _request(self) -> SchedulerRequest:
        request = super()._request()
        lent = {"lent_memory": self.model.memory, "lent_disk": max(1.0, self._free_disk())}
        return replace(request, computer=replace(request.computer, **lent), files=sorted(self._sticky))

    def _obey(self, reply: Reply) -> None:
        super()._obey(reply)
        self._has_started_task |= bool(reply.values("wu_name"))
        self._sticky |= reply.sticky_files()
        self._sticky -= set(reply.values("delete_file_info"))
