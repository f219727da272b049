"""Runs a script as a task. Its arguments are the names of its input file and its output file."""

import os
import sys

from pymw_worker import old_paths
from pymw_worker.system import durable, paths

__name__ = old_paths.name_in_pickles(__name__)


def run(name, data):
    """Run a script in the current folder; return the bytes of its output file.

    data: bytes for its input file. Raises what the script raises, or RuntimeError if its exit status is not 0
    or it writes no output.
    """
    name = paths.of(name)
    input_path, output_path = os.path.abspath("pymw_in.dat"), os.path.abspath("pymw_out.dat")
    durable.write_in_place(input_path, data)
    sys.argv[:] = [name, input_path, output_path]
    try:
        exec(
            compile(durable.read_bytes(name), name, "exec", 0, True),
            {"__name__": "__main__", "__file__": os.path.abspath(name)},
        )
    except SystemExit:
        status = sys.exc_info()[1].code
        if status not in (None, 0):
            raise RuntimeError("the script %s ended with the exit status %s" % (name, status))
    if not os.path.exists(output_path):
        raise RuntimeError("the script %s wrote no output file, whose name is its second argument" % name)
    return durable.read_bytes(output_path)
