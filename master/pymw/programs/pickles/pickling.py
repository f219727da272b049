"""The picklers that extend cloudpickle, and record what a pickle needs where it is loaded.

    import study                       # study.py has `import pymw`, and defines `simulate`

    master.submit(study.simulate, 1)   # a volunteer cannot import study, because it has no PyMW

cloudpickle sends only the functions and classes of __main__ by value. These picklers do that for every module
that a worker cannot import. Each class builds on the one before it:

* ProgramPickler writes what the keys of runs cover (changes/key_pickler.py).
* WorkerPickler adds what only a worker needs.
* graph/pickler.py refers to the program's definitions and globals, instead of copying them.
"""

from __future__ import annotations

import copyreg
import io
import math
import pickle
import sys
from collections import ChainMap
from collections.abc import Callable, Container
from contextlib import suppress
from enum import Enum
from functools import partial
from types import BuiltinFunctionType, CodeType, FunctionType, MethodType, ModuleType
from typing import Any, ClassVar, ForwardRef, TypeVar

import cloudpickle
from pymw_worker.pickling import lost_classes, molecules
from pymw_worker.task_process import program_state

from pymw.errors import FunctionError
from pymw.programs.changes import immutable
from pymw.programs.graph.names import names_of
from pymw.programs.large_data import mapped_data
from pymw.programs.own_modules.by_value import is_by_value, is_handmade, is_of_master
from pymw.programs.own_modules.module_origin import is_own
from pymw.programs.pickles import (
    added_attributes,
    class_numbers,
    cloudpickle_layout,
    ctypes_objects,
    for_other_python,
    library_members,
    library_objects,
    own_annotations,
    precise_numbers,
    rebuilding,
    replaced_functions,
    synchronizers,
    tensor_views,
    tensors,
)
from pymw.programs.pickles.qualified_names import is_found_as, module_name_of, module_with
from pymw.programs.pickles.references import References
from pymw.programs.settings import handles

PLAIN_PROTOCOL = 2  # the newest that Python 2 reads
# Reductions call the functions of these modules, but the program does not depend on them.
_HELPER_MODULES = (cloudpickle_layout.MODULE, for_other_python.WORKER_MODULE, mapped_data.__name__)
_SET_BY_IMPORT = ("__builtins__", "__spec__", "__loader__", "__cached__")


def _reduce_type_variable(variable: Any) -> Any:
    return cloudpickle_layout.of_type_variable(variable, is_by_value(module_name_of(variable)))


_REDUCERS = {CodeType: cloudpickle_layout.of_code, TypeVar: _reduce_type_variable, **rebuilding.REDUCERS}
if own_annotations.ARE_LAZY:
    _REDUCERS[ForwardRef] = own_annotations.reduce_hint


