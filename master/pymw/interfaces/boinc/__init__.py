"""The BOINC interface: runs tasks on volunteers' computers.

Each task is a job of a BOINC project. All tasks of a function share its code bundle, which is staged once;
the arguments of a task are a small file. Results are untrusted, so they are never unpickled.

    interface.py   answers the master, and runs the thread that collects results
    backends.py    opens the project
    jobs.py        makes the job of a task; blobs.py stages its large data
    submitter.py   submits jobs
    replacer.py    makes jobs again if they are lost or outdated (terms.py), or overdue (copies.py)
    reporter.py    reports between the project and the master; collected.py frees results' files
    part_reader.py fetches the calls that jobs deliver while they run

All of them, and the packer, share the one table of calls and jobs in interfaces/job_table.py.
"""

from typing import Any

from pymw.boinc import servers
from pymw.interfaces.boinc.interface import BOINCInterface

__all__ = ["BOINCInterface", "Manager"]


def __getattr__(name: str) -> Any:
    """Find the class Manager, which the original PyMW had in this module."""
    if name == "Manager":
        return servers.find("stock.manager:Manager")
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
