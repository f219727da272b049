"""Runs a task in PyMW's wasi runtime, a separate program, instead of a Python process.

See docs/scientists/wasi.md.

The program contains a Python. The task sees only the folders and files that are named here, and nothing else
of the computer. The program can save the task's whole state to a file, a snapshot, and continue from it.
"""

import os
import sys

from pymw_worker import checkpoint, names, text
from pymw_worker.boinc import exit_codes, init_data
from pymw_worker.checkpoint import COST, PERIOD
from pymw_worker.errors import Unloadable
from pymw_worker.formats import outcome
from pymw_worker.formats.arguments import Treatment
from pymw_worker.supervisor import environment, process, workspace
from pymw_worker.system import durable

# The supervisor and task_process/ act on these as for a Python process, but this runner has its own variables
# and sandbox. Options in the master refuses the same options when they are given, with a remedy.
TREATMENT = Treatment(
    implements="agreement live outputs most_returned timeout".split(),
    refuses={
        "network": "tasks in the wasi runtime have no network",
        "gpu": "tasks in the wasi runtime have no GPU",
        "wish": "tasks in the wasi runtime see no shared disk",
    },
    ignores={
        "run": "it is only a name, which the check of signatures compares",
        "most": "the runtime limits a task's files itself, by the client's bound",
        "keep": "it only permits a kept process, and a snapshot holds one job",
        "isolation": "the runtime sees no packages of the computer",
        "map_name": "it only chooses a kept process",
    },
)

TIMEOUT = 40.0  # seconds for a last snapshot; clients wait for 60

# Exit statuses of the program, besides those of a task's process: the computer lacks something now; ...
_BUSY = 73
# ... the snapshot cannot be used; ...
_REFUSED = 76
# ... a file cannot be opened, out of memory, stack overflow, compiled code has aborted.
_STATUSES = {
    71: outcome.UNLOADABLE,
    _BUSY: outcome.UNLOADABLE,
    77: outcome.MEMORY,
    78: outcome.DIED,
    79: outcome.DIED,
}

_LEAST_MEMORY = 1 << 30  # bytes that each task may have
# The runtime's malloc rounds each block up to a power of two. The excess takes only addresses.
_ROUNDING = 2
_OTHERS = 20  # a twentieth of a job's disk space is reserved for other files than the task's

_SLOWEST = 600.0  # seconds after which a missing snapshot is requested again: the disk was full
_STEP = 0.05  # seconds between two checks that it has stopped

# The folders that the task sees.
_TASK, _OUTBOX, _INPUTS = "/task", "/slot", "/in/"

# The same on every computer, or results could differ.
_VARIABLES = {
    "PYTHONHASHSEED": "0",
    "PYTHONIOENCODING": "utf-8:backslashreplace",
    "PYTHONUTF8": "1",
    "PYTHONDONTWRITEBYTECODE": "1",
    "TMPDIR": _OUTBOX + "/tmp",
    names.SLOT_VARIABLE: _OUTBOX,
}


