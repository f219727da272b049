"""A task's request, and the packages that follow from it."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

if TYPE_CHECKING:  # slow to import
    from packaging.requirements import Requirement

    from pymw_packager.layers.conda.request import CondaRequest
    from pymw_packager.layers.distributions import Distribution
    from pymw_packager.layers.stated.statement import Statement


class Reported(str):
    """A name in the option `packages` that PyMW has added, because a task has reported the package missing.

    The user has not consented to it, so it allows nothing that is not public (reported.py).
    """

    __slots__ = ()


@dataclass(frozen=True)
class Request:
    """The needs of a task. Tasks with equal requests share their layers.

    Attributes:
        pythons: the versions of Python that can run it, as in its code bundle.
        modules: the installed modules without which it fails.
        optional_modules: those in imports that may never run.
        packages, environment: its options.
        reported: the packages that PyMW has added to these.
        package_files: the real paths of those files in its option `files` that are inside a package.
        platforms: the only ones that may run it; empty: all may.
    """

    pythons: str
    modules: frozenset[str] = frozenset()
    optional_modules: frozenset[str] = frozenset()
    packages: tuple[str, ...] = ()
    environment: str | bool | None = None
    reported: tuple[str, ...] = ()
    package_files: frozenset[str] = frozenset()
    platforms: tuple[str, ...] = ()

    @property
    def has_packages(self) -> bool:
        """Whether the task may need more than Python's standard library."""
        names = self.modules or self.optional_modules or self.packages or self.reported
        return bool(names or isinstance(self.environment, str))

    @property
    def is_explicit(self) -> bool:
        """Whether the user has asked for layers. Only then does a volunteer's own Python get them."""
        return bool(self.packages or self.environment)


@dataclass(frozen=True)
class Wanted:
    """The packages of a task, without their dependencies. All names are normalized.

    Attributes:
        installed: all distributions of this Python.
        named: the packages in the option `packages`. They may travel even if they are private.
        imported: the distributions without which the task fails.
        optional: those that it may do without: an import in a function, or a loaded plug-in.
        guessed: those that its libraries have loaded without declaring them. They are left out silently.
        statement: the file that states the packages. Then `imported` is only compared with it.
        conda: the conda environment that is the task's Python.
        of_conda: the installed distributions that this environment has.
        reported: the distributions that tasks get only because a volunteer has reported a lack.
        programs: the reported packages that only conda knows. pip is never asked for them.
        package_files: as in the request. The filter does not keep them back.
    """

    installed: Mapping[str, Distribution] = field(default_factory=dict)
    named: Mapping[str, Requirement] = field(default_factory=dict)
    imported: tuple[str, ...] = ()
    optional: tuple[str, ...] = ()
    guessed: tuple[str, ...] = ()
    statement: Statement | None = None
    conda: CondaRequest | None = None
    of_conda: frozenset[str] = frozenset()
    reported: frozenset[str] = frozenset()
    programs: tuple[str, ...] = ()
    package_files: frozenset[str] = frozenset()

    @property
    def is_empty(self) -> bool:
        """Whether Python's standard library is enough."""
        return not (
            self.named or self.imported or self.optional or self.programs or self.statement or self.conda
        )
