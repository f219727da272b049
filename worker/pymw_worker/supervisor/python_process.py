"""Runs a task in a Python process: a new one, or a fork of this one."""

import os
import sys

from pymw_worker import names
from pymw_worker.boinc import exit_codes, init_data
from pymw_worker.errors import Unloadable
from pymw_worker.formats import outcome
from pymw_worker.formats.arguments import Treatment
from pymw_worker.supervisor import decoys, download_times, environment, portable, recorder, workspace
from pymw_worker.system import platforms

# The supervisor and task_process/ act on some of these for every runner.
TREATMENT = Treatment(
    implements=(
        "network agreement live outputs most most_returned timeout gpu keep map_name wish isolation".split()
    ),
    refuses={},
    ignores={"run": "it is only a name, which the check of signatures compares"},
)


class Launch(object):
    """How a task's process is started.

    Args:
        start: a function like Starter.start.
        variables: its environment variables.
        worker_options: its job's WorkerOptions.

    Attributes:
        python: the command of its Python; None for this process's program.
        layers: the folders of its layers.
        may_fork: whether it may be a fork.
    """

    def __init__(self, start, variables, worker_options):
        self.start = start
        self.variables = variables
        self._worker_options = worker_options
        self.python = None
        self.layers = []
        self.may_fork = True

    def begin(self, bundle, arguments, files, readable):
        """Start the process in a Workspace, and return its Tree. Raises EnvironmentError.

        Args:
            bundle, arguments, readable: the paths of its inputs.
        """
        paths = [bundle, arguments, files.folder] + readable + self.layers
        return self.start(paths, files.task_folder, self.variables, self.python, self._worker_options)


