"""The command-line options that `parse_options` adds to a program, and the interface that they select."""

from __future__ import annotations

import argparse
import optparse
import re
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from pymw.errors import InterfaceError, PyMWError
from pymw.interfaces import registry
from pymw.interfaces.base import Interface

# Flags, attribute of the options, default, metavar, help: as in the original.
_OPTIONS = (
    (
        "-i",
        "--interface",
        "interface",
        "generic",
        "INTERFACE",
        f"where tasks run: {', '.join(registry.NAMES)}",
    ),
    ("-n", "--num_workers", "n_workers", "4", "N", "number of workers"),
    ("-g", "--ganga_loc", "g_loc", "", "FILE", "ignored; for programs written for the original PyMW"),
    ("-p", "--project_home", "p_home", "", "DIR", "the project's directory or URL (boinc)"),
    ("-c", "--app_path", "custom_app_dir", "", "DIR", "directory of your own worker application (boinc)"),
    ("-a", "--app_args", "custom_app_args", "", "ARGS", "arguments of that application (boinc)"),
)


def parse_options(parser: Any = None, args: Sequence[str] | None = None) -> Any:
    """Add PyMW's options to an optparse or argparse parser, by default a new one, and parse.

    `-i NAME` chooses the interface, `-n N` the number of workers, and `-p PROJECT` a BOINC project. `-c DIR`
    adds a directory of app versions to that project, and `-a ARGS` gives its application more arguments.
    Avoid `<` and `&` in these, because a BOINC client misreads them after it restarts.

    Returns (options, other arguments). An unknown option ends the program with a short message.
    """
    if parser is None:
        parser = argparse.ArgumentParser(formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    add = parser.add_option if isinstance(parser, optparse.OptionParser) else parser.add_argument
    for short, long, attribute, default, metavar, description in _OPTIONS:
        more: dict[str, Any] = {"choices": list(registry.NAMES)} if attribute == "interface" else {}
        add(short, long, dest=attribute, default=default, metavar=metavar, help=description, **more)
    typed = list(sys.argv[1:] if args is None else args)
    if isinstance(parser, optparse.OptionParser):
        return parser.parse_args(typed)
    options, others = parser.parse_known_args(typed)
    end = others.index("--") if "--" in others else len(others)
    unknown = [word for word in others[:end] if re.match("-[^0-9.]", word)]
    if unknown:
        parser.error(f"unrecognized arguments: {' '.join(unknown)}")
    return options, others[:end] + others[end + 1 :]


def get_interface(options: Any) -> Interface:
    """Return the interface that parsed options select.

    Invalid values end the program with a short message and status 2, like a parser's own errors.
    """
    try:
        return _asked_for(options)
    except PyMWError as error:
        print(f"{Path(sys.argv[0]).name}: error: {error}", file=sys.stderr)
        raise SystemExit(2) from error


def _asked_for(options: Any) -> Interface:
    workers = _workers(options.n_workers)
    if options.interface == "boinc":
        return registry.named(
            "boinc",
            options.p_home,
            custom_app_dir=options.custom_app_dir or None,
            custom_args=[options.custom_app_args] if options.custom_app_args else [],
        )
    if options.interface == "grid_simulator":
        return registry.named("grid_simulator")
    return registry.named(options.interface, num_workers=workers)


def _workers(text: Any) -> int:
    try:
        number = int(text)
    except ValueError:
        number = 0
    if number < 1:
        raise InterfaceError(f"the number of workers is {text}: -n must be a whole number of at least 1")
    return number
