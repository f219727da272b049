"""The entries of a pickle's stack that are not values: names, and numpy objects to be completed later."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from pymw.errors import UntrustedResult

# Names that Python 2 and other versions of numpy and pathlib use for the same modules.
_MODULES = {
    "__builtin__": "builtins",
    "exceptions": "builtins",
    "copy_reg": "copyreg",
    "numpy.core.multiarray": "numpy._core.multiarray",
    "numpy.core.numeric": "numpy._core.numeric",
    "numpy.core._internal": "numpy._core._internal",
    "pathlib._local": "pathlib",
}
_MAX_NAME = 1000

Key = tuple[str, str]  # a module, and a name in it


class Placeholder:
    """An entry of the stack that must not get into a value as it is."""

    __slots__ = ()

    def asked(self) -> str:
        """Return the name that the pickle asks for by this placeholder."""
        raise NotImplementedError


class Name(Placeholder):
    """The name of a class or function. Nothing is looked up in a module because of it.

    Attributes:
        key: The module and the name, as current versions write them.
        name: The full name, as the pickle has it.
    """

    __slots__ = ("key", "name")

    def __init__(self, module: Any, name: Any) -> None:
        if not isinstance(module, str) or not isinstance(name, str):
            raise UntrustedResult("the result is damaged: a name in it is not text")
        if len(module) + len(name) > _MAX_NAME:
            raise UntrustedResult("the result is damaged: a name in it is too long")
        self.name = f"{module}.{name}"
        self.key = (_MODULES.get(module, module), name)

    def asked(self) -> str:
        return self.name


class Arguments(tuple[Any, ...], Placeholder):
    """A tuple that contains names, and so can only be the arguments of a call."""

    __slots__ = ()

    def asked(self) -> str:
        return next(item.asked() for item in self if isinstance(item, Placeholder))


class Unfinished(Placeholder):
    """A numpy dtype or array that a BUILD opcode may still complete.

    Attributes:
        value: The object as it is so far, which is what its users get.
        code: The dtype's code, such as "f8"; "" for an array.
        is_used: Whether something has taken the value, and so would miss what BUILD makes of it.
    """

    __slots__ = ("code", "is_used", "value")

    def __init__(self, value: Any, code: str = "") -> None:
        self.value = value
        self.code = code
        self.is_used = False

    def asked(self) -> str:
        return "numpy.dtype"


PLACEHOLDERS = frozenset({Name, Arguments, Unfinished})


def to_value(item: Any) -> Any:
    """Return the value of a stack entry. Raises UntrustedResult for a name."""
    if isinstance(item, Unfinished):
        item.is_used = True
        return item.value
    if isinstance(item, Placeholder):
        raise refusal(item.asked(), "as a value")
    return item


def to_tuple(items: Iterable[Any]) -> tuple[Any, ...]:
    """Make a tuple of stack entries; it is an Arguments if there are names among them."""
    converted = tuple(to_value(item) if isinstance(item, Unfinished) else item for item in items)
    return converted if PLACEHOLDERS.isdisjoint(map(type, converted)) else Arguments(converted)


class Refusal(UntrustedResult):
    """The error for a name that cannot be read.

    Attributes:
        how: More about what the pickle asks for.
        checked: Whether the object's parts were refused, rather than its name.
    """

    how, checked = "", False


def refusal(asked: str, how: str = "", checked: bool = False) -> Refusal:
    """Make the error for a name that cannot be read."""
    subject = f"{asked[:200]} {how}".rstrip()
    error = Refusal(f"the result asks for {subject}, which is not built from what strangers send", asked)
    error.how, error.checked = how, checked
    return error


def one_line(error: BaseException) -> str:
    """Return an exception's class and the beginning of its text."""
    return f"{type(error).__name__}: {' '.join(str(error).split())[:200]}".rstrip(": ")
