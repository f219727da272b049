"""Checks what pymw_worker/pickling/returned_parts.py adds: added attributes, and a number's subclass."""

from __future__ import annotations

import sys
from typing import Any

from pymw_worker.pickling import added_attributes, returned_parts

from pymw.results.untrusted import program_classes
from pymw.results.untrusted.placeholders import Name, refusal

RESTORE = (returned_parts.__name__, "restore")
AS_SUBCLASS = (returned_parts.__name__, "as_subclass")
ITSELF = (returned_parts.__name__, "itself")


def restore(made: Any, attributes: Any) -> None:
    """Give an object the added attributes that are data. Raises UntrustedResult."""
    kind = type(made)
    is_forgetful = added_attributes.are_possible_in(kind)
    is_shared = made is getattr(sys.modules.get("numpy.ma"), "masked", None)
    if is_shared or not (is_forgetful or returned_parts.numpy_base(kind)) or type(attributes) is not dict:
        raise refusal(kind.__name__, "with attributes")
    for name, value in attributes.items():
        is_data = type(name) is str and returned_parts.is_data(kind, name, value)
        if not is_data or (is_forgetful and added_attributes.is_own_name(kind, name)):
            raise refusal(kind.__name__, "with an attribute that is not data")
    returned_parts.restore(made, attributes)


def as_subclass(name: Any, plain: Any) -> Any:
    """Return a number of numpy as an instance of a class that is data. Raises UntrustedResult."""
    if type(name) is not Name:
        raise refusal(type(name).__name__, "as a class")
    cls = program_classes.find(name.key)
    # Such a number may be a key, and reading must not run the class's own code for hashing.
    is_passive = cls is not None and program_classes.hashes_itself(cls)
    if not is_passive or returned_parts.numpy_base(cls) is not type(plain):
        raise refusal(name.name, "as a number")
    return returned_parts.as_subclass(cls, plain)
