"""Tasks that make several calls of a function: pymw_worker/calls.py is sent with it."""

from __future__ import annotations

import pkgutil
from collections.abc import Callable
from dataclasses import replace
from typing import Any

from pymw_worker import bundle, calls, container

from pymw.programs.code_bundle import CodeBundle

_MODULE = "pymw_calls"
_ENTRY = f"{_MODULE}_of_"  # precedes the function's name in a bundle of source
_STOP = b"."


class SeveralCalls:
    """A function whose tasks make several calls of another one, one after the other.

    stops: whether the remaining calls are skipped after one raises.
    """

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
    box = container.read(single.data, bundle.KIND)
    code = bundle.read(single.data)
    function, entry = code.function(), single.entry
    if single.form == bundle.SOURCE:
        entry = _ENTRY + entry
        function += f"\n\nimport {_MODULE}\n\n{entry} = {_MODULE}.Calls({single.entry})\n".encode()
    else:
        # The unchanged pickle of the function, but as an argument of Calls. It begins with its protocol.
        called = f"c{_MODULE}\nCalls\n".encode()
        function = function[:2] + called + function.removesuffix(_STOP)[2:] + b"\x85R" + _STOP
    source = pkgutil.get_data("pymw_worker", "calls.py")
    assert source is not None
    modules = {path: code.module(path) for path in code.modules()}
    prefix = bundle.FILES
    data = bundle.pack(
        code.form,
        entry,
        code.python,
        function,
        modules={**modules, f"{_MODULE}.py": source},
        files={name.removeprefix(prefix): box.read(name) for name in box.members if name.startswith(prefix)},
        requires=code.requires,
        cloudpickle=box.facts.get("cloudpickle"),
        file_facts=code.file_facts,
    )
    return replace(single, entry=entry, data=data, digest=bundle.read(data).digest)
