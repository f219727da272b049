"""`pymw adopt`: lets a run's next start keep the values of a function that has changed."""

from __future__ import annotations

import argparse
from typing import Any

from pymw_packager.command import OK

from pymw.terminal import visible

ADOPT = """\
Declares that the program's next start may use the finished values of a function, although its code, its
variables, its modules or its input files have changed. That start computes only the failed and the missing
calls. It holds once. Use it only if your change does not affect the finished values. If a project has
finished further calls, this command collects them."""


def add_to(commands: Any) -> None:
    """Add the command to those of `pymw`."""
    adopt = commands.add_parser(
        "adopt", help="keep the finished values of a function that you have edited", description=ADOPT
    )
    adopt.add_argument("run", metavar="RUN", help="the run's name, or its directory")
    adopt.add_argument("function", metavar="FUNCTION", help="the function's name, as the start has shown it")
    adopt.set_defaults(command=_adopt)


def _adopt(options: argparse.Namespace) -> int:
    from pymw.runs import adopting  # noqa: PLC0415  it imports most of the master

    adopting.adopt(options.run, options.function)
    print(visible(f"The next start may use the finished values of {options.function}."))
    return OK
