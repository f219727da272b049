"""Keeps what `pymw adopt` has declared until the next start.

A start takes the declarations out of the run as soon as it opens it, so they hold once, even if it is killed.
They then stay in its process until a master has called the function: a program may have several masters.
"""

from __future__ import annotations

import json
from contextlib import suppress
from pathlib import Path
from weakref import WeakValueDictionary

from pymw.errors import RunError
from pymw.runs.store import Store

_SETTING = "declared adoptions"

_taken: dict[Path, dict[str, object]] = {}  # by a run's folder
_open: WeakValueDictionary[Path, Declarations] = WeakValueDictionary()


def save(kept: Store, name: str) -> None:
    """Declare that the next start may adopt the values of a function. Raises RunError."""
    kept.set(_SETTING, json.dumps(sorted({name, *_saved(kept)})))


def _saved(kept: Store) -> list[str]:
    return list(json.loads(kept.setting(_SETTING) or "[]"))


def of_open_run(folder: Path) -> Declarations | None:
    """Return those of the master that has a run open in this process, as in a notebook."""
    return _open.get(folder.resolve())


class Declarations:
    """The declarations that hold for one master.

    Attributes:
        store: Its run.
        names: Of the functions; each has an object that is new for each declaration.
        has_new: Whether one was made while the master was open.
    """

    def __init__(self, kept: Store) -> None:
        self.store = kept
        self.names: dict[str, object] = {}
        self.has_new = False
        self._used: dict[str, object] = {}
        self._folder = kept.folder.resolve()

    def open(self) -> None:
        """Take the declarations out of the run. Raises RunError."""
        self.names = _taken.pop(self._folder, {})
        if saved := _saved(self.store):
            self.names.update((name, object()) for name in saved)
            self.store.set(_SETTING, "[]")
        _open[self._folder] = self

    def add(self, name: str) -> None:
        """Declare for this master's next calls, or else for the next start. Raises RunError."""
        save(self.store, name)
        self.names[name] = object()
        self.has_new = True

    def use(self, *names: str) -> object | None:
        """Return the declaration for a function that has these names, if there is one. Raises RunError."""
        for name in names:
            if (declaration := self.names.get(name)) is None:
                continue
            if self._used.get(name) is not declaration:
                self._used[name] = declaration
                self.store.set(_SETTING, json.dumps([each for each in _saved(self.store) if each != name]))
            return declaration
        return None

    def forget(self) -> None:
        """Leave the run to the parent process, in a fork."""
        _open.pop(self._folder, None)

    def close(self) -> None:
        """Leave the unused declarations to this process's next master. May be called twice."""
        if _open.get(self._folder) is not self:
            return
        del _open[self._folder]
        with suppress(RunError):
            saved = _saved(self.store)  # these are for whichever start comes next
            unused = {name: each for name, each in self.names.items() if self._used.get(name) is not each}
            if waiting := {name: each for name, each in unused.items() if name not in saved}:
                _taken[self._folder] = waiting