class ProgramPickler(cloudpickle.Pickler):  # type: ignore[misc]
    """cloudpickle, but it sends by value everything that a worker cannot import, not only __main__.

    The keys in users' runs depend on what this class writes.

    Attributes:
        references: What the values so far refer to.
        remakes_locks: Whether each process gets new locks in the place of the program's. Otherwise a lock is
            refused, unless a function or class itself names it.
        is_for_keys: Whether the pickle is only hashed.
    """

    remakes_locks = True
    is_for_keys = False
    dispatch_table: ClassVar[Any] = ChainMap(_REDUCERS, cloudpickle.Pickler.dispatch_table)

    def __init__(self, file: Any, protocol: int | None = None) -> None:
        super().__init__(file, protocol)
        self.references = References()
        self._protocol = pickle.HIGHEST_PROTOCOL if protocol is None else protocol
        self._reducers: dict[type, Callable[[Any], Any] | None] = {}  # dispatch_table itself is slow
        self._omitting_types: set[type] = set()  # those of _reducers whose pickles omit attributes
        self._rounded_types: set[type] = set()  # those whose pickles lose digits
        self._added_attributes = added_attributes.Sender(self.is_for_keys)
        self._allowed_lock_ids: set[int] = set()
        storing = mapped_data.current()
        self._large_data = mapped_data.Reducer(storing, self.references.stored) if storing else None
        self._tensors = tensor_views.Cutter()

    def dump(self, obj: Any) -> None:
        """Write a value, as in pickle.Pickler."""
        self._tensors.values.append(obj)
        super().dump(obj)

    def reducer_override(self, obj: Any) -> Any:
        """Return how to pickle an object, as in pickle.Pickler."""
        if original := replaced_functions.original_of(obj):
            return replaced_functions.reduction(original)
        kind = type(obj)
        if kind is FunctionType or issubclass(kind, type):
            return self.reduce_function_or_class(obj)
        if isinstance(obj, ModuleType):
            return self._reduce_module(obj)
        if kind is BuiltinFunctionType and obj.__module__ == "math.integer":
            return getattr, (math, obj.__name__)  # Pythons before 3.15 have it only there
        may_be_global = kind in (MethodType, BuiltinFunctionType) or library_objects.is_random_generator(kind)
        if may_be_global and (module_and_name := immutable.as_global_of_its_module(obj)):
            return getattr, module_and_name
        if id(obj) in self._allowed_lock_ids or (self.remakes_locks and synchronizers.is_per_process(obj)):
            return self.reduce_synchronizer(obj)
        if kind is MethodType and (by_name := self.reduce_member(obj)):
            return by_name
        reduction = (
            self.reduce_library_object(obj)
            or self.reduce_handle(obj)
            or rebuilding.reduce_object(obj)
            or self._default_reduction(obj)
        )
        if isinstance(reduction, str):
            return self._reduce_object_with_name(obj, reduction)
        self.references.types[kind] = None
        return reduction

    def reduce_library_object(self, obj: Any) -> Any:
        """Return how to pickle an object that a library has as a global; None for others."""
        global_name = library_objects.global_name_of(obj)
        return global_name and global_name.reduction()

    def reduce_member(self, obj: Any) -> Any:
        """Return how to pickle a method by its name in a class; None to copy it."""
        return library_members.reduction_for_keys(obj)

    def reduce_handle(self, obj: Any) -> Any:
        """Return how to pickle a connection or the like that each process opens again; None for others."""
        return handles.reduced(obj)

    def reduce_synchronizer(self, obj: Any) -> Any:
        """Return how to pickle a lock, thread-local data or a context variable."""
        return synchronizers.reduce_as_new(obj)

    def complete_class(self, cls: type, reduction: Any) -> Any:
        """Return a class's reduction with what only workers need. Keys do not cover that."""
        return reduction

    def allow_locks_of(self, definition: Any) -> None:
        """Accept the locks that a function or class itself refers to, even in arguments."""
        if not self.remakes_locks:
            self._allowed_lock_ids.update(map(id, synchronizers.used_by(definition)))

    def reduce_function_or_class(self, obj: Any) -> Any:
        """Return how to pickle a function or class; NotImplemented lets pickle write its qualified name."""
        module_name = module_name_of(obj)
        if module_name in _HELPER_MODULES:
            return NotImplemented
        if reduction := ctypes_objects.reduce_derived_type(obj) or self.reduce_handle(obj):
            return reduction
        if not is_by_value(module_name):
            reduction = super().reducer_override(obj)  # by value only if its name does not lead to it
        elif ctypes_objects.is_structure(obj):
            return ctypes_objects.reduce_structure(obj)
        elif isinstance(obj, type):
            reduction = cloudpickle_layout.of_class(obj)
        else:
            reduction = self._dynamic_function_reduce(obj)
        if reduction is NotImplemented:
            self.references.modules.add(module_name)
            return NotImplemented
        if not cloudpickle_layout.has_attributes(reduction):  # a type of Python's own, such as that of None
            return reduction
        if by_name := self.reduce_library_object(obj):
            return by_name
        if type(obj) is FunctionType and (by_name := self.reduce_member(obj)):
            return by_name
        self.allow_locks_of(obj)
        if isinstance(obj, type):
            return self._reduce_class_by_value(obj, reduction)
        return self._reduce_function_by_value(obj, reduction)

    def _reduce_class_by_value(self, cls: type, reduction: Any) -> Any:
        """Add what cloudpickle's reduction of a class leaves out."""
        if own_annotations.ARE_LAZY:
            attributes = cloudpickle_layout.class_attributes(reduction)
            attributes.pop("__annotations_cache__", None)  # it exists after the first access
            attributes["__annotations__"] = own_annotations.of(cls)
        is_nested = "." in cls.__qualname__ and "<" not in cls.__qualname__
        if is_nested and not issubclass(cls, Enum):  # Outer.Inner must be found by that name
            cloudpickle_layout.class_body(reduction)["__qualname__"] = cls.__qualname__
        return self.complete_class(cls, rebuilding.reduce_generated(cls) or reduction)

    def _reduce_function_by_value(self, function: FunctionType, reduction: Any) -> Any:
        """Add what cloudpickle's reduction of a function leaves out."""
        self.references.functions.append(function)
        attributes = cloudpickle_layout.function_attributes(reduction)
        sent_globals = attributes["__globals__"]
        for name in sorted(names_of(function.__code__).globals - sent_globals.keys()):  # named in strings
            if name in function.__globals__ and not name.startswith("__"):
                sent_globals[name] = function.__globals__[name]
        if type_parameters := getattr(function, "__type_params__", ()):  # since Python 3.12
            attributes["__type_params__"] = type_parameters
        return rebuilding.reduce_generated(function) or reduction

    def _dynamic_function_reduce(self, function: FunctionType) -> Any:
        """Return how cloudpickle sends a function by value. This overrides its own method."""
        if own_annotations.ARE_LAZY:
            function = own_annotations.evaluated(function)
        return cloudpickle_layout.of_function(self, function)

    def _reduce_object_with_name(self, obj: Any, name: str) -> Any:
        """Return how to pickle an object whose own reduction is its name, which a worker may not have."""
        module_name = module_with(obj, name)
        has_that_name = is_found_as(module_name, name, obj)
        if is_by_value(module_name) or not has_that_name:
            if type(obj) is rebuilding.CACHED_FUNCTION:
                return rebuilding.reduce_cached_function(obj)
            if reduction := rebuilding.reduce_type_parameter(obj):
                return reduction
            if has_that_name:
                return rebuilding.reduce_named_object(obj, module_name, name)
        self.references.modules.add(module_name)
        # Pickle would search the modules itself, and take the script by its name for multiprocessing.
        if not hasattr(obj, "__module__") and is_found_as("__mp_main__", name, obj):
            return getattr, (sys.modules[module_name], name)
        return name

    def _reduce_module(self, module: ModuleType) -> Any:
        """Return how to pickle a module: by its name, or by its contents if the program has created it."""
        name = module.__name__
        if sys.modules.get(name, module) is not module and is_own(name):
            # The program has loaded another file under the same name.
            return _reduce_module_by_contents(module, left_out=_SET_BY_IMPORT)
        if is_handmade(name):
            return _reduce_module_by_contents(module, left_out=("__builtins__",))
        if name in sys.modules:
            self.references.modules.add(name)
            # Of a module that uses PyMW, only the definitions are sent by value. Lazy ones have other types.
            if is_of_master(name) or type(module) is not ModuleType:
                return cloudpickle_layout.import_module, (name,)
        return NotImplemented

    def _default_reduction(self, obj: Any) -> Any:
        """Return what pickle would use without reducer_override, and the attributes that it would omit."""
        kind = type(obj)
        is_first = kind not in self._reducers
        if is_first:
            is_pipe = module_name_of(kind) == "multiprocessing.connection"
            usual = self.dispatch_table.get(kind) or tensors.reducer(kind, self._large_data)
            if usual is None and tensor_views.is_tensor(kind):
                usual = partial(self._tensors.reduce, protocol=self._protocol)
            self._reducers[kind] = self._reduce_pipe if is_pipe else usual
            if self._reducers[kind] is None and molecules.is_molecule(kind):
                self._reducers[kind] = _reduce_molecule_for_keys if self.is_for_keys else molecules.whole
            if self._reducers[kind] is None and added_attributes.are_possible_in(kind):
                self._omitting_types.add(kind)
            if self._reducers[kind] is None and added_attributes.is_number_subclass(obj):
                self._reducers[kind] = self._added_attributes.of_number
        reducer = self._reducers[kind]
        if self._large_data is not None:
            reduction = self._large_data.reduced(obj, self._protocol, reducer)
        else:
            reduction = reducer(obj) if reducer else obj.__reduce_ex__(self._protocol)
        if is_first and reducer is None and lost_classes.is_lost(obj, reduction):
            self.references.lost_classes.add(kind)
        if is_first and not self.is_for_keys and precise_numbers.are_rounded_by(reduction):
            self._rounded_types.add(kind)
        if kind in self._rounded_types:
            return precise_numbers.completed(reduction)
        return self._added_attributes.completed(obj, reduction) if kind in self._omitting_types else reduction

    def has_usual_reduction(self, kind: type) -> bool:
        """Return whether an instance of a class has got just what its `__reduce_ex__` returns."""
        is_completed = kind in self._omitting_types or kind in self._rounded_types
        return kind in self._reducers and self._reducers[kind] is None and not is_completed

    def _reduce_pipe(self, connection: Any) -> Any:
        """Return how to pickle the end of a pipe; the number of its descriptor means nothing elsewhere."""
        is_argument_on_multicore = not self.remakes_locks and self._large_data is not None
        if not is_argument_on_multicore:
            raise TypeError("only this computer can use a Connection: pass it as an argument, on multicore")
        from multiprocessing.reduction import ForkingPickler  # noqa: PLC0415  few programs need it

        return pickle.loads, (bytes(ForkingPickler.dumps(connection)),)


