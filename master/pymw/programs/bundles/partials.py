"""Sends a `functools.partial` as source: the text of its function, followed by the arguments that it binds.

    master.options(portable=True).map(partial(round_to, digits=2), numbers)

A partial is the usual way to give keywords to a `map`. Its arguments are pickled like those of any call, so
they mean the same in every version of Python.
"""

from __future__ import annotations

import base64
from functools import partial
from typing import Any, NamedTuple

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
