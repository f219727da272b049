"""The terms of a job: what it was made with, in a form that can be compared, also by a later program.

A job's options and packages are signed, so they cannot change. A job that no computer has taken is replaced
if one that is made now would have a term that it lacks. That one rule covers a corrected `memory=`, an added
package and a computer of a new platform. A platform without computers replaces no job.
"""

from __future__ import annotations

import hashlib
import json

from pymw_packager.layers.plan import Plan

from pymw.boinc.protocol.job_defaults import Demand
from pymw.tasks import agreement as agreements
from pymw.tasks.agreement import Agreement
from pymw.tasks.options import Options

Terms = frozenset[str]

_DIGITS = 12


def of(options: Options, defaults: Demand, agreement: Agreement, plan: Plan, keeps_to_wide: bool) -> Terms:
    """Return one term for a task's options with the interface's defaults, and one for each platform.

    A job that `keeps_to_wide` computers, for numpy's sake, has a further one.
    """
    of_task = options.to_keep()
    of_task.pop("retries", None)  # the program repeats the task, and not the project
    compared = agreements.to_text(agreement) or agreements.kind_of(agreement)
    settings = json.dumps([of_task, vars(defaults), compared], sort_keys=True, default=repr)
    width = ["wide integers"] if keeps_to_wide else []
    return frozenset(map(_digest, [settings, *plan.lines, *width]))


def _digest(text: str) -> str:
    return hashlib.sha256(text.encode("utf-8", "surrogatepass")).hexdigest()[:_DIGITS]
