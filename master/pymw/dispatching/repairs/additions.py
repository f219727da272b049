"""Decides which of the packages that a function's tasks have lacked they get from now on.

An added package is in the task's option `packages`, but as `Reported`: unlike one that the user has
named, it travels only while it is proved to be public.

Libraries try many optional imports, so a task with a bug has usually lacked something, too. An addition is
therefore on trial until a task's error has gone with it. If the error returns, it is taken back.
"""

from __future__ import annotations

import sys
import threading
from collections.abc import Collection, Iterable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from pymw_packager import cache
from pymw_packager.errors import FetchError, StorageError
from pymw_packager.layers import store
from pymw_packager.layers.plan import Plan
from pymw_packager.layers.wanted import Reported

from pymw.errors import InterfaceError
from pymw.interfaces.base import Interface, Task
from pymw.interfaces.environments import NotReadyError
from pymw.tasks.options import Options

if TYPE_CHECKING:
    from pymw_packager.layers.reported import Catalogue

MAX_BYTES = 500_000_000  # of all packages that are added to one function, as they are installed here

NOT_PUBLIC = "it is not proved to be public on PyPI or conda-forge"
TOO_LARGE = f"it adds at most {MAX_BYTES // 10**6} MB to a function"
NO_EFFECT = "the project's computers would not get it that way"
NO_HELP = "the same error has occurred with it"


class Refusal(NamedTuple):
    """Why a package is not added, and the names that `packages=` needs to send it."""

    reason: str
    names: tuple[str, ...]


class Verdict(NamedTuple):
    """The decision about some packages. Those that tasks already have are in neither part.

    Attributes:
        added: The bytes of each, with its dependencies.
        refused: By name.
    """

    added: dict[str, int]
    refused: dict[str, Refusal]


