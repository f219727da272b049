"""Sends the attributes that a program has given to an object whose library leaves them out of its pickle.

TABLE.unit = "mm"
master.submit(lambda: getattr(TABLE, "unit", "m"))  # "m", with the pickle that pandas writes
"""

from __future__ import annotations

import operator
from collections.abc import Callable
from types import SimpleNamespace
from typing import Any

import cloudpickle
from pymw_worker.pickling import added_attributes, returned_parts, state_comparison

from pymw.programs.changes.immutable import ATOMS
from pymw.programs.pickles.pickled_call import PickledCall
from pymw.system import doubts

_warnings = doubts.Doubts()


def are_possible_in(kind: type) -> bool:
    """Return whether the instances of a class need `Sender.completed`."""
    return bool(added_attributes.are_possible_in(kind))


def is_number_subclass(obj: Any) -> bool:
    """Return whether the instances of an object's class need `Sender.of_number`."""
    return returned_parts.numpy_base(type(obj)) is not None and returned_parts.keeps_class(obj)


class Sender:
    """Adds the omitted attributes to the reductions of one pickle.

    Args:
        for_keys: Whether the pickle is only hashed. The keys of runs have steps that would run code of the
            object's class: its `__setattr__`, and its `|=` if it is its own `__dict__`.
    """

    def __init__(self, for_keys: bool) -> None:
        self._set_slot: Callable[..., Any] = setattr if for_keys else object.__setattr__
        self._update: Callable[..., Any] = operator.ior if for_keys else dict.update
        self._trials: Any = None  # a pickler, whose memo has all that has been tried
        self._refused: dict[int, Any] = {}  # by id

    def completed(self, obj: Any, reduction: tuple[Any, ...]) -> tuple[Any, ...]:
        """Return the reduction of an instance, with the attributes that it has omitted."""
        return self._with_attributes(obj, reduction, added_attributes.of(obj))

    def of_number(self, number: Any) -> tuple[Any, ...]:
        """Return the reduction of an instance of a subclass of numpy's numbers, with class and attributes."""
        attributes = state_comparison.attributes(number)
        return self._with_attributes(number, returned_parts.of_number(number), attributes)

    def of_routine(self, routine: Any, reduction: tuple[Any, ...]) -> tuple[Any, ...]:
        """Return the reduction of a compiled routine to its name, with the attributes that it has been given.

        `scipy.linalg.get_blas_funcs` adds `dtype` and others, which the worker's own routine would lack.
        """
        entries = dict(getattr(routine, "__dict__", {}))
        added = {name: value for name, value in entries.items() if not name.startswith("_")}
        return self._with_attributes(routine, reduction, added)

    def _with_attributes(
        self, obj: Any, reduction: tuple[Any, ...], omitted: dict[str, Any]
    ) -> tuple[Any, ...]:
        attributes = {name: value for name, value in omitted.items() if self._can_send(obj, name, value)}
        if not attributes:
            return reduction
        make, arguments, state, list_items, dict_items = (*reduction, None, None, None)[:5]
        steps = []
        if state is not None:
            steps.append(PickledCall(operator.methodcaller("__setstate__", state), obj))
        for slot in sorted(attributes.keys() - getattr(obj, "__dict__", {}).keys()):
            steps.append(PickledCall(self._set_slot, obj, slot, attributes.pop(slot)))
        if attributes:
            # Not setattr, with which pandas would assign a column of that name.
            steps.append(PickledCall(self._update, PickledCall(vars, obj), attributes))
        # Loading the state performs the steps, so its setter need do nothing. Any worker can load this.
        return make, arguments, steps, list_items, dict_items, operator.is_

    def _can_send(self, obj: Any, name: str, value: Any) -> bool:
        """Return whether an attribute can be pickled, and warn if not. The task may not need it."""
        if type(value) in ATOMS or self._can_pickle(value):
            return True
        _warnings.warn(
            f"the attribute {name} of a {type(obj).__name__} is a {type(value).__name__} that cannot be "
            "sent, so tasks lack it: create it in the function if they need it"
        )
        return False

    def _can_pickle(self, value: Any) -> bool:
        """Try a value, without the parts that it shares with earlier ones."""
        if id(value) in self._refused:
            return False
        if self._trials is None:
            nowhere = SimpleNamespace(write=len)
            self._trials = cloudpickle.Pickler(
                nowhere, buffer_callback=lambda buffer: None
            )  # copies no arrays
        try:
            self._trials.dump(value)
        except Exception:
            self._trials = None  # its memo has the containers around the cause
            self._refused[id(value)] = value
            return False
        return True
