"""Tells whether a task uses numpy, and on which platforms numpy's default integer is narrower than here."""

from __future__ import annotations

import logging
import re
import sys
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING

from pymw_platforms import Platform

from pymw.interfaces import task_imports
from pymw.programs.code_bundle import CodeBundle
from pymw.programs.command import CommandBundle
from pymw.system.recent import Recent
from pymw.tasks.options import Options

if TYPE_CHECKING:
    from pymw_packager.layers.reported import Catalogue

log = logging.getLogger("pymw")

_MAX_CHECKED = 1000  # code bundles for which the answer is remembered
_MAX_FILES = 16
# A version before 2, as requirements, conda's files and lock files state it.
_OLD_NUMPY = re.compile(
    r"""(?<![\w.-]) numpy (?:
        [ ]* (?: [>!]=? [\w.* ]+ , [ ]* )* (?: [=~<]=? [ ]* 1\b | < [ ]* 2 (?:\.0)* (?![\w.]) )
        | " \s+ version [ ] = [ ] "1\.
    )""",
    re.VERBOSE,
)


class NumpyIntegers:
    """Any thread may use it."""

    def __init__(self) -> None:
        self._needs_numpy: dict[tuple[str, tuple[str, ...]], bool] = {}  # by bundle's digest and packages
        self._texts = Recent[str, str](_MAX_FILES)

    def major_for(self, options: Options) -> int:
        """Return the major version of numpy in a task. In doubt it is 1, which is narrow more often."""
        stated = "\n".join([*options.packages, self._text_of(options.environment)])
        return 1 if _OLD_NUMPY.search(stated) else self._own_major or 2

    def are_narrower(self, platform: Platform, major: int) -> bool:
        """Return whether this major version of numpy has a narrower integer there than the program has."""
        own_bits = 64 if sys.maxsize > 2**32 else 32
        here = _default_bits(own_bits, sys.platform == "win32", self._own_major or major)
        return _default_bits(platform.bits, platform.system == "windows", major) < here

    def are_used(self, bundle: CodeBundle, options: Options) -> bool:
        """Return whether a task's code or arguments need numpy, or a library that needs it."""
        if isinstance(bundle, CommandBundle) and "numpy" in self._text_of(options.environment):
            return True  # nothing is known about what a command imports
        packages = options.packages
        key = bundle.unbound_digest, packages
        answer = self._needs_numpy.get(key)
        if answer is None:
            if len(self._needs_numpy) >= _MAX_CHECKED:
                self._needs_numpy.clear()
            answer = self._needs_numpy[key] = self._leads_to_numpy(bundle, packages)
        return answer

    def _text_of(self, environment: str | bool | None) -> str:
        """Return the text of the file that states a task's packages; "" if there is none."""
        if not isinstance(environment, str):
            return ""
        text = self._texts.get(environment)
        if text is None:
            try:
                text = Path(environment).read_text("utf-8", "replace")
            except OSError:  # making the task's layers reports that
                return ""
            self._texts.put(environment, text)
        return text

    def _leads_to_numpy(self, bundle: CodeBundle, packages: tuple[str, ...]) -> bool:
        try:
            imports = task_imports.of(bundle)
            modules = imports.certain | imports.optional
            if "numpy" in bundle.speaks_of or "numpy" in modules:
                return True
            return bool(modules or packages) and "numpy" in self._catalogue.sent_with(modules, packages)
        except Exception:  # the program's own finders may raise anything, and the task must still end
            log.debug("the packages of a task cannot be looked up", exc_info=True)
            return False

    @cached_property
    def _catalogue(self) -> Catalogue:
        from pymw_packager.layers.reported import Catalogue  # noqa: PLC0415  slow to import

        return Catalogue()

    @cached_property
    def _own_major(self) -> int | None:
        """The major version of the program's numpy, which it need not have imported; None without one."""
        from importlib import metadata  # noqa: PLC0415  slow to import

        try:
            return int(metadata.version("numpy").partition(".")[0])
        except (metadata.PackageNotFoundError, ValueError):
            return None


def _default_bits(pointer_bits: int, is_windows: bool, numpy_major: int) -> int:
    """Return the size of numpy's default integer. Before numpy 2 it was C's long, and not a pointer."""
    return 32 if is_windows and numpy_major < 2 else pointer_bits
