"""Writes what a program would write at its normal end, so that a task's output files are whole.

    def simulate():
        log = open("log.txt", "w")
        atexit.register(log.close)      # the last lines are still in a buffer when the call returns

The task's process cannot simply end, because it packs the files afterwards. So it takes the steps of an end
itself, in Python's order: exit handlers, the finalizers of objects, and C's handlers and streams. It waits
neither for threads nor for other processes. What a step removes of the outputs is put back (held_outputs.py).
"""

import gc
import os
import sys
import time
import types

from pymw_worker import outputs, text
from pymw_worker.task_process import leaving
from pymw_worker.task_process.held_outputs import HeldOutputs

_MAX_DEPTH = 10  # references from an object to its file: a text, through gzip, takes seven
_MAX_PARTS = 1000  # of one object; one with more holds data
_SIGKILL = 9
_POLL = 0.002  # seconds
_MAX_POLLS = 10000  # counted instead of timed, because the client may suspend the task meanwhile
# The handlers that would wait for threads or processes.
_WAITING = (
    ("multiprocessing.util", "_exit_function"),
    ("concurrent.futures.thread", "_python_exit"),
    ("concurrent.futures.process", "_python_exit"),
)
_FAILED = "pymw worker: the exit handlers of libraries have failed: close all files in the task\n"
_CODE = (type, types.ModuleType, types.FunctionType, types.FrameType)  # these lead to everything

_expected = []  # has an entry if `finish` will follow the call
_before, _afterwards = [], []  # the steps that `surround` has got


def expect():
    """Take note that `finish` will follow the call."""
    _expected.append(None)


def surround(first, last):
    """Let `finish` begin and end with these steps. Return False if it will not follow the call."""
    if _expected:
        _before.append(first)
        _afterwards.append(last)
    return bool(_expected)


def finish(folder, patterns):
    """Complete the files in a task's folder. The program and its libraries cannot be used afterwards.

    Args:
        patterns: Those of its outputs.
    """

    def close_files():
        _close_files(folder, lambda cls: _is_of_program(cls, folder))

    _complete(folder, patterns, [_run_exit_handlers, close_files, _run_handlers_of_c])


def finish_call(folder, patterns, handlers):
    """Complete the files in a task's folder, in a process that runs further tasks.

    Args:
        patterns: Those of its outputs.
        handlers: The exit handlers that the task itself has registered, without arguments.
    """

    def run_handlers():
        while handlers:
            _run_handler(handlers.pop())

    _complete(folder, patterns, [run_handlers, lambda: _close_files(folder, lambda cls: False)])


def _complete(folder, patterns, steps):
    del _expected[:]
    held = HeldOutputs(folder, patterns)
    _take(_before)
    for step in steps:
        step()
        held.restore()  # at once, because the next step closes only the files that it finds
    _take(_afterwards)
    held.release()


def _take(steps):
    while steps:
        steps.pop()()


def _run_exit_handlers():
    atexit = sys.modules.get("atexit")
    if not hasattr(atexit, "_run_exitfuncs"):
        return
    for module, name in _WAITING:
        _unregister(atexit, getattr(sys.modules.get(module), name, None))
    if "multiprocessing.util" in sys.modules:  # the part of its handler that does not wait
        _run_handler(sys.modules["multiprocessing.util"]._run_finalizers, 0)
    try:
        atexit._run_exitfuncs()
    except:  # older Pythons raise the last exception again, which they have already printed
        pass


def _unregister(atexit, handler):
    if hasattr(atexit, "unregister"):
        atexit.unregister(handler)  # novm
    else:
        atexit._exithandlers[:] = [entry for entry in atexit._exithandlers if entry[0] is not handler]


def _run_handler(handler, *args):
    """Call a function as at the end of a program, where its exception is only printed."""
    try:
        handler(*args)
    except:
        sys.excepthook(*sys.exc_info())


def _is_of_program(cls, folder):
    file = getattr(sys.modules.get(cls.__module__), "__file__", None) or ""
    return cls.__module__ == "__main__" or file.startswith(folder + os.sep)


