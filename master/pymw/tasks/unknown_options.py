"""Explains a keyword argument that is not an option of tasks, and says what the user probably means."""

from __future__ import annotations

import difflib
from collections.abc import Collection, Iterable

OF_MASTER = (
    *("allow", "files_to", "interface", "max_workers", "progress"),
    *("project", "run", "spot_check", "trusted"),
)
OF_EXECUTOR = (*OF_MASTER, "initargs", "initializer", "max_tasks_per_child", "mp_context")
OF_POOL = (
    *(name for name in OF_MASTER if name != "max_workers"),
    *("context", "initargs", "initializer", "maxtasksperchild", "processes"),
)
_OF_BOINC = ("account", "key")
_OF_BOINC_ARGS = ("max_total_results", "min_quorum", "target_nresults")
# What PyMW, other pools, Slurm and HTCondor call the same things.
_SYNONYMS = (
    ("max_workers", "processes", "n_jobs", "jobs", "n_workers", "workers", "nprocs", "ncpus", "threads"),
    ("max_tasks_per_child", "maxtasksperchild"),
    ("mp_context", "context"),
    ("interface", "backend", "executor"),
    ("project", "url", "project_url", "project_home", "server"),
    ("memory", "mem", "ram", "request_memory"),
    ("disk", "request_disk"),
    ("cores", "cpus", "cpus_per_task", "request_cpus"),
    ("timeout", "time", "walltime", "time_limit"),
    ("max_result", "max_nbytes"),
    ("deadline", "delay_bound"),
)


def check(given: Iterable[str], options: Collection[str], arguments: Collection[str]) -> None:
    """Raise TypeError if a given name is neither an option of tasks nor one of a class's other arguments."""
    for name in sorted(given):
        if name not in options and name not in arguments:
            raise TypeError(message(name, options, arguments))


def message(name: str, options: Collection[str], arguments: Collection[str] = OF_MASTER) -> str:
    """Return the error message for a name, which suggests only one of these options and other arguments."""
    if name in arguments:
        return f"unknown option {name}: it is an argument of pymw.Master, and the same for all its tasks"
    if name in _OF_BOINC:
        return f"unknown option {name}: write pymw.Master(pymw.BOINCInterface(PROJECT, {name}=...))"
    if name in _OF_BOINC_ARGS:
        return f"unknown option {name}: give it to the method set_boinc_args of a pymw.BOINCInterface"
    accepted = (*options, *arguments)
    meanings = {other: own for names in _SYNONYMS for own in names if own in accepted for other in names}
    meanings |= {own: own for own in accepted}
    similar = difflib.get_close_matches(name.lower(), meanings, 1, cutoff=0.7)
    question = f"; did you mean {meanings[similar[0]]}?" if similar else "."
    return f"unknown option {name}{question} The options of tasks are {', '.join(sorted(options))}"
