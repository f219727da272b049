"""Interprets a pickle's opcodes for names, and for calls of what they name.

pickletools.py of the standard library describes each opcode. Nothing that a pickle names is called or looked
up in a module: a name is a Name here, and tables say what is built for it.
"""

from __future__ import annotations

import uuid
from collections import OrderedDict
from collections.abc import Callable, Iterable, Mapping
from enum import Enum
from functools import cached_property
from types import MappingProxyType, SimpleNamespace
from typing import Any, ClassVar

from pymw.errors import UntrustedResult
from pymw.results.untrusted import (
    accounting,
    exceptions,
    functions,
    libraries,
    pandas_values,
    returned_parts,
    standard_types,
)
from pymw.results.untrusted.basic_opcodes import BasicOpcodes, Handler
from pymw.results.untrusted.classes import Classes
from pymw.results.untrusted.hashing import Hashing
from pymw.results.untrusted.libraries import name_of
from pymw.results.untrusted.limits import Budget, Limits, size_of
from pymw.results.untrusted.nesting import check_depth, contents_with, own_contents
from pymw.results.untrusted.numpy_values import Arrays, is_plain_array
from pymw.results.untrusted.placeholders import Arguments, Key, Name, Placeholder, Unfinished, refusal
from pymw.results.untrusted.program_classes import (
    definer,
    hashes_itself,
    made_by_calls,
    new_named_tuple,
    static,
)

_NEWOBJ = ("copyreg", "__newobj__")
_RECONSTRUCTOR = ("copyreg", "_reconstructor")
_GETATTR = ("builtins", "getattr")
_UUID = ("uuid", "UUID")
_OBJECT = ("builtins", "object")
_DICT = ("builtins", "dict")
# What is built by functions that check names among their arguments.
_TAKE_NAMES = {
    ("collections", "defaultdict"),
    ("numpy._core.multiarray", "_reconstruct"),
    ("pymw_worker.instances", "new"),
}
_SUBCLASS = ("pymw_worker.tables", "of_subclass")  # whose first argument is a class
_UNKNOWN_PART = ("pymw_worker.instances", "with_unknown_part")
_PLAIN_REPR = vars(object)["__repr__"]

# Bytes of memory that each takes, with its place in the tables that check it.
_NAME, _INSTANCE = 400, 600
_ATTRIBUTE = 100
_CLASS, _FIELD = 100_000, 200  # a new class, and each character of its fields: it takes long, too


class NeedsRehearsal(Exception):
    """Raised for an accepted function or callable object that `allow=` does not list (rehearsal.py)."""


class _CallWatch:
    """Raises NeedsRehearsal once a pickle has both an unlisted callable object and what might call it."""

    def __init__(self, classes: Classes) -> None:
        self._classes = classes
        self._has_callable = False
        self._has_caller = False

    def note_callable(self) -> None:
        self._has_callable = True
        if self._has_caller:
            raise NeedsRehearsal

    def note_caller(self) -> None:
        """Note an exception, which PyMW prints, or a key that is hashed by its own code."""
        self._has_caller = True
        if self._has_callable:
            raise NeedsRehearsal

    def check_key(self, cls: type) -> bool:
        if not hashes_itself(cls):
            self.note_caller()
        return self._classes.check_key(cls)


