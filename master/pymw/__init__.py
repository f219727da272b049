"""PyMW: one Python program, its tasks on your cores, a cluster, or BOINC volunteers.

    import pymw

    with pymw.Master() as master:
        print(list(master.map(simulate, range(1000))))

Programs for the original PyMW write `from pymw import *`, which gives the modules `pymw` and `interfaces`, or
`import pymw` and `pymw.PyMW_Master`.
"""

# ruff: noqa: E402  the first call must precede the other imports
import pymw.system.lazy_imports as _lazy_imports

_lazy_imports.exempt_pymw()

import typing as _typing
from concurrent.futures import ALL_COMPLETED as ALL_COMPLETED
from concurrent.futures import FIRST_COMPLETED as FIRST_COMPLETED
from concurrent.futures import FIRST_EXCEPTION as FIRST_EXCEPTION
from concurrent.futures import CancelledError as CancelledError
from concurrent.futures import as_completed as as_completed
from concurrent.futures import wait as wait

from pymw_packager.version import __version__ as __version__

import pymw.executor as _executor
import pymw.programs.own_modules.import_hook as _import_hook
import pymw.system.interrupts as _interrupts
import pymw.system.tk_garbage as _tk_garbage
from pymw.errors import ArgumentError as ArgumentError
from pymw.errors import CommandFailed as CommandFailed
from pymw.errors import DoubtError as DoubtError
from pymw.errors import FunctionError as FunctionError
from pymw.errors import InterfaceError as InterfaceError
from pymw.errors import KeyFileError as KeyFileError
from pymw.errors import LoadError as LoadError
from pymw.errors import ModuleMissing as ModuleMissing
from pymw.errors import NotFinished as NotFinished
from pymw.errors import OutOfMemory as OutOfMemory
from pymw.errors import ProjectConflict as ProjectConflict
from pymw.errors import ProjectError as ProjectError
from pymw.errors import PyMWError as PyMWError
from pymw.errors import Refused as Refused
from pymw.errors import RemoteTraceback as RemoteTraceback
from pymw.errors import ResultLost as ResultLost
from pymw.errors import ResultsDisagree as ResultsDisagree
from pymw.errors import RunError as RunError
from pymw.errors import TaskError as TaskError
from pymw.errors import TimeLimitExceeded as TimeLimitExceeded
from pymw.errors import UntrustedResult as UntrustedResult
from pymw.errors import ValueLost as ValueLost
from pymw.errors import VersionMismatch as VersionMismatch
from pymw.errors import WorkerDied as WorkerDied
from pymw.tasks.agreement import Close as Close

__all__ = ["interfaces", "pymw"]

_import_hook.begin()
_import_hook.when_imported("joblib.parallel", _executor.register_with_joblib)
_import_hook.when_imported("tkinter", _tk_garbage.protect)

# Imported on first use: worker processes import this package too, and don't need a master.
_LATER = {
    "adopt": "runs.adopting",
    "command": "programs.command",
    "Executor": "executor.process_pool",
    "Future": "future",
    "Master": "master",
    "Options": "tasks.options",
    "Pool": "executor.pool",
    "load_run": "runs.loaded",
    "replace_pools": "executor.replacement",
}
_INTERFACES = {
    "BOINCInterface",
    "ExecutorInterface",
    "GenericInterface",
    "GridSimulatorInterface",
    "MPIInterface",
    "MulticoreInterface",
}
_MODULES = {"dispatcher", "future", "master", "options", "results"}

if _typing.TYPE_CHECKING:
    from pymw.executor.pool import Pool as Pool
    from pymw.executor.process_pool import Executor as Executor
    from pymw.executor.replacement import replace_pools as replace_pools
    from pymw.future import Future as Future
    from pymw.interfaces import BOINCInterface as BOINCInterface
    from pymw.interfaces import ExecutorInterface as ExecutorInterface
    from pymw.interfaces import GenericInterface as GenericInterface
    from pymw.interfaces import GridSimulatorInterface as GridSimulatorInterface
    from pymw.interfaces import MPIInterface as MPIInterface
    from pymw.interfaces import MulticoreInterface as MulticoreInterface
    from pymw.master import Master as Master
    from pymw.programs.command import command as command
    from pymw.runs.adopting import adopt as adopt
    from pymw.runs.loaded import load_run as load_run
    from pymw.tasks.options import Options as Options
else:  # otherwise type checkers would take every misspelt name as Any

    def __getattr__(name: str) -> object:
        """Import the module of a name on first use. This includes the names of the original PyMW."""
        if name in _LATER:
            value = getattr(_interrupts.import_module(f"{__name__}.{_LATER[name]}"), name)
            globals()[name] = value
            return value
        if name in __all__ or name in _MODULES:
            return _interrupts.import_module(f"{__name__}.{name}")
        if name in _INTERFACES:
            return getattr(_interrupts.import_module(f"{__name__}.interfaces"), name)
        if name.startswith("PyMW_") or name in ("TaskException", "InterfaceException"):
            return getattr(_interrupts.import_module("pymw.pymw"), name)
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")

    def __dir__() -> list[str]:
        """List the names that are imported on first use, too."""
        return sorted({*globals(), *_LATER, *_INTERFACES, *__all__})
