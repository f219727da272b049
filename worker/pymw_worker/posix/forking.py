"""Unix: starts a task as a fork of this process, which has already imported what tasks need.

A fork must look like a new Python. It gets its own session, pipes, folder, environment variables, signal
handlers, sys.argv and random numbers, and no other descriptors. Three things still differ: the stack is
deeper, /proc shows the worker's command line, and sys.modules has other entries.
"""

import errno
import os
import sys
import time

from pymw_worker.posix import descriptors, process
from pymw_worker.posix.guard import Guard
from pymw_worker.task_process import task

_CRASHED = 1  # exit status of a Python that ended with an exception
_FOR_SANDBOX = (
    "ctypes",
    "_socket",
    "pymw_worker.posix.sandbox",
    "pymw_worker.posix.linux_sandbox",
)


class Forker(object):
    """An environment.Starter whose tasks are forks. One guard serves all of them.

    A fork would inherit the locks of other threads, so a task gets a new process while there are any.
    """

    def __init__(self, interruption, loaded, starter=None):
        """Fork tasks that have only the modules named in `loaded` before they load their bundles.

        The Starter `starter` starts those that need another Python.
        """
        process.adopt_orphans()
        modules = _FOR_SANDBOX if sys.platform.startswith("linux") else ()
        for name in modules:
            try:
                __import__(name)  # imported here, because it would take twice as long in a fork
            except ImportError:
                pass  # a Python without ctypes
        self._guard = Guard()
        self._starter = starter
        self._interruption = interruption
        self._loaded = loaded

    def start(self, paths, folder, environment, python=None, worker_options=None):
        """Start the process of a task and return its Tree, as environment.Starter does."""
        threading = sys.modules.get("threading")
        if python or (self._starter and threading and len(threading.enumerate()) > 1):
            return self._starter.start(paths, folder, environment, python)
        pipes = descriptors.pipes(4)
        try:
            (stdin, no_input), (stdout_end, stdout), (stderr_end, stderr), (report_end, report) = pipes
            pid = os.fork()
            if pid == 0:
                self._become_task(paths, folder, environment, (stdin, stdout, stderr), report)
            for descriptor in (stdin, no_input, stdout, stderr, report):
                descriptors.close(descriptor)
            refusal = _read(report_end)
            descriptors.close(report_end)
            if refusal:
                self._guard.set_victims([-pid])  # the fork writes the same
                self._release_guard()
                os.waitpid(pid, 0)
                raise OSError(int(refusal), os.strerror(int(refusal)))
        except:
            for descriptor in sum(pipes, ()):
                descriptors.close(descriptor)
            raise
        return process.Tree(process.Started(pid, stdout_end, stderr_end), self._guard, self._release_guard)

    def close(self):
        """End the guard, so that no process stays in the slot."""
        self._guard.dismiss()

    def _release_guard(self):
        self._guard.set_victims([])

    def _become_task(self, paths, folder, environment, streams, report):
        """In the fork: become like a newly started process, and run the task. Never returns."""
        try:
            try:
                self._start_afresh(folder, environment, streams, report)
            except EnvironmentError:
                os.write(report, ("%d" % (sys.exc_info()[1].errno or 0)).encode("ascii"))
                os._exit(_CRASHED)
            os.close(report)  # tells the worker that the start has succeeded
            sys.argv[:] = ["-c"] + paths
            task.main([name for name in sys.modules if name not in self._loaded])
        except:
            sys.excepthook(*sys.exc_info())
        finally:
            os._exit(_CRASHED)

    def _start_afresh(self, folder, environment, streams, report):
        os.setsid()
        # The worker does the same, but may be killed first. The guard waits until this fork closes the pipe.
        self._guard.set_victims([-os.getpid()])
        os.chdir(folder)
        if "random" in sys.modules:  # Python < 3.7 does not reseed, and all tasks would draw the same numbers
            sys.modules["random"].seed()  # before files are closed: Python 2 keeps /dev/urandom open for it
        for descriptor, stream in enumerate(streams):
            os.dup2(stream, descriptor)
        descriptors.close_all_but(0, 1, 2, report)
        self._interruption.forget()
        for name in list(os.environ.keys()):
            if name not in environment:
                del os.environ[name]
        os.environ.update(environment)
        if hasattr(time, "tzset"):  # a cross-compiled Python lacks it, such as conda-forge's for ARM
            time.tzset()
        if sys.version_info >= (3,):
            _adopt_locale()


def _adopt_locale():
    """Take the encoding of the C library from the environment variables, as Python 3 does at its start."""
    import _locale  # `locale` takes milliseconds to import

    try:
        _locale.setlocale(_locale.LC_CTYPE, "")
    except _locale.Error:  # this computer lacks that locale
        _locale.setlocale(_locale.LC_CTYPE, "C")


def _read(descriptor):
    """Read a few bytes, and try again if a signal interrupts that."""
    while True:
        try:
            return os.read(descriptor, 16)
        except OSError:
            if sys.exc_info()[1].errno != errno.EINTR:
                raise
