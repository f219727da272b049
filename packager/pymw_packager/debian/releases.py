"""The releases of Debian that PyMW takes from mirrors, and their keys.

`keys/CODENAME.asc` is `debian-archive-CODENAME-stable.asc` of the package debian-archive-keyring. Debian
signs each point release with that key. `keys/CODENAME-security.asc` is that package's
`debian-archive-CODENAME-security-automatic.asc`.
"""

from datetime import date
from pathlib import Path
from typing import NamedTuple

KEYS = Path(__file__).with_name("keys")


class Release(NamedTuple):
    """A stable release of Debian.

    Attributes:
        python: the minor version of its Python.
        lowest_date: of its `InRelease`. That file never expires, so without this limit a mirror could serve
            packages whose security holes have been known for years.
    """

    codename: str
    python: str
    lowest_date: date

    @property
    def security(self) -> "Release":
        """Its suite in Debian's security archive."""
        return self._replace(codename=f"{self.codename}-security")


DEBIAN_12 = Release("bookworm", "3.11", date(2026, 7, 1))
DEBIAN_13 = Release("trixie", "3.13", date(2026, 7, 1))
NEWEST = DEBIAN_13
BY_PYTHON = {release.python: release for release in (DEBIAN_12, DEBIAN_13)}
