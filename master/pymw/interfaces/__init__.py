"""The interfaces, which run tasks, under the original's names.

    pymw.interfaces.multicore.MulticoreInterface(4)    or, shorter, pymw.interfaces.MulticoreInterface(4)

Their modules are imported on first use.

base.py       the four methods that each interface needs; start reading here
abilities.py  the optional ones
boinc/        the interface for volunteers, whose `__init__.py` lists its parts
multicore/    the parent's side of our process pool
pool/         the child's side, which other pools use too
packing/      puts several calls into a BOINC job
job_table.py  records where each of these calls is
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from pymw.system import interrupts

if TYPE_CHECKING:
    from pymw.interfaces import base as base
    from pymw.interfaces import boinc as boinc
    from pymw.interfaces import executor as executor
    from pymw.interfaces import generic as generic
    from pymw.interfaces import grid_simulator as grid_simulator
    from pymw.interfaces import mpi as mpi
    from pymw.interfaces import multicore as multicore
    from pymw.interfaces.boinc import BOINCInterface as BOINCInterface
    from pymw.interfaces.command_line import get_interface as get_interface
    from pymw.interfaces.command_line import parse_options as parse_options
    from pymw.interfaces.executor import ExecutorInterface as ExecutorInterface
    from pymw.interfaces.generic import GenericInterface as GenericInterface
    from pymw.interfaces.grid_simulator import GridSimulatorInterface as GridSimulatorInterface
    from pymw.interfaces.mpi import MPIInterface as MPIInterface
    from pymw.interfaces.multicore import MulticoreInterface as MulticoreInterface

__all__ = ["boinc", "generic", "get_interface", "mpi", "multicore", "parse_options"]

_MODULES = {"base", "boinc", "executor", "generic", "grid_simulator", "mpi", "multicore"}
_HOMES = {"ExecutorInterface": "executor", "get_interface": "command_line", "parse_options": "command_line"}

if not TYPE_CHECKING:  # otherwise type checkers would take every misspelt name as Any

    def __getattr__(name: str) -> Any:
        if name in _MODULES:
            return interrupts.import_module(f"{__name__}.{name}")
        homes = _HOMES
        if name.endswith("Interface"):  # not for others: the registry's own imports ask here as well
            names = interrupts.import_module(f"{__name__}.registry").NAMES
            homes = {**homes, **{cls: module for module, cls in names.items()}}
        if name in homes:
            return getattr(interrupts.import_module(f"{__name__}.{homes[name]}"), name)
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
