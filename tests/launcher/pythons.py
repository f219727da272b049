"""Pythons that the launcher can find, and ranges of versions that include or exclude them."""

import sys
from pathlib import Path

THIS = sys.version_info[:2]
NOT_THIS = "9.0"


def forward(log: Path | None = None) -> str:
    """Return the text of a script that is this Python, and may keep count of its starts."""
    return (f"echo x >>'{log}'\n" if log else "") + f"exec '{sys.executable}' \"$@\""


THIS_PYTHON = f"exec '{sys.executable}' \"$@\""


def in_shell(command: str) -> list[str]:
    """Return the prefix that runs a command after a line of the shell."""
    return ["sh", "-c", f'{command}; exec "$@"', "sh"]
