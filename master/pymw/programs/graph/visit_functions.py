"""The steps of a traversal that visit a function which each worker creates once.

    def model(x, weights=[1, 1]):
        return model.offset + x * weights[0]
    model.offset = 5
    model.__defaults__[0][0] = 3
    master.submit(model, 1)  # must return 8

So a function's attributes, its defaults and the cells of its closure are variables, like globals.
"""

from __future__ import annotations

import sys
from functools import partial
from types import FunctionType, ModuleType
from typing import Any

from pymw.programs.changes import cache_clearing, immutable
from pymw.programs.graph.definitions import module_of_globals
from pymw.programs.graph.dependencies import FunctionCode
from pymw.programs.graph.names import IDENTIFIER
from pymw.programs.graph.search import Owner, Search
from pymw.programs.graph.variables import Variable
from pymw.programs.graph.visit_code import visit_code, visit_global
from pymw.programs.graph.visit_modules import list_attributes, visit_changed_fields
from pymw.programs.own_modules import imported
from pymw.programs.own_modules.by_value import is_by_value
from pymw.programs.own_modules.module_origin import top_of
from pymw.programs.pickles import own_annotations, rebuilding
from pymw.programs.pickles.cells import cell_contents
from pymw.programs.pickles.rebuilding import CACHED_FUNCTION

# Where decorators and descriptors keep the function that they wrap.
_WRAPPED = ("__wrapped__", "__func__", "func", "fget", "fset", "fdel")


def visit_callable(search: Search, owner: Owner) -> None:
    """Visit a function, or what a decorator has made of one, such as a property."""
    obj = owner.obj
    if id(obj) in search.visited.definitions:
        return
    search.visited.definitions[id(obj)] = obj
    if rebuilding.is_single_dispatch(obj):
        _visit_single_dispatch(search, owner)
    elif type(obj) is FunctionType and not _is_of_standard_library(obj):
        _visit_function(search, owner)
    else:
        _visit_wrapper(search, owner)


def _is_of_standard_library(function: FunctionType) -> bool:
    """Return whether it is a wrapper such as that of contextmanager, which keeps nothing but the function."""
    return top_of(str(function.__globals__.get("__name__"))) in sys.stdlib_module_names


def _visit_added_attributes(search: Search, owner: Owner) -> None:
    """Add the attributes that the program has given a decorated function, as `fibonacci.limit = 90`."""
    search.snapshot.watch.namespace(vars(owner.obj))
    for name, value in immutable.added_attributes(owner.obj).items():
        search.add_variable(owner.variable(name), value)


def _visit_single_dispatch(search: Search, owner: Owner) -> None:
    """Add the implementations that were registered. A function that is sent by value brings them along."""
    if not is_by_value(owner.module):
        _visit_added_attributes(search, owner)
        registry = owner.obj.registry
        search.snapshot.watch.namespace(registry)
        search.add_variable(owner.variable("register()"), tuple(registry.items()))


def _visit_wrapper(search: Search, owner: Owner) -> None:
    if type(owner.obj) is CACHED_FUNCTION:
        _visit_cache(search, owner)
        _visit_added_attributes(search, owner)
    for name in _WRAPPED:
        wrapped = getattr(owner.obj, name, None)
        if imported.is_code(wrapped):
            visit_callable(search, Owner(wrapped, owner.module, (*owner.path, name)))


def _visit_cache(search: Search, owner: Owner) -> None:
    """Make workers clear their cache of a function whenever the program has cleared its own."""
    function = owner.obj
    clearing = cache_clearing.counter_of(function)
    search.snapshot.watch.result(lambda: (clearing.count, _rough_size(function)))
    search.add_variable(owner.variable("cache_clear()"), clearing.count)


def _rough_size(function: Any) -> tuple[int, int]:
    """Return what changes when tasks get a cache's digests anew: with each entry, later when it doubles."""
    size: int = function.cache_info().currsize
    return min(size, 32), size.bit_length()


def _visit_function(search: Search, owner: Owner) -> None:
    function = owner.obj
    is_sent = is_by_value(owner.module)
    written_in = module_of_globals(function)
    if written_in is None and is_sent:  # it is pickled whole, with a copy of its globals
        return
    function_ids = search.snapshot.definitions.function_ids
    function_ids.add(id(function))
    function_ids.update(map(id, function.__closure__ or ()))
    search.snapshot.definitions.functions[owner.variable("__code__")] = function
    search.snapshot.watch.function(function)
    variables = _variables_of_function(search, owner)
    for variable, value in variables.items():
        search.add_variable(variable, value)
    visit_changed_fields(search, owner)
    if written_in is not None:
        visit_code(search, FunctionCode(written_in, function.__code__))
    if is_sent:
        search.require(variables)
        postpone_string_annotations(search, owner)
        annotations = own_annotations.of(function)
        search.add_part_of_definition(owner.variable("__annotations__"), annotations, is_constant=True)


def _variables_of_function(search: Search, owner: Owner) -> dict[Variable, Any]:
    """Return the attributes of a function, its defaults, and the values in its closure."""
    function = owner.obj
    variables = {attribute.variable: attribute.value for attribute in list_attributes(search, owner)}
    for name, default in (function.__kwdefaults__ or {}).items():
        variables[Variable(owner.module, (*owner.path, "__kwdefaults__"), name)] = default
    if function.__defaults__:
        variables[owner.variable("__defaults__")] = function.__defaults__
    for number, cell in enumerate(function.__closure__ or ()):
        for value in cell_contents(cell):
            variables[Variable(owner.module, (*owner.path, number), "cell_contents")] = value
    return variables


def postpone_string_annotations(search: Search, owner: Owner) -> None:
    """Send the types that annotations such as "list[Cell]" name, if the task calls typing.get_type_hints."""
    module_globals = vars(sys.modules[owner.module])
    for annotation in own_annotations.of(owner.obj).values():
        if not isinstance(annotation, str):
            continue
        for name in IDENTIFIER.findall(annotation):
            if _may_be_in_annotation(module_globals.get(name)):
                search.postpone("get_type_hints", partial(visit_global, search, owner.module, name))


def _may_be_in_annotation(value: Any) -> bool:
    """Return whether it is a class, a module, or an object of `typing`, `types` or `typing_extensions`."""
    return isinstance(value, type | ModuleType) or type(value).__module__.startswith("typ")
