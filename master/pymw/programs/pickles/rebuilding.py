"""Reducers for objects that cloudpickle rejects or sends incompletely, but that a task can create again.

@functools.cache
def fibonacci(n):
    return n if n < 2 else fibonacci(n - 1) + fibonacci(n - 2)

master.submit(fibonacci, 30)  # cloudpickle sends only the name __main__.fibonacci, which a worker lacks
"""

from __future__ import annotations

import builtins
import copyreg
import functools
import inspect
import io
import random
import struct
import sys
import typing
import weakref
from collections.abc import Callable
from types import FunctionType, MemberDescriptorType
from typing import Any

from pymw_worker.task_process import program_state

from pymw.programs.changes import immutable
from pymw.programs.own_modules.by_value import is_by_value
from pymw.programs.own_modules.module_origin import is_own
from pymw.programs.pickles import cloudpickle_layout, ctypes_objects, sent_helpers
from pymw.programs.pickles.pickled_call import PickledCall
from pymw.programs.pickles.reductions import with_state_setter

CACHED_FUNCTION = type(functools.lru_cache(len))  # the type of what functools.cache returns
# Types that pickle refuses, although a few arguments create an equal object.
REDUCERS: dict[type, Callable[[Any], Any]] = {
    random.SystemRandom: lambda obj: (type(obj), ()),
    struct.Struct: lambda obj: (type(obj), (obj.format,)),
    weakref.WeakKeyDictionary: lambda obj: (type(obj), (dict(obj),)),
    weakref.WeakValueDictionary: lambda obj: (type(obj), (dict(obj),)),
}

_SINGLE_DISPATCH_CODE = functools.singledispatch(len).__code__  # type: ignore[attr-defined]
_PICKLING_METHODS = {"__getstate__", "__reduce__", "__reduce_ex__", "__getnewargs__", "__getnewargs_ex__"}
# The hooks that run when a class is created, and how many arguments Python itself passes to each.
_HOOK_ARGUMENTS = {"__init_subclass__": 1, "__prepare__": 3, "__new__": 4, "__init__": 4}
_MADE_FROM_NAME = [getattr(typing, name) for name in ("ParamSpec", "TypeVarTuple") if hasattr(typing, name)]
_SENTINEL: Any = vars(builtins).get("sentinel")  # None before Python 3.15


def reduce_cached_function(function: Any) -> Any:
    """Return how to pickle a function with functools.cache or lru_cache, without its cached values."""
    options = function.cache_parameters()
    decorator = PickledCall(functools.lru_cache, options["maxsize"], options["typed"])
    if attributes := _attributes_of_wrapper(function):
        return decorator, (function.__wrapped__,), attributes
    return decorator, (function.__wrapped__,)


def _attributes_of_wrapper(wrapper: Any) -> dict[str, Any]:
    """Return the program's attributes of a decorated function, except those that the decorator copies."""
    copied = getattr(wrapper.__wrapped__, "__dict__", {})
    attributes = immutable.added_attributes(wrapper)
    return {
        name: value for name, value in attributes.items() if name not in copied or copied[name] is not value
    }


def reduce_object(obj: Any) -> Any:
    """Return how to pickle an object that needs more than cloudpickle does; None for others."""
    kind = type(obj)
    if kind is functools.cached_property:
        state = {name: value for name, value in vars(obj).copy().items() if name != "lock"}
        return functools.cached_property, (obj.func,), state
    if kind is functools.singledispatchmethod:  # since Python 3.13, it stores classes as weak references
        return functools.singledispatchmethod, (obj.func,), {"dispatcher": obj.dispatcher}
    if issubclass(kind, functools.partialmethod) and sys.version_info >= (3, 14):
        return object.__new__, (kind,), vars(obj).copy()  # pickle would call its `__new__` without a function
    if kind is MemberDescriptorType and is_by_value(obj.__objclass__.__module__):
        return bool, ()  # a slot with a private name; sent_helpers.finish_slots removes this placeholder
    if isinstance(obj, BaseException) and (reduction := _reduce_exception(obj)):
        return reduction
    progress_bar: Any = getattr(sys.modules.get("tqdm.std"), "tqdm", ())
    if issubclass(kind, progress_bar):  # only the program's own bar is shown
        hidden = PickledCall(io.StringIO)
        return functools.partial(progress_bar, total=obj.total, initial=obj.n, file=hidden), ()
    return ctypes_objects.reduce_object(obj)


def _reduce_exception(error: BaseException) -> Any:
    """Avoid the call of an exception's own `__init__`, whose arguments need not be the exception's `args`."""
    kind = type(error)
    if not isinstance(kind.__init__, FunctionType):
        return None
    if getattr(kind, "__reduce__", None) is not BaseException.__reduce__:
        return None
    reduction: Any = error.__reduce_ex__(2)
    make, arguments, *state = reduction
    if make is not kind:
        return None
    return copyreg.__newobj__, (kind, *arguments), *state  # type: ignore[attr-defined]


def reduce_named_object(obj: Any, module_name: str, name: str) -> Any:
    """Return how to pickle an object that knows its name in the program, such as a typing.NewType.

    Each process has one such object: a pickle creates it only if it does not exist yet.
    """
    make, arguments, *state = copyreg._reduce_ex(obj, 1)  # type: ignore[attr-defined]
    return sent_helpers.find_or_make, (module_name, name, make, arguments), *state


