"""Linux: a process in a task's sandbox, which forks for each task (supervisor/warm.py is the other side).

    PYTHON -c names.START ARCHIVE BUNDLE ARGUMENTS SLOT READABLE...

It never runs or unpickles the program's code, so each fork loads the program anew, as a new process would,
and nothing that a task does reaches the next. It only imports the worker, and the parts of the LIBRARIES
that earlier tasks with the same code have imported. Other libraries may draw random seeds or start threads
when they are imported, and a fork would repeat the former and lack the latter. For example, statsmodels
imports polars if that is installed, which starts threads.

When it finds that a fork would differ from a new process, it ends, and the supervisor starts new processes.
If a task has set a library's environment variables, has turned warnings into errors or has redirected files,
it must import the libraries itself. Should they be imported already, its value is discarded, and it runs
again in a new process. The same holds for a stored bundle that replaces the worker's modules (_FOR_BUNDLES).

Besides the differences of any fork (posix/forking.py), earlier tasks can affect a task in two ways:

* A submodule that they have imported, such as numpy.lib.recfunctions, works even if the task forgets to
  import it.
* If only some calls turn warnings into errors, inside a `warnings.catch_warnings()` that also imports the
  library, their filter overrides the library's own. An import at the top of the script avoids that.
"""

import array
import fcntl
import gc
import os
import pickle
import sys
import time

from pymw_worker import names, old_paths
from pymw_worker.formats import bundle, outcome
from pymw_worker.posix import descriptors
from pymw_worker.system import durable
from pymw_worker.system.clock import Deadline
from pymw_worker.task_process import confinement, leaving, task

LIBRARIES = names.WARM_LIBRARIES
# The worker's modules that a bundle imports. A stored bundle of PyMW 1.x first replaces some modules that
# these import, so they are only preloaded after a task that has replaced none.
_FOR_BUNDLES = (
    "pymw_worker.files.",
    "pymw_worker.task_process.blobs",
    "pymw_worker.task_process.unsent",
    "pymw_worker.wrappers.calls",
)
# Optional parts of the LIBRARIES import these, as pandas.plotting does matplotlib. At their import they seed
# their own generators, or read files of settings that a task may have written.
_UNFIT = frozenset(["matplotlib", "astropy", "sympy", "dask", "numba", "torch"])
# The beginnings of the environment variables that the LIBRARIES and their dependencies read at their import.
_READ_AT_IMPORT = tuple(
    (
        "NPY_ NUMPY_ SCIPY_ OMP_ GOMP_ OPENBLAS_ GOTO_ MKL_ "
        "PANDAS_ NUMEXPR_ ARROW_ JE_ARROW_ MIMALLOC_ PYTHONTZPATH "
        "SKLEARN_ JOBLIB_ LOKY_ PSUTIL_ "
        "SKIMAGE_ EAGER_IMPORT IMAGEIO_ PILLOW_ "
        "NETWORKX_ _NETWORKX_ XARRAY_"
    ).split()
)
# pandas imports pyarrow, whose allocator would start a thread that only returns free memory to the system.
_WITHOUT_THREADS = {"JE_ARROW_MALLOC_CONF": "background_thread:false"}
_MOST_BYTES = 1 << 17  # of a request, and of a task's list of modules
_STREAMS = 4  # stdin, stdout, stderr, and the pipe for the fork's id
_SYSTEM_V = "/proc/sysvipc"
_OPEN_FILES = "/proc/self/fd"
_FAILED = 1
_THREADS_TIMEOUT = 1.0  # seconds for the system to stop listing threads that have ended

_library_files = []  # the descriptors that imports have left open


def main():
    """Enter the sandbox, and fork until the supervisor ends."""
    from pymw_worker.task_process import function  # noqa: F401

    loaded = set(sys.modules)  # what a new process has before it loads its bundle
    import mmap
    import socket

    requests = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET, 0, os.dup(0))
    own_names = set([path.split("/")[0].split(".")[0] for path in bundle.read(sys.argv[1]).modules()])
    task.enter(sys.argv[1:], confinement.options_in(sys.argv[2]))
    sandbox = None  # its description; a resident worker's tasks have none
    if names.DECOYS_VARIABLE in os.environ:
        sandbox = durable.read_bytes(os.path.join(sys.argv[3], names.SANDBOX))
    else:
        durable.do_without_sync()  # as in the resident worker
    durable.postpone_sync()  # until a task saves a checkpoint
    task.import_common()
    from pymw_worker.task_process import channels, effects, journal  # noqa: F401

    imported = mmap.mmap(-1, _MOST_BYTES)  # shared with the forks
    channels.disregard_shared_memory()
    was_clean = sandbox is not None and not _has_shared_memory()
    gc.freeze()  # novm: otherwise a fork's collector copies all objects by looking at them
    preloaded = None
    while True:
        request, streams = _receive(requests)
        wanted = [name for name in _take_names(imported) if name.split(".")[0] not in own_names]
        if (was_clean and _has_shared_memory()) or not _import(wanted, own_names):
            os._exit(_FAILED)
        if wanted or preloaded is None:
            preloaded = [name for name in sys.modules if name not in loaded]
        if _fork_orphan():
            requests.close()
            _be_task(request, streams, sandbox, preloaded, imported)
        for descriptor in streams:
            os.close(descriptor)


