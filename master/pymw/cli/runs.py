"""`pymw runs`, `status`, `export` and `log`: show runs and their tasks, as text or as JSON."""

# Reading values imports most of the master, and tables import `rich`: each command loads only what it needs.
# ruff: noqa: PLC0415

from __future__ import annotations

import argparse
import os
import sys
from dataclasses import asdict
from pathlib import Path
from typing import TYPE_CHECKING, Any

from pymw_packager import command
from pymw_packager.command import FAILED, FAULTY, OK
from pymw_packager.plurals import counted
from pymw_packager.user_path import user_path

from pymw.errors import RunError
from pymw.runs import run_folder, run_status
from pymw.system import files
from pymw.terminal import as_path, typed, visible

if TYPE_CHECKING:
    from pymw.runs.loaded import KeptTask

_PROGRAM = "pymw"

EXPORT = """\
With --output FILE.csv, writes a table with a row for each call: its parameters, its value or a column for
each key of a returned dict, and how it ended. A string that a spreadsheet would run or change gets an
apostrophe before it.

Otherwise writes one JSON object for each task, in the order of their numbers. Its fields are: task (the
number), function, args, kwargs, state (finished, failed, running or waiting), value or error (with type,
message and traceback), stdout_length, log (details of the worker's computer), submitted, started and finished
(in UTC), elapsed (in seconds), attempts, worker, computers (all whose results have agreed), version,
variables (small globals that differ between the tasks), and parameters (the arguments by name). A task of a
chunk or of joblib has calls instead of parameters, each with function, parameters, state, and value or error.

Tuples, sets and numpy arrays become lists. Bytes become {"base64": ...}, and complex numbers become
{"real": ..., "imag": ...}. Dates become ISO 8601 strings; Decimals and infinities become strings, too. This
command does not run your program, so an instance of one of its classes becomes {"class": NAME, ...} with its
attributes. An argument that has no JSON form becomes a string, as Python prints it. A DataFrame becomes a
dictionary of its columns, and a Series a list. Row labels other than 0, 1, 2 and so on become a DataFrame's
first column, and make a Series {"index": ..., "values": ...}."""


def add_to(commands: Any) -> None:
    """Add the commands to those of `pymw`."""
    runs = commands.add_parser("runs", help="list the runs that programs have saved")
    runs.add_argument(
        "--folder",
        metavar="DIR",
        type=user_path,
        help="the directory that holds the runs (default: $PYMW_RUNS, or else pymw_runs)",
    )
    runs.set_defaults(command=_runs)
    status = commands.add_parser(
        "status", help="show a run's progress, also while only its project works on it"
    )
    status.set_defaults(command=_status)
    export = commands.add_parser(
        "export", help="write the tasks of a run as CSV or JSON lines", description=EXPORT
    )
    export.add_argument(
        "--output",
        metavar="FILE",
        type=user_path,
        help="write to this file, as CSV if its name ends with .csv (default: JSON to standard output)",
    )
    export.add_argument("--failed", action="store_true", help="write only the calls that failed")
    export.add_argument(
        "--all-versions",
        action="store_true",
        help="also write the tasks of earlier versions of a function that you have edited",
    )
    export.set_defaults(command=_export)
    log = commands.add_parser("log", help="show a task's output, and how it ended")
    log.set_defaults(command=_log)
    for subparser in (status, export, log):
        subparser.add_argument("run", metavar="RUN", help="the run's name, or its directory")
    log.add_argument(
        "task", metavar="TASK", type=int, help="the task's number, as `pymw status` and `pymw export` show it"
    )
    for subparser in (runs, status):
        subparser.add_argument("--json", action="store_true", help="print JSON instead of text")


def _runs(options: argparse.Namespace) -> int:
    parent = options.folder or run_folder.parent()
    runs = run_status.summaries(parent)
    if options.json:
        command.print_json(runs)
    else:
        from pymw.cli import runs_tables

        runs_tables.print_runs([run | {"name": _shown_name(run["name"], parent)} for run in runs])
    for run in runs:
        if "error" in run:
            command.complain(_PROGRAM, f"{run['error']}.")
    return FAILED if any("error" in run for run in runs) else OK


def _shown_name(name: str, parent: Path) -> str:
    """Return the name under which the other commands find a run of this folder."""
    if parent.absolute() == run_folder.parent().absolute():
        return name
    return as_path(parent / name)


def _status(options: argparse.Namespace) -> int:
    folder = run_folder.find(options.run)
    facts = run_status.status(folder)
    facts["project"] = None
    failed = facts["failed"]
    if facts["running"] and not facts["in_use"]:  # a running program knows more, and collects the values
        from pymw.runs import at_project

        if answer := at_project.ask(folder, facts["last_change"]):
            facts["project"] = asdict(answer)
            failed += answer.raised
    if options.json:
        command.print_json(facts)
    else:
        from pymw.cli import runs_tables

        runs_tables.print_status(facts)
    return FAULTY if failed else OK


def _export(options: argparse.Namespace) -> int:
    from pymw.runs import csv_export, export
    from pymw.runs.table import Table

    folder = run_folder.find(options.run)
    table = Table(folder, options.failed, options.all_versions)
    output = options.output
    if output is None:
        sys.stdout.writelines(export.json_lines(table))
    elif output.suffix.lower() == ".csv":
        files.write(output, csv_export.csv_lines(table, output.parent), 0o666 & ~_umask())
    else:
        files.write(output, map(str.encode, export.json_lines(table)), 0o666 & ~_umask())
    _point_to_collect(folder)
    if table.unreadable:
        values = counted(table.unreadable, "value")
        command.complain(_PROGRAM, f"{values} could not be read; the exported lines say why.")
    return FAULTY if table.unreadable else OK


def _point_to_collect(folder: Path) -> None:
    """Say if the project may have results that the run lacks."""
    if left := run_status.left_to_project(folder):
        tasks = counted(left, "task is", "tasks are")
        remedy = f"`pymw collect {typed(as_path(folder))}` fetches those that have ended"
        command.complain(_PROGRAM, f"{tasks} left to the project: {remedy}.")


def _umask() -> int:
    """Return the process's umask, which can only be read by setting it."""
    mask = os.umask(0o022)
    os.umask(mask)
    return mask


def _log(options: argparse.Namespace) -> int:
    from pymw.runs.loaded import load_run

    try:
        task = load_run(options.run).task(options.task)
    except RunError:  # only the first has the copies of adopted values, and only the second has old versions
        task = load_run(options.run, all_versions=True).task(options.task)
    print(visible(_described(task)), file=sys.stderr)
    for stream, text in ((sys.stdout, task.stdout), (sys.stderr, task.stderr), (sys.stderr, task.traceback)):
        if text:
            stream.write(visible(text) if text.endswith("\n") else f"{visible(text)}\n")
            stream.flush()
    if task.state == "running":
        _point_to_collect(run_folder.find(options.run))
    return FAULTY if task.state == "failed" else OK


def _described(task: KeptTask) -> str:
    arguments = [repr(value) for value in task.args]
    arguments += [f"{name}={value!r}" for name, value in task.kwargs.items()]
    call = f"{task.function}({', '.join(arguments)})"
    facts = [f"task {task.number}: {call[:500]}: {task.state}"]
    if task.elapsed is not None:
        facts.append(f"after {task.elapsed:g} s")
    if task.worker:  # labelled, because some interfaces only number their workers
        facts.append(f"(worker: {task.worker})")
    error = task.exception
    return " ".join(facts) + (f": {error}" if error is not None and not task.traceback else "")
