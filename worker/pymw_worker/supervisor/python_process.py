"""Runs a task in a Python process: a new one, or a fork of this one."""

import os

from pymw_worker import names, outcome
from pymw_worker.arguments import ask_for_network
from pymw_worker.boinc import exit_codes
from pymw_worker.supervisor import environment, portable, workspace


class PythonProcess(object):
    """The part of the supervisor that is specific to tasks in a Python process; compare WasiProcess.

    options: of the command line. slot, files, client: the supervisor's Slot, Workspace and client. start:
    starts the task's process, as Starter.start does. layers: the JobLayers. grace: seconds in which the task
    may end by itself.
    """

    def __init__(self, options, slot, files, client, start, layers):
        self._options = options
        self._slot = slot
        self._files = files
        self._client = client
        self._start = start
        self._layers = layers
        self.grace = client.grace

    def prepare(self):
        """Put the job's data files into the task's folder. Raises EnvironmentError."""
        for name, source in self._options.data:
            workspace.place(self._slot.resolve(source), self._files.task_folder, name)

    def start(self, bundle, arguments, scratch):
        """Start the task and return its Tree. bundle, arguments, scratch: paths. Raises EnvironmentError."""
        processors = self._client.processors
        if processors is not None:
            processors = self._options.nthreads or processors
        variables = environment.variables(
            os.environ, self._slot.folder, scratch, self._slot.has_client, processors
        )
        variables[names.CHECKPOINT_VARIABLE] = os.path.basename(self._files.checkpoint)
        if ask_for_network(arguments):
            variables.update(environment.proxies(os.environ))
        start, readable, python, layers = self._start, [], None, self._layers.chosen
        variables.pop(names.LAYERS_VARIABLE, None)  # of a task that has started this worker
        if layers:
            variables.update(layers.variables())
            if self._layers.must_unpack():
                return layers.unpack(self._files.task_folder, variables)
            readable, python = layers.paths(), layers.command()
        if python:
            start = environment.Starter(python).start
        if portable.is_wanted(arguments):
            variables.update(portable.variables(environment.THREAD_VARIABLES))
            start = environment.Starter(python).start
        return start(
            [bundle, arguments, self._slot.folder]
            + [os.path.realpath(self._slot.resolve(source)) for _, source in self._options.data]
            + readable,
            self._files.task_folder,
            variables,
        )

    def save_if_due(self):
        """Do nothing: the task itself saves checkpoints."""

    def saved(self):
        """Do nothing."""

    def stop(self, captures):
        """Return False: the task cannot save its state now."""
        return False

    def has_refused(self, status):
        """Return False: the task itself handles a checkpoint that cannot be used."""
        return False

    def is_busy(self, status):
        """Return whether layers could not be unpacked now."""
        return self._layers.is_unpacking and status == outcome.UNWRITABLE

    def settle(self, status, stderr):
        """Return the exit status: the task itself has written its outcome, or has crashed."""
        return status

    def exit_code(self, delivered):
        """Return the worker's exit code for an Outcome that was delivered."""
        return exit_codes.of(delivered)
