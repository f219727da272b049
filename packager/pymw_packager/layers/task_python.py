"""Describes the Python that packages must fit."""

from dataclasses import dataclass
from functools import cached_property

from packaging.tags import Tag
from pymw_platforms import Platform

from pymw_packager.interpreters import wheel_tags


@dataclass(frozen=True)
class TaskPython:
    """The Python that runs the tasks of one platform, as far as packages depend on it.

    Attributes:
        version: such as ``3.11.9``.
        glibc: the version of the C library that comes with it; None if it uses the volunteer's.
    """

    platform: Platform
    version: str
    glibc: str | None = None

    @property
    def minor(self) -> str:
        """The minor version, such as ``3.11``."""
        return ".".join(self.version.split(".")[:2])

    @cached_property
    def ranks(self) -> dict[Tag, int]:
        """The tags of the wheels that run on all computers of the platform, each with its rank."""
        return wheel_tags.ranks(self.minor, wheel_tags.accepted(self.platform, self.glibc))

    @cached_property
    def all_tags(self) -> list[str]:
        """The platform tags that it accepts, also those that only newer Macs do."""
        return wheel_tags.accepted(self.platform, self.glibc, newer_macos=True)

    @cached_property
    def all_ranks(self) -> dict[Tag, int]:
        """As `ranks`, for `all_tags`."""
        return wheel_tags.ranks(self.minor, self.all_tags)