def _receive(requests):
    """Return the supervisor's next request, and the task's descriptors."""
    import socket

    streams = array.array("i")
    data, rights, _, _ = requests.recvmsg(_MOST_BYTES, socket.CMSG_LEN(_STREAMS * streams.itemsize))  # novm
    if not data:
        os._exit(0)
    streams.frombytes(rights[0][2])  # novm
    return pickle.loads(data), list(streams)


def _has_shared_memory():
    """Return whether there are files in /dev/shm or System V objects, which all forks would share."""
    tables = [os.path.join(_SYSTEM_V, name) for name in _names_in(_SYSTEM_V)]
    rows = [durable.read_bytes(table).splitlines()[1:] for table in tables]
    return bool(_names_in("/dev/shm") or sum(rows, []))


def _names_in(folder):
    return os.listdir(folder) if os.path.isdir(folder) else []


def _take_names(imported):
    """Return the modules to preload that the last task has listed, in the order of their import."""
    imported.seek(0)
    listed = imported.readline().decode("latin-1").split()
    imported[:1] = "\n".encode("ascii")
    missing = [name for name in listed if name not in sys.modules]
    return [name for name in missing if _is_library(name) or _is_for_bundles(name)]


def _is_library(module):
    return module.split(".")[0] in LIBRARIES


def _is_for_bundles(module):
    return old_paths.MOVED.get(module, module).startswith(_FOR_BUNDLES)


def _import(modules, own_names):
    """Import modules; return whether a fork is still like a new process that imports them.

    Args:
        own_names: of the program's own modules, which a new process would prefer to those of the same name.
    """
    if not modules:
        return True
    before, files = set(sys.modules), _open_files()
    _import_without_threads(modules)
    gc.freeze()  # novm
    new_names = set([name.split(".")[0] for name in sys.modules if name not in before])
    # Most of scipy makes importlib.metadata search the worker's archive, which then stays open.
    _library_files[:] = _open_files() - files.difference(_library_files)
    if new_names & own_names or new_names & _UNFIT:
        return False
    return all(map(_can_reopen, _library_files)) and _can_fork()


def _import_without_threads(modules):
    """Import modules with the variables _WITHOUT_THREADS. The user's own win, and no task sees ours."""
    added = [variable for variable in _WITHOUT_THREADS if variable not in os.environ]
    for variable in added:
        os.environ[variable] = _WITHOUT_THREADS[variable]
    for name in modules:
        if name not in sys.modules:
            try:
                __import__(name)
            except Exception:  # it is a name that a library gives to something else
                pass
    for variable in added:
        os.environ.pop(variable, None)


def _can_fork():
    """Return whether a fork would lack none of this process's threads.

    With several processors, importing numpy starts the threads of OpenBLAS. But it ends them before each
    fork, and starts them again when it needs them.
    """
    if _has_one_thread():
        return True
    child = os.fork()
    if not child:
        os._exit(0)
    os.waitpid(child, 0)
    deadline = Deadline(_THREADS_TIMEOUT)
    while not _has_one_thread() and not deadline.has_passed():
        time.sleep(0.001)
    return _has_one_thread()


def _has_one_thread():
    return len(os.listdir("/proc/self/task")) == 1


def _open_files():
    """Return the set of open descriptors, without the one that lists them."""
    return set([int(name) for name in os.listdir(_OPEN_FILES) if os.path.lexists(_path_of(name))])


def _path_of(descriptor):
    return "%s/%s" % (_OPEN_FILES, descriptor)


def _can_reopen(descriptor):
    """Return whether a descriptor only reads a plain file, so that no task can leave anything in it."""
    can_write = fcntl.fcntl(descriptor, fcntl.F_GETFL) & (os.O_WRONLY | os.O_RDWR)
    return os.path.isfile(_path_of(descriptor)) and not can_write


def _reopen(descriptor):
    """Give this process its own position in an open file: all forks would share the inherited one."""
    copy = os.open(_path_of(descriptor), os.O_RDONLY)
    os.lseek(copy, os.lseek(descriptor, 0, os.SEEK_CUR), os.SEEK_SET)
    os.dup2(copy, descriptor, os.get_inheritable(descriptor))  # novm
    os.close(copy)


def _fork_orphan():
    """Fork a process whose parent ends at once, so that the supervisor adopts it; return True in that one."""
    parent = os.fork()
    if parent:
        os.waitpid(parent, 0)
        return False
    try:
        if os.fork() == 0:
            return True
    except OSError:
        pass  # the supervisor gets no id
    os._exit(0)


