"""Makes all commands of the project parse arguments, print and exit in the same way."""

from __future__ import annotations

import argparse
import io
import json
import os
import sys
from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Any, NoReturn

from pymw_packager import interruptions, suggestions
from pymw_packager.version import __version__

if TYPE_CHECKING:
    from rich.console import Console

OK, FAULTY, FAILED, INTERRUPTED = 0, 1, 2, 130
# Wide enough for a table with whole hashes, for output that does not go to a terminal.
_PIPE_WIDTH = 110


class Parser(argparse.ArgumentParser):
    """Reports a wrong command line in one sentence, and keeps the line breaks of descriptions."""

    def __init__(self, *arguments: Any, **settings: Any) -> None:
        settings.setdefault("formatter_class", argparse.RawDescriptionHelpFormatter)
        settings.setdefault("allow_abbrev", False)
        super().__init__(*arguments, **settings)

    def parse_args(self, args: Iterable[str] | None = None, namespace: Any = None) -> Any:
        words = sys.argv[1:] if args is None else list(args)
        options, unknown = self.parse_known_args(words, namespace)
        if unknown:
            # argparse would send the user to the help of the whole program, which lists no option.
            command, _ = suggestions.innermost(self, words)
            meant = suggestions.for_option(command, unknown[0])
            question = f" (did you mean {meant}?)" if meant else ""
            command.error(f"unrecognized arguments: {' '.join(unknown)}{question}")
        return options

    def error(self, message: str) -> NoReturn:
        self.exit(FAILED, f"{self.prog}: {message}; see {self.prog} --help.\n")


def add_version(parser: argparse.ArgumentParser) -> None:
    """Add the option --version to a command's parser."""
    parser.add_argument("--version", action="version", version=f"%(prog)s {__version__}")


def run(program: str, work: Callable[[], int], expected: tuple[type[Exception], ...]) -> int:
    """Run a command, and return its exit status.

    Args:
        program: its name, which errors begin with.
        work: returns the status. Ctrl-C, SIGTERM or a lost terminal interrupts it, so that it can clean up.
        expected: exceptions whose message is a sentence for the user.
    """
    if os.name == "nt":
        _write_utf_8()
    with interruptions.as_ctrl_c():
        try:
            status = work()
            sys.stdout.flush()
            return status
        except BrokenPipeError:
            # The reader, such as `head`, has closed the pipe. Python would flush again at exit, and complain.
            os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
            return OK
        except expected as error:
            complain(program, str(error))
        except OSError as error:
            complain(program, f"{error.filename or 'a file'}: {error.strerror or error}")
        except KeyboardInterrupt:
            complain(program, "interrupted; nothing half-written is left")
            _forget_interruption()
            return INTERRUPTED
    return FAILED


def _write_utf_8() -> None:
    """On Windows, let pipes and files take all characters: Python's default encoding lacks many.

    A console takes them anyway.
    """
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, io.TextIOWrapper) and not stream.isatty():
            stream.reconfigure(encoding="utf-8")


def complain(program: str, sentence: str) -> None:
    """Print an error on stderr."""
    stop = "" if sentence.endswith((".", "?")) else "."
    print(f"{program}: {sentence}{stop}", file=sys.stderr)


def print_json(facts: Any) -> None:
    """Print data for programs, as JSON."""
    print(json.dumps(facts, indent=2))


def console() -> Console:
    """Return the console for tables: as wide as the terminal, or wide enough for hashes without one."""
    from rich.console import Console  # noqa: PLC0415  slow to import, and few commands print tables

    if isinstance(sys.stdout, io.TextIOWrapper) and sys.stdout.errors == "strict":
        sys.stdout.reconfigure(errors="backslashreplace")  # a path may have letters that its encoding lacks
    return Console() if sys.stdout.isatty() else Console(width=_PIPE_WIDTH)


def _forget_interruption() -> None:
    """Keep `python -m` from ending by SIGINT, and not with our status.

    Python takes an interruption for unhandled once it has left code that was run from a text, as the imports
    of dataclasses and named tuples do. Running another text clears that mark.
    """
    exec("pass")
