"""The roads of a call: how the program makes it, where it runs, and how its outcome is kept."""

from itertools import product
from typing import NamedTuple

WAYS = ("submit", "map", "chunksize", "Pool", "Executor", "joblib", "submit_task")  # of driver.py
# "away": the program is killed before any call ends. "again": it has finished before, and has saved outcomes.
KEEPINGS = ("plain", "run", "away", "again")


class Place(NamedTuple):
    """Where calls run. On "boinc" that is an embedded project."""

    name: str
    interface: str = "boinc"
    by_url: bool = False
    has_stays: bool = False
    has_shared_disk: bool = False


# Each of these has a file of tests, because files run side by side.
LOCAL = (Place("multicore", "multicore"), Place("generic", "generic"))
WITH_STAYS = (Place("directory_stays", has_stays=True), Place("url_stays", by_url=True, has_stays=True))
WITHOUT_STAYS = (Place("directory"), Place("url", by_url=True))
SHARED_DISK = (Place("shared_disk", has_stays=True, has_shared_disk=True),)
PLACES = (*LOCAL, *WITH_STAYS, *WITHOUT_STAYS, *SHARED_DISK)


class Road(NamedTuple):
    way: str
    place: Place
    keeping: str

    def __str__(self) -> str:
        return f"{self.way}-{self.place.name}-{self.keeping}"

    @property
    def has_project(self) -> bool:
        return self.place.interface == "boinc"

    @property
    def has_groups(self) -> bool:
        """Whether several calls may travel together."""
        return self.way not in ("submit", "submit_task")

    @property
    def has_parts(self) -> bool:
        """Whether the calls of a group come back while it runs."""
        return self.place.has_stays and self.has_groups and self.way != "chunksize"


ROADS = [Road(*choices) for choices in product(WAYS, PLACES, KEEPINGS)]
