"""Recognizes a `functools.partial`, and sends one as source: its function's text, and then its arguments.

    master.options(portable=True).map(partial(round_to, digits=2), numbers)

A partial is the usual way to give keywords to a `map`. As source, its arguments are pickled like those of any
call, so they mean the same in every version of Python. large_data/lean_function.py sends a pickled one.
"""

from __future__ import annotations

import base64
from functools import partial
from types import FunctionType
from typing import Any, NamedTuple
from weakref import WeakKeyDictionary

from pymw.programs.graph import call_arguments
from pymw.programs.graph.program import name_of

# For any Python from 2.5 on. The function keeps its name, because it may call itself. The arguments are
# loaded for each call, because an earlier call may have changed them.
_AFTER_SOURCE = """

def _pymw_bind(function, encoded):
    def call(*args, **keywords):
        import binascii, functools
        from pymw_worker.task_process.function import load_call
        bound_args, bound_keywords = load_call(binascii.a2b_base64(encoded.encode("ascii")))
        return functools.partial(function, *bound_args, **bound_keywords)(*args, **keywords)
    return call

{entry} = _pymw_bind({name}, "{encoded}")
"""

# The functions that PyMW has put around the user's callables, such as that which calls an initializer first.
wrapped: WeakKeyDictionary[Any, Any] = WeakKeyDictionary()


def outer_partial(function: Any) -> partial[Any] | None:
    """Return the partial that the user has submitted as this callable; None for another kind of callable."""
    if type(function) is FunctionType:
        function = wrapped.get(function)
    return function if isinstance(function, partial) else None


def identity_of_function(outer: partial[Any]) -> str:
    """Return what tells the function inside a partial from other functions, in every process."""
    function: Any = outer
    while isinstance(function, partial):
        function = function.func
    named = function if hasattr(function, "__qualname__") else type(function)
    line = function.__code__.co_firstlineno if type(function) is FunctionType else 0  # for lambdas
    return f"{getattr(named, '__module__', '')} {named.__qualname__} {line}"


class Binding(NamedTuple):
    """How a callable is made from the source of a function.

    Attributes:
        function: The function whose source is sent.
        entry: The callable's name in that source.
        lines: The lines that follow the source, and define this name.
        modules: The modules that the bound arguments need.
    """

    function: Any
    entry: str
    lines: str
    modules: frozenset[str]


def binding_of(function: Any) -> Binding:
    """Return the binding of a partial, or an empty one for any other callable. Raises ArgumentError."""
    if type(function) is not partial:
        return Binding(function, name_of(function), "", frozenset())
    name = name_of(function.func)
    entry = f"partial_of_{name}"
    call = call_arguments.pack(name, function.args, function.keywords, frozenset(), plain=True)
    encoded = base64.b64encode(call.pickle).decode("ascii")
    lines = _AFTER_SOURCE.format(entry=entry, name=name, encoded=encoded)
    return Binding(function.func, entry, lines, call.modules)
