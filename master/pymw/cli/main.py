"""`pymw`: the command line. Shows runs, their progress and results, and manages BOINC projects."""

import argparse
import gc
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, nullcontext
from importlib import import_module

from pymw_packager import command, suggestions
from pymw_packager.debian import named_mirror
from pymw_packager.errors import PackagerError

from pymw.errors import PyMWError

# The modules with commands, and the commands that each one's `add_to` adds.
_COMMANDS = {
    "pymw.cli.runs": ("runs", "status", "export", "log"),
    "pymw.cli.collect": ("collect",),
    "pymw.cli.adopt": ("adopt",),
    "pymw.cli.retry": ("cancel", "retry"),
    "pymw.cli.map_command": ("map",),
    "pymw_server.cli.project": ("project",),
    "pymw.cli.keys": ("keys",),
    "pymw.cli.account": ("account",),
    "pymw.cli.doctor": ("doctor",),
    "pymw.cli.cache": ("cache",),
}

DESCRIPTION = """\
PyMW runs the function calls of a Python program on this computer's cores, on a cluster, or on volunteers'
computers through BOINC. Programs use it with `import pymw`; this command does the work around them.

`pymw project` creates and serves a BOINC project for volunteers. `pymw map` runs any program once for each
of many arguments. The commands runs, status, export, log, collect, adopt, cancel and retry work with a run:
the tasks and results that a program saves with pymw.Master(run=NAME). You can look at a run at any time."""

EXAMPLES = """\
examples:
  pymw project create lab
      Create a BOINC project in the directory lab. `pymw project serve lab` then starts its server.
  pymw map -- ./sim --x {1} ::: 1 2 3
      Run ./sim three times, once for each value.
  pymw doctor
      Check that this computer has what PyMW needs. `pymw doctor lab` checks a project.
  pymw runs
      List the runs in pymw_runs, and show whether a program is working on them.
  pymw status sweep-7
      Show the run's progress and speed, its failures with their causes, and each worker's share.
  pymw collect sweep-7
      Save the results that volunteers have finished since the program has stopped.
  pymw adopt sweep-7 simulate
      Let the next start keep the finished values of the function simulate, although you have edited it.
  pymw export sweep-7 --output results.csv
      Write a table with a row for each call, for a spreadsheet.
  pymw export sweep-7 --output results.jsonl
      Write all tasks with their arguments and values, one JSON object per line, for jq or pandas.
  pymw export sweep-7 --failed | head
      Write only the failed tasks.
  pymw log sweep-7 4
      Show what task 4 printed, and how it ended.
  pymw retry sweep-7 --failed
      Run the failed tasks again.
  pymw cancel sweep-7
      Cancel the run's jobs that volunteers have not finished.

RUN is the name of a run in ./pymw_runs (or in the directory that PYMW_RUNS names), or the path of a run.
`pymw COMMAND --help` describes a command's options.

exit status: 0 success; 1 tasks have failed, doctor has found a problem, or export could not read some
values; 2 an error; 130 interrupted"""


def main(arguments: Sequence[str] | None = None) -> int:
    """Run the command and return its exit status."""
    words = sys.argv[1:] if arguments is None else arguments
    with _without_collecting() if arguments is None else nullcontext():  # otherwise the process is not ours
        parser = _parser(words[0] if words else "")
    _check_command(parser, words)
    options = parser.parse_args(words)
    with named_mirror.exported(options):
        return command.run("pymw", lambda: int(options.command(options)), (PyMWError, PackagerError))


@contextmanager
def _without_collecting() -> Iterator[None]:
    """Keep the garbage collector away from the modules that the block imports, also at the program's end.

    They are no garbage, and looking through them again and again takes a tenth of a short command's time.
    """
    gc.disable()
    try:
        yield
    finally:
        gc.freeze()
        gc.enable()


def _check_command(parser: argparse.ArgumentParser, words: Sequence[str]) -> None:
    """Exit with a suggestion if a command is unknown, and resembles one anywhere in `pymw`."""
    group, rest = suggestions.innermost(parser, words)
    if not suggestions.commands_of(group) or not rest or rest[0].startswith("-"):
        return
    if meant := suggestions.for_command(_parser(""), words):
        choices = " or ".join(f"`{each}`" for each in meant)
        group.error(f"unknown command {rest[0]!r} (did you mean {choices}?)")


def _parser(first_word: str) -> argparse.ArgumentParser:
    """Return a parser for the command with this name, or for all if there is no such command.

    Each command sets `command`, a function that takes the options and returns the exit status.
    """
    parser = command.Parser(prog="pymw", description=DESCRIPTION, epilog=EXAMPLES)
    command.add_version(parser)
    commands = parser.add_subparsers(metavar="COMMAND", required=True)
    if first_word == "--version":
        return parser
    # Importing all commands would take longer than most of them run.
    called = [module for module, names in _COMMANDS.items() if first_word in names]
    for module in called or _COMMANDS:
        import_module(module).add_to(commands)
    return parser


if __name__ == "__main__":
    sys.exit(main())