def _reduce_molecule_for_keys(molecule: Any) -> Any:
    """Return rdkit's own reduction if that omits nothing, because the keys of runs have it."""
    chem = sys.modules["rdkit.Chem"]
    plain_copy = chem.Mol(molecule.ToBinary())
    binary_of = partial(molecules.binary_of, with_computed=False)
    binary = binary_of(molecule)
    is_complete = binary_of(plain_copy) == binary_of(chem.Mol(binary))  # any copy of a query has other bytes
    if not is_complete:
        with suppress(RuntimeError, ValueError):  # labels such as R and S follow from the structure
            chem.AssignStereochemistry(plain_copy, cleanIt=True, force=True, flagPossibleStereoCenters=True)
        is_complete = binary_of(plain_copy) == binary
    if is_complete:
        return molecule.__reduce_ex__(pickle.HIGHEST_PROTOCOL)
    return molecules.whole(molecule, with_computed=False)


def _reduce_module_by_contents(module: ModuleType, left_out: tuple[str, ...]) -> Any:
    contents = {name: value for name, value in vars(module).copy().items() if name not in left_out}
    return cloudpickle_layout.make_module, (module.__name__, contents)


class WorkerPickler(ProgramPickler):
    """Writes all that a task needs, including what the keys of runs leave out."""

    sends_attributes_of_routines = True
    _REDUCERS_FOR_TEXT: ClassVar[Any] = ChainMap(
        {CodeType: for_other_python.reduce_code, ForwardRef: own_annotations.reduce_hint},
        ProgramPickler.dispatch_table,
    )

    def __init__(self, file: Any, as_text: bool, remakes_locks: bool, known: Container[int] = ()) -> None:
        """Write to a file. See `dumps` for the arguments."""
        if as_text:  # pickle reads the table in its own __init__
            self.dispatch_table = self._REDUCERS_FOR_TEXT  # type: ignore[misc]
        super().__init__(file)
        self.remakes_locks = remakes_locks
        self._as_text = as_text
        self._known_class_ids = known

    def reduce_function_or_class(self, obj: Any) -> Any:
        if id(obj) in self._known_class_ids:
            return program_state.find_named, (obj.__module__, obj.__qualname__)
        if isinstance(obj, type) and ("<locals>" in obj.__qualname__ or is_by_value(module_name_of(obj))):
            class_numbers.renew_if_changed(obj)
        return super().reduce_function_or_class(obj)

    def reduce_member(self, obj: Any) -> Any:
        return library_members.reduction(obj)

    def reduce_library_object(self, obj: Any) -> Any:
        reduction = super().reduce_library_object(obj)
        if reduction and self.sends_attributes_of_routines and library_objects.is_compiled_routine(obj):
            return self._added_attributes.of_routine(obj, reduction)
        return reduction

    def reduce_synchronizer(self, obj: Any) -> Any:
        return synchronizers.with_thread_state(obj, super().reduce_synchronizer(obj))

    def complete_class(self, cls: type, reduction: Any) -> Any:
        if self._as_text:
            reduction = for_other_python.reduce_class(cls, reduction)
        return rebuilding.complete_class(cls, reduction)


