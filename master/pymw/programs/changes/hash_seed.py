"""The hash seed of worker processes, which determines the order of sets."""

import os
import sys


def of_program() -> str:
    """Return this program's PYTHONHASHSEED if it is a number, otherwise that of volunteers' workers."""
    given = "" if sys.flags.ignore_environment else os.environ.get("PYTHONHASHSEED", "")
    return given if given.isdigit() else "0"
