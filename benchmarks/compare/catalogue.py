"""The releases, the programs of benchmarks/ordinary, and the costs that are meant to be."""

from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).parents[2]
FOLDER = ROOT / "benchmarks" / "ordinary"
PROGRAMS = sorted(path.stem for path in FOLDER.glob("[!_]*.py") if path.stem != "places")

# The commit of each release, the last one last.
RELEASES = {
    "1.8.0": "7184c7c5bb2feb70941473909fc5db74522666be",
    "1.9.0": "c46dc655ae07608bce0aa9316bfc343120b2116f",
    "1.10.0": "d613c35ca1fdae524af531e54a52bef5b2ed490e",
    "1.11.0": "427656990564b8eb82ca91d1083fae2fba0b2945",
}

# These also run on a real client. They need no packages, which would have to be downloaded.
ON_CLIENT = (
    "checkpoints_when_due",
    "checkpoints_with_files",
    "dict_of_dicts",
    "dict_of_lists",
    "exceptions",
    "lru_cache",
    "many_dicts",
    "output_files",
    "printing",
    "rounds",
    "shortest_paths",
)


class NeededCost(NamedTuple):
    """A cost that a right value or a safe file needs.

    Attributes:
        since: The first release that has it. The program must not become dearer than that or a later one.
    """

    since: str
    reason: str


NEEDED_COSTS = {
    "checkpoints_with_files": NeededCost(
        "1.9.0", "any of the task's files may have changed, and must be synced"
    ),
    "run_with_files": NeededCost("1.9.0", "each file must be on the disk before the run counts its call"),
}