class _PlainPickler(pickle.Pickler):
    """Plain pickle for any version of Python, which also records the references."""

    def __init__(self, file: Any) -> None:
        super().__init__(file, PLAIN_PROTOCOL)
        self.references = References()
        self._tensors = tensor_views.Cutter()

    def dump(self, obj: Any) -> None:
        self._tensors.values.append(obj)
        super().dump(obj)

    def reducer_override(self, obj: Any) -> Any:
        if isinstance(obj, FunctionType | type):
            self.references.modules.add(module_name_of(obj))
            return NotImplemented
        reducer = copyreg.dispatch_table.get(type(obj))
        if reducer is None and tensor_views.is_tensor(type(obj)):
            reducer = partial(self._tensors.reduce, protocol=PLAIN_PROTOCOL)
        reduction = obj.__reduce_ex__(PLAIN_PROTOCOL) if reducer is None else reducer(obj)
        if isinstance(reduction, str):
            self.references.modules.add(module_with(obj, reduction))
        else:
            self.references.types[type(obj)] = None
        return reduction


def dumps(
    value: Any,
    plain: bool = False,
    as_text: bool = False,
    shares_locks: bool = False,
    known: Container[int] = (),
) -> tuple[bytes, References]:
    """Pickle a value outside of a program's graph, and return its references, too.

    Args:
        value: What to pickle.
        plain: Use only what Python 2 reads.
        as_text: Send the source of functions, for another version of Python.
        shares_locks: Refuse locks, which the program wants to share with its tasks.
        known: The ids of the classes that the worker already has under their qualified names.

    Raises FunctionError for an object of PyMW's that cannot be pickled, otherwise whatever the value's own
    code raises.
    """
    stream = io.BytesIO()
    pickler = _PlainPickler(stream) if plain else WorkerPickler(stream, as_text, not shares_locks, known)
    try:
        pickler.dump(value)
    except Exception as error:
        if refusal := pickler.references.refusal():  # it says more than the error about some lock
            raise FunctionError(refusal) from error
        raise
    return mapped_data.pickled(stream.getvalue(), pickler.references.stored), pickler.references
