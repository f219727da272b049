"""Explains a keyword argument that is not an option of tasks, and says what the user probably means."""

from __future__ import annotations

import difflib
from collections.abc import Collection

OF_MASTER = (
    *("allow", "files_to", "interface", "max_workers", "progress"),
    *("project", "run", "spot_check", "trusted"),
)
_OF_BOINC = ("account", "key")
_OF_BOINC_ARGS = ("max_total_results", "min_quorum", "target_nresults")
# What other pools, Slurm, HTCondor, and PyMW's interfaces and commands call the same things.
_OTHER_NAMES = {
    "max_workers": ("processes", "n_jobs", "jobs", "n_workers", "workers", "nprocs", "ncpus", "threads"),
    "interface": ("backend", "executor"),
    "project": ("url", "project_url", "project_home", "server"),
    "memory": ("mem", "ram", "request_memory"),
    "disk": ("request_disk",),
    "cores": ("cpus", "cpus_per_task", "request_cpus"),
    "timeout": ("time", "walltime", "time_limit"),
    "max_result": ("max_nbytes",),
    "deadline": ("delay_bound",),
}


def message(name: str, options: Collection[str]) -> str:
    """Return the error message for this name, given the names of all options."""
    if name in OF_MASTER:
        return f"unknown option {name}: it is an argument of pymw.Master, and the same for all its tasks"
    if name in _OF_BOINC:
        return f"unknown option {name}: write pymw.Master(pymw.BOINCInterface(PROJECT, {name}=...))"
    if name in _OF_BOINC_ARGS:
        return f"unknown option {name}: give it to the method set_boinc_args of a pymw.BOINCInterface"
    meanings = {other: own for own, others in _OTHER_NAMES.items() for other in others}
    meanings |= {own: own for own in (*options, *OF_MASTER)}
    similar = difflib.get_close_matches(name.lower(), meanings, 1, cutoff=0.7)
    question = f"; did you mean {meanings[similar[0]]}?" if similar else "."
    return f"unknown option {name}{question} The options of tasks are {', '.join(sorted(options))}"
