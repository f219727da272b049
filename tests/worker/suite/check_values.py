"""Canonical pickles: equal bytes for equal values."""

import datetime
import decimal
import hashlib
import pickle
import unittest

from pymw_worker import text
from pymw_worker.errors import Unreturnable
from pymw_worker.pickling import values

try:
    import numpy
except ImportError:
    numpy = None

# Computed with Python 3.11; what counts is that all others agree.
UNDER_PYTHON_3 = "2180f547c355f5c69d33022f843ee5f6e1bcd3a92ab1f2e765783e38c7d63870"
UNDER_EVERY_NUMPY = "55d9ad60886a00995cbed57bbd704e494d63603bd5bf732dd803b7e9e0a52c54"
TYPES_UNDER_PYTHON_3 = "a565967d198684250c2b1166eee7c965f9f24f5ba1a686b4809b2f3a03051ba5"


class Node(object):
    """Something with attributes."""


def built(word):
    """An equal string that is another object."""
    return "".join(list(word))


class EqualValues(unittest.TestCase):
    def same(self, first, second):
        written = values.dumps(first)
        self.assertEqual(written, values.dumps(second))
        return pickle.loads(written)

    def test_shared_and_equal_parts_make_no_difference(self):
        part = ("word", 1.5)
        value = self.same([part, part, "word"], [("word", 1.5), (built("word"), 1.5), built("word")])
        self.assertEqual(value, [part, part, "word"])
        self.same({"key": "key"}, {built("key"): built("key")})

    def test_a_shared_mutable_value_stays_one_object(self):
        for part in ([1], {"a": 1}, Node()):
            found = pickle.loads(values.dumps([part, (part, set([1, 2])), ValueError(part)]))
            self.assertTrue(found[0] is found[1][0] is found[2].args[0])

    def test_sets_are_written_in_one_order(self):
        words = [str(i) for i in range(1000)]
        grown = set(words)
        for word in words[5:]:
            grown.remove(word)
        self.assertEqual(self.same(set(words[:5]), grown), grown)
        self.same(set([8, 0]), set([0, 8]))  # both fall into slot 0 of the hash table: the first one keeps it
        self.same([frozenset([8, 0]), 1], [frozenset([0, 8]), 1])
        nested = self.same(set([frozenset([8, 0]), ("a", 1)]), set([("a", 1), frozenset([0, 8])]))
        self.assertEqual(nested, set([("a", 1), frozenset([8, 0])]))

    def test_objects_and_their_attributes(self):
        first, second = Node(), Node()
        first.words, second.words = set([8, 0]), set([0, 8])
        self.assertEqual(self.same(first, second).words, set([0, 8]))

    def test_common_types_come_back(self):
        for value in [
            None, True, 10**40, -1.5, 2j, "", text.to_bytes("raw"), (), (1,), [[]], {}, {"a": [1, {}]}, set(),
            decimal.Decimal("1.10"), datetime.date(2020, 2, 29), slice, KeyError, len,
        ]:  # fmt: skip
            self.assertEqual(pickle.loads(values.dumps(value)), value)

    def test_the_order_of_a_dictionary_is_kept(self):
        value = pickle.loads(values.dumps(dict([(i, None) for i in (3, 1, 2)])))
        self.assertEqual(list(value), list(dict([(i, None) for i in (3, 1, 2)])))


class EqualPythons(unittest.TestCase):
    """Replicas may run under different versions of Python 3, each with its own hash seed in this suite."""

    def test_plain_data_has_the_same_bytes_under_every_python_3(self):
        value = {
            "numbers": [0, -1, 255, 65536, 2**31, 10**40, 1.5, -0.0, 2j, True, None],
            "strings": ["", "word", text.to_bytes("\x00raw"), "long" * 50000, text.to_bytes("raw") * 50000],
            "sequences": [list(range(1001)), (1,) * 2001, [[(), []]]],
            "sets": [set("word"), set(), frozenset([frozenset(["a", "b"]), ("c", 1)])],
            "stamps": [datetime.datetime(2020, 2, 29, 12, 30), decimal.Decimal("1.10")],
            "mappings": dict([(str(i), i) for i in range(1001)]),
        }
        written = values.dumps(value)
        self.assertEqual(pickle.loads(written), value)
        if text.PYTHON_3:
            self.assertEqual(hashlib.sha256(written).hexdigest(), UNDER_PYTHON_3)

    def test_types_that_pythons_pickle_differently_have_one_form(self):
        import enum
        import fractions
        import pathlib
        import uuid

        Colour = enum.Enum("Colour", "RED GREEN", module="check_values")
        globals()["Colour"] = Colour
        value = [
            fractions.Fraction(-3, 7), pathlib.PurePosixPath("/a/b"), pathlib.PureWindowsPath("c:/x"),
            Colour.GREEN, uuid.UUID(int=5), datetime.datetime(2020, 10, 25, 2, fold=1),
            KeyError("k"), FileNotFoundError(2, "no such file", "name"), ImportError("why", name="n"),
        ]  # fmt: skip
        written = values.dumps(value)
        self.assertEqual(repr(pickle.loads(written)), repr(value))
        self.assertEqual(hashlib.sha256(written).hexdigest(), TYPES_UNDER_PYTHON_3)

    if not text.PYTHON_3:
        del test_types_that_pythons_pickle_differently_have_one_form


class Failed(Exception):
    """An exception with its own constructor."""

    def __init__(self, code, where):
        Exception.__init__(self, "%s at %s" % (code, where))
        self.code = code


class Silent(Exception):
    """An exception that does not call its base class's constructor."""

    def __init__(self, code, where):
        self.where = where


