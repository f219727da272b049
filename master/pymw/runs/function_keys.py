"""Decides under which key a run has a function: results are used again only under the same key."""

from __future__ import annotations

import json
from dataclasses import replace

from pymw.interfaces import task_imports
from pymw.programs.bundles import old_bundles
from pymw.programs.changes import fingerprint
from pymw.programs.code_bundle import CodeBundle
from pymw.programs.settings import time_zone
from pymw.runs import earlier_keys
from pymw.runs.store import Store
from pymw.system import doubts
from pymw.tasks.options import Options


class FunctionKeys:
    """The keys of one program's functions in a run. Its methods raise RunError."""

    def __init__(self, store: Store, whole_storages: earlier_keys.WholeStorages) -> None:
        self._store = store
        self._whole_storages = whole_storages
        self._doubts = doubts.Doubts()
        self._last_of_earlier_programs = max(store.functions.values(), default=0)
        self._calls_modules: dict[str, set[bytes]] = {}  # those in the stored bundles, by their entry
        if not store.setting("earlier functions"):  # the number of the last one that 1.0.0 or older has added
            store.set("earlier functions", str(max(store.functions.values(), default=0)))
        self._last_earlier = int(store.setting("earlier functions"))

    def find(self, bundle: CodeBundle, options: Options, context: bytes) -> tuple[bytes, bytes | None]:
        """Return a function's key, and one that holds under all versions of Python, or None.

        `context` is the key of whatever else its results depend on.
        """
        key, source = _keys(bundle, context)
        if key not in self._store.functions:
            key = (
                self._of_other_python(source, bundle) or self._of_earlier_release(key, bundle, options) or key
            )
        if key not in self._store.functions:
            key = self._with_other_calls_module(bundle, context) or key
        if key not in self._store.functions:
            key = self._of_python_3_10(bundle, context) or key
        if key not in self._store.functions:
            key = self._with_whole_storages(bundle, context) or key
        if stated := self._other_packages(key, bundle.entry, options):
            key, source = (
                fingerprint.of_parts([key, stated]),
                source and fingerprint.of_parts([source, stated]),
            )
        self.compare_packages(key, bundle, options)
        self._compare_zone(key)
        return key, source

    def _compare_zone(self, key: bytes) -> None:
        """Warn if a function's stored results are from another time zone than this program has."""
        name, zone = f"time zone of {key.hex()}", time_zone.current().name
        before = self._store.setting(name)
        if before not in ("", zone) and self._store.has_results(key):
            advice = "start a new run to compute them again"
            self._doubts.warn(f"using results from the time zone {before}, not {zone}: {advice}")
        elif before != zone:
            self._store.set(name, zone)

    def _other_packages(self, key: bytes, entry: str, options: Options) -> str:
        """Return the option `packages` as text, if the function's first tasks had another; otherwise "".

        The first one is not part of the key, because the keys of earlier releases lack it.
        """
        name, stated = f"stated packages of {key.hex()}", json.dumps(sorted(options.packages))
        first = self._store.setting(name)
        if not first:
            self._store.set(name, stated)
        if first in ("", stated):
            return ""
        if not options.packages:  # as on this computer's cores, which need none
            self._doubts.warn(f"using results of {entry} with packages={first}: start a new run for others")
            return ""
        return stated

    def compare_packages(self, key: bytes, bundle: CodeBundle, options: Options) -> None:
        """Warn if a function's stored results are from other packages than this program has."""
        now = task_imports.identities(bundle, options)
        name = f"packages of {key.hex()}"
        stored = self._store.setting(name)
        before = json.loads(stored or "{}")
        changes = []
        if stored and bundle.identity:  # `pymw retry` has only bytes, and guesses more
            changes += [f"before {package} was added" for package in sorted(now.keys() - before.keys())]
        for package in sorted(before.keys() & now.keys()):
            (old_version, old_digest), (version, digest) = before[package], now[package]
            if version != old_version:
                changes.append(f"{package} {old_version}, not {version}")
            elif digest != old_digest:
                changes.append(f"other files of {package} {version}".strip())
        if changes and self._store.has_results(key):
            self._doubts.warn(
                f"using results from {'; '.join(changes)}: start a new run to compute them again"
            )
            kept = before
        else:  # perhaps all tasks have failed, and the user has corrected the package
            kept = before | now
        if kept != before or not stored:
            self._store.set(name, json.dumps(kept, separators=(",", ":")))

    def _of_other_python(self, source: bytes | None, bundle: CodeBundle) -> bytes | None:
        key, python = (source and self._store.by_source(source)) or (None, bundle.python)
        if python == bundle.python:
            return None
        self._doubts.warn(f"using results from Python {python}: start a new run to compute them again")
        return key

    def _of_earlier_release(self, key: bytes, bundle: CodeBundle, options: Options) -> bytes | None:
        for earlier, data, kept in self._store.code_up_to(self._last_earlier, bundle.entry):
            # It stands for one state from now on: its key has missed some changes.
            name = f"successor of {earlier.hex()}"
            if (successor := self._store.setting(name)) == key.hex():
                return earlier
            has_same_options = not kept or Options.from_kept(json.loads(kept)).value_key == options.value_key
            if not successor and has_same_options and earlier in earlier_keys.candidates(bundle, data):
                self._store.set(name, key.hex())
                return earlier
        return None

    def _with_other_calls_module(self, bundle: CodeBundle, context: bytes) -> bytes | None:
        """Return the key under which another release has stored the chunks of this function, if one has."""
        if not bundle.makes_calls:
            return None
        if bundle.entry not in self._calls_modules:
            stored = self._store.bundles_up_to(self._last_of_earlier_programs, bundle.entry)
            sources = map(earlier_keys.calls_module, stored)
            self._calls_modules[bundle.entry] = set(filter(None, sources))
        for source in self._calls_modules[bundle.entry]:
            key = earlier_keys.with_calls_module(bundle, source)
            if context:
                key = fingerprint.of_parts([key, context])
            if key in self._store.functions:
                return key
        return None

    def _of_python_3_10(self, bundle: CodeBundle, context: bytes) -> bytes | None:
        """Return the key under which PyMW 1.11.0 has stored this function's chunks under Python 3.10."""
        if not (bundle.makes_calls and self._last_of_earlier_programs):
            return None
        key, source = _keys(replace(bundle, calls_key=old_bundles.CALLS_KEY_OF_3_10), context)
        return key if key in self._store.functions else self._of_other_python(source, bundle)

    def _with_whole_storages(self, bundle: CodeBundle, context: bytes) -> bytes | None:
        """Return the key under which PyMW 1.x has stored a function that reads a part of a tensor."""
        earlier = self._whole_storages.bundle(bundle)
        if earlier is None:
            return None
        key = fingerprint.of_parts([earlier.key, context]) if context else earlier.key
        return key if key in self._store.functions else self._with_other_calls_module(earlier, context)


def _keys(bundle: CodeBundle, context: bytes) -> tuple[bytes, bytes | None]:
    """Return a function's key and its lasting key, both with the context."""
    key, source = bundle.key, bundle.lasting_key()
    if not context:
        return key, source
    return fingerprint.of_parts([key, context]), source and fingerprint.of_parts([source, context])
