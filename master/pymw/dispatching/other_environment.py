"""Raises a doubt if a call on a shared disk has used its batch job's tool or variable, and not the program's.

The program describes its environment on that disk, and the call compares it with what it uses
(pymw_worker/task_process/other_environment.py). Later changes of variables travel with the calls.
"""

from __future__ import annotations

import os
import re
import shutil
from pathlib import Path

from pymw_packager import process_environment
from pymw_worker.formats import missing_list, program_environment

from pymw.interfaces.base import Task
from pymw.programs.settings import whole_process
from pymw.system import doubts, files
from pymw.tasks.ending import Ending
from pymw.terminal import visible

_OF_PYMW = r"PYMW_\w*|PYTHONHASHSEED|\w*_THREADS|\w*_VISIBLE_DEVICES|LOKY_MAX_CPU_COUNT"
_OF_BATCH_SYSTEMS = (
    r"(SLURMD?|SRUN|PBS|LSB|LSF|SGE|OAR|_CONDOR|PMIX?|OMPI|PRTE|HYDRA|I_MPI)_\w*|JOB_(ID|NAME)|NSLOTS"
)
_OF_NODES = r"HOST(NAME)?|TE?MP(DIR)?|XDG_(RUNTIME|SESSION)_\w*|DBUS_\w*|KRB5CCNAME"
_OF_TERMINALS = (
    r"_|(OLD)?PWD|SHLVL|(COLOR)?TERM(_\w*)?|COLUMNS|LINES|DISPLAY|STY|TMUX\w*|(SSH|JPY|VSCODE)_\w*"
)
# For PATH, the tools that it leads to are compared.
_NOT_COMPARED = re.compile("|".join([_OF_PYMW, _OF_BATCH_SYSTEMS, _OF_NODES, _OF_TERMINALS, "PATH"]))
# Libraries read these when they are imported, to choose their messages or to find themselves.
_ROUTINE = re.compile(r"LANG(UAGE)?|LC_\w*|VIRTUAL_ENV|LD_LIBRARY_PATH|SHELL|\w*COLORS?")
_REMEDY = "submit the jobs from the program's environment, and use one project for each environment"


def is_of_surroundings(name: str) -> bool:
    """Return whether a variable belongs to PyMW, the batch system, the computer or the terminal."""
    return bool(_NOT_COMPARED.fullmatch(name))


def describe(directory: Path) -> None:
    """Write the program's environment into the private directory of its checkpoints. Raises OSError."""
    salt = os.urandom(16).hex()
    variables = process_environment.copy()
    compared = {name: value for name, value in variables.items() if not _NOT_COMPARED.fullmatch(name)}
    description = program_environment.Description(
        path=os.pathsep.join(map(os.path.abspath, os.get_exec_path())),
        salt=salt,
        variables={name: program_environment.digest_of(salt, value) for name, value in compared.items()},
        for_libraries=list(filter(_matters_to_libraries, compared)),
    )
    files.write(directory / program_environment.NAME, [program_environment.write(description)], files.PRIVATE)


def _matters_to_libraries(name: str) -> bool:
    if whole_process.is_set_by_program(name):  # a library may have set it, and does that in the call, too
        return False
    return not (_ROUTINE.fullmatch(name) or whole_process.WITHOUT_EFFECT.fullmatch(name))


def check(task: Task, end: Ending, warnings: doubts.Doubts) -> None:
    """Raise the doubts of an attempt that has ended. Its computer can report any name."""
    for kind, name in missing_list.parse(end.facts.get(missing_list.FACT, "")):
        if difference := _difference(kind, name):
            with doubts.Collecting(task.work.doubts):  # a process reports each name only once
                warnings.warn(visible(f"{task.work.name} {difference}, so values may differ: {_REMEDY}"))


def _difference(kind: str, name: str) -> str:
    if kind == missing_list.OTHER_VARIABLE and name in os.environ:
        return f"has read the environment variable {name} in a batch job that lacks the program's value of it"
    if kind == missing_list.OTHER_PROGRAM and (path := shutil.which(name)):
        return f"has used {name} in a batch job whose PATH does not lead to the program's {path}"
    return ""
