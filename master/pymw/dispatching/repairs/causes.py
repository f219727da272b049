"""Finds out what the things that a task has lacked are on this computer. It sends and imports nothing."""

from __future__ import annotations

import shutil
import sys
import time
from collections.abc import Sequence, Set
from dataclasses import astuple, dataclass, field
from typing import TYPE_CHECKING

from pymw_worker.formats import missing_list

from pymw.dispatching.repairs.reports import PLUG_IN, Lack
from pymw.programs.own_modules import module_origin, named_modules
from pymw.programs.own_modules.module_origin import Owner

if TYPE_CHECKING:
    from pymw_packager.layers.reported import Catalogue

_FRESH_SECONDS = 10.0  # until the installed packages are read again: the user of a notebook may add one


@dataclass
class Causes:
    """What a task has lacked, although this computer has it.

    Attributes:
        modules: The names of the user's own modules.
        packages: The names of installed packages, of pip or of conda-forge.
        programs: The paths of programs that none of these packages has installed.
    """

    modules: list[str] = field(default_factory=list)
    packages: list[str] = field(default_factory=list)
    programs: list[str] = field(default_factory=list)


class ThisComputer:
    """Looks names up. Any thread may use it."""

    def __init__(self) -> None:
        self._catalogue: Catalogue | None = None
        self._expires = 0.0

    @property
    def catalogue(self) -> Catalogue:
        """The installed packages."""
        if self._catalogue is None or time.monotonic() > self._expires:
            from pymw_packager.layers.reported import Catalogue  # noqa: PLC0415  slow to import

            self._catalogue = Catalogue()
            self._expires = time.monotonic() + _FRESH_SECONDS
        return self._catalogue

    def causes(self, reported: Sequence[Lack], present: Set[str]) -> Causes:
        """Return those of the reported things that exist here, in their order, except `present` packages."""
        causes = Causes()
        modules = [lack.name for lack in reported if lack.kind == missing_list.MODULE]
        for kind, name in reported:
            if kind == missing_list.PROGRAM:
                self._add_program(causes, name)
            elif kind == missing_list.PACKAGE:
                causes.packages += self.catalogue.with_name(name)
            elif kind == missing_list.GROUP:
                causes.packages += self.catalogue.with_group(name)
            elif kind == PLUG_IN:
                causes.packages += self.catalogue.with_plug_in(name, present)
            else:
                self._add_module(causes, name, any(other.startswith(f"{name}.") for other in modules))
        causes.packages = [name for name in causes.packages if name not in present]
        return Causes(*(list(dict.fromkeys(names)) for names in astuple(causes)))

    def _add_module(self, causes: Causes, name: str, is_part_reported: bool) -> None:
        if module_origin.top_of(name) in sys.stdlib_module_names:
            return
        origin, spec = module_origin.origin_of(name), module_origin.spec_of(name)
        if origin is None or spec is None:
            return
        if module_origin.is_namespace(spec):
            if not is_part_reported:  # the part is more exact
                packages = self.catalogue.with_module(name)
                causes.packages += packages
                causes.modules += [] if packages else named_modules.in_namespace(name)
        elif origin.owner is Owner.INSTALLED:
            causes.packages += self.catalogue.with_module(name)
        elif origin.owner is Owner.USER and spec.has_location:
            causes.modules.append(name)

    def _add_program(self, causes: Causes, name: str) -> None:
        if package := self.catalogue.with_program(name):
            causes.packages.append(package)
        elif path := shutil.which(name):
            causes.programs.append(path)