def _be_task(request, streams, sandbox, preloaded, imported):
    """In the fork: become like a newly started process, and run the task. Never returns."""
    from pymw_worker.task_process import journal

    try:
        paths, folder, changed = request
        _start_afresh(folder, streams)
        os.environ.update(changed)
        sys.argv[:] = ["-c"] + paths
        if sandbox is not None:
            durable.write_in_place(os.path.join(paths[2], names.SANDBOX), sandbox)
        watch = _ImportWatch()
        watch.begin()
        has_libraries = bool(set(LIBRARIES).intersection(preloaded))

        def check_libraries():
            is_unchanged = not watch.has_seen_changes() and not _has_redirected_files()
            if has_libraries and not is_unchanged:
                _give_back(paths[2])
            return is_unchanged

        def before_record(is_first):
            if has_libraries:
                check_libraries()
            if is_first:  # only loading the function replaces modules
                _check_worker_modules(preloaded, paths[2])

        def after_job():
            wanted = _loaded(LIBRARIES) if check_libraries() else []
            _list_modules(wanted + _check_worker_modules(preloaded, paths[2]), imported)

        journal.checks.append(before_record)
        leaving.end(task.run(preloaded, after_job=after_job))
    except:
        sys.excepthook(*sys.exc_info())
    finally:
        os._exit(_FAILED)


def _loaded(prefixes):
    return [name for name in list(sys.modules) if name.startswith(prefixes)]


def _check_worker_modules(preloaded, slot):
    """Return the worker's modules that may be preloaded. Give back a task that has replaced one too late."""
    of_worker = _loaded("pymw_worker.")
    if not any(map(_is_from_bundle, of_worker)):
        return of_worker
    if any(map(_is_for_bundles, preloaded)):
        _give_back(slot)
    return []


def _give_back(slot):
    """End without a result: the task has prepared an import that had already happened."""
    for name in (names.OUTCOME, os.environ.get(names.CHECKPOINT_VARIABLE, names.CHECKPOINT)):
        if os.path.exists(os.path.join(slot, name)):
            os.remove(os.path.join(slot, name))
    os._exit(outcome.NEEDS_NEW_PROCESS)


def _start_afresh(folder, streams):
    report = streams[-1]
    os.setsid()
    os.chdir(folder)
    for descriptor, stream in enumerate(streams[:-1]):
        os.dup2(stream, descriptor)
    for descriptor in _library_files:  # before the report: if this fails, the task gets a new process
        _reopen(descriptor)
    os.write(report, ("%d" % os.getpid()).encode("ascii"))
    descriptors.close_all_but(0, 1, 2, *_library_files)
    if not os.read(0, 1):  # the supervisor has died, or has given up
        os._exit(_FAILED)
    if "numpy.random" in sys.modules:  # Python itself reseeds the module random
        sys.modules["numpy.random"].seed()


class _ImportWatch(object):
    """Notices if a task may have imported the LIBRARIES with other _import_settings."""

    def __init__(self):
        self._settings = _import_settings()
        self._has_seen_changes = False

    def begin(self):
        """Watch imports, and also assignments to variables: no finder is asked for a loaded module."""
        owner = os
        if hasattr(os.environ, "putenv"):  # Python 3.8
            owner = os.environ
        original, variables = owner.putenv, self._settings[0]

        def putenv(key, value):
            original(key, value)
            name, setting = os.fsdecode(key), os.fsdecode(value)  # novm
            is_change = name.startswith(_READ_AT_IMPORT) and setting != variables.get(name)
            if is_change and not _is_library_loading():
                self._has_seen_changes = True

        owner.putenv = putenv
        sys.meta_path.insert(0, self)

    def find_spec(self, name, path=None, target=None):
        """As a finder on sys.meta_path, compare the settings: the task may restore them before it ends."""
        if _is_library(name) and not _is_library_loading():
            self._has_seen_changes = self.has_seen_changes()

    def has_seen_changes(self):
        """Return whether the settings differ now, or were seen to differ earlier."""
        return self._has_seen_changes or _import_settings() != self._settings


def _import_settings():
    """Return the settings for which it matters whether a task makes them before or after an import.

    A library puts its own filters of warnings first, so they make exceptions only to an earlier "error".
    """
    variables = dict([(name, os.environ[name]) for name in os.environ if name.startswith(_READ_AT_IMPORT)])
    filters = getattr(sys.modules.get("warnings"), "filters", ())
    return variables, [entry for entry in filters if entry[0] == "error"]


def _is_library_loading():
    """Return whether one of the LIBRARIES is being imported: numpy itself sets variables for that time."""
    frame = sys._getframe(1)
    while frame is not None:
        package = str(frame.f_globals.get("__name__")).split(".")[0]
        if package in LIBRARIES and frame.f_code.co_name == "<module>":
            return True
        frame = frame.f_back
    return False


def _has_redirected_files():
    """Return whether the task had other functions for files, which a library may have kept at its import."""
    places = old_paths.loaded("pymw_worker.files.redirection")
    return places is not None and (not hasattr(places, "may_redirect") or places.may_redirect())


def _is_from_bundle(module):
    """Return whether one of the worker's modules was made from the source in a function's pickle."""
    return getattr(sys.modules.get(module), "__spec__", None) is None


def _list_modules(modules, imported):
    line = (" ".join(modules) + "\n").encode("ascii", "replace")
    if len(line) <= _MOST_BYTES:
        imported[: len(line)] = line
