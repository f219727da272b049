"""Names and compares PyMW's releases.

A job goes only to a server and an app version of its program's release x.y, or of a later one. The third
number of a version only corrects faults, so it does not count.
"""

import re
from typing import NamedTuple

from pymw_packager.version import __version__

_RELEASE = re.compile(r"(\d{1,4})\.(\d{1,4})", re.ASCII)


class Release(NamedTuple):
    """The first two numbers of a version. A later release is greater."""

    major: int
    minor: int

    def __str__(self) -> str:
        return f"{self.major}.{self.minor}"

    @property
    def title(self) -> str:
        """Its name in a message."""
        return "a PyMW before 2.0" if self == UNNAMED else f"PyMW {self}"


def parse(text: object) -> Release:
    """Read a release such as ``2.0``, which may come from a stranger. Raises ValueError."""
    match = _RELEASE.fullmatch(text) if isinstance(text, str) else None
    if match is None:
        raise ValueError("names a release that is not two numbers, such as 2.0")
    return Release(int(match[1]), int(match[2]))


CURRENT = parse(".".join(__version__.split(".")[:2]))
# Programs, servers, app versions and jobs before 2.0 do not name their release.
UNNAMED = Release(1, 0)
