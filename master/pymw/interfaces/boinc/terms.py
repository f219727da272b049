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
from pymw.interfaces.boinc.wide_computers import Width
from pymw.tasks import agreement as agreements
from pymw.tasks.agreement import Agreement
from pymw.tasks.options import Options

Terms = frozenset[str]

_DIGITS = 12
_OF_WIDTH = {Width.ANY: [], Width.WIDE: ["wide integers"], Width.NARROW: ["narrow integers"]}


def of(options: Options, defaults: Demand, agreement: Agreement, plan: Plan, width: Width) -> Terms:
    """Return one term for a task's options with the interface's defaults, and one for each platform.

    A job that leaves out narrow computers for numpy's sake, or that needs them, has a further one.
    """
    of_task = options.to_keep()
    of_task.pop("retries", None)  # the program repeats the task, and not the project
    compared = agreements.to_text(agreement) or agreements.kind_of(agreement)
    settings = json.dumps([of_task, vars(defaults), compared], sort_keys=True, default=repr)
    return frozenset(map(_digest, [settings, *plan.lines, *_OF_WIDTH[width]]))


def lacks(of_job: Terms, of_now: Terms) -> bool:
    """Return whether a job lacks a term. One that has not left narrow computers out serves them already."""
    missing = of_now - of_job
    if of_job.isdisjoint(map(_digest, _OF_WIDTH[Width.WIDE])):
        missing = missing.difference(map(_digest, _OF_WIDTH[Width.NARROW]))
    return bool(missing)


def _digest(text: str) -> str:
    return hashlib.sha256(text.encode("utf-8", "surrogatepass")).hexdigest()[:_DIGITS]
