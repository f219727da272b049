"""`pymw collect`: saves a project's finished results in a run without its program."""

from __future__ import annotations

import argparse
from typing import Any

from pymw_packager.command import OK
from pymw_packager.plurals import counted

from pymw.runs import run_folder

COLLECT = """\
Saves the values, errors and output files that volunteers have finished in the run, so that status, log,
export and pymw.load_run show them. It runs none of your program's code, and deletes nothing at the project.
The program's next start checks these results like new ones, and puts their files in place."""


def add_to(commands: Any) -> None:
    """Add the command to those of `pymw`."""
    collect = commands.add_parser(
        "collect", help="save a run's finished results without its program", description=COLLECT
    )
    collect.add_argument("run", metavar="RUN", help="the run's name, or its directory")
    collect.add_argument(
        "-p", "--project", metavar="DIR", help="the project's directory or URL (default: the program's)"
    )
    collect.set_defaults(command=_collect)


def _collect(options: argparse.Namespace) -> int:
    from pymw.runs import collecting  # noqa: PLC0415  # it imports most of the master

    counts = collecting.collect(run_folder.find(options.run), options.project)
    tasks = counted(counts.finished + counts.failed, "task")
    print(f"{tasks} collected: {counts.finished:,} finished, {counts.failed:,} failed.")
    if counts.left:
        print(f"Tasks that are unfinished, or that need the program's next start: {counts.left:,}.")
    return OK
