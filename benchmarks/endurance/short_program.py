"""A program with a run and an installed package, which ends well or is killed.

python short_program.py DIRECTORY RUN VERSION ENDING
"""

import os
import signal
import sys

import endurance_model
import pymw
from pymw.interfaces.boinc.collected import CollectedJobs

CALLS = 40


def versioned(number):
    """Return a value that shows the package's version."""
    return endurance_model.VERSION, number


if __name__ == "__main__":
    directory, run, version, ending = sys.argv[1:]
    if ending == "killed":
        # The kill comes before the project has heard of any collected job, so its owner has some to remove.
        CollectedJobs.release = lambda *_: []
    with pymw.Master("boinc", project=directory, run=run, packages=["endurance_model"]) as master:
        futures = [master.submit(versioned, number) for number in range(CALLS)]
        assert [future.result() for future in futures] == [(version, number) for number in range(CALLS)]
        if ending == "killed":
            os.kill(os.getpid(), signal.SIGKILL)
