"""Rebuilds functions that a program sends from another version of Python, from the program's source text.

Compiled code differs between versions. A function's globals, closure and other parts are sent as usual.
"""

import types

_AWAIT_OUTSIDE = 0x2000  # ast.PyCF_ALLOW_TOP_LEVEL_AWAIT; cells of notebooks may need it
_found = {}  # code objects by the text that they are compiled from


def compiled(text, path):
    """Return all code objects of a program's text, in a fixed order. Raises SyntaxError."""
    if text not in _found:
        try:
            codes = [compile(text, path, "exec", 0, True)]
        except SyntaxError:
            codes = [compile(text, path, "exec", _AWAIT_OUTSIDE, True)]
        for code in codes:  # the list grows during the loop
            codes.extend([constant for constant in code.co_consts if isinstance(constant, types.CodeType)])
        _found[text] = codes
    return _found[text]


def marks(code):
    """Return the parts of a code object that are the same in all versions of Python."""
    arguments = code.co_argcount + getattr(code, "co_kwonlyargcount", 0)
    return (code.co_name, code.co_firstlineno, code.co_varnames[:arguments], code.co_freevars)


def code_of(text, path, wanted, position):
    """Return the code object with the marks `wanted`; `position` chooses among several."""
    return [code for code in compiled(text, path) if marks(code) == wanted][position]


def finish_dataclass(set_state, options, fields, cls, state):
    """Set attributes, and let `dataclass` add methods; `fields` has the arguments of `field` by name."""
    import dataclasses  # novm

    set_state(cls, state)
    if "__dataclass_params__" in vars(cls):  # an earlier pickle has already defined it
        return
    for name in fields:
        setattr(cls, name, dataclasses.field(**fields[name]))
    dataclasses.dataclass(**options)(cls)


def named_tuple(name, fields, defaults, module):
    """Return a class of named tuples."""
    import collections

    return collections.namedtuple(name, fields, defaults=defaults, module=module)  # novm
