"""Starts a task with the option shared_disk: in its program's Python, and without a sandbox.

Both sides must agree. The wish is in the signed arguments. The permission is an environment variable of the
client, which only a join script sets: a server writes the job's command line and the slot's files, but no
variables. Without a client there is no sandbox anyway, so the wish is enough.

task_process/shared_disk.py is the other side.
"""

import binascii
import os
import sys

from pymw_worker import names, text
from pymw_worker.errors import FormatError, Unloadable, Untrusted
from pymw_worker.formats import arguments, container, outcome, signatures
from pymw_worker.formats import shared_disk as wishes
from pymw_worker.supervisor import environment, process
from pymw_worker.system import durable, paths

# The script's file with the variables that its shell got, a slash, and those that it passes on.
_JOB_VARIABLES = "job_variables"
_OF_WORKER = (names.SLOT_VARIABLE, names.CHECKPOINT_VARIABLE, names.CARD_VARIABLE)
_VISIBLE_GPUS = ("CUDA_VISIBLE_DEVICES", "ROCR_VISIBLE_DEVICES", "HIP_VISIBLE_DEVICES")
# The script ends all processes that have "HOME=" and its directory among their variables.
_SCRIPT_HOME = "PYMW_SCRIPT_HOME"
_PLACE = "PYMW_PLACE"  # a kept process serves only jobs with the same variables
# Debian's sh drops variables with unusual names, such as the exported function `module`. With these options,
# bash passes them on, and runs none of the user's files.
_BASH = ["/bin/bash", "--norc", "-p"]
# srun and mpirun take the whole job for theirs: one waits until all of it is free, and the other binds to its
# first processors. PyMW has reserved the call's share already, so their processes should just start, unbound.
# Slurm's --exact would wait for ever under `srun sh join.sh`, whose step has all processors.
# A row has a variable, its value, and how the variables begin with which a user decides otherwise.
_BINDING = ("OMPI_MCA_hwloc_base_", "PRTE_MCA_hwloc_")
_MAPPING = ("OMPI_MCA_rmaps_", "PRTE_MCA_rmaps_")
_LAUNCHER_DEFAULTS = (
    ("SLURM_OVERLAP", "1", ("SLURM_OVERLAP", "SLURM_EXCLUSIVE")),
    # A newer srun asks for the job's SLURM_CPUS_PER_TASK for each process. Programs may need that variable.
    ("SLURM_OVERCOMMIT", "1", ("SLURM_OVERCOMMIT", "SLURM_EXCLUSIVE")),
    ("SLURM_CPU_BIND", "none", ("SLURM_CPU_BIND",)),
    ("OMPI_MCA_hwloc_base_binding_policy", "none", _BINDING),
    ("OMPI_MCA_rmaps_base_oversubscribe", "1", _MAPPING),  # with --cpus-per-task, a job has one slot
    ("PRTE_MCA_hwloc_default_binding_policy", "none", _BINDING),  # since Open MPI 5
    ("PRTE_MCA_rmaps_default_mapping_policy", ":oversubscribe", _MAPPING),
    ("I_MPI_PIN", "0", ("I_MPI_PIN",)),
)


class Permission(object):
    """The permission of a join script, from the value of names.PERMISSION_VARIABLE.

    Attributes:
        key: the public key whose tasks may leave the sandbox, in hexadecimal.
        umask: of the batch job, in octal.
        folder: the script's private directory.
    """

    def __init__(self, value):
        self.key, self.umask, self.folder = value.split(" ", 2)

    def job_variables(self):
        """Return the environment variables with which the script was started. Raises EnvironmentError."""
        digits = durable.read_bytes(os.path.join(self.folder, _JOB_VARIABLES)).decode("ascii")
        given, _, passed_on = digits.rpartition("/")
        # The shell may have dropped these (see _BASH). Others are missing only if the user has unset them.
        unusual = [pair for pair in _variables_in(given) if not pair[0].isidentifier()]  # novm
        return dict(unusual + _variables_in(passed_on))