class PythonProcess(object):
    """The part of the supervisor that is specific to tasks in a Python process; compare WasiProcess.

    Args:
        options: of the command line.
        worker_options: the job's WorkerOptions.
        slot, files, client: the supervisor's Slot, Workspace and client.
        start: starts the task's process, as Starter.start does.
        layers: the JobLayers.

    Attributes:
        grace: seconds in which the task may end by itself.
    """

    def __init__(self, options, worker_options, slot, files, client, start, layers):
        self._options = options
        self._worker_options = worker_options
        self._slot = slot
        self._files = files
        self._client = client
        self._start = start
        self._layers = layers
        self._has_begun_again = False
        self._shared = None  # the SharedTask, if the task has the option shared_disk
        self.grace = client.grace

    def refusal(self, arguments):
        """Return an Unloadable if a trusted task has an option that it cannot get here; otherwise None."""
        reason = TREATMENT.refusal(self._worker_options)
        if reason:
            return Unloadable(reason)
        if self._worker_options.wish:
            from pymw_worker.supervisor import shared_disk

            try:
                self._shared = shared_disk.admit(self._slot, self._options, arguments)
            except Unloadable:
                return sys.exc_info()[1]
        return None

    def prepare(self):
        """Find out what the next process must do. Raises EnvironmentError."""
        self._layers.prepare()

    def start(self, bundle, arguments, scratch):
        """Start the task and return its Tree. Raises EnvironmentError.

        Args:
            bundle, arguments, scratch: paths.
        """
        launch = Launch(self._start, self._variables(bundle, scratch), self._worker_options)
        if self._shared:
            launch.start = environment.Starter().start
            launch.variables = self._shared.variables(launch.variables)
            launch.python, launch.may_fork = self._shared.command(), False
            return self._start_task(launch, bundle, arguments)
        variables, layers = launch.variables, self._layers.chosen
        if layers:
            variables.update(layers.variables())
            if self._layers.is_unpacking:
                return layers.unpack(self._files.task_folder, variables)
            launch.layers, launch.python = layers.paths(), layers.command()
        if launch.python is None and self._hides_packages():
            launch.python = [sys.executable, "-S"]  # task_process/isolation.py does the rest
        if names.CARD_VARIABLE in variables:
            launch.python = self._python_for_drivers(launch.python, variables)
        if self._options.path and not self._slot.has_client:  # a server writes the command line
            variables["PYTHONPATH"] = self._options.path
            launch.python = launch.python or [sys.executable]  # a fork would not read that variable
        if self._worker_options.agreement == outcome.PORTABLE:
            variables.update(portable.variables(environment.THREAD_VARIABLES))
            launch.start, launch.may_fork = environment.Starter().start, False
        return self._start_task(launch, bundle, arguments)

    def _hides_packages(self):
        """Return whether this Python may have the volunteer's packages, and the task must not see them."""
        exceptions = self._worker_options.isolation
        if exceptions is None or sys.version_info < (3,) or environment.is_embedded():
            return False
        # By system, because the launcher of a 32-bit app version may have chosen a 64-bit Python.
        return self._layers.chosen is not None or not platforms.has_this_system(exceptions)

    def _start_task(self, launch, bundle, arguments):
        data = self._data_files()
        download_times.restore(self._slot, bundle, data)
        for name, path in data:
            workspace.place(path, self._files.task_folder, name)
        self._files.copy_settings()
        return launch.begin(bundle, arguments, self._files, [path for _, path in data])

    def _data_files(self):
        """Return the name in the task's folder and the path of each data file beside the bundle."""
        return [(name, self._slot.resolve(source)) for name, source in self._options.data]

    def _variables(self, bundle, scratch):
        processors = self._client.processors
        if processors is not None:
            processors = self._options.nthreads or processors
        variables = environment.variables(
            os.environ, self._files.folder, scratch, self._slot.has_client, processors
        )
        variables[names.CHECKPOINT_VARIABLE] = os.path.basename(self._files.checkpoint)
        if self._slot.has_client:
            variables.update(decoys.variables(self._slot, bundle, self._options))
        if self._worker_options.network:
            variables.update(environment.proxies(os.environ))
        for name in (names.CARD_VARIABLE, names.LAYERS_VARIABLE):  # of a task that has started this worker
            variables.pop(name, None)
        if self._worker_options.gpu:
            variables.update(self._card_variables())
        return variables

    def _card_variables(self):
        """Return the variables that lead to the task's graphics card; none if it has been given no card."""
        from pymw_worker.gpu import cards

        if self._slot.has_client:  # a server writes the command line
            card = cards.of_client(init_data.known(self._slot.folder))
        else:
            card = cards.parse(self._options.card or "")
        return dict(environment.of_drivers(os.environ), **{names.CARD_VARIABLE: card.line()}) if card else {}

    def _python_for_drivers(self, python, variables):
        """Return the command of a Python that can load drivers; `python` (even None) if that one can."""
        from pymw_worker.gpu import system_libc

        words, folder = python or [sys.executable], os.path.join(self._files.scratch, "pymw_bin")
        variables[names.STARTER_VARIABLE] = starter = system_libc.write_starter(words[0], folder) or ""
        return [starter] + words[1:] if starter else python

    def captures(self, tree):
        """Return the Captures of the task's stdout and stderr."""
        return recorder.Capture(tree.stdout), recorder.Capture(tree.stderr)

    def inherited_bytes(self):
        """Return the bytes of the files that earlier jobs have left to the task: none."""
        return 0

    def pause(self):
        """Return False: the process is not kept after its task."""
        return False

    def kill(self, tree, grace):
        """End the task's processes, as Tree.kill does."""
        tree.kill(grace)

    def release(self):
        """Do nothing: no later job needs the task's place."""

    def save_if_due(self):
        """Do nothing: the task itself saves checkpoints."""

    def saved(self):
        """Do nothing."""

    def stop(self, captures):
        """Return False: the task cannot save its state now."""
        return False

    def why_begin_again(self, status):
        """Return why the task must start from the beginning after this exit status; "" if it need not."""
        if status != outcome.NEEDS_NEW_PROCESS or self._has_begun_again:  # a task can exit with any status
            return ""
        self._has_begun_again = True
        return "the task needs a process that has not imported its libraries yet"

    def is_busy(self, status):
        """Return whether layers could not be unpacked now."""
        return self._layers.is_unpacking and status == outcome.UNWRITABLE

    def settle(self, status, stderr):
        """Return the exit status: the task itself has written its outcome, or has crashed."""
        return self._shared.settle(self._files, status, stderr) if self._shared else status

    def exit_code(self, delivered):
        """Return the worker's exit code for an Outcome that was delivered."""
        return exit_codes.of(delivered)
