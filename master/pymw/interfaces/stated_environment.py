"""Refuses a task whose `environment=` asks for other packages than the program's, which its processes have.

    master.options(environment="requirements.txt").submit(fit, table)   # numpy==1.26.4, but 2.4 is installed

The value would come from the wrong version, without any sign of it.
"""

from __future__ import annotations

import sys

from pymw_packager.errors import FetchError, PackagerError, StorageError
from pymw_packager.layers.stated import unmet
from pymw_packager.layers.wanted import Request

from pymw.errors import InterfaceError
from pymw.interfaces import task_imports
from pymw.programs.code_bundle import CodeBundle
from pymw.programs.command import CommandBundle
from pymw.system import thread_warnings
from pymw.system.recent import Recent

_MOST_KEPT = 100


class StatedEnvironments:
    """Checks tasks. It reads a file again only for other imports, or after a refusal."""

    def __init__(self) -> None:
        self._imports = Recent[str, task_imports.TaskImports](_MOST_KEPT)  # by the digest of a bundle
        self._accepted = Recent[tuple[Request, bool], bool](_MOST_KEPT)

    def check(self, code: CodeBundle | None, file: str) -> None:
        """Raise InterfaceError if this Python does not have what the file states for a task.

        A thread's task has no bundle. Like a command, it may then use any package.
        """
        if code is None:
            python = f"{sys.version_info.major}.{sys.version_info.minor}"
            self._check(Request(python, frozenset(), frozenset(), environment=file), needs_all=True)
            return
        imports = self._imports.get(code.digest)
        if imports is None:
            imports = task_imports.of(code)
            self._imports.put(code.digest, imports)
        is_command = isinstance(code, CommandBundle)
        if is_command or imports.certain or imports.optional:
            self._check(Request(code.python, imports.certain, imports.optional, environment=file), is_command)

    def _check(self, request: Request, needs_all: bool) -> None:
        if not self._accepted.get((request, needs_all)):
            _require(request, needs_all)
            self._accepted.put((request, needs_all), True)


def _require(request: Request, needs_all: bool) -> None:
    file = request.environment
    try:
        differences = unmet.find(request, needs_all)
    except (FetchError, StorageError) as error:  # own cores must work without a network
        thread_warnings.warn(f"{file} cannot be compared with the installed packages: {error}")
        return
    except PackagerError as error:
        raise InterfaceError(f"environment= cannot be followed: {error}") from None
    if differences:
        name, stated, version = differences[0]
        raise InterfaceError(
            f"{file} asks for {stated}, but these tasks use the packages of this Python, which has "
            f"{f'{name} {version}' if version else f'no {name}'}. Install it, or use "
            'pymw.Master("generic"), which gives tasks the stated packages'
        )
