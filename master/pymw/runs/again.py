"""Retries or cancels tasks of a run without the program that submitted them."""

from __future__ import annotations

import contextlib
import json
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

from pymw_worker.formats import bundle

from pymw.errors import DoubtError, RunError
from pymw.future import Future
from pymw.interfaces import registry
from pymw.interfaces.base import Interface
from pymw.programs.bundles import old_bundles
from pymw.programs.code_bundle import CodeBundle
from pymw.programs.user_function import UserFunction
from pymw.runs import collecting, earlier_calls, own_bundles, places, store
from pymw.runs.checkpoints import StoredCheckpoints
from pymw.runs.function_keys import FunctionKeys
from pymw.runs.record import TaskRecord
from pymw.runs.run import RunDispatcher
from pymw.runs.run_folder import error_context
from pymw.runs.store import Store
from pymw.tasks import checks
from pymw.tasks.agreement import FUNCTION
from pymw.tasks.declarations import Interfaces
from pymw.tasks.ending import Ending
from pymw.tasks.options import Options

_FAILED = f"""
SELECT tasks.key, submitted, function, name, arguments FROM newest AS tasks
    JOIN functions ON functions.id = function
WHERE state = {store.FAILED}
    AND (SELECT kind FROM endings WHERE task = number) IS NOT '{DoubtError.__name__}' ORDER BY number
"""
_CODE = "SELECT bundle, options FROM code WHERE function = ?"


def interface_of(folder: Path, changes: Mapping[str, Any]) -> Interface:
    """Return the interface of the run's last program, with changed arguments of registry.named.

    Raises RunError, InterfaceError, ProjectError.
    """
    with contextlib.closing(store.open_to_read(folder)) as connection, error_context(folder, "read"):
        row = connection.execute("SELECT value FROM settings WHERE name = 'interface'").fetchone()
    origin = json.loads(row[0]) if row else {}
    if changes.get("name", origin.get("name")) != origin.get("name"):
        origin = {}
    origin.update(changes)
    if not origin:
        raise RunError(f"the run {folder} does not record where its tasks run: choose with -i or -p")
    boinc_args = origin.pop("boinc_args", None)
    interface: Any = registry.named(**origin)
    if boinc_args:
        # A function that compared results is not here: then they must be equal.
        agreement = Options.from_kept({"agreement": boinc_args.pop("agreement")}).agreement
        for name in ("memory", "disk"):  # earlier releases have stored smaller sizes than a program may give
            if boinc_args.get(name):
                boinc_args[name] = max(boinc_args[name], checks.MEGABYTE)
        interface.set_boinc_args(**boinc_args, agreement=agreement)
    return interface  # type: ignore[no-any-return]


def withdraw(folder: Path, changes: Mapping[str, Any]) -> int:
    """Cancel the volunteers' jobs of a run that is not in use; return their number.

    Takes the `changes` of interface_of, and raises its errors.
    """
    store.open_to_read(folder).close()  # otherwise a missing run would be created
    with contextlib.closing(Store(folder, adopts=True)) as kept:
        left = kept.left()
        if handles := [*left, *kept.collected_jobs()]:  # the project still has those that were collected
            interface = interface_of(folder, changes)
            try:
                interface.withdraw(handles)
            finally:
                interface.close()
            kept.release_all()
        StoredCheckpoints(kept).remove_all()
    return len(left)


def withdraw_earlier(folder: Path, changes: Mapping[str, Any]) -> int:
    """Do the same only for the calls of earlier versions, after collecting their finished values."""
    collecting.collect(folder, changes.get("project_home"))
    with contextlib.closing(interface_of(folder, changes)) as interface:
        return earlier_calls.cancel(folder, interface)


class Again(RunDispatcher):
    """Retries the failed tasks of a run. Values are saved as bytes: their classes are missing here."""

    is_program = False

    def __init__(self, interface: Interface, folder: Path) -> None:
        store.open_to_read(folder).close()  # otherwise a missing run would be created
        self._folder = folder
        if not interface.on_volunteers:
            interface.has_run = True  # so that its workers sync their files
        super().__init__(interface, None, folder)

    def submit_failed(self) -> list[Future[Any]]:
        """Submit all failed tasks. Raises RunError if the run does not have the code of one."""
        functions: dict[int, tuple[UserFunction, CodeBundle, Options]] = {}
        tasks: list[Future[Any]] = []
        function_keys = FunctionKeys(self._store, self._whole_storages)
        keys = {number: key for key, number in self._store.functions.items()}
        with (
            contextlib.closing(store.open_to_read(self._folder)) as kept,
            error_context(self._folder, "read"),
        ):
            failed = kept.execute(_FAILED).fetchall()
            shares_processes = self._interface.kind not in Interfaces.WITH_WORKER
            mixes_functions = shares_processes and len({function for _, _, function, _, _ in failed}) > 1
            for key, submitted, function, name, arguments in failed:
                if function not in functions:
                    row = kept.execute(_CODE, (function,)).fetchone()
                    if row is None:
                        raise RunError(f"the run does not have the code of {name}: start its program again")
                    values = json.loads(row[1])
                    if values.get("agreement") == FUNCTION and self._interface.compares_results():
                        raise RunError(
                            f"the run does not have the function that compares results of {name}: start its "
                            "program again"
                        )
                    options = Options.from_kept(values)
                    if options.sends_named_files:
                        raise RunError(f"the run does not have the files of {name}: start its program again")
                    self._require_place(function, name, options)
                    self._require_only_named(function, name, options)
                    code = _read(row[0])
                    if mixes_functions and old_bundles.has_copies(code.data):
                        options = options.changed(fresh=True)  # other functions must not get its copies
                    function_keys.compare_packages(keys[function], code, options)
                    functions[function] = UserFunction(_Named(name), options), code, options
                work, code, options = functions[function]
                tasks.append(Future(work, code, arguments, options, self))
                tasks[-1].record = TaskRecord(key, submitted, function, arguments)
                self._inputs.note_submission(tasks[-1], code)
        for task in tasks:
            self.add(task)
        return tasks

    def _require_only_named(self, function: int, name: str, options: Options) -> None:
        """Raise RunError if volunteers would get variables that a function's code does not name."""
        variable = own_bundles.unnamed_variable(self._store, function)
        if variable and self._interface.on_volunteers and not options.shared_disk:
            raise RunError(
                f"the run has saved {name} with {variable}, which its code does not name and volunteers must "
                "not get: start its program again"
            )

    def _require_place(self, function: int, name: str, options: Options) -> None:
        """Raise RunError unless the run knows where a function's calls with shared_disk=True belong."""
        # On multicore, for example, the option has named no place.
        is_lacking = options.shared_disk is True and self._interface.kind in Interfaces.WITH_WORKER
        if is_lacking or not places.is_certain(self._store, function, options.place):
            raise RunError(
                f"the run cannot tell which directory and Python the calls of {name} need for "
                "shared_disk=True: start its program again"
            )

    def reader(self, end: Ending) -> Callable[[bytes], Any]:
        return bytes


class _Named:
    """Represents a function that is not available here."""

    def __init__(self, name: str) -> None:
        self.__name__ = name

    def __call__(self) -> None:
        """Never called: its code bundle exists."""


def _read(data: bytes) -> CodeBundle:
    """Return the code bundle in these bytes. Raises RunError if it is incomplete."""
    box = bundle.read(data)
    if box.large():
        raise RunError(f"{box.entry} has large data files, which runs do not save: start its program again")
    return CodeBundle(box.entry, box.form, box.python, data, box.digest, b"", frozenset())
