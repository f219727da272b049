"""A task's request to conda-forge."""

from collections.abc import Mapping
from dataclasses import dataclass, field


@dataclass(frozen=True)
class CondaRequest:
    """Packages of conda-forge. A subdir is conda's name of a platform, such as ``linux-64``.

    Attributes:
        specs: what all platforms need, such as ``numpy==2.4.6``.
        specs_by_subdir: what some need in addition.
        pins: the versions that packages must have if they are needed.
        preferred: the program's versions where a file leaves a choice; they are dropped if they don't fit.
        archives: the exact files for some subdirs, each a path in the channel and its SHA-256.
        is_locked: whether subdirs without `archives` get nothing.
        remedy: ends the message for a platform that has no solution.
    """

    specs: tuple[str, ...] = ()
    specs_by_subdir: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    pins: tuple[str, ...] = ()
    preferred: tuple[str, ...] = ()
    archives: Mapping[str, tuple[tuple[str, str], ...]] = field(default_factory=dict)
    is_locked: bool = False
    remedy: str = ""
