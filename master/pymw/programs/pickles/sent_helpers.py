"""Functions that reductions call in the worker, which does not have PyMW's master.

They are sent by value, because they are defined inside other functions. So they import what they need.

Do not edit them, nor rename the functions around them: the keys in users' runs cover their bytecode.
"""

from __future__ import annotations

from types import FunctionType
from typing import Any


def _define() -> Any:
    """Define the functions that are sent."""

    def finish(set_state: Any, slots: Any, obj: Any, state: Any) -> None:
        import copyreg  # noqa: PLC0415

        set_state(obj, state)

        def reduce(instance: Any) -> Any:
            reduced: Any = object.__reduce_ex__(instance, 2)
            slotted = {name: getattr(instance, name) for name in slots if hasattr(instance, name)}
            others = {
                name: value
                for name, value in getattr(instance, "__dict__", {}).items()
                if name not in slotted
            }
            return *reduced[:2], (others or None, slotted), *reduced[3:]

        copyreg.pickle(obj, reduce)
        for name in slots:
            if vars(obj).get(name) is False:
                delattr(obj, name)

    def register(function: Any, registry: Any) -> None:
        for kind, implementation in registry:
            function.register(kind, implementation)

    return finish, register


def _define_makers() -> Any:
    """Define the functions that are sent and that create objects with a name in the program."""

    def find_or_make(home: str, name: str, make: Any, arguments: Any) -> Any:
        import sys  # noqa: PLC0415

        names = getattr(sys.modules.get(home), "__dict__", {})
        if name not in names:
            names[name] = make(*arguments)
        return names[name]

    def set_attributes(obj: Any, attributes: Any) -> None:
        for name, value in attributes.items():
            if name != "_fields_" or name not in vars(obj):  # these can be set only once
                setattr(obj, name, value)

    def make_class(name: str, bases: Any, attributes: Any) -> Any:
        return type(bases[0])(name, bases, attributes)

    def make_alias(home: str, name: str, values: Any) -> Any:
        names = {"__name__": home, "values": values}
        exec(f"type {name} = values[0]", names)
        return names[name]

    def set_alias(alias: Any, state: Any) -> None:
        values, value = state
        values.append(value)

    return find_or_make, set_attributes, make_class, make_alias, set_alias


def _define_decorating() -> Any:
    """Define the function that is sent to decorate another one."""

    def with_attributes(decorator: Any, attributes: Any, function: Any) -> Any:
        wrapper = decorator(function)
        vars(wrapper).update(attributes)
        return wrapper

    return with_attributes


# The keys also cover the name that their module had when they were released.
_RELEASED_GLOBALS = {"__name__": "pymw.programs.rebuilding", "__package__": "pymw.programs"}


def _as_released(define: Any) -> Any:
    return FunctionType(define.__code__, _RELEASED_GLOBALS)()


finish_slots, register = _as_released(_define)
find_or_make, set_attributes, make_class, make_alias, set_alias = _as_released(_define_makers)
with_attributes = _as_released(_define_decorating)