def _variables_in(digits):
    """Return the names and values in a hexadecimal dump of /proc/PID/environ."""
    entries = os.fsdecode(binascii.unhexlify("".join(digits.split()))).split("\0")  # novm
    return [entry.split("=", 1) for entry in entries if "=" in entry]


def _launcher_defaults(variables):
    """Return the variables for srun and mpirun, except where a job's own variables decide the same."""
    defaults = {}
    for name, value, prefixes in _LAUNCHER_DEFAULTS:
        if not [own for own in variables if own.startswith(prefixes)]:
            defaults[name] = value
    return defaults


def admit(slot, options, arguments_path):
    """Return the SharedTask of a job that has passed the usual checks. Raises Unloadable."""
    permission = None
    if slot.has_client:
        if options.trust is None or not os.environ.get(names.PERMISSION_VARIABLE):
            raise Unloadable("no script of `join-script --shared-disk` has started it", Unloadable.UNSHARED)
        permission = Permission(os.environ[names.PERMISSION_VARIABLE])
    try:
        box = container.read(arguments_path, arguments.KIND)
        if permission and not signatures.is_signed_with(box, arguments.KIND, permission.key):
            raise Unloadable("its script names another task key: write the script again", Unloadable.UNSHARED)
        wish = wishes.read(box)
    except FormatError:
        raise Unloadable(text.message_of(sys.exc_info()[1]))
    # Outside of a sandbox, even a file that is not a module can run code, as a program's settings may.
    unsigned = [name for name, _ in options.data if paths.to_text(name) not in wish.data]
    if permission and unsigned:
        raise Untrusted("the data file %s is not one that the arguments name" % unsigned[0])
    return SharedTask(wish, permission)


class SharedTask(object):
    """A task that may run as its Wish says. Its Permission is None without a client."""

    def __init__(self, wish, permission):
        self._wish = wish
        self._permission = permission

    def variables(self, usual):
        """Return its environment variables, given those of other tasks. Raises EnvironmentError."""
        wish = self._wish
        if self._permission is None:
            variables = dict(usual)
        else:
            variables = self._of_batch_job(usual)
        variables[names.UNCONFINED_VARIABLE] = self._permission.key if self._permission else ""
        if wish.has_run:
            variables[names.RUN_VARIABLE] = os.pathsep.join([wish.directory] + wish.path[:1])
        variables[_PLACE] = repr([wish.python, wish.version, wish.path, wish.directory, wish.is_in_place])
        return variables

    def _of_batch_job(self, usual):
        variables = self._permission.job_variables()
        for name in _OF_WORKER + environment.THREAD_VARIABLES:
            variables.pop(name, None)
            if name in usual:
                variables[name] = usual[name]
        if names.CARD_VARIABLE not in usual:  # the job's GPUs are for the tasks that have asked for one
            variables.update(dict.fromkeys(_VISIBLE_GPUS, ""))
        variables.update(_launcher_defaults(variables))
        variables.setdefault("PYTHONHASHSEED", usual["PYTHONHASHSEED"])
        variables[_SCRIPT_HOME] = self._permission.folder
        return variables

    def command(self):
        """Return the command of its Python."""
        if self._permission is None:
            return [self._wish.python]
        # With a shell, a Python that is missing fails like one that lacks a library: with a line on stderr.
        shell = _BASH if os.path.exists(_BASH[0]) else ["/bin/sh"]
        return shell + ["-c", 'umask %s && exec "$@"' % self._permission.umask, "sh", self._wish.python]

    def settle(self, files, status, stderr):
        """Write the outcome of a Python that has not started; return the status, as PythonProcess does."""
        if status in (0, process.KILLED) or os.path.exists(files.path(names.SANDBOX)):
            return status
        lines = text.to_text(stderr).strip().splitlines() or ["it %s" % process.describe(status)]
        message = "it cannot start %s (%s)" % (paths.to_text(self._wish.python), lines[-1])
        path = files.path(names.OUTCOME)
        outcome.write(path, outcome.UNLOADABLE, type=Unloadable.UNSHARED, message=message)
        return 0