class WasiProcess(object):
    """The part of the supervisor that is specific to tasks in the wasi runtime; compare PythonProcess.

    Args:
        options: of the command line. They name the program, whose folder also has Python's library.
        worker_options: the job's WorkerOptions.
        slot, files, client, clock: the supervisor's Slot, Workspace, client and Clock.

    Attributes:
        grace: seconds in which the program may end by itself; `stop` has given it time already.
    """

    grace = 0.0

    def __init__(self, options, worker_options, slot, files, client, clock):
        self._options = options
        self._worker_options = worker_options
        self._program = os.path.abspath(options.runtime)
        self._slot = slot
        self._files = files
        self._client = client
        self._clock = clock
        self._tree = None
        self._period = checkpoint.period_of_client(slot.folder, PERIOD)
        self._next = 0.0
        self._asked = None
        self._disk = init_data.known(slot.folder).integer("rsc_disk_bound")

    def refusal(self, arguments):
        """Return an Unloadable if the task has an option that the runtime refuses; otherwise None."""
        reason = TREATMENT.refusal(self._worker_options)
        return Unloadable(reason) if reason else None

    def prepare(self):
        """Put the input files into the folders of a new task. Raises EnvironmentError.

        The folders of a task that continues belong to its snapshot.
        """
        if self._files.has_checkpoint:
            return
        for name, source in self._options.data:
            workspace.place(self._slot.resolve(source), self._files.task_folder, name, False)
        os.mkdir(self._files.path("tmp"))
        if self._slot.has_client:  # this file tells a task that the computer is a volunteer's
            nothing = "<app_init_data>\n</app_init_data>\n".encode("ascii")
            durable.write_in_place(self._files.path(init_data.NAME), nothing)

    def start(self, bundle, arguments, scratch):
        """Start or continue the task, and return its Tree. Raises EnvironmentError.

        Args:
            bundle, arguments: paths.
            scratch: not used, as the temporary files belong to the snapshot.
        """
        inputs = [("worker.zip", environment.archive()), ("bundle", bundle), ("arguments", arguments)]
        command = [self._program]
        # A page must know the time limit: this worker gets no turn until the task reaches a safe point.
        if sys.platform == "wasi" and self._worker_options.timeout is not None:
            command += ["--timeout", repr(self._worker_options.timeout)]
        command += ["--library", os.path.join(os.path.dirname(self._program), "library.zip")]
        for name, path in inputs:
            command += ["--read", "%s=%s" % (name, os.path.realpath(path))]
        for name, path in ((_TASK, self._files.task_folder), (_OUTBOX, self._files.outbox)):
            command += ["--folder", "%s=%s" % (name, path)]
        for name, value in sorted(_VARIABLES.items()):
            command += ["--env", "%s=%s" % (name, value)]
        command += ["--memory", "%d" % (_ROUNDING * max(_LEAST_MEMORY, self._options.memory or 0))]
        if self._disk > 0:
            command += ["--room", "%d" % (self._disk - self._disk // _OTHERS)]
        command += ["--seed", self._options.task, "--snapshot", self._files.checkpoint]
        command += ["--", "-c", names.START % "task_process.task"]
        command += [_INPUTS + name for name, _ in inputs] + [_OUTBOX]
        variables = environment.common_variables(os.environ, self._slot.has_client)
        self._tree = process.spawn(command, self._files.task_folder, variables, True)
        self._next = self._clock.now() + self._period
        return self._tree

    def captures(self, tree):
        """Return the Captures of the task's stdout and stderr."""
        return process.Capture(tree.stdout), process.Capture(tree.stderr)

    def inherited_bytes(self):
        """Return 0: no task finds the files of earlier jobs."""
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
        """Ask for a snapshot if the last one is old enough. Call it often while the task runs."""
        if self._client.can_resume and self._clock.now() >= self._next:
            self._tree.tell("save")
            self._asked = self._clock.now()
            self._next = self._asked + max(self._period, _SLOWEST)  # unless `saved` is called before

    def saved(self):
        """Record a new snapshot. Snapshots take at most a twentieth of the time."""
        if self._asked is not None:
            now = self._clock.now()
            self._next = max(self._asked + self._period, now + COST * (now - self._asked))
            self._asked = None

    def stop(self, captures):
        """Let the task write a last snapshot and end; return whether it can continue later.

        Args:
            captures: of its output.
        """
        if not self._client.can_resume:
            return False
        self._tree.resume()
        self._tree.tell("stop")
        deadline = self._clock.now() + TIMEOUT
        while self._tree.poll() is None and self._clock.now() < deadline:
            process.wait(captures, _STEP)
        return True

    def why_begin_again(self, status):
        """Return the reason if the snapshot is damaged, or another program's; otherwise ""."""
        is_refused = status == _REFUSED and self._files.has_checkpoint and not self._has_own_status()
        return "the checkpoint cannot be used" if is_refused else ""

    def is_busy(self, status):
        """Return whether the program could not start, but may later, when the computer has what it lacks."""
        return status == _BUSY and not self._has_own_status()

    def _has_own_status(self):
        """Return whether the task itself ended with one of these statuses: then the program writes a file."""
        return os.path.exists(os.path.join(self._files.checkpoint + ".old", "exit"))

    def settle(self, status, stderr):
        """Return the exit status; if the runtime has ended the task, write the outcome and return 0.

        Args:
            stderr: its last bytes, whose last line has the reason.
        """
        if status not in _STATUSES or self._has_own_status():
            return status
        lines = [line for line in text.to_text(stderr).splitlines() if line.strip()] or ["it did not say why"]
        outcome.write(self._files.path(names.OUTCOME), _STATUSES[status], message=lines[-1])
        return 0

    def exit_code(self, delivered):
        """Return the worker's exit code for an Outcome that was delivered.

        A feature that the runtime lacks is missing on every computer. So that is a result, and no other
        computer has to try.
        """
        if delivered.status == outcome.UNLOADABLE and delivered.type in (
            Unloadable.MODULE,
            Unloadable.PYTHON,
        ):
            return exit_codes.OK
        return exit_codes.of(delivered)
