"""Puts numbers of bytes into words."""

import re

_IDLE_ZEROS = re.compile(r"(\.0+|(?<=\.\d)0)(?= )")


def size(nbytes: float) -> str:
    """Return a number of bytes in its largest unit, such as "300 kB" or "1.27 GB"."""
    from rich.filesize import decimal  # noqa: PLC0415  most programs show no size

    # A need of 4 GB must look larger than a memory of 3.96 GB.
    text = decimal(round(nbytes), precision=2 if nbytes >= 1e9 else 1)
    return _IDLE_ZEROS.sub("", text)
