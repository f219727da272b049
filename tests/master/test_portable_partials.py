"""A functools.partial travels as the source of its function, with the arguments that it binds."""

from fractions import Fraction
from functools import partial, update_wrapper

import pymw
import pytest
from pymw.errors import FunctionError
from pymw.interfaces.generic import GenericInterface
from pymw.programs import code_bundle

SOON = 120

pytestmark = pytest.mark.slow


def scale(x, factor=1, offset=0):
    return x * factor + offset


def power(base, exponent):
    return base * power(base, exponent - 1) if exponent else 1


def append(items, item):
    items.append(item)
    return items


@pytest.fixture(params=["Python 2", "multicore"])
def master(request, find_python):
    interface = request.param
    if interface == "Python 2":
        interface = GenericInterface(1, python_loc=str(find_python("2.7")))
    with pymw.Master(interface, portable=True, python="2.5-") as made:
        yield made


def test_a_partial_returns_what_it_would_in_the_program(master):
    twice = partial(scale, factor=2)
    assert master.submit(twice, 3, offset=1).result(SOON) == 7
    assert master.submit(twice, 3, factor=5).result(SOON) == 15
    assert list(master.map(twice, range(50))) == list(map(twice, range(50)))
    assert master.submit(partial(power, Fraction(1, 2)), 3).result(SOON) == Fraction(1, 8)
    assert master.submit(update_wrapper(partial(scale, factor=4), scale), 3).result(SOON) == 12

    items = ["λ"]
    appending = partial(append, items)
    assert list(master.map(appending, range(20))) == [["λ", number] for number in range(20)]
    assert master.submit(appending, 1).result(SOON) == ["λ", 1]
    items.append("new")
    assert master.submit(appending, 1).result(SOON) == ["λ", "new", 1]


def test_an_argument_that_cannot_be_sent_is_named():
    with pytest.raises(FunctionError, match="the argument factor of scale"):
        code_bundle.from_source(partial(scale, factor=lambda: 1))
