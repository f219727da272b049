"""Lists and tries out cards in a separate process.

    PYTHON -c names.START ARCHIVE KIND [CARD BUNDLE ARGUMENTS SLOT FILE...]

A driver that crashes or hangs there is known to be at fault; in the task's process it would look like the
task's crash. And that process can still fork, and choose its card by variables: both fail once it has
loaded a driver.
"""

import os
import subprocess
import sys
import threading
import time

from pymw_worker import names, text
from pymw_worker.errors import NoCard
from pymw_worker.gpu import cards

TIMEOUT = 120  # seconds

_FAILED = "failed: "


def run(kind, task=(), python=None):
    """Return this computer's Cards for OpenCL, WebGPU or CUDA. Raises NoCard.

    Args:
        task: a Card's line and the arguments of a task's process; then only this card is returned, after it
            has worked in that task's sandbox.
        python: the program that runs the probe; None for this one.
    """
    from pymw_worker.supervisor import process

    archive = os.path.dirname(os.path.dirname(os.path.abspath(names.__file__)))
    command = [python or sys.executable, "-c", names.START % "gpu.probe", archive, kind]
    try:
        child = subprocess.Popen(
            command + list(task), stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT
        )
    except EnvironmentError:
        raise NoCard("the drivers cannot be asked: %s" % text.reason(sys.exc_info()[1]))
    lines = str(child.communicate()[0].decode("ascii", "ignore")).splitlines()
    reasons = [line[len(_FAILED) :] for line in lines if line.startswith(_FAILED)]
    if reasons or child.returncode:
        raise NoCard(reasons[-1] if reasons else "the driver %s" % process.describe(child.returncode))
    return [card for card in map(cards.parse, lines) if card]


def main():
    """Print a line for each card, or why that has failed, and end the process."""
    kind, task = sys.argv[1], sys.argv[2:]
    try:
        if task:
            from pymw_worker.task_process import confinement

            confinement.enter(task[1:], confinement.options_in(task[2]))
        watch = threading.Thread(target=_watch)  # only now: a process with threads gets no namespace
        watch.start()
        from pymw_worker.gpu import drivers

        listed = drivers.LISTS[kind]()
        if task:
            listed = [cards.choose(listed, cards.parse(task[0]))]
            drivers.try_out(kind, listed[0])
        _end([card.line() for card in listed])
    except Exception:
        _end([_FAILED + " ".join(text.message_of(sys.exc_info()[1]).split())])


def _watch():
    for _ in range(TIMEOUT):  # in steps, so that the time of a suspension does not count
        time.sleep(1)
    _end(["%sthe driver has not answered for %d s" % (_FAILED, TIMEOUT)])


def _end(lines):
    os.write(1, text.to_bytes("\n" + "\n".join(lines) + "\n"))
    os._exit(0)  # some drivers crash while they are unloaded
