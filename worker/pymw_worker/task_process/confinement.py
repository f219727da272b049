"""Restricts the task's process before it reads the bundle, and explains errors that this causes."""

import errno
import os
import sys

from pymw_worker import names
from pymw_worker.boinc import init_data
from pymw_worker.errors import FormatError
from pymw_worker.formats import arguments
from pymw_worker.system import durable
from pymw_worker.task_process import file_limit, in_wasi, isolation

try:
    import resource
except ImportError:  # Windows
    resource = None

# Only the client's own user. On a Mac the client may run as another user of the same group.
_UMASK = 63  # 0077: Python 2.5 and 3 have no common octal syntax
_UMASK_OF_MACOS = 7


HINT = "tasks have no network on volunteers' computers, unless they are submitted with network=True"

# These tell libraries that there is no network. Hugging Face's would retry optional files for minutes.
OFFLINE_VARIABLES = {"HF_HUB_OFFLINE": "1"}
# A library that obeys them opens no socket, so only its error's words show that it has lacked the network.
_OFFLINE_WORDS = list(OFFLINE_VARIABLES) + ["offline mode"]

_MOST_EXCEPTIONS = 50  # most exceptions to examine

# The errors of refused sockets: by the filter of system calls, by Landlock, and by macOS.
_REFUSALS = [errno.ENETUNREACH, errno.EACCES]
if sys.platform == "darwin":
    _REFUSALS.append(errno.EPERM)

_offline = []


def options_in(arguments_path):
    """Return the WorkerOptions of an arguments file; None if it is unusable, which task.py reports later."""
    try:
        return arguments.read_options(arguments_path)
    except FormatError:
        return None


def enter(paths, worker_options):
    """Confine this process, and let it import the task's packages.

    Args:
        paths: from BUNDLE on, as in task.py.
        worker_options: from `options_in`.
    """
    if apply(paths[2], worker_options or arguments.WorkerOptions(), paths[:2] + paths[3:]):
        note_offline()
    use_own_packages()
    if names.LAYERS_VARIABLE in os.environ:
        from pymw_worker.layers import importing

        importing.begin()


def use_own_packages():
    """Limit an embedded or isolated Python to its own folders.

    On Windows Python also looks in the folders that other programs have registered for its version.
    """
    if os.name == "nt" and (isolation.IS_ON or getattr(getattr(sys, "flags", None), "no_user_site", 0)):
        own = os.path.join(getattr(sys, "base_prefix", sys.prefix), "")
        sys.path[1:] = [path for path in sys.path[1:] if os.path.join(path, "").startswith(own)]


def apply(slot, worker_options, readable):
    """Confine this process and its future children; return whether that has disabled their network.

    It writes no core files, which would contain the task's whole memory. Under a client, other users cannot
    read what it writes, no file can become larger than the disk space of the job (the client would abort it),
    and the task is in a sandbox, if the system has one. The file names.SANDBOX describes it.

    Args:
        slot: absolute path of the slot folder.
        readable: paths of files elsewhere that the task needs.
    """
    if in_wasi.HERE:
        _tell(slot, "wasi, Python %s" % sys.version.split()[0])
        return False
    _limit("RLIMIT_CORE", 0)
    if names.UNCONFINED_VARIABLE in os.environ:  # only supervisor/shared_disk.py sets it
        _tell(slot, "none (shared_disk), Python %s" % sys.version.split()[0])
        return False
    # An earlier process of the task may have removed the client's file; the supervisor's variable stays.
    has_client = names.DECOYS_VARIABLE in os.environ or os.path.exists(os.path.join(slot, init_data.NAME))
    if not has_client:
        return False
    data = init_data.known(slot)  # it may be unreadable: the server writes parts of it
    os.umask(_UMASK_OF_MACOS if sys.platform == "darwin" else _UMASK)
    protection = _enter_sandbox(slot, readable, worker_options.network, bool(worker_options.gpu))
    disk = data.integer("rsc_disk_bound")
    if disk > 0 and _limit("RLIMIT_FSIZE", disk) == disk:
        file_limit.watch(disk)
    return protection.endswith((", no network", ", no TCP"))


