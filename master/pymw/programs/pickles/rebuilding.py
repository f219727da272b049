"""Pickles objects that cloudpickle rejects or sends incompletely, but that can be recreated in the task.

No pickle names this module: its functions are sent by value, because they are defined inside a function.
cloudpickle still takes classes and functions apart; its result is treated like that of any `__reduce__`,
without looking into the parts.
"""

from __future__ import annotations

import builtins
import copyreg
import functools
import inspect
import io
import sys
import typing
from types import FunctionType, MemberDescriptorType
from typing import Any

from pymw_worker.task_process import program_state

from pymw.programs.own_modules.by_value import is_by_value
from pymw.programs.own_modules.module_origin import is_own
from pymw.programs.pickles import cloudpickle_layout, synchronizers
from pymw.programs.pickles.pickled_call import PickledCall

CACHED = type(functools.lru_cache(lambda: None))
_DISPATCHER = functools.singledispatch(lambda one: None).__code__  # type: ignore[attr-defined]
_OWN_STATE = {"__getstate__", "__reduce__", "__reduce_ex__", "__getnewargs__", "__getnewargs_ex__"}
_PARAMETERS = [getattr(typing, name) for name in ("ParamSpec", "TypeVarTuple") if hasattr(typing, name)]
_PARAMETERS += [vars(builtins)["sentinel"]] if sys.version_info >= (3, 15) else []  # also made from a name


def of_cached(function: Any) -> Any:
    """Return how to pickle a function with functools.cache or lru_cache, without its cached values."""
    options = function.cache_parameters()
    return PickledCall(functools.lru_cache, options["maxsize"], options["typed"]), (function.__wrapped__,)


def of_object(obj: Any) -> Any:
    """Return how to pickle an object that needs more than cloudpickle does; None for others."""
    kind = type(obj)
    bar: Any = getattr(sys.modules.get("tqdm.std"), "tqdm", ())
    if kind is functools.cached_property:
        state = {name: value for name, value in vars(obj).items() if name != "lock"}
        return functools.cached_property, (obj.func,), state
    if kind is functools.singledispatchmethod:  # since Python 3.13, it stores classes as weak references
        return functools.singledispatchmethod, (obj.func,), {"dispatcher": obj.dispatcher}
    if kind is MemberDescriptorType and is_by_value(obj.__objclass__.__module__):
        return bool, ()  # a slot with a private name; `finish` removes it
    if isinstance(obj, BaseException) and isinstance(kind.__init__, FunctionType):
        reduced: Any = obj.__reduce_ex__(2)
        if getattr(kind, "__reduce__", None) is BaseException.__reduce__ and reduced[0] is kind:
            # Not by its constructor, whose arguments are unknown.
            return copyreg.__newobj__, (kind, *reduced[1]), *reduced[2:]  # type: ignore[attr-defined]
    if issubclass(kind, bar):  # only the program's own is shown
        return functools.partial(bar, total=obj.total, initial=obj.n, file=PickledCall(io.StringIO)), ()
    if (made := synchronizers.of_object(obj)) is not None:
        return *made, None, None, _set_attributes  # the objects define their state differently
    return None


def of_named(obj: Any, home: str, name: str) -> Any:
    """Return how to pickle an object that knows its name in the program, such as a typing.NewType.

    Each process has one such object: a pickle creates it only if it does not exist yet.
    """
    make, arguments, *state = copyreg._reduce_ex(obj, 1)  # type: ignore[attr-defined]
    return _find_or_make, (home, name, make, arguments), *state


def of_type_parameter(obj: Any) -> Any:
    """Return how to pickle a `type` alias or a parameter such as **P; None for others."""
    kind: Any = type(obj)
    if kind in _PARAMETERS:
        return kind, (obj.__name__,)
    if kind.__name__ != "TypeAliasType":
        return None
    if obj.__type_params__:
        return functools.partial(kind, type_params=obj.__type_params__), (obj.__name__, obj.__value__)
    values: list[Any] = []  # filled afterwards, because the alias may be part of its value
    return (
        _make_alias,
        (obj.__module__, obj.__name__, values),
        (values, obj.__value__),
        None,
        None,
        _set_alias,
    )


