"""Checks what pymw_worker/pickling/returned_parts.py adds: a table's attributes, and a number's subclass."""

from __future__ import annotations

from typing import Any

from pymw_worker.pickling import returned_parts

from pymw.results.untrusted import program_classes
from pymw.results.untrusted.placeholders import Name, refusal

RESTORE = (returned_parts.__name__, "restore")
AS_SUBCLASS = (returned_parts.__name__, "as_subclass")
ITSELF = (returned_parts.__name__, "itself")


def restore(table: Any, attributes: Any) -> None:
    """Give a DataFrame or Series public attributes that are data. Raises UntrustedResult."""
    kind = type(table)
    if not returned_parts.is_table(kind) or type(attributes) is not dict:
        raise refusal(kind.__name__, "with attributes")
    for name, value in attributes.items():
        if type(name) is not str or not returned_parts.is_data(kind, name, value):
            raise refusal(kind.__name__, "with an attribute that is not data")
    returned_parts.restore(table, attributes)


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
