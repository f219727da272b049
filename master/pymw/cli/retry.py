"""`pymw retry` and `pymw cancel`: run or withdraw the tasks of a run without its program."""

from __future__ import annotations

import argparse
from typing import Any

from pymw_packager.command import FAULTY, OK
from pymw_packager.plurals import counted

from pymw.cli.interface_options import add_interface_to, chosen
from pymw.runs import again, run_folder

RETRY = """\
Runs the failed tasks of a run again, without its program. They run where the program ran them, unless you
give -i or -p. The program finds their values at its next start. If you press Ctrl-C, volunteers keep working
on their jobs."""


def add_to(commands: Any) -> None:
    """Add the commands to those of `pymw`."""
    cancel = commands.add_parser("cancel", help="cancel a run's unfinished jobs on volunteers' computers")
    cancel.add_argument(
        "--earlier-versions",
        action="store_true",
        help="cancel only the calls of functions that you have edited since; keep their finished values",
    )
    cancel.set_defaults(command=_cancel)
    retry = commands.add_parser("retry", help="run the failed tasks of a run again", description=RETRY)
    retry.add_argument("--failed", action="store_true", required=True, help="select the failed tasks")
    retry.set_defaults(command=_retry)
    for subparser in (cancel, retry):
        subparser.add_argument("run", metavar="RUN", help="the run's name, or its directory")
        add_interface_to(subparser)


def _cancel(options: argparse.Namespace) -> int:
    folder = run_folder.find(options.run)
    if options.earlier_versions:
        number = again.withdraw_earlier(folder, chosen(options))
        print(f"{counted(number, 'task')} of earlier versions cancelled.")
        return OK
    number = again.withdraw(folder, chosen(options))
    print(f"{counted(number, 'task')} cancelled; the program's next start runs cancelled tasks again.")
    return OK


def _retry(options: argparse.Namespace) -> int:
    folder = run_folder.find(options.run)
    dispatcher = again.Again(again.interface_of(folder, chosen(options)), folder)
    try:
        tasks = dispatcher.submit_failed()
        dispatcher.wait()
    finally:
        dispatcher.close()
    failed = sum(task.exception() is not None for task in tasks)
    print(f"{counted(len(tasks), 'task')} run again: {len(tasks) - failed:,} finished, {failed:,} failed.")
    return FAULTY if failed else OK