def reduce_type_parameter(obj: Any) -> Any:
    """Return how to pickle a `type` alias or a parameter such as **P; None for others."""
    kind: Any = type(obj)
    if kind is _SENTINEL:  # with its module, by which it is found again in a task's value
        make = functools.partial(kind, repr=repr(obj))
        return make, (obj.__name__,), (None, {"__module__": obj.__module__})
    if kind in _MADE_FROM_NAME:
        return kind, (obj.__name__,)
    if kind.__name__ != "TypeAliasType":
        return None
    if obj.__type_params__:
        make = functools.partial(kind, type_params=obj.__type_params__)
        # Since Python 3.15, its module can be assigned, and texts such as `repr(Pair[int])` show it.
        state = [(None, {"__module__": obj.__module__})] if sys.version_info >= (3, 15) else []
        return make, (obj.__name__, obj.__value__), *state
    values: list[Any] = []  # filled afterwards, because the alias may be a part of its own value
    arguments = obj.__module__, obj.__name__, values
    return with_state_setter(
        sent_helpers.make_alias, arguments, (values, obj.__value__), sent_helpers.set_alias
    )


def is_single_dispatch(obj: Any) -> bool:
    """Return whether functools.singledispatch created a function."""
    return isinstance(obj, FunctionType) and obj.__code__ is _SINGLE_DISPATCH_CODE


def reduce_generated(definition: Any) -> Any:
    """Return how to pickle a singledispatch function or a TypedDict by making it again; None for others."""
    if is_single_dispatch(definition):
        registry = list(definition.registry.items())
        default = definition.__wrapped__
        make: Any = functools.singledispatch
        if attributes := _attributes_of_wrapper(definition):
            make = functools.partial(sent_helpers.with_attributes, make, attributes)
        return with_state_setter(make, (default,), registry, sent_helpers.register)
    if typing.is_typeddict(definition):
        typed_dict: Any = typing.TypedDict
        make = functools.partial(typed_dict, total=definition.__total__, **_of_other_keys(definition))
        arguments = definition.__name__, dict(definition.__annotations__)
        attributes = {name: getattr(definition, name) for name in ("__module__", "__qualname__", "__doc__")}
        return make, arguments, (None, attributes)  # pickle assigns the second of a pair by setattr
    return None


def _of_other_keys(typed_dict: Any) -> dict[str, Any]:
    """Return the keywords with which a TypedDict of Python 3.15 has forbidden or allowed further keys."""
    if getattr(typed_dict, "__closed__", None) is not None:
        return {"closed": typed_dict.__closed__}
    unset = getattr(typing, "NoExtraItems", None)
    extra_items = getattr(typed_dict, "__extra_items__", unset)
    return {} if extra_items is unset else {"extra_items": extra_items}


def complete_class(cls: type, reduction: Any) -> Any:
    """Return how to pickle a class with its instances' slots, and without calling the hooks of its bases."""
    if not cloudpickle_layout.has_attributes(reduction):
        return reduction
    cloudpickle_layout.class_attributes(reduction).pop("__slotnames__", None)  # pickle adds it at any time
    make, arguments, state, _, _, set_state = reduction
    if slots := _slots(cls):
        set_state = functools.partial(sent_helpers.finish_slots, set_state, slots)
    if hooks := _hooks_to_skip(cls):
        make, arguments = program_state.without_hooks, (hooks, make, arguments)
    return with_state_setter(make, arguments, state, set_state)


def _hooks_to_skip(cls: type) -> list[tuple[type, str]]:
    """Return the methods of bases and metaclasses that must not run when a worker creates the class."""
    hooks = [(base, "__init_subclass__") for base in cls.__mro__[1:]]
    for metaclass in type.mro(type(cls)):
        hooks += [(metaclass, name) for name in ("__prepare__", "__new__", "__init__")]
    return [(owner, name) for owner, name in hooks if _must_skip(owner, name)]


def _must_skip(owner: type, name: str) -> bool:
    """Return whether a hook is the program's, whose effects are sent, or needs the keywords of a class."""
    method = vars(owner).get(name)
    hook = getattr(method, "__func__", method)
    if not isinstance(hook, FunctionType):
        return False
    if is_own(owner.__module__):
        return True
    required = 0
    for parameter in inspect.signature(hook).parameters.values():
        is_variadic = parameter.kind in (parameter.VAR_POSITIONAL, parameter.VAR_KEYWORD)
        if parameter.default is parameter.empty and not is_variadic:
            required += 1
    return required > _HOOK_ARGUMENTS[name]


def _slots(cls: type) -> tuple[str, ...]:
    """Return the names of all slots, if pickle uses exactly these as the state of an instance.

    cloudpickle creates the class again without slots, and an instance of that could not come back.
    """
    # Since Python 3.15, a subclass of tuple may have slots.
    if any(_PICKLING_METHODS & set(vars(base)) for base in cls.__mro__ if base not in (object, tuple)):
        return ()
    names = []
    for base in cls.__mro__:
        slots = vars(base).get("__slots__", ())
        if isinstance(slots, str):
            slots = [slots]
        names += [_mangled(name, base) for name in slots if name not in ("__dict__", "__weakref__")]
    return tuple(names)


def _mangled(name: str, cls: type) -> str:
    """Return the name under which Python stores an attribute, which differs for private ones."""
    if name.startswith("__") and not name.endswith("__"):
        return f"_{cls.__name__.lstrip('_')}{name}"
    return name
