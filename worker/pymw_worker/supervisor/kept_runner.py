"""Runs a task in a process that an earlier job has left, or in a new one that is kept for later jobs."""

import os

from pymw_worker import names
from pymw_worker.errors import FormatError
from pymw_worker.formats import bundle as bundles
from pymw_worker.formats import outcome
from pymw_worker.supervisor import download_times, kept_process, workspace
from pymw_worker.supervisor.kept_folder import Mismatch
from pymw_worker.supervisor.python_process import PythonProcess
from pymw_worker.task_process.keeping import NextJob

# Fortran's own buffers cannot be flushed from outside, and would spill into a later job's log.
_UNBUFFERED_FORTRAN = {"GFORTRAN_UNBUFFERED_PRECONNECTED": "y"}


class KeptRunner(PythonProcess):
    """A PythonProcess whose task runs in a KeptFolder, instead of the job's own slot.

    Args:
        keeper: the worker's Keeper.
        program: from keeper.program_of.
        others: as for PythonProcess.
    """

    def __init__(self, keeper, program, *others):
        PythonProcess.__init__(self, *others)
        self._keeper = keeper
        self._program = program
        self._folder = None

    def prepare(self):
        """Move the job into its KeptFolder, unless layers must be unpacked first. Raises EnvironmentError."""
        self._folder = None
        digest = _digest_of(self._slot.resolve(self._options.bundle))
        has_process = self._keeper.with_process(self._program, digest) is not None
        self._layers.prepare(is_kept=has_process and not self._files.state.kept)
        if self._layers.is_unpacking:
            return
        self._folder = self._keeper.take(self._program, digest, self._files.state.kept)
        self._keeper.make_room(self._folder.process.idle_memory if self._folder.process else 0)
        self._files.enter(self._folder.name)

    def start(self, bundle, arguments, scratch):
        """Continue the kept process, or start a new one, as PythonProcess does."""
        tree = PythonProcess.start(self, bundle, arguments, scratch)
        if tree is not None:
            return tree
        self._layers.prepare()  # for the new process, which `prepare` has not expected
        if self._layers.is_unpacking:
            self._files.enter("")
            self._files.remember()
            self.release()
        return PythonProcess.start(self, bundle, arguments, scratch)

    def captures(self, tree):
        return tree.captures() if self._folder else PythonProcess.captures(self, tree)

    def inherited_bytes(self):
        return self._folder.disk if self._folder else 0

    def _start_task(self, launch, bundle, arguments):
        """Return the task's process; None after ending a kept one that cannot take this job."""
        folder = self._folder
        launch.variables.update(_UNBUFFERED_FORTRAN)
        surroundings = _surroundings(launch, self._worker_options)
        map_name = self._worker_options.map_name
        is_valid = surroundings == folder.surroundings and folder.may_serve(map_name)
        folder.last_map = map_name
        if folder.process is not None:
            if is_valid and self._continue(bundle, arguments):
                return folder.process
            folder.empty()
            return None
        inputs = self._bring(bundle, arguments)
        token = launch.variables[names.KEEP_VARIABLE] = kept_process.new_token()
        if folder.starter is not None and launch.may_fork:
            launch.start = folder.starter.start
        readable = inputs[2:] + [folder.inputs]
        tree = launch.begin(inputs[0], inputs[1], self._files, readable)
        folder.process = kept_process.KeptProcess(tree, token, folder.path)
        folder.surroundings = surroundings
        return folder.process

    def _continue(self, bundle, arguments):
        """Give the job to the paused process; return False if it needs a new one."""
        try:
            inputs = self._bring(bundle, arguments)
            checkpoint = os.path.basename(self._files.checkpoint)
            return self._folder.process.begin(NextJob(inputs[0], inputs[1], checkpoint))
        except (Mismatch, EnvironmentError):  # on Windows, the process may hold an earlier job's file
            return False

    def _bring(self, bundle, arguments):
        """Put the job's files in place; return the process's paths of bundle, arguments and data files."""
        data = self._data_files()
        has_changed = download_times.restore(self._slot, bundle, data)
        if has_changed and self._folder.process is not None:  # it may be another file than the checked one
            raise Mismatch()
        sources = [path for _, path in data]
        inputs = self._folder.bring([bundle, arguments] + sources, self._keeper.room)
        self._folder.place_data(list(zip([name for name, _ in data], inputs[2:])))
        self._files.copy_settings()
        return inputs

    def pause(self):
        """Pause the process after its task has ended; return False if it must be killed instead."""
        folder = self._folder
        if folder is None or not folder.process.pause(folder.measure, self._keeper.known_room()):
            return False
        try:
            workspace.remove_links_in(folder.path)
            status = outcome.read_head(self._files.path(names.OUTCOME)).status  # `settle` checks the rest
        except (EnvironmentError, FormatError):
            return False
        # After any other outcome, the function may be half loaded, or the memory exhausted.
        if status not in (outcome.VALUE, outcome.EXCEPTION) or not folder.is_whole():
            return False
        self._keeper.make_room(folder.process.idle_memory)
        return True

    def kill(self, tree, grace):
        tree.kill(grace)
        if self._folder is not None:
            self._folder.process = None

    def release(self):
        """Free the KeptFolder for the next job, when this one's files have left it."""
        if self._folder is not None:
            self._folder.has_job = False
            if self._folder.process is None:
                self._keeper.vacate(self._folder)
            self._folder = None


def _digest_of(bundle):
    try:
        return bundles.read(bundle).digest
    except FormatError:
        return None  # the task's process reports it, and ends


def _surroundings(launch, worker_options):
    """Return a value that is equal for the jobs whose new processes would be alike, with the same sandbox."""
    variables = dict(launch.variables)
    del variables[names.CHECKPOINT_VARIABLE]
    variables.pop(names.LAYERS_VARIABLE, None)  # Windows' form of these paths is known only after a listing
    layers = [(path, os.stat(path).st_ino) for path in launch.layers]  # one may have been unpacked again
    return variables, launch.python, layers, worker_options.network