def of_record(record: type) -> Any:
    """Return how to pickle the program's ctypes.Structure or Union, which may have pointers to itself."""
    arguments = record.__name__, record.__bases__, synchronizers.attributes_of(record)
    state = {"_fields_": vars(record)["_fields_"]} if "_fields_" in vars(record) else {}
    made = _find_or_make, (record.__module__, record.__qualname__, _make_class, arguments)
    return *made, state, None, None, _set_attributes


def is_dispatcher(obj: Any) -> bool:
    """Return whether functools.singledispatch created a function."""
    return isinstance(obj, FunctionType) and obj.__code__ is _DISPATCHER


def of_definition(obj: Any, reduced: Any) -> Any:
    """Return how to pickle a function or class that cloudpickle reduces to `reduced`."""
    if any(obj is one for one in _TRAVELLING):
        return reduced
    if is_dispatcher(obj):
        made_of: Any = obj
        return (
            functools.singledispatch,
            (made_of.__wrapped__,),
            [*made_of.registry.items()],
            None,
            None,
            _register,
        )
    if typing.is_typeddict(obj):
        typed_dict: Any = typing.TypedDict
        made_of = (obj.__name__, dict(obj.__annotations__))
        state = {name: getattr(obj, name) for name in ("__module__", "__qualname__", "__doc__")}
        return functools.partial(typed_dict, total=obj.__total__), made_of, (None, state)
    return reduced


def completed(obj: Any, reduced: Any) -> Any:
    """Return how to pickle a class with its instances' slots, and without calling the hooks of its bases."""
    if not isinstance(obj, type) or len(reduced) < 6:
        return reduced
    make, arguments, *state, set_state = reduced
    cloudpickle_layout.class_attributes(reduced).pop("__slotnames__", None)  # pickle adds it when it likes
    if slots := _slots(obj):
        set_state = functools.partial(_finish, set_state, slots)
    hooks = [(base, "__init_subclass__") for base in obj.__mro__[1:]]
    hooks += [(meta, name) for meta in type.mro(type(obj)) for name in ("__prepare__", "__new__", "__init__")]
    if hooks := [(owner, name) for owner, name in hooks if _has_run(owner, name)]:
        make, arguments = program_state.without_hooks, (hooks, make, arguments)
    return make, arguments, *state, set_state


def _has_run(owner: type, name: str) -> bool:
    """Return whether a hook is the program's, whose effects are sent, or needs the keywords of a class."""
    hook = getattr(vars(owner).get(name), "__func__", vars(owner).get(name))
    if not isinstance(hook, FunctionType):
        return False
    required = [one for one in inspect.signature(hook).parameters.values() if one.default is one.empty]
    given = {"__init_subclass__": 1, "__prepare__": 3}.get(name, 4)
    named = [one for one in required if one.kind not in (one.VAR_POSITIONAL, one.VAR_KEYWORD)]
    return is_own(owner.__module__) or len(named) > given


def _slots(cls: type) -> tuple[str, ...]:
    """Return the names of all slots, if pickle uses exactly these as the state of an instance.

    cloudpickle recreates the class without slots, and such an instance could not come back.
    """
    if any(_OWN_STATE & set(vars(base)) for base in cls.__mro__[:-1]):
        return ()
    found: list[str] = []
    for base in cls.__mro__:
        slots = vars(base).get("__slots__", ())
        for name in [slots] if isinstance(slots, str) else slots:
            is_private = name.startswith("__") and not name.endswith("__")
            found.append(f"_{base.__name__.lstrip('_')}{name}" if is_private else name)
    return tuple(name for name in found if name not in ("__dict__", "__weakref__"))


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


# The keys in users' runs cover these functions with the name that this module had when it was released.
_AS_RELEASED = {"__name__": "pymw.programs.rebuilding", "__package__": "pymw.programs"}
_TRAVELLING = [
    one for maker in (_define, _define_makers) for one in FunctionType(maker.__code__, _AS_RELEASED)()
]
_finish, _register, _find_or_make, _set_attributes, _make_class, _make_alias, _set_alias = _TRAVELLING
