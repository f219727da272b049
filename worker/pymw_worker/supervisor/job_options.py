"""Reads a job's WorkerOptions, once for all parts of the supervisor."""

import os
import sys

from pymw_worker.errors import FormatError, Unreadable
from pymw_worker.formats import arguments


def read(path):
    """Return the WorkerOptions in an arguments file; the defaults if it is missing or damaged.

    The task's process reports such a file. Raises EnvironmentError if the file exists but cannot be read now,
    because the task would then run without its options.
    """
    try:
        # The file's signature is not checked yet, and only the task's process needs the patterns.
        return arguments.read_options(path, with_patterns=False)
    except Unreadable:
        error = sys.exc_info()[1].error
        if os.path.isfile(path):
            raise error
    except FormatError:
        pass
    return arguments.WorkerOptions()
