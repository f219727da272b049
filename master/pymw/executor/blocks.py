"""Warns of a `with` block that asks for other computers, and ends without having given them a call.

    with joblib.parallel_config("pymw", project="lab"):
        library.fit(data)                   # which has Parallel(backend="multiprocessing") in it

The values are right, so nothing else would show that this computer has done all the work.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from pymw.interfaces import registry
from pymw.system import thread_warnings


@dataclass
class Block:
    """A block that leads a library's calls to PyMW.

    Attributes:
        name: How the program has written it.
        options: Its arguments for pymw.Executor.
        advice: Why a library's calls may not have arrived, and what to do.
        is_used: Whether a library has taken the offer.
    """

    name: str
    options: Mapping[str, Any]
    advice: str
    is_used: bool = False

    def warn_if_unused(self) -> None:
        """Warn at the block's end. Don't call it after an exception, which explains enough."""
        if self.is_used or registry.is_multicore(self.options.get("interface"), self.options.get("project")):
            return
        thread_warnings.warn(
            f"{self.name} has sent no call, so all its work has run on this computer. {self.advice}"
        )
