"""numpy: polynomials, and random generators, which trust their state: a wrong position reads other memory."""

import copy
from typing import Any

import numpy
import numpy.ma  # now: an import between two maps adds settings to the bundle, which ends kept processes
from numpy.random import BitGenerator, Generator, RandomState, SeedSequence

from pymw.results.untrusted.classes import named
from pymw.results.untrusted.libraries import rebuilds

_BITS = 128  # of a whole number in a generator's state
_MAX_BY_FIELD = {"pos": 624, "buffer_pos": 4, "has_uint32": 1, "has_gauss": 1, "uinteger": (1 << 32) - 1}
_LONGEST_SEED = 1 << 16  # bits of a number, or numbers


def _poly1d(made: Any, state: Any) -> None:
    """Set what its properties read: an array of numbers, and the variable's name."""
    attributes = named(type(made), state)
    coefficients, variable = attributes["coeffs"], attributes["_variable"]
    if type(coefficients) is not numpy.ndarray or coefficients.ndim != 1 or coefficients.dtype.kind in "SUV":
        raise TypeError("a polynomial that does not consist of numbers")
    if type(variable) is not str:
        raise TypeError("a variable without a name")
    made.__dict__.update(coeffs=coefficients, _variable=variable)


@rebuilds(0)
def _bit_generator(cls: Any = None) -> Any:
    """Make a generator of bits. numpy 1 sends its name, and no seeds: then it has new ones, as in pickle."""
    if type(cls) is str:
        cls = vars(numpy.random).get(cls)
    if type(cls) is not type or not issubclass(cls, BitGenerator) or cls.__module__[:13] != "numpy.random.":
        raise TypeError("invalid generator of bits")
    return cls()


def _fill_bit_generator(made: Any, state: Any) -> None:
    numbers, *seeds = state if type(state) is tuple else (state,)
    _check_like(made.state, numbers)
    if not {SeedSequence, type(None)}.issuperset(map(type, seeds)):
        raise TypeError("invalid seeds")
    made.__setstate__(state)


def _check_like(model: Any, given: Any, name: str = "") -> None:
    """Raise TypeError or ValueError unless a state has the parts of another one of its kind."""
    if type(given) is not type(model):
        raise TypeError("invalid state of a generator")
    if type(model) is dict:
        if given.keys() != model.keys():
            raise ValueError("invalid state of a generator")
        for key, value in model.items():
            _check_like(value, given[key], key)
    elif type(model) is numpy.ndarray:
        if (given.dtype, given.shape) != (model.dtype, model.shape):
            raise ValueError("invalid state of a generator")
    elif type(model) is int and not 0 <= given <= _MAX_BY_FIELD.get(name, (1 << _BITS) - 1):
        raise ValueError("invalid state of a generator")
    elif type(model) is str and given != model:
        raise ValueError("the state of another generator")


def _around_bits(kind: Any) -> Any:
    """Return what makes a Generator or a RandomState. numpy 1 sends a name, and what finds it."""

    @rebuilds(0, 1)
    def build(bits: Any, _find: Any = None) -> Any:
        return kind(bits if isinstance(bits, BitGenerator) else _bit_generator(bits))

    return build


@rebuilds("bit_generator", "state", "has_uint32", "uinteger", "buffer", "buffer_pos")
def _fill_generator(made: Any, state: Any) -> None:
    """Pass a state of numpy 1 on to the generator of bits."""
    _check_like(made.bit_generator.state, state)
    made.bit_generator.state = state


def _fill_random_state(made: Any, state: Any) -> None:
    _check_like(made.get_state(legacy=False), state)
    made.set_state(state)


@rebuilds(1)
def _seeds(cls: Any, _checksum: Any, state: Any) -> Any:
    if cls is not SeedSequence or state is not None:
        raise TypeError("invalid seeds")
    return SeedSequence(0)


def _fill_seeds(made: Any, state: Any) -> None:
    given, spawned, _pool, size, key = state
    entropy: Any = given.tolist() if isinstance(given, numpy.ndarray | numpy.integer) else given
    numbers = []
    if type(entropy) in (list, tuple):
        numbers = list(entropy)
    elif entropy is not None:
        numbers = [entropy]
    if type(key) is not tuple or not {int}.issuperset(map(type, [*numbers, *key, spawned, size])):
        raise TypeError("seeds of something other than numbers")
    longest = max(len(numbers), len(key), *map(int.bit_length, [*numbers, *key]))
    if longest > _LONGEST_SEED or size not in range(4, 65):
        raise ValueError("too many seeds")
    made.__init__(copy.copy(given), spawn_key=key, pool_size=size, n_children_spawned=spawned)


DATA = {"numpy.polynomial._polybase.ABCPolyBase"}
VALUES = {
    **{f"numpy.{name}": getattr(numpy, name) for name in ("max", "mean", "median", "min", "sum")},
    **{
        f"numpy.{name}": function
        for name, function in vars(numpy).copy().items()
        if isinstance(function, numpy.ufunc)
    },
}
CALLS = {
    "numpy.random._pickle.__bit_generator_ctor": _bit_generator,
    "numpy.random._pickle.__generator_ctor": _around_bits(Generator),
    "numpy.random._pickle.__randomstate_ctor": _around_bits(RandomState),
    "numpy.random.bit_generator.__pyx_unpickle_SeedSequence": _seeds,
    "numpy.ma.core.MaskedConstant": lambda: numpy.ma.masked,
}
NEW = {
    "numpy.random.bit_generator.BitGenerator": _bit_generator,
    "numpy.random.bit_generator.SeedSequence": lambda *_: SeedSequence(0),
    "numpy.random.mtrand.RandomState": lambda *_: RandomState(0),
}
STATES = {
    "numpy.poly1d": _poly1d,
    "numpy.random._generator.Generator": _fill_generator,
    "numpy.random.bit_generator.BitGenerator": _fill_bit_generator,
    "numpy.random.bit_generator.SeedSequence": _fill_seeds,
    "numpy.random.mtrand.RandomState": _fill_random_state,
}