class Interpreter(BasicOpcodes):
    """Reads one pickle within `limits`, and builds only instances that `classes` admits."""

    _handlers: ClassVar[list[Handler]]  # by opcode

    def __init__(self, data: bytes, classes: Classes, limits: Limits) -> None:
        budget = Budget(len(data), limits)
        self._contents = contents_with(classes.has)
        self._watch = _CallWatch(classes)
        super().__init__(data, budget, Hashing(budget, self._contents, self._watch.check_key))
        self._classes = classes
        self._names: dict[bytes, Any] = {}  # as lines of the pickle
        self._found: dict[Key, type | None] = {}
        self._incomplete: dict[int, Any] = {}  # by id; instances that have no attributes yet and need some
        self._errors: list[BaseException] = []
        self._added: list[Any] = []  # the values of added attributes, which `_contents` does not reach
        self._arrays = Arrays(self._budget, allowed=classes.arrays)

    def read(self) -> Any:
        """Return the value of the pickle.

        Raises UntrustedResult, NeedsRehearsal, and whatever builders raise for damaged data.
        """
        value = self._interpret()
        for instance in self._incomplete.values():
            raise refusal(type(instance).__name__, "without attributes")
        self._memo = []
        check_depth(value, self._budget, self._contents)
        if self._added:
            check_depth(self._added, self._budget, self._contents)
        exceptions.check_length(self._errors, self._budget, self._shown_in)
        return value

    def _interpret(self) -> Any:
        data, handlers, position = self._data, self._handlers, 0
        try:
            while position >= 0:
                position = handlers[data[position]](self, position + 1)
        except IndexError:
            raise UntrustedResult(
                "the result is damaged: it ends too early, or uses what it does not have"
            ) from None
        return self._to_value(self._stack.pop())

    def _shown_in(self, value: Any) -> Iterable[Any]:
        """Return the parts of a value that its str() or repr() may print."""
        kind = type(value)
        if issubclass(kind, BaseException):
            if exceptions.has_own_text(kind):
                return own_contents(value)
            return value.args, getattr(value, "__notes__", None)
        if self._classes.has(kind) and static(kind, "__repr__") is _PLAIN_REPR:
            return ()
        return self._contents(value)

    def unknown(self, position: int) -> int:
        raise refusal(f"opcode {self._data[position - 1]:#04x} (persistent id, extension, buffer or unknown)")

    def _find_for_new(self, key: Key) -> type | None:
        """Like `_find`, but make the class of named tuples that only the task has had."""
        if self._find(key) is None and key[1].endswith(")"):
            self._budget.take(_CLASS + _FIELD * len(key[1]))
            self._budget.spend(_CLASS + _FIELD * len(key[1]))
            self._found[key] = self._classes.admitted(new_named_tuple(key))
        return self._found[key]

    def _find(self, key: Key) -> type | None:
        """Return the class of this name, or None if its instances must not be built."""
        if key not in self._found:
            cls = self._classes.find(key) or self._classes.admitted(self._made_by_calls.get(key))
            if cls is not None and self._classes.is_unlisted_callable(cls):
                cls = self._unlisted_callable(key, cls)
            self._found[key] = cls
        return self._found[key]

    def _unlisted_callable(self, key: Key, cls: type) -> type | None:
        """Return the class to build for one whose instances can be called like functions."""
        self._watch.note_callable()
        return cls

    @cached_property
    def _made_by_calls(self) -> dict[Key, type]:
        return made_by_calls()

    @cached_property
    def _builders(self) -> dict[Key, Callable[..., Any]]:
        """The functions that build the values of calls, by the called name. Most pickles need none."""
        return {
            **standard_types.builders(self._budget, self._hashing),
            **self._arrays.builders(),
            **pandas_values.builders(self._budget),
            **exceptions.builders(self._find),
            ("pymw_worker.instances", "furnish"): self._furnish,
            returned_parts.RESTORE: self._restore,
            ("pymw_worker.instances", "import_module"): self._module,
            ("pymw_worker.instances", "new"): self._new_with_keywords,
        }

    def _to_value(self, item: Any) -> Any:
        if type(item) is Arguments:
            return tuple(map(self._to_value, item))
        if type(item) is Name:
            value = standard_types.kind_of_data(item.key) or libraries.value(item.key)
            if value is None:
                self._budget.take(_NAME)  # a class method is a new object each time
                value = self._if_allowed(self._classes.function(item.key))
            if value is not None:
                return value
        return super()._to_value(item)

    def _if_allowed(self, function: functions.Function | None) -> Any:
        """Return what a value gets for a function; None if the user does not allow it."""
        if function is None:
            return None
        if self._classes.lists(function):
            return function.value
        return self._unlisted(function) if self._classes.covers(function) else None

    def _unlisted(self, function: functions.Function) -> Any:
        """Return what a value gets for a function whose class or library the user allows."""
        raise NeedsRehearsal

    # Names, and calls of what they name.

    def global_name(self, position: int) -> int:
        end = self._data.index(b"\n", self._data.index(b"\n", position) + 1)
        both = self._data[position:end]
        if (name := self._names.get(both)) is None:
            name = self._names[both] = self._named(*both.decode().split("\n"))
        self._stack.append(name)
        return end + 1

    def stack_global(self, position: int) -> int:
        name = self._stack.pop()
        self._stack.append(self._named(self._stack.pop(), name))
        return position

    def _named(self, module: Any, name: Any) -> Any:
        self._budget.take(_NAME)
        self._has_names = True
        return Name(module, name)

    def _push_made(self, made: Any) -> None:
        if issubclass(type(made), BaseException):
            self._errors.append(made)
            self._watch.note_caller()
        self._stack.append(made)

    def reduce(self, position: int) -> int:
        args = self._stack.pop()
        self._push_made(self._call(self._stack.pop(), args))
        return position

    def new_object(self, position: int) -> int:
        args = self._stack.pop()
        self._push_made(self._new(self._stack.pop(), args))
        return position

    def new_object_with_keywords(self, position: int) -> int:
        keywords = self._stack.pop()
        args = self._stack.pop()
        self._push_made(self._new_with_keywords(self._stack.pop(), args, keywords))
        return position

    def _new_with_keywords(self, cls: Any, args: Any, keywords: Any) -> Any:
        if type(keywords) is not dict or not {str}.issuperset(map(type, keywords)):
            raise refusal("keyword arguments of a __new__")
        return self._new(cls, args, keywords)

    def instance(self, position: int) -> int:
        module, position = self._line(position)
        name, position = self._line(position)
        cls = self._named(module.decode(), name.decode())
        self._push_made(self._new(cls, self._to_tuple(self._marked())))
        return position

    def object_of_marked(self, position: int) -> int:
        cls, *args = self._marked()
        self._push_made(self._new(cls, self._to_tuple(args)))
        return position

    def _call(self, called: Any, args: Any) -> Any:
        """Build what a call of a class or function would return."""
        if not isinstance(called, Name) or not isinstance(args, tuple):
            raise refusal(type(called).__name__, "as a function")
        self._pay(args)
        if (described := libraries.call(called.key)) is not None:
            made = accounting.call(described, called.name, self._with_classes(args), self._budget)
            if callable(made):
                self._admit_callable(type(made))
            return made
        if called.key == _UNKNOWN_PART and args and type(args[0]) is str:
            raise refusal(args[0], "that PyMW would lose")
        if called.key == returned_parts.AS_SUBCLASS:
            is_array = is_plain_array(args[-1])
            return self._arrays.as_subclass(*args) if is_array else returned_parts.as_subclass(*args)
        if called.key == _SUBCLASS:
            args = self._with_classes(args)
        elif isinstance(args, Arguments) and called.key not in _TAKE_NAMES:
            return self._call_with_names(called, args)
        if called.key == _GETATTR:
            return self._method_of(*args)
        if (builder := self._builders.get(called.key)) is not None:
            return builder(*args)
        if (error := exceptions.STANDARD.get(called.key)) is not None:
            return exceptions.build(error, args)
        cls = self._find(called.key)
        if cls is None:
            raise refusal(called.name)
        if libraries.new(cls) is not None:
            return self._new(called, args)
        return self._classes.call(cls, args, self._hashing)

    def _admit_callable(self, cls: type) -> None:
        """Treat a callable object that a description has made like one whose class the pickle names."""
        key = cls.__module__, cls.__qualname__
        if self._classes.is_unlisted_callable(cls) and self._unlisted_callable(key, cls) is None:
            raise refusal(name_of(cls))

    def _with_classes(self, args: tuple[Any, ...]) -> tuple[Any, ...]:
        """Return the arguments with classes in the place of their names, where these are data."""
        return tuple((self._find(each.key) or each) if isinstance(each, Name) else each for each in args)

    def _pay(self, args: tuple[Any, ...]) -> None:
        """Charge the budget for an instance, which may copy its arguments."""
        size = sum(map(size_of, args))
        self._budget.spend(size)
        self._budget.take(_INSTANCE + size)

    def _call_with_names(self, called: Name, args: Arguments) -> Any:
        first, *rest = args
        if called.key == _NEWOBJ:
            return self._new(first, self._to_tuple(rest))
        if called.key == _RECONSTRUCTOR and isinstance(rest[0], Name) and rest[0].key == _OBJECT:
            return self._new(first, ())
        if called.key == _RECONSTRUCTOR and isinstance(rest[0], Name) and rest[0].key == _DICT:
            instance = self._new(first, ())
            self._fill(instance, [each for pair in dict.items(rest[1]) for each in pair])
            return instance
        if called.key == _GETATTR and isinstance(first, Name) and len(rest) == 1 and type(rest[0]) is str:
            member = self._classes.member(self._find(first.key), rest[0])
            return Name(first.key[0], f"{first.key[1]}.{rest[0]}") if member is None else member
        raise refusal(called.name)

    def _new(self, cls: Any, args: Any, keywords: Mapping[str, Any] = MappingProxyType({})) -> Any:
        """Build what a class's __new__ would return."""
        if isinstance(cls, type) and type(cls) is not type and (described := libraries.new(cls)) is not None:
            return accounting.new(described, cls, args, keywords, self._budget)  # a description has made it
        if not isinstance(cls, Name) or not isinstance(args, tuple) or isinstance(args, Arguments):
            raise refusal(type(cls).__name__, "as a class")
        self._pay(args)
        if cls.key == _UUID and not args:
            return standard_types.new_uuid()
        named_class = self._find_for_new(cls.key) if args else self._find(cls.key)
        if named_class is None:
            raise refusal(cls.name)
        if (described := libraries.new(named_class)) is not None:
            return accounting.new(described, named_class, args, keywords, self._budget)
        instance = self._classes.new(named_class, args, keywords)
        if self._classes.fields(named_class):
            self._incomplete[id(instance)] = instance
        return instance

    def _furnish(self, made: Any, state: Any) -> None:
        """Give an instance attributes that a worker has written in place of its class's own pickle."""
        if not self._classes.has(type(made)) or issubclass(type(made), Enum | BaseException):
            raise refusal(type(made).__name__, "with attributes")
        if (described := libraries.state(type(made))) is not None:
            accounting.complete(described, made, state, self._budget)
        else:
            self._classes.furnish(made, state)
        self._incomplete.pop(id(made), None)

    def _restore(self, made: Any, attributes: Any) -> None:
        """Give an object the attributes that the task has added to it."""
        returned_parts.restore(made, attributes)
        self._budget.take(_ATTRIBUTE * len(attributes))
        self._added += attributes.values()

    @staticmethod
    def _module(name: Any) -> Any:
        """Return a module that a description allows in a value."""
        module = libraries.value((name, "")) if type(name) is str else None
        if module is None:
            raise refusal(str(name), "as a module")
        return module

    def build(self, position: int) -> int:
        """Give an object its attributes, as its __setstate__ would."""
        state = self._stack.pop()
        self._complete(self._stack[-1], state)
        return position

    def _complete(self, made: Any, state: Any) -> None:
        kind = type(made)
        if type(state) is Arguments and kind is not Unfinished:
            state = self._to_value(state)
        if isinstance(state, Placeholder):
            raise refusal(state.asked())
        self._budget.spend(sum(map(size_of, state)) if type(state) is tuple else size_of(state))
        if kind is Unfinished:
            self._arrays.complete(made, state)
            return
        self._budget.take(_ATTRIBUTE * (len(state) if type(state) in (dict, tuple, list) else 1))
        if kind is uuid.UUID:
            standard_types.complete_uuid(made, state)
        elif kind is SimpleNamespace or kind is OrderedDict:
            standard_types.complete_attributes(made, state)
        elif (described := libraries.state(kind)) is not None:
            accounting.complete(described, made, state, self._budget)
        elif issubclass(kind, Exception):
            exceptions.complete(made, state)
        elif self._classes.has(kind) and not issubclass(kind, Enum):
            self._classes.complete(made, state)
        else:
            raise refusal(f"{kind.__name__}.__setstate__")
        self._incomplete.pop(id(made), None)

    def _method_of(self, made: Any, name: Any) -> Any:
        """Return an instance's method, if a description or the user allows it. Raises UntrustedResult."""
        cls = type(made)
        base = definer(cls, name) if type(name) is str else None
        if base is not None:
            if (described := libraries.value((base.__module__, f"{base.__qualname__}.{name}"))) is not None:
                return described.__get__(made)
            if (allowed := self._if_allowed(functions.method(made, name))) is not None:
                return allowed
        raise refusal(f"{name_of(cls)}.{str(name)[:40]}", "as a value")


