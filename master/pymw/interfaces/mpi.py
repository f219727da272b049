"""Tasks on the processes of an MPI job, through mpi4py.

`python program.py` lets MPI start the workers; `mpiexec -n 5 python -m mpi4py.futures program.py`
uses the job's own processes but the first, as batch systems of clusters want it.
"""

from __future__ import annotations

import atexit
import os
import sys
import threading
import time
from typing import Any

from pymw_packager.plurals import counted

from pymw.errors import InterfaceError
from pymw.interfaces.base import Listener, Task
from pymw.interfaces.executor import ExecutorInterface
from pymw.interfaces.multicore.launching import interpreter_options
from pymw.interfaces.pool import lifeline
from pymw.programs.changes import hash_seed
from pymw.tasks import checks, ending
from pymw.tasks.ending import Ending

_BOOT = 60.0  # seconds for the workers to come up
_GRACE = 5.0  # seconds for running tasks to end when this is closed
_DEAD = (
    "a worker process of MPI has died, and MPI has ended the others: this task or one beside it may have "
    "crashed, or memory ran out"
)


class MPIInterface(ExecutorInterface):
    """Runs tasks on mpi4py's MPIPoolExecutor.

    MPI cannot kill a single process: cancel and time limits don't stop a running task, but drop its value.
    If a worker dies, MPI ends the others: tasks end with WorkerDied, later ones with InterfaceError, and the
    program's exit status is 1. Under mpiexec, MPI ends the program at once. PyMW itself detects only the
    deaths of workers on the program's computer.

    Under mpiexec, the workers share a hash seed only with `-x PYTHONHASHSEED=0`, and OpenMPI needs
    `--oversubscribe` for more processes than cores. To run as root, OpenMPI needs OMPI_ALLOW_RUN_AS_ROOT=1
    and OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1.
    """

    def __init__(self, num_workers: int = 1) -> None:
        """Use `num_workers` new processes, unless mpiexec has started them. Raises InterfaceError."""
        if checks.whole("num_workers", num_workers, None) < 1:
            raise InterfaceError(f"the number of workers is {num_workers}: it must be 1 or more")
        self._lifelines = lifeline.Lifelines()
        self._broken = self._shut = False
        self._python_args = _python_args(hash_seed.of_program())
        try:
            super().__init__(_executor(num_workers, self._lifelines.address, self._python_args), num_workers)
        except InterfaceError:
            self._lifelines.close()
            raise

    def open(self, listener: Listener) -> None:
        """Start the workers. Raises InterfaceError if they do not come up."""
        super().open(listener)
        if self.hash_seed is not None:
            self._python_args[:] = _python_args(self.hash_seed)  # mpi4py reads them when it starts workers
        self._lifelines.watch(self._died)
        problem = self._boot()
        if problem:
            self._broken = True
            self.close()
            raise InterfaceError(
                f"MPI cannot start {counted(self.width, 'worker')}: {problem}; "
                "see what it wrote to stderr, and try "
                f"`mpiexec -n {self.width + 1} hostname`",
                problem,
            )
        self.width = self.chunk_width = self.executor.num_workers  # type: ignore[attr-defined]

    def start(self, tasks: list[Task]) -> None:
        """Submit tasks, or refuse them once a worker has died."""
        if not self._broken:
            super().start(tasks)
            return
        message = f"{_DEAD}; start the program again"
        error = InterfaceError(message)
        self.listener.ended([(task, Ending(ending.REFUSED, message=message, error=error)) for task in tasks])

    def room(self) -> int:
        """Return the executor's room. A broken one takes all tasks, in order to refuse them."""
        return 1000 if self._broken else super().room()

    def close(self) -> None:
        """Cancel the waiting tasks, give the running ones a moment, and end the workers."""
        super().close()
        if self._shut:
            return
        self._shut = True
        self._lifelines.stop()
        if not self._broken:
            ender = _in_thread(self.executor.shutdown)
            ender.join(_GRACE)
            self._broken = ender.is_alive()
        if self._broken:
            _end_without(self.executor)
        self._lifelines.close()

    def _boot(self) -> str:
        """Wait for the workers to start; return the problem, or ""."""
        booting = _in_thread(self.executor.bootup)  # type: ignore[attr-defined]
        end = time.monotonic() + _BOOT
        while booting.is_alive():
            booting.join(0.05)
            manager = _manager(self.executor)
            if booting.is_alive() and manager is not None and not manager.is_alive():
                return "it refused"
            if time.monotonic() > end:
                return f"they were not up after {_BOOT:g} s"
        return ""

    def _died(self) -> None:
        """Fail all tasks after a worker on this computer has died: mpi4py would wait forever."""
        self._broken = True
        self._lose(Ending(ending.DIED, message=_DEAD))


def _python_args(seed: str) -> list[str]:
    """Return arguments with which Python starts itself again, with this PYTHONHASHSEED.

    By itself, mpi4py gives workers the option -R, which would override the seed 0.
    """
    if sys.platform == "win32":  # where a process cannot become another one
        return []
    again = f"[sys.executable, *{interpreter_options()!r}, *sys.argv[1:]]"
    boot = f"import os, sys; os.environ['PYTHONHASHSEED'] = {seed!r}; os.execv(sys.executable, {again})"
    return ["-c", boot]


def _executor(num_workers: int, address: str, python_args: list[str]) -> Any:
    # OpenMPI counts cores, and refuses to start more workers; but tasks may well wait for other things.
    os.environ.setdefault("OMPI_MCA_rmaps_base_oversubscribe", "1")
    try:
        from mpi4py.futures import MPIPoolExecutor  # noqa: PLC0415

        # The workers need not import the program: functions come by value.
        return MPIPoolExecutor(
            num_workers,
            main=False,
            python_args=python_args,
            initializer=lifeline.hold,
            initargs=(address,),
        )
    except ImportError as error:
        raise InterfaceError(
            f"the mpi interface needs mpi4py and an MPI library ({error}): pip install mpi4py, "
            "and install OpenMPI (Debian's openmpi-bin) or MPICH",
            repr(error),
        ) from error
    except RuntimeError as error:  # mpi4py is there, the library is not
        raise InterfaceError(
            f"no MPI library can be loaded ({str(error).splitlines()[0]}): install OpenMPI (Debian's "
            "openmpi-bin) or MPICH",
            repr(error),
        ) from error


def _manager(executor: Any) -> threading.Thread | None:
    """Return mpi4py's thread that serves this executor."""
    thread = getattr(getattr(executor, "_pool", None), "thread", None)
    return thread if isinstance(thread, threading.Thread) else None


def _in_thread(function: Any) -> threading.Thread:
    """Call a function that may never return in a daemon thread."""
    thread = threading.Thread(target=function, name="pymw mpi", daemon=True)
    thread.start()
    return thread


def _end_without(executor: Any) -> None:
    """Make the program exit with status 1 at its end, where mpi4py would wait for the dead workers."""

    def end() -> None:
        manager = _manager(executor)
        if manager is not None and manager.is_alive():
            atexit._run_exitfuncs()
            sys.stdout.flush()
            sys.stderr.flush()
            os._exit(1)

    register = getattr(threading, "_register_atexit", None)  # the last one registered is called first
    if register is not None:
        try:
            register(end)
        except RuntimeError:  # the end has begun
            end()
