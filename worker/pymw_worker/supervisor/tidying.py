"""Removes unpacked layers whose archives the client has deleted: a client never removes folders.

That happens at the start of each task. A project without work sends a job with --tidy, which does only this.
"""

import os
import re

from pymw_worker.boinc import exit_codes
from pymw_worker.supervisor import environment, workspace

LAYER = ".layer"  # follows the name of an archive in the names of all that is unpacked from it


def run(slot):
    """Do the job with --tidy, and return the exit code. Raises EnvironmentError."""
    if slot.has_client:
        # The job has no files, but the worker itself is in the project's folder.
        sweep(os.path.dirname(os.path.realpath(environment.archive())))
        slot.finish()
    return exit_codes.OK


def sweep(folder):
    """Remove what was unpacked from archives that are no longer in a project's folder."""
    try:
        present = set(os.listdir(folder))
    except EnvironmentError:
        return
    for name in present:
        unpacked = LAYER in name and re.match("(.+)\\%s[0-9]+(\\.|\\Z)" % LAYER, name)
        if unpacked and unpacked.group(1) not in present:
            try:
                workspace.remove(os.path.join(folder, name))
            except EnvironmentError:
                pass  # another worker is removing it, or a later one will