# The method for each opcode. All other opcodes are refused: persistent ids (P, Q), which ask the program; the
# extension registry (EXT1, EXT2, EXT4), which imports; buffers beside the pickle (NEXT_BUFFER,
# READONLY_BUFFER), as there are none.
OPCODES: dict[bytes, Handler] = {
    b".": Interpreter.stop,
    b"(": Interpreter.mark,
    b"0": Interpreter.pop,
    b"1": Interpreter.pop_mark,
    b"2": Interpreter.duplicate,
    b"\x80": Interpreter.protocol,
    b"\x95": Interpreter.frame,
    # Numbers, text and bytes.
    b"N": Interpreter.none,
    b"\x88": Interpreter.true,
    b"\x89": Interpreter.false,
    b"K": Interpreter.int1,
    b"M": Interpreter.int2,
    b"J": Interpreter.int4,
    b"\x8a": Interpreter.long1,
    b"\x8b": Interpreter.long4,
    b"G": Interpreter.float8,
    b"\x8c": Interpreter.text1,
    b"X": Interpreter.text4,
    b"\x8d": Interpreter.text8,
    b"C": Interpreter.bytes1,
    b"B": Interpreter.bytes4,
    b"\x8e": Interpreter.bytes8,
    b"\x96": Interpreter.bytearray8,
    b"U": Interpreter.string1,
    b"T": Interpreter.string4,
    # The same in lines, as protocol 0 has them.
    b"I": Interpreter.int_line,
    b"L": Interpreter.long_line,
    b"F": Interpreter.float_line,
    b"S": Interpreter.string_line,
    b"V": Interpreter.text_line,
    # Containers.
    b")": Interpreter.empty_tuple,
    b"t": Interpreter.tuple_of_marked,
    b"\x85": Interpreter.tuple1,
    b"\x86": Interpreter.tuple2,
    b"\x87": Interpreter.tuple3,
    b"]": Interpreter.empty_list,
    b"l": Interpreter.list_of_marked,
    b"a": Interpreter.append,
    b"e": Interpreter.appends,
    b"}": Interpreter.empty_dict,
    b"d": Interpreter.dict_of_marked,
    b"s": Interpreter.set_item,
    b"u": Interpreter.set_items,
    b"\x8f": Interpreter.empty_set,
    b"\x90": Interpreter.add_items,
    b"\x91": Interpreter.frozenset_of_marked,
    # Names, and calls of what they name.
    b"c": Interpreter.global_name,
    b"\x93": Interpreter.stack_global,
    b"R": Interpreter.reduce,
    b"i": Interpreter.instance,
    b"o": Interpreter.object_of_marked,
    b"\x81": Interpreter.new_object,
    b"\x92": Interpreter.new_object_with_keywords,
    b"b": Interpreter.build,
    # The memo.
    b"p": Interpreter.put_line,
    b"q": Interpreter.put1,
    b"r": Interpreter.put4,
    b"\x94": Interpreter.memoize,
    b"g": Interpreter.get_line,
    b"h": Interpreter.get1,
    b"j": Interpreter.get4,
}


def handlers(by_opcode: Mapping[bytes, Handler]) -> list[Handler]:
    """Return the method for each byte."""
    return [by_opcode.get(bytes([opcode]), Interpreter.unknown) for opcode in range(256)]


Interpreter._handlers = handlers(OPCODES)
