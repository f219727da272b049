"""What each kind of check does with the options that a task's worker has got.

A check that lacked an option which changes the value would blame an honest computer. So it must implement
such an option or refuse it. A refused task stays unchecked, and the summary gives the reason.
Checks see the values that `Options.for_worker` sets, and not those that an interface adds.
"""

from __future__ import annotations

from pymw_worker.formats.arguments import UNREAD, Treatment

from pymw.spot_checks import reasons
from pymw.tasks.options import Options

_REFUSED = {"gpu": reasons.GPU, "network": reasons.EFFECTS, "wish": reasons.EFFECTS}
_IGNORED = {
    "run": "it is only a name",
    "live": "the program has had the task's messages from its worker",
    "outputs": "only values are compared",
    "most_returned": "only values are compared",
    "most": "it only decides whose fault a full disk is",
    "keep": "it only permits a kept process, and each check has a new one",
    "isolation": "a check must have the program's own packages",
    "map_name": "it only chooses a kept process",
}

# The judge compares by `agreement`, and `timeout` decides a check's time limit. Neither kind runs the
# worker's supervisor or its task.py, so what these do for an option does not happen here. process.py can
# read the options in a repetition's arguments file, and first_calls.py has a fork's task.
REPETITION = Treatment(implements=["agreement", "timeout"], refuses=_REFUSED, ignores=_IGNORED)
FORK = Treatment(implements=["agreement", "timeout"], refuses=_REFUSED, ignores=_IGNORED)


def refusal(check: Treatment, options: Options) -> str:
    """Return why a task's options rule out this kind of check; "" if they don't."""
    if options.runtime:  # it is packed for another Python, which has its own rounding and clock
        return reasons.WASI
    worker_options = options.for_worker(wish=UNREAD if options.shared_disk else None)
    return str(check.refusal(worker_options))
