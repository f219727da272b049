"""The options of `pymw map`, `retry` and `cancel` that choose where tasks run."""

from __future__ import annotations

import argparse
from typing import Any


def add_interface_to(parser: argparse.ArgumentParser) -> None:
    """Add the options that choose where tasks run."""
    parser.add_argument(
        "-i", "--interface", choices=["multicore", "generic", "mpi", "boinc"], help="where tasks run"
    )
    parser.add_argument(
        "-p", "--project", metavar="DIR", help="the directory or URL of a BOINC project; implies -i boinc"
    )
    parser.add_argument(
        "-n", "--workers", metavar="N", type=int, help="how many tasks run at once; not for -i boinc"
    )


def chosen(options: argparse.Namespace) -> dict[str, Any]:
    """Return the arguments of registry.named for these options."""
    arguments = {
        "name": options.interface or ("boinc" if options.project else None),
        "project_home": options.project,
        "num_workers": options.workers,
    }
    return {name: value for name, value in arguments.items() if value is not None}
