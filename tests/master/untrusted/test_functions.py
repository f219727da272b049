"""A stranger's value may hold a function only if `allow=` covers it, and the reader never calls it."""

import re
import statistics
from fractions import Fraction

import numpy as np
import pytest
from pymw import UntrustedResult
from pymw.results import read_untrusted
from pymw_worker.pickling import values


class Rule:
    @classmethod
    def parse(cls):
        raise AssertionError("it was called")

    @staticmethod
    def double(number):
        return 2 * number

    def apply(self):
        return self


class Strict(Rule): ...


@pytest.mark.parametrize(
    ("function", "allowed", "advice"),
    [
        (Fraction.from_float, Fraction, "allow=[Fraction]"),
        (Fraction.from_float, "fractions", "allow=[Fraction]"),
        (statistics.fmean, "statistics", 'allow=["statistics"]'),
        (np.polynomial.Legendre.fit, "numpy", 'allow=["numpy"]'),
        (Strict.parse, Rule, "allow=[Rule]"),
        (Rule.double, Rule, "allow=[Rule]"),
        (Rule.apply, Rule, "allow=[Rule]"),
    ],
)
def test_a_function_needs_allow_and_the_refusal_says_so(function, allowed, advice):
    data = values.dumps({"convert": function})
    with pytest.raises(UntrustedResult, match=re.escape(advice) + ".* check one before you call it"):
        read_untrusted(data, allow=[Strict, "textwrap"])
    assert read_untrusted(data, allow=[allowed]) == {"convert": function}


def test_a_bound_method_needs_the_class_that_defines_it():
    data = values.dumps(Strict().apply)
    with pytest.raises(UntrustedResult, match=re.escape("allow=[Rule]")):
        read_untrusted(data, allow=[Strict])
    assert type(read_untrusted(data, allow=[Rule])()) is Strict


@pytest.mark.parametrize(
    "data",
    [
        b"cstatistics\nfmean\n(]I1\natR.",
        b"cbuiltins\ngetattr\n(cfractions\nFraction\nS'from_float'\ntR(F1.5\ntR.",
        b"]cstatistics\nsqrt\na.",
        b"]cstatistics\nmath.sqrt\na.",
        b"]cstatistics\nfmean.__globals__\na.",
        b"]cstatistics\nfmean\nq\x00ah\x00}S'unit'\nNsb.",
    ],
    ids=["a call", "a call of a method", "what it imports", "through a module", "its parts", "a change"],
)
def test_allowing_a_library_gives_nothing_but_its_own_functions(data):
    with pytest.raises(UntrustedResult):
        read_untrusted(data, allow=["statistics", "fractions"])
