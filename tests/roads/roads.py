"""The roads of a call: how the program makes it, where it runs, and how its outcome is kept."""

from itertools import product, starmap
from typing import NamedTuple

WAYS = ("submit", "map", "chunksize", "Pool", "Executor", "joblib", "submit_task")  # of driver.py
# "away": the program is killed before any call ends. "again": it has finished before, and has saved outcomes.
KEEPINGS = ("plain", "run", "away", "again")
OPTIONS = ("usual", "keep_process", "spot_check")  # the one that the program sets to True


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
    option: str

    def __str__(self) -> str:
        return f"{self.way}-{self.place.name}-{self.keeping}-{self.option}"

    @property
    def has_project(self) -> bool:
        return self.place.interface == "boinc"

    @property
    def has_futures(self) -> bool:
        """Whether the program submits each call by itself."""
        return self.way in ("submit", "submit_task")

    @property
    def groups_submits(self) -> bool:
        """Whether such calls travel together."""
        may_repeat = self.place.has_stays and not self.place.has_shared_disk
        return self.has_futures and may_repeat and (self.keeping, self.option) == ("plain", "keep_process")

    @property
    def has_groups(self) -> bool:
        """Whether several calls may travel together."""
        return self.groups_submits or not self.has_futures

    @property
    def has_parts(self) -> bool:
        """Whether the calls of a group come back while it runs."""
        return self.place.has_stays and self.has_groups and self.way != "chunksize"

    @property
    def exists(self) -> bool:
        """Whether its option has an effect at its place."""
        if self.option == "keep_process":
            return self.place.has_stays or self.place.name == "generic"
        if self.option == "spot_check":
            return self.place.name != "multicore" and not self.place.has_shared_disk
        return True


ROADS = [road for road in starmap(Road, product(WAYS, PLACES, KEEPINGS, OPTIONS)) if road.exists]
