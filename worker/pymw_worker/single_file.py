"""Runs a task from one file, under any Python.

    python PROGRAM INPUT OUTPUT
    python PROGRAM < INPUT > OUTPUT

The file is a zip of the worker with a code bundle in it. Interfaces that users wrote for the original PyMW
start such a program in their own way: with ssh, in a queue, on another machine.
"""

import os
import shutil
import sys
import tempfile

from pymw_worker import __main__ as worker
from pymw_worker import names
from pymw_worker.boinc.slot import Slot
from pymw_worker.supervisor import environment
from pymw_worker.supervisor.interruption import Interrupted, Interruption
from pymw_worker.system import durable


def main():
    """Run the task with the arguments of this process, and exit.

    Exit status 0: the output has the result, which may be an exception of the function; stderr is empty.
    """
    by_streams = len(sys.argv) == 1 and not sys.stdin.isatty()
    if len(sys.argv) != 3 and not by_streams:
        sys.stderr.write("usage: python %s INPUT OUTPUT, or with < INPUT > OUTPUT\n" % sys.argv[0])
        sys.exit(2)
    folder = tempfile.mkdtemp("", "pymw-")
    stderr, sys.stderr = sys.stderr, _Held()
    code = 1
    try:
        if by_streams:
            input_path, output_path = os.path.join(folder, "given"), os.path.join(folder, "output")
            _copy(_binary(0, "rb"), open(input_path, "wb"))
        else:
            input_path, output_path = [os.path.abspath(path) for path in sys.argv[1:]]
        code = _task(folder, input_path, output_path)
        if by_streams and os.path.exists(output_path):
            _send(output_path)
    finally:
        held, sys.stderr = sys.stderr, stderr
        if code != 0:
            stderr.write("".join(held.parts))
        shutil.rmtree(folder, True)
    sys.exit(code)


class _Held(object):
    """Buffers the worker's messages, which are printed only after a failure."""

    def __init__(self):
        self.parts = []
        self.write = self.parts.append

    def flush(self):
        """Do nothing."""


def _task(folder, input_path, output_path):
    """Run the task in the zip of this module; return the exit status."""
    bundle = os.path.join(folder, names.BUNDLE)
    _extract(bundle)
    inputs = ["--bundle", bundle, "--arguments", input_path]
    outputs = ["--result", output_path, "--log", output_path + names.LOG_SUFFIX]
    return _run(Slot(folder), worker.parse(inputs + outputs))


def _binary(number, mode):
    """Open a standard stream of this process again, in binary mode."""
    if os.name == "nt":
        import msvcrt

        msvcrt.setmode(number, os.O_BINARY)
    return os.fdopen(os.dup(number), mode)


def _copy(source, target):
    try:
        shutil.copyfileobj(source, target)
    finally:
        target.close()
        source.close()


def _send(output_path):
    """Write result and log to stdout."""
    stream = _binary(1, "wb")
    stream.write(("%s%d\n" % (names.STREAM_MARK, os.path.getsize(output_path))).encode("ascii"))
    stream.close()
    for path in (output_path, output_path + names.LOG_SUFFIX):
        _copy(open(path, "rb"), _binary(1, "wb"))


def _run(slot, options):
    interruption = Interruption()
    try:
        return worker.run(slot, options, interruption)
    except Interrupted:
        return 128 + interruption.signal


def _extract(path):
    """Copy the code bundle out of the zip of this module."""
    import zipfile

    archive = zipfile.ZipFile(environment.archive())
    try:
        durable.write_in_place(path, archive.read(names.BUNDLE))
    finally:
        archive.close()
