"""`pymw map`: runs a program once for each combination of arguments, or each row of a table."""

from __future__ import annotations

import argparse
import itertools
import json
import re
import sys
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import Any

from pymw_packager import command
from pymw_packager.command import FAULTY, OK
from pymw_packager.user_path import user_path

from pymw.cli import table_file
from pymw.cli.retry import add_interface_to, chosen
from pymw.errors import ArgumentError, CommandFailed
from pymw.future import Future
from pymw.interfaces import registry
from pymw.master import Master
from pymw.programs.command import Command, is_file

DESCRIPTION = """\
Runs a program once for each argument after `:::`, or for all combinations if there are several `:::`.
{1} in the command stands for the argument of the first one, {} for that of the only one. `:::: FILE` reads
the lines of a file (- is standard input). With --from, {NAME} stands for the column NAME of a table.

The command and its arguments do not go through a shell, except with --shell. A program with a path, such as
./sim, and arguments after ::: that name files are sent along.

Each task prints one line of JSON when it ends, with these fields: task (its number), arguments, returncode,
stdout, stderr, error (null if there is none), files, worker, seconds."""

EXAMPLES = """\
examples:
  pymw map -- ./sim --x {1} --seed {2} ::: 0.1 0.2 0.3 ::: 1 2
  pymw map --outputs '*.png' --run plots -- ./draw {} ::: data/*.csv
  pymw map -i boinc -p lab --run sweep-7 --from table.csv -- ./sim --t {temperature} > results.jsonl

exit status: 0 success; 1 some tasks failed; 2 the command could not run; 130 interrupted"""

_SOURCES = (":::", "::::")
_OF_PARALLEL = re.compile(r"\{(\d*[./]+|#|%)\}")  # GNU parallel's fields that this command lacks


def add_to(commands: Any) -> None:
    """Add the command to those of `pymw`."""
    parser = commands.add_parser(
        "map",
        help="run a program for many arguments",
        description=DESCRIPTION,
        epilog=EXAMPLES,
        usage="pymw map [options] -- COMMAND [ARGUMENT ...] [::: VALUE ...] ...",
    )
    add_interface_to(parser)
    parser.add_argument("--run", metavar="RUN", help="save results: the same command continues from there")
    parser.add_argument(
        "--from", metavar="TABLE", dest="table", type=user_path, help="a CSV file with a header"
    )
    parser.add_argument("--encoding", default="", help="of the table; default: detected")
    parser.add_argument("--decimal", choices=[",", "."], default="", help="decimal separator of the table")
    parser.add_argument("--outputs", metavar="NAME", action="append", default=[], help="files to return")
    parser.add_argument(
        "--files", metavar="FILE", action="append", default=[], help="input files of the tasks"
    )
    parser.add_argument("--files-to", metavar="DIR", help="folder for output files; default: pymw_files")
    parser.add_argument("--retries", metavar="N", type=int, default=0, help="retry failed tasks N times")
    parser.add_argument("--timeout", metavar="SECONDS", type=float, help="stop tasks that run longer")
    parser.add_argument(
        "--runtime", choices=["wasi"], default="", help="run a Python program in PyMW's own Python"
    )
    parser.add_argument("--shell", action="store_true", help="pass the command to the computer's shell")
    parser.add_argument("words", nargs=argparse.REMAINDER, help=argparse.SUPPRESS)
    parser.set_defaults(command=_map)


def _map(options: argparse.Namespace) -> int:
    words, *sources = _parts(options.words)
    if unknown := next(filter(None, map(_OF_PARALLEL.search, words)), None):
        raise ArgumentError(f"{unknown[0]} is not supported: use {{}}, {{1}} or, with --from, {{NAME}}")
    program = Command(" ".join(words) if options.shell else words, {}, options.shell, True)
    calls = _rows(options, program, sources) if options.table else _combinations(sources)
    with _master(options) as master:
        names = [*program.named(), *itertools.chain(*sources)]
        program.inputs = frozenset(_inputs(names, master, f"files of {words!r}"))
        many = master.for_many_calls()
        tasks = {_submit(many, program, args, kwargs): (args, kwargs) for args, kwargs in calls}
        numbers = {task: number for number, task in enumerate(tasks, 1)}
        failed = 0
        for task in master.as_completed(tasks):
            assert isinstance(task, Future)
            print(json.dumps(_facts(task, numbers[task], *tasks.pop(task))), flush=True)
            failed += task.exception() is not None
    if failed:
        command.complain("pymw", f"{failed:,} of {len(numbers):,} tasks have failed")
    return FAULTY if failed else OK