class Exceptions(unittest.TestCase):
    def test_constructors_are_not_needed(self):
        failed, silent = pickle.loads(values.dumps([Failed(7, "home"), Silent(7, "home")]))
        self.assertEqual((type(failed), str(failed), failed.code), (Failed, "7 at home", 7))
        self.assertEqual((type(silent), silent.args), (Silent, Silent(7, "home").args))
        self.assertEqual(silent.where, "home")

    def test_what_cannot_be_pickled_is_left_out(self):
        error = Failed(1, "x")
        error.lock = lambda: 0
        error.itself = error
        found = pickle.loads(values.dumps(error))
        self.assertEqual((type(found), str(found), found.code), (Failed, "1 at x", 1))
        self.assertFalse(hasattr(found, "lock"))
        found = pickle.loads(values.dumps(KeyError(lambda: 0, 2)))
        self.assertEqual((type(found), found.args[1]), (KeyError, 2))

    def test_a_missing_class_leaves_its_name_and_message(self):
        gone = type("Gone", (ValueError,), {"__module__": "no_such_module"})
        found = pickle.loads(values.dumps([1, gone("the reason")]))[1]
        self.assertEqual(str(found), "no_such_module.Gone: the reason")

    def test_a_suppressed_context_is_left_out(self):
        error = KeyError("k")
        error.__context__, error.__suppress_context__ = ValueError("inside"), True
        self.assertEqual(values.dumps(error), values.dumps(KeyError("k")))

    if not text.PYTHON_3:
        del test_a_suppressed_context_is_left_out

    def test_addresses_in_memory_make_no_difference(self):
        first, second = ValueError(repr(Node())), ValueError(repr(Node()))
        self.assertEqual(values.dumps(first), values.dumps(second))


class DifficultValues(unittest.TestCase):
    def test_values_that_contain_themselves(self):
        ring = ["ring"]
        ring.append(ring)
        found = pickle.loads(values.dumps(ring))
        self.assertTrue(found[1] is found)
        node = Node()
        node.friends = set([node])
        found = pickle.loads(values.dumps(node))
        self.assertTrue(list(found.friends)[0] is found)

    def test_values_that_would_explode_without_memo(self):
        tangle = ()
        for _ in range(60):
            tangle = (tangle, tangle)
        self.assertTrue(len(values.dumps(tangle)) < 1000)
        word = "x" * 100000
        many = [word] * 1000
        self.assertTrue(len(values.dumps(many)) < 2 * len(word))

    def test_values_beyond_the_allowance_are_canonical_too(self):
        allowance, values.ALLOWANCE = values.ALLOWANCE, 1000
        try:
            word = "word" * 10
            self.assertEqual(values.dumps([word] * 4), values.dumps([built(word) for _ in range(4)]))
            many = [[i, word] for i in range(1000)]
            self.assertEqual(values.dumps(many), values.dumps([[i, built(word)] for i in range(1000)]))
        finally:
            values.ALLOWANCE = allowance

    def test_what_cannot_be_pickled_is_named(self):
        for value in [lambda: 0, [built, (i for i in [])]]:
            try:
                values.dumps(value)
                self.fail("%r was pickled" % (value,))
            except Unreturnable:
                pass

    def test_names_of_types(self):
        self.assertEqual(values.type_name(1), "int")
        self.assertEqual(values.type_name(KeyError()), "KeyError")
        self.assertEqual(values.type_name(decimal.Decimal()), "decimal.Decimal")


class Arrays(unittest.TestCase):
    def test_arrays_that_were_made_in_different_ways(self):
        array = numpy.arange(100000, dtype="f8")
        written = values.dumps({"a": array, "b": [array[:3], numpy.float64(2)]})
        other = numpy.concatenate([numpy.arange(5.0), numpy.arange(5.0, 100000.0)])
        self.assertEqual(written, values.dumps({"a": other, "b": [other[:3].copy(), numpy.float64(1) * 2]}))
        found = pickle.loads(written)
        self.assertTrue((found["a"] == array).all() and found["a"].dtype == array.dtype)

    def test_structured_and_object_arrays(self):
        for array in [
            numpy.array([(1, 2.5)], dtype=[("a", "i4"), ("b", "f8")]),
            numpy.array([set(["x"]), "y", None], dtype=object),
            numpy.array(["abc", ""]),
            numpy.zeros((3, 4), order="F"),
        ]:
            found = pickle.loads(values.dumps(array))
            self.assertTrue((found == array).all() and found.dtype == array.dtype)
            self.assertEqual(found.flags.fnc, array.flags.fnc)

    def test_arrays_have_the_same_bytes_under_every_numpy(self):
        gaps = numpy.dtype([("a", "i1"), ("b", "f8")], align=True)
        value = [
            numpy.arange(5.0), numpy.arange(3, dtype=">i4"), numpy.array(["a", "bc"]), numpy.float32(2.5),
            numpy.array([1, "x", None], dtype=object), numpy.ones(2, gaps), numpy.ones((2, 3)),
            numpy.array(["2020-01-01"], "M8[D]"), numpy.ma.array([1, 2], mask=[0, 1]), numpy.dtype("c16"),
        ]  # fmt: skip
        written = values.dumps(value)
        self.assertEqual(repr(pickle.loads(written)), repr(value))
        if text.PYTHON_3:
            self.assertEqual(hashlib.sha256(written).hexdigest(), UNDER_EVERY_NUMPY)

    if numpy is None:
        del test_arrays_have_the_same_bytes_under_every_numpy
        del test_arrays_that_were_made_in_different_ways
        del test_structured_and_object_arrays


if __name__ == "__main__":
    unittest.main()
