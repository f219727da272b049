"""The bundles of a `map`: all its calls get the program as it was at the first, so it checks only once.

    for step in range(1000):
        scores = list(master.map(likelihood, walkers))
        walkers = move(walkers, scores)

A sampler calls `map` many times with one function. If nothing that the function reaches has changed in
between, each `map` takes over the bundles of the one before it.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable
from typing import Any

from pymw.programs.bundle_cache import MAX_VARIANTS, BundleCache, CachedBundle
from pymw.programs.graph.dependencies import NO_DEPENDENCIES, Dependencies
from pymw.programs.graph.program import PickleCache
from pymw.programs.notices import Workers
from pymw.programs.settings.values import Settings
from pymw.tasks.options import Options

_MAX_RECENT_MAPS = 8
_MAX_BYTES = 1 << 23  # of the bundles that one map leaves for the next: they keep the program's data alive


class MapBundles(BundleCache):
    """The bundles of one `map`. A variant that is built later has the variables of the earlier ones."""

    _first_pickles: PickleCache

    def __init__(
        self,
        function: Callable[..., Any],
        options: Options,
        workers: Workers,
        recent_maps: RecentMaps,
        key: Hashable,
        first_form: MapBundles | None = None,
    ) -> None:
        """Begin without bundles.

        Args:
            key: Is equal for the maps of the same function with the same options.
            first_form: The bundles with which this map has begun, if it now needs its function in another
                form, as for the single calls of a chunk that has crashed.
        """
        super().__init__(function, options, workers)
        self._first_pickles = PickleCache()
        self._recent_maps = recent_maps
        self._key = key
        self._unfinished_builds = 0  # those that have failed, and those that another thread is making
        self._earlier_settings: Settings | None = None  # if the program has changed since the first form
        if first_form is not None and not self.is_source:
            self._continue(first_form)

    def _continue(self, first_form: MapBundles) -> None:
        """Take the first form's variables and settings, unless this thread still sees the same ones."""
        first = first_form._bundles.get(NO_DEPENDENCIES)
        if first is not None and not first_form.is_source and not first.matches_program(first.files):
            self._first_pickles = first_form._first_pickles.copy()
            self._earlier_settings = first.settings

    @property
    def is_reusable(self) -> bool:
        """Whether a later map may take over its bundles, if they are still current."""
        # `_first_pickles` has values that no snapshot watches if a bundle is unfinished or was dropped, and
        # if they come from the first form.
        if self._unfinished_builds or len(self._bundles) > MAX_VARIANTS or self._earlier_settings is not None:
            return False
        has_large_arrays = any(cached.bundle.stored for cached in self._bundles.values())
        return self.size <= _MAX_BYTES and not has_large_arrays

    def last_built(self) -> CachedBundle:
        return self.current(NO_DEPENDENCIES)

    def current(self, dependencies: Dependencies) -> CachedBundle:
        """Return a bundle that matches the program at the first call. Raises FunctionError."""
        if not self._bundles and self._earlier_settings is None:
            self._take_over_last_map()
        cached = self._bundles.get(dependencies)
        if cached is not None:
            return cached
        self._unfinished_builds += 1
        try:
            cached = super().current(dependencies)
            self._unfinished_builds -= 1
        finally:
            self._recent_maps.offer(self._key, self)
        return cached

    def matches_program(self) -> bool:
        if self._earlier_settings is not None:
            return False
        files = self._files_now()
        # All of them, because a later variant has earlier variables than its snapshot.
        return all(
            cached.matches_program(files) or self._is_current(key) for key, cached in self._bundles.items()
        )

    def _may_use(self, cached: CachedBundle) -> bool:
        return True

    def _take_over_last_map(self) -> None:
        last_map = self._recent_maps.get(self._key)
        if last_map is None:
            return
        # The pickles are read first, because that map may still be building variants in another thread.
        pickles = last_map._first_pickles.copy()
        if not last_map.is_reusable:
            return
        bundles = last_map._bundles
        files = self._files_now()
        if all(cached.matches_program(files) for cached in bundles.values()):
            self._first_pickles, self._bundles = pickles, bundles

    def _settings_now(self) -> Settings:
        if self._earlier_settings is not None:
            return self._earlier_settings
        own = self._bundles.get(NO_DEPENDENCIES)
        return super()._settings_now() if own is None else own.settings


class RecentMaps:
    """The bundles of a master's latest maps."""

    def __init__(self) -> None:
        self._by_key: dict[Hashable, MapBundles] = {}  # never changed in place: several threads may map

    def get(self, key: Hashable) -> MapBundles | None:
        """Return the bundles of the last map with a key, which may be out of date."""
        return self._by_key.get(key)

    def offer(self, key: Hashable, bundles: MapBundles) -> None:
        """Replace the bundles under a key, or forget the key if these cannot be used again."""
        entries = [(other_key, other) for other_key, other in self._by_key.items() if other_key != key]
        if bundles.is_reusable:
            entries.append((key, bundles))
        self._by_key = dict(entries[-_MAX_RECENT_MAPS:])

    def clear(self) -> None:
        """Forget all."""
        self._by_key = {}
