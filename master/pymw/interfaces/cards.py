"""Shares this computer's graphics cards among the workers of multicore or generic."""

from __future__ import annotations

import logging
from typing import Any

from pymw_worker.errors import NoCard
from pymw_worker.gpu import cards, probe

from pymw.errors import InterfaceError
from pymw.tasks.options import Options

# This many tasks may wait for a card without taking the room of others, which would leave processors idle.
# Not all of them: the interfaces look at each one whenever a worker is free.
MAX_OVERTAKEN = 200

log = logging.getLogger("pymw")


class LocalCards:
    """Gives each card to one of the workers, so that it never has two tasks. Not thread-safe.

    `python` is the program that runs tasks; None for this one.
    """

    def __init__(self, workers: int, python: str | None = None) -> None:
        self._workers = workers
        self._python = python
        self._found: dict[str, tuple[list[Any], str]] = {}  # by kind: the cards, or why there are none
        self._places: dict[tuple[str, int], int] = {}  # by type and number, which are the same for all kinds

    def of(self, options: Options) -> dict[int, Any]:
        """Return the cards for a task, by the position of their worker. Raises InterfaceError for none."""
        if options.gpu not in self._found:
            self._found[options.gpu] = self._find(options.gpu)
        present, reason = self._found[options.gpu]
        least, fitting = options.gpu_memory or 0, dict[int, Any]()
        for card in present:
            place = self._places.setdefault((card.type, card.number), len(self._places))
            if card.memory >= least:
                fitting.setdefault(place % self._workers, card)
        if not fitting:
            listed = ", ".join(f"{card.name} has {card.memory or 'unknown'} bytes" for card in present)
            needed = cards.TITLES[options.gpu] + (f" with {least} bytes" if least else "")
            raise InterfaceError(f"this computer has no GPU for {needed}: {listed or reason}")
        return fitting

    def _find(self, kind: str) -> tuple[list[Any], str]:
        try:
            present = probe.run(kind, python=self._python)
        except NoCard as error:
            return [], str(error)
        if present and all(card.driver.endswith(cards.SOFTWARE) for card in present):
            log.warning("this computer has no GPU for WebGPU: tasks use %s", present[0].name)
        return present, "no driver shows one"
