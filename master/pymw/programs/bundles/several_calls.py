"""Tasks that make several calls of a function: pymw_worker/calls.py is sent with it."""

from __future__ import annotations

import pickle
import pkgutil
from collections.abc import Callable
from dataclasses import replace
from typing import Any

from pymw_worker import bundle, calls

from pymw.programs.code_bundle import CodeBundle

_MODULE = "pymw_calls"
_ENTRY = f"{_MODULE}_of_"  # precedes the function's name in a bundle of source


class SeveralCalls:
    """Makes several calls of a function in one task; with `stops`, none after one that raises."""

    def __init__(self, function: Callable[..., Any], stops: bool) -> None:
        self.function = function
        self.stops = stops
        self.__name__ = getattr(function, "__name__", type(function).__name__)

    def __call__(self, arguments: list[Any], seconds: float | None = None, stops: bool | None = None) -> Any:
        """Make the calls in this process, for threads. The arguments are those of pymw_worker.calls."""
        return calls.Calls(self.function)(arguments, seconds, self.stops if stops is None else stops)


def making_calls(single: CodeBundle) -> CodeBundle:
    """Return a bundle whose function takes a list of CodeBundle.pack's results, and makes all these calls.

    pymw_worker.calls documents its return value.
    """
    entry = _ENTRY + single.entry if single.form == bundle.SOURCE else single.entry
    source = f"\n\nimport {_MODULE}\n\n{entry} = {_MODULE}.Calls({single.entry})\n"
    several = single.wrapped(source, pickle.GLOBAL + f"{_MODULE}\nCalls\n".encode())
    module = {f"{bundle.MODULES}{_MODULE}.py": pkgutil.get_data("pymw_worker", "calls.py") or b""}
    return replace(several.changed(module, {"entry": entry}), entry=entry)