def _close_files(folder, is_also_finalized):
    """Finalize the objects that still write to files in a folder, such as a ZipFile, and flush C's streams.

    Args:
        is_also_finalized: Tells of a class whether all its objects are finalized.
    """
    objects = _objects_with_finalizers()
    files = _identities_of_files(folder)
    # They come first, because their finalizers may write to any open file.
    due = [obj for obj in objects if is_also_finalized(type(obj))]
    # The collector does not list Python 2's files.
    if not text.PYTHON_3 or any([_writes_to(obj, files) for obj in objects]):
        writers = _writers_among(objects, files)
        writer_ids = set(map(id, writers))
        due = [obj for obj in due if id(obj) not in writer_ids] + writers
    for obj in due:
        _run_handler(obj.close if _is_stream(type(obj)) else obj.__del__)
    for library in leaving.c_libraries():
        library.fflush(None)


def _objects_with_finalizers():
    objects = gc.get_objects()
    kinds = list(map(type, objects))
    by_id = dict(zip(map(id, kinds), kinds))  # a metaclass may have no hash
    classes = set([number for number, cls in by_id.items() if _has_finalizer(cls)])
    return [obj for obj in objects if id(type(obj)) in classes]


def _writers_among(objects, files):
    """Return the objects that hold one of these files, each before those that it holds and may write to."""
    ids = set(map(id, objects))
    writers = []
    for obj in objects:
        parts = _parts_of(obj)
        if any([_writes_to(part, files) for part in parts]):
            writers.append((len(ids.intersection(map(id, parts))), obj))
    writers.sort(key=lambda pair: -pair[0])
    return [obj for _, obj in writers]


def _is_stream(cls):
    return bool([base for base in cls.__mro__ if base.__name__ == "_IOBase"])


def _has_finalizer(cls):
    if _is_stream(cls):
        return True
    return bool([base for base in cls.__mro__ if type(vars(base).get("__del__")) is types.FunctionType])


def _identities_of_files(folder):
    try:
        return set([_identity(os.lstat(path)) for path in outputs.left_in(folder).values()])
    except EnvironmentError:  # the packing of the files reports it
        return set()


def _identity(status):
    return status.st_dev, status.st_ino


def _parts_of(obj):
    """Return an object and what it holds."""
    parts = {id(obj): obj}
    level = [obj]
    for _ in range(_MAX_DEPTH):
        held = [part for holder in level for part in gc.get_referents(holder)[:_MAX_PARTS]]
        level = [part for part in held if id(part) not in parts and not issubclass(type(part), _CODE)]
        parts.update([(id(part), part) for part in level])
        level = list(filter(_may_hold_file, level))[:_MAX_PARTS]
    return list(parts.values())


def _may_hold_file(obj):
    return type(obj) not in (list, tuple, dict, set) or len(obj) < _MAX_PARTS


def _writes_to(obj, files):
    """Return whether an object is an open file, and may write to one of these."""
    cls = type(obj)
    # For a mode such as "w|gz", tarfile has a descriptor and no file object.
    is_tar_stream = cls.__name__ == "_Stream" and cls.__module__ == "tarfile"
    if not is_tar_stream and cls.__name__ not in ("FileIO", "file"):
        return False
    try:
        if is_tar_stream:
            return obj.mode == "w" and _identity(os.fstat(obj.fileobj.fd)) in files
        return obj.mode.strip("bU") != "r" and _identity(os.fstat(obj.fileno())) in files
    except (AttributeError, ValueError, EnvironmentError):  # it is closed, or the stream has a file object
        return False


def _run_handlers_of_c():
    """Let a copy of this process call C's `exit`, which also closes the files of Fortran, C++ and HDF5.

    This process could not pack its files after that: OpenSSL, which computes digests, has a handler too.
    """
    libraries = leaving.c_libraries()
    if not (libraries and hasattr(os, "fork")):
        return
    import signal

    signal.signal(signal.SIGCHLD, signal.SIG_DFL)  # the task may have ignored it
    try:
        child = os.fork()
    except OSError:  # no memory, or too many processes
        child = None
    if child == 0:
        try:
            if "faulthandler" in sys.modules:
                sys.modules["faulthandler"].disable()
            libraries[0].exit(0)
        finally:
            os._exit(1)
    if child is None or not _ends_well(child):
        os.write(2, text.to_bytes(_FAILED))  # sys.stderr may be one of the closed files


def _ends_well(child):
    """Wait for a process. A handler may wait for ever for a thread, which the copy lacks."""
    for _ in range(_MAX_POLLS):
        ended, status = os.waitpid(child, os.WNOHANG)
        if ended:
            return status == 0
        time.sleep(_POLL)
    os.kill(child, _SIGKILL)
    os.waitpid(child, 0)
    return False
