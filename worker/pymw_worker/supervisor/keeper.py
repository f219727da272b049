"""Decides which processes a worker keeps between its jobs, and which of them gets the next job.

A worker runs one job at a time. Each kept process has a KeptFolder, and serves one bundle of one program.
"""

import os
import sys

from pymw_worker import names
from pymw_worker.posix import memory_watch
from pymw_worker.supervisor import neighbours, workspace
from pymw_worker.supervisor.kept_folder import KeptFolder

MOST_KEPT = 2  # processes: a program may alternate between two functions
_OLDEST = (3, 6)  # the oldest Python whose processes are kept
_SHARE_OF_DISK = 8  # what is kept may take this part of the disk bound, until a project says how much
_NO_LIMIT = 1e30


class Keeper(object):
    """The kept processes of one worker.

    Args:
        slot: the Slot in which their folders are.
        disk: the bytes that this slot may have; 0 for no limit.

    Attributes:
        memory: the bytes that a job's process and the paused ones may have together.
        needed: the bytes that the present job is expected to need.
        job_memory: the most bytes that the present or last job has been seen to have.
        room: the bytes of files that may be in the slot for the sake of kept processes.
        make_starter: a function that returns the starter of a KeptFolder's processes; None to use the job's.
        watch: the worker's MemoryWatch, which outlasts its jobs as the processes do.
    """

    def __init__(self, slot, memory=0, disk=0):
        self.slot = slot
        self.memory = memory or _NO_LIMIT
        self.needed = self.job_memory = 0
        self.room = disk / _SHARE_OF_DISK if disk else _NO_LIMIT
        self.make_starter = None
        self.watch = memory_watch.of_worker(neighbours.processes)
        self._folders = []  # the most recently used last
        self._ended_cpu = 0.0

    def program_of(self, options, worker_options):
        """Return the program that lets a job run in a kept process; "" if the job needs a new one.

        A paused process would hold its graphics card. Output files are whole only when a process has ended.
        """
        if sys.version_info < _OLDEST or options.runtime:
            return ""
        if worker_options.gpu or worker_options.outputs:
            return ""
        return worker_options.keep

    def tidy(self, needed):
        """Before any job starts: remove what unfinished jobs have left. Raises EnvironmentError.

        Args:
            needed: the name of the folder that has this job's checkpoint, or "".
        """
        self.job_memory = 0
        for folder in self._folders[:]:
            if folder.has_job:
                self._forget(folder)
        self._sweep(needed)

    def with_process(self, program, bundle):
        """Return the KeptFolder whose process has the bundle of this digest; None if there is none."""
        for folder in self._folders:
            if folder.process is not None and (folder.program, folder.bundle) == (program, bundle):
                return folder
        return None

    def take(self, program, bundle, name=""):
        """Return the KeptFolder for a job, with a process if one has its bundle. Raises EnvironmentError.

        Args:
            bundle: its digest.
            name: of the folder in which the job has saved a checkpoint, if it has.
        """
        folder = KeptFolder(self.slot, name, program) if name else self._choose(program, bundle)
        self._folders = [other for other in self._folders if other is not folder] + [folder]
        folder.has_job = True
        folder.bundle = bundle
        folder.make()
        if folder.starter is None and self.make_starter is not None:
            folder.starter = self.make_starter(folder)
        return folder

    def make_room(self, memory):
        """End idle processes, the oldest first, until the rest fits beside a job that has this many bytes."""
        self.job_memory = max(self.job_memory, memory)
        for folder in self._idle():
            if max(memory, self.needed) + self.kept_memory() > self.memory:
                self._give_up(folder)
        for folder in self._idle():
            if folder.disk and sum([each.disk for each in self._idle()]) > self.room:
                self.vacate(folder)

    def known_room(self):
        """Return `room`; None if nothing is known about the disk."""
        return self.room if self.room < _NO_LIMIT else None

    def kept_memory(self):
        """Return the bytes of the processes that no job uses now."""
        return sum([_memory_of(folder) for folder in self._idle()])

    def has_job(self):
        """Return whether a job runs in one of its folders."""
        return len(self._idle()) < len(self._folders)

    def release(self):
        """End all processes that no job uses now; return whether there were any."""
        memory = self.kept_memory()
        for folder in self._idle():
            self._give_up(folder)
        return memory > 0

    def vacate(self, folder):
        """End a folder's process and remove its files, as far as that is possible now."""
        try:
            folder.empty()
        except EnvironmentError:  # `tidy` tries again
            self._forget(folder)

    def cpu(self):
        """Return the processor seconds of the starters' own processes. Those of jobs are not included."""
        return self._ended_cpu + sum([folder.starter.cpu() for folder in self._folders if folder.starter])

    def close(self):
        """End all processes, and remove their files. Those of an unfinished job stay for its next start."""
        finished = self._idle()
        for folder in self._folders[:]:
            self._forget(folder)
        if self.slot.is_lost():
            return
        for folder in finished:
            _remove_quietly(folder.path)
            _remove_quietly(folder.inputs)

    def _idle(self):
        return [folder for folder in self._folders if not folder.has_job]

    def _give_up(self, folder):
        """End a folder's process and its starter's, and remove its files."""
        self._forget(folder)
        _remove_quietly(folder.path)
        _remove_quietly(folder.inputs)

    def _choose(self, program, bundle):
        folder = self.with_process(program, bundle)
        if folder is not None:
            return folder
        vacant = [folder for folder in self._folders if folder.process is None]
        if vacant or len(self._folders) >= MOST_KEPT:
            oldest = (vacant or self._folders)[0]
            self.vacate(oldest)
            # Its starter may have a warm process, whose sandbox is bound to the folder.
            if oldest.program == program and oldest in self._folders:
                return oldest
            self._forget(oldest)
            self._sweep("")
        return KeptFolder(self.slot, workspace.new_secret() + names.KEPT_FOLDER, program)

    def _forget(self, folder):
        if folder in self._folders:
            self._folders.remove(folder)
            folder.close()
            self._ended_cpu += folder.starter.cpu() if folder.starter else 0.0

    def _sweep(self, needed):
        """Remove the folders that no process and no job has."""
        used = [os.path.splitext(name)[0] for name in [needed] + [folder.name for folder in self._folders]]
        for name in os.listdir(self.slot.folder):
            stem, extension = os.path.splitext(name)
            is_ours = extension in (names.KEPT_FOLDER, names.KEPT_INPUTS) and workspace.is_secret(stem)
            if is_ours and stem not in used:
                _remove_quietly(self.slot.path(name))


def _memory_of(folder):
    """Return the bytes of a KeptFolder's paused process, which include those of its warm one, if any."""
    if folder.process is not None:
        return folder.process.idle_memory
    return folder.starter.memory() if folder.starter else 0


def _remove_quietly(path):
    try:
        workspace.remove(path)
    except EnvironmentError:
        pass  # a virus scanner has a file open; the next sweep, or the client, removes it