def _inputs(names: Iterable[str], master: Master, setting: str) -> list[str]:
    """Return the names that were files when the run first used them: its tasks may create the others."""
    known: dict[str, bool] = json.loads(master.kept(setting) or "{}")
    if new := set(names) - known.keys():
        known.update((name, is_file(name)) for name in new)
        master.keep(setting, json.dumps(known))
    return [name for name, was_file in known.items() if was_file]


def _master(options: argparse.Namespace) -> Master:
    interface = chosen(options)
    interface.setdefault("name", "multicore")
    try:
        return Master(
            registry.named(**interface),
            run=options.run,
            progress=sys.stderr.isatty() and not sys.stdout.isatty(),
            outputs=options.outputs,
            files=options.files,
            retries=options.retries,
            timeout=options.timeout,
            files_to=options.files_to,
            runtime=options.runtime,
        )
    except ValueError as error:  # for example a file outside the task's folder
        raise ArgumentError(str(error)) from error


def _submit(master: Master, program: Command, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Future[Any]:
    try:
        return master.submit(program, *args, **kwargs)
    except (TypeError, ValueError) as error:  # they do not fit the command
        raise ArgumentError(str(error)) from error


def _parts(words: Sequence[str]) -> list[list[str]]:
    """Return the command's words, and the arguments of each source. Raises ArgumentError, OSError."""
    parts: list[list[str]] = [[]]
    is_file = False
    for word in words[1:] if words[:1] == ["--"] else words:
        if word in _SOURCES:
            parts.append([])
            is_file = word == "::::"
        elif word.startswith(":::"):
            raise ArgumentError(f"{word} is not supported: use ::: or ::::")
        elif is_file:
            parts[-1] += _lines(word)
        else:
            parts[-1].append(word)
    if not parts[0]:
        raise ArgumentError("name the program to run: pymw map -- ./sim --x {1} ::: 1 2 3")
    return parts


def _lines(name: str) -> list[str]:
    """Return the non-empty lines of a file."""
    data = sys.stdin.buffer.read() if name == "-" else user_path(name).read_bytes()
    return [line for line in table_file.decoded(Path(name), data, "")[0].split("\n") if line.strip()]


def _combinations(sources: Sequence[list[str]]) -> Iterator[tuple[tuple[Any, ...], dict[str, Any]]]:
    if not sources:
        raise ArgumentError("arguments are missing: add ::: VALUE ... after the command, or --from TABLE")
    for values in itertools.product(*sources):
        yield tuple(Path(value) if is_file(value) else value for value in values), {}


def _rows(
    options: argparse.Namespace, program: Command, sources: Sequence[list[str]]
) -> Iterator[tuple[tuple[Any, ...], dict[str, Any]]]:
    if sources:
        raise ArgumentError("use either --from or :::, not both")
    names = program.names()
    if not names:
        raise ArgumentError("the command names no column of the table: put one in braces: --x {temperature}")
    table = table_file.read(options.table, names, options.encoding, options.decimal)
    if table.note:
        command.complain("pymw", table.note)
    if not table.rows:
        raise ArgumentError(f"{options.table} has no rows below its header")
    for row in table.rows:
        yield (), row


def _facts(task: Future[Any], number: int, args: Sequence[Any], kwargs: dict[str, Any]) -> dict[str, Any]:
    """Return the fields of a task's output line."""
    error = task.exception()
    ended: Any = task.result() if error is None else error
    is_run = error is None or isinstance(error, CommandFailed)
    return {
        "task": number,
        "arguments": {str(position): str(value) for position, value in enumerate(args, 1)} | kwargs,
        "returncode": ended.returncode if is_run else None,
        "stdout": ended.stdout if is_run else task.stdout,
        "stderr": ended.stderr if is_run else task.stderr,
        "error": None if error is None else str(error),
        "files": {name: str(path) for name, path in task.files.items()},
        "worker": None if task.worker is None else str(task.worker),
        "seconds": float(task.log.get("elapsed", 0)),
    }