class Additions:
    """The added packages of one function, by this program and by earlier starts of the same script.

    One thread at a time may call `add`; any may call the others.

    Attributes:
        sizes: The bytes of each, by name. It is replaced, and never changed.
    """

    def __init__(self, function: str) -> None:
        script = getattr(sys.modules.get("__main__"), "__file__", None) or "."
        self._key = cache.digest(["additions", ascii([sys.prefix, _absolute(script), function])])
        self.sizes: dict[str, int] = store.recall(self._key) or {}
        self._key_of_useless = cache.digest(["useless", self._key])
        # The packages that have not helped, by `Symptom.kind`.
        self._useless: dict[str, list[str]] = store.recall(self._key_of_useless) or {}
        self._on_trial: set[str] = set()
        self._guessed: set[str] = set()  # those on trial that no error has named; they are not saved yet
        self._lock = threading.Lock()
        self._last: tuple[Options, dict[str, int], Options] | None = None

    def completed(self, options: Options) -> Options:
        """Return a task's options with the added packages."""
        last, sizes = self._last, self.sizes
        if last is None or last[0] is not options or last[1] is not sizes:  # most tasks have the same options
            last = self._last = options, sizes, _with(options, sizes)
        return last[2]

    def on_trial(self, packages: Iterable[str]) -> dict[str, int]:
        """Return the bytes of those of the packages that were added, but have not helped any task yet."""
        with self._lock:
            return {name: self.sizes[name] for name in self._on_trial.intersection(packages)}

    def useless_for(self, kind: str) -> list[str]:
        """Return the packages that were taken back, because a kind of error has returned with them."""
        return [name for name in self._useless.get(kind, ()) if name not in self.sizes]

    def confirm(self, sizes: Mapping[str, int]) -> None:
        """Keep packages that have helped a task, even if they have not helped another one."""
        with self._lock:
            self.sizes = {**self.sizes, **sizes}
            self._on_trial -= sizes.keys()
            self._guessed -= sizes.keys()
            self._save()

    def take_back(self, packages: Collection[str], kind: str) -> list[str]:
        """Drop packages with which a kind of error has returned, unless they have helped; return them."""
        with self._lock:
            dropped = self._on_trial.intersection(packages)
            self.sizes = {name: size for name, size in self.sizes.items() if name not in dropped}
            self._on_trial -= dropped
            self._guessed -= dropped
            self._useless[kind] = sorted({*self._useless.get(kind, ()), *packages})
            self._save()
        return sorted(dropped)

    def _save(self) -> None:
        """Call it with the lock held."""
        saved = {name: size for name, size in self.sizes.items() if name not in self._guessed}
        with suppress(StorageError):  # a later program finds out again
            store.remember(self._key, saved)
            store.remember(self._key_of_useless, self._useless)

    def add(
        self,
        packages: Iterable[str],
        named: Collection[str],
        task: Task,
        interface: Interface,
        catalogue: Catalogue,
    ) -> Verdict:
        """Add those of the packages that may be added, and make their layers.

        Args:
            named: Those that the task's error names. They are saved at once: a program with a run may be
                stopped before the next attempt ends, and its next start must make the same jobs.

        Raises:
            NotReadyError, NetworkError: It cannot be decided now.
            InterfaceError, PackagerError: It cannot be decided.
        """
        assert task.bundle is not None
        options = self.completed(task.options)
        before = interface.plan(task.bundle, options)
        verdict = self._judge(packages, _on_all_platforms(before), catalogue, interface.on_volunteers)
        if not verdict.added:
            return verdict
        try:
            after = interface.plan(task.bundle, _with(options, verdict.added))
            reason = NO_EFFECT if after.fact == before.fact else ""
        except NotReadyError:
            raise
        except InterfaceError as error:
            reason = str(error).rstrip(".")
        if reason:
            return Verdict({}, verdict.refused | {name: Refusal(reason, (name,)) for name in verdict.added})
        with self._lock:
            self.sizes = self.sizes | verdict.added
            self._on_trial.update(verdict.added)
            self._guessed.update(verdict.added.keys() - named)
            self._save()
        return verdict

    def _judge(
        self, packages: Iterable[str], present: set[str], catalogue: Catalogue, is_sent: bool
    ) -> Verdict:
        """Check each package by itself, so that a refused one has no effect that a volunteer could notice."""
        verdict = Verdict({}, {})
        room = MAX_BYTES - sum(self.sizes.values())
        for name in packages:
            if name in present:
                continue
            sizes = catalogue.sizes_with_dependencies(name, present)
            size = sum(sizes.values())
            is_new = name not in self.sizes  # otherwise it may have stopped being public
            if is_new and size > room:
                verdict.refused[name] = Refusal(TOO_LARGE, (name,))
            elif private := _private(sizes, catalogue, is_sent):
                difference = catalogue.difference(private[0])
                reason = f"{NOT_PUBLIC} ({difference})" if difference else NOT_PUBLIC
                verdict.refused[name] = Refusal(reason, tuple(dict.fromkeys([name, *private])))
            elif is_new:
                verdict.added[name] = size
                room -= size
                present = present | sizes.keys()
        return verdict


def _private(names: Iterable[str], catalogue: Catalogue, is_sent: bool) -> list[str]:
    try:
        return catalogue.not_public(names)
    except FetchError:
        if is_sent:
            raise
        return []  # nothing is published, so a laptop without a network can rehearse


def _with(options: Options, names: Iterable[str]) -> Options:
    new = [Reported(name) for name in sorted(names) if name not in options.packages]
    if not new:
        return options
    # Sorted, so that tasks share their layers and jobs in whatever order they have got the packages.
    named = [name for name in options.packages if not isinstance(name, Reported)]
    reported = [name for name in options.packages if isinstance(name, Reported)]
    return options.changed(packages=(*named, *sorted([*reported, *new])))


def _on_all_platforms(plan: Plan) -> set[str]:
    names = [set(environment.versions) for environment in plan.platforms.values()]
    return set.intersection(*names) if names else set()


def _absolute(path: str) -> str:
    try:
        return str(Path(path).absolute())
    except OSError:  # the current folder was removed
        return path