def _enter_sandbox(slot, readable, network, gpu):
    """Enter the system's sandbox; return its description for the log."""
    if os.name == "nt":
        from pymw_worker.windows import sandbox

        protection = sandbox.enter(slot)
    else:
        from pymw_worker.posix import sandbox

        protection = sandbox.enter(slot, readable, network, gpu)
    _tell(slot, protection)
    return protection


def _tell(slot, protection):
    """Write the sandbox's description for the log."""
    try:
        durable.write_in_place(os.path.join(slot, names.SANDBOX), protection.encode("ascii"))
    except EnvironmentError:
        pass  # the disk is full, but the task may not need it


def _limit(name, value):
    """Lower a limit permanently; return its new value, or None. A lower limit stays."""
    try:
        number = getattr(resource, name)
        hard = resource.getrlimit(number)[1]
        if hard != resource.RLIM_INFINITY:
            value = min(value, hard)
        resource.setrlimit(number, (value, value))
        return value
    except (AttributeError, ValueError, EnvironmentError, OverflowError):
        pass  # unsupported by this system, or too large a number for it
    except Exception:
        if sys.exc_info()[0].__name__ != "error":  # Python 2's resource.error
            raise
    return None


def note_offline():
    """Record that this process has no network. Call it before the task's author can set variables."""
    _offline.append(True)
    for name, value in OFFLINE_VARIABLES.items():
        os.environ.setdefault(name, value)


def network_hint(error):
    """Return HINT if the missing network has caused an exception, or an earlier one in its chain; else "".

    The text of the exception that the system has raised gets the hint as well.
    """
    waiting, seen = [error], []
    while _offline and waiting and len(seen) < _MOST_EXCEPTIONS:
        cause = waiting.pop()
        if type(cause) is str and [words for words in _OFFLINE_WORDS if words in cause]:
            return HINT
        if not isinstance(cause, BaseException) or [True for other in seen if other is cause]:
            continue
        seen.append(cause)
        if _is_refusal(cause):
            _add_hint(cause)
            return HINT
        # Not by getattr, which could run the exception's own code.
        for name in ("args", "__cause__", "__context__"):
            descriptor = BaseException.__dict__.get(name)
            value = () if descriptor is None else descriptor.__get__(cause) or ()
            waiting += value if isinstance(value, tuple) else [value]
    return ""


def _is_refusal(error):
    """Return whether this is the error of a socket or an address look-up without a network."""
    if type(error).__name__ == "gaierror":
        return True
    if type(error).__module__ not in ("builtins", "exceptions", "socket", "_socket"):
        return False
    if not isinstance(error, EnvironmentError) or error.errno not in _REFUSALS or error.filename is not None:
        return False
    # The sandbox refuses files with the same numbers. h5py then names the file only in its own words.
    return error.errno == errno.ENETUNREACH or str(error.strerror).startswith(os.strerror(error.errno))


def _add_hint(error):
    if error.strerror and HINT not in error.strerror:
        error.strerror = "%s (%s)" % (error.strerror, HINT)
        error.args = (error.errno, error.strerror)


def limit_processors(count):
    """Make `os` report the processors that the client gives the task: pools start a worker for each one."""

    def cpu_count():
        """Return the number of processors that this task may use."""
        return count

    for name in ("cpu_count", "process_cpu_count"):
        if hasattr(os, name):
            setattr(os, name, cpu_count)
    if not hasattr(os, "cpu_count"):  # multiprocessing reads this before Python 3.4
        os.environ["NUMBER_OF_PROCESSORS"] = str(count)
        sysconf = getattr(os, "sysconf", None)
        os.sysconf = lambda name: count if name == "SC_NPROCESSORS_ONLN" else sysconf(name)
