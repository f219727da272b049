"""A value from a volunteer has every part that was sent, or it is refused by the name of the part."""

import array
import collections
import dataclasses
import pickle
import sys
import threading
import types

import numpy as np
import pandas as pd
import pytest
from pymw import UntrustedResult
from pymw.interfaces.volunteer_check import StateComparison, VolunteerCheck
from pymw.results import read_trusted, read_untrusted
from pymw.results.untrusted import libraries
from pymw_worker.pickling import instances, tables, values

from tests.master.untrusted.calls import Call


class Gauge:
    """Is described by `described`, which knows only its level."""

    def __init__(self, level=0, unit="m"):
        self.level, self.unit = level, unit

    def __reduce__(self):
        return Gauge, (self.level, self.unit)


class Dial(Gauge):
    def __reduce__(self):
        return Dial, (), (self.level, self.unit)


@pytest.fixture
def described(monkeypatch):
    """Describe both classes as an author would who has never heard of units."""
    description = types.SimpleNamespace(
        CALLS={f"{__name__}.Gauge": lambda level, *_: Gauge(level), f"{__name__}.Dial": Dial},
        STATES={f"{__name__}.Dial": lambda made, state: setattr(made, "level", state[0])},
    )
    usual = libraries._description
    monkeypatch.setattr(
        libraries, "_description", lambda name: description if name == "tests" else usual(name)
    )
    libraries._by_class.cache_clear()
    yield
    libraries._by_class.cache_clear()


@pytest.mark.parametrize("cls", [Gauge, Dial])
def test_a_part_that_a_description_ignores_must_have_its_default(cls, described):
    assert read_untrusted(pickle.dumps(cls(3))).level == 3
    with pytest.raises(UntrustedResult, match=rf"{cls.__name__} with the part 1 that PyMW would lose"):
        read_untrusted(pickle.dumps(cls(3, "feet")))


def test_a_refusal_names_the_part_and_ends_with_the_way_out():
    polynomial = np.poly1d([1, 2])
    polynomial.domain = (0, 1)
    with pytest.raises(UntrustedResult, match=r"part 'domain'.*trusted=True.*run code on this one$"):
        read_untrusted(values.dumps(polynomial))


def test_a_refusal_names_the_module_that_only_the_task_has_imported(monkeypatch):
    sent = values.dumps(np.polynomial.Laguerre([1, 2]))
    monkeypatch.delitem(sys.modules, "numpy.polynomial.laguerre")
    with pytest.raises(UntrustedResult, match=r"has not imported numpy\.polynomial\.laguerre: import it"):
        read_untrusted(sent)


def test_a_generator_of_numpy_1_continues_with_its_numbers():
    sent = (
        (  # default_rng(1), as numpy 1.26.4 writes it
            b"\x80\x03cnumpy.random._pickle\n__generator_ctor\nX\x05\0\0\0PCG64"
            b"cnumpy.random._pickle\n__bit_generator_ctor\n\x86R"
        )
        + values.dumps(np.random.PCG64(1).state)[2:-1]
        + b"b."
    )
    assert read_untrusted(sent).random() == 0.5118216247002567


def test_a_part_that_a_later_pandas_adds_is_refused_or_unpickled(monkeypatch):
    usual = pd.Series.__getstate__
    monkeypatch.setattr(pd.Series, "__getstate__", lambda s: usual(s) | {"_unit": vars(s).get("_unit")})
    lengths = pd.Series([1, 2])
    assert read_untrusted(values.dumps(lengths)).equals(lengths)
    lengths._unit = "m"
    with pytest.raises(UntrustedResult, match="Series with the part '_unit'"):
        read_untrusted(values.dumps(lengths))
    assert read_trusted(values.dumps(lengths)).equals(lengths)


def test_holidays_that_an_older_worker_has_left_out_are_not_guessed():
    days = pd.date_range("2020-12-23", periods=2)
    found = read_untrusted(values.dumps(Call(tables.index, (days.to_numpy(), None, "C"))))
    assert found.equals(days) and found.freq is None


def test_numbers_keep_the_size_that_they_had_on_windows():
    data = b"".join(number.to_bytes(4, "little") for number in (1, 2, 3, 4))
    sent = pickle.dumps(Call(array._array_reconstructor, (array.array, "l", 8, data)))
    assert read_untrusted(sent).tolist() == [1, 2, 3, 4]


@dataclasses.dataclass
class Cached:
    x: list

    def __setstate__(self, state):
        self.__dict__.update(state)
        self.x.append("restored")
        self._begin()

    def _begin(self):
        self.cache = {}


@dataclasses.dataclass
class Locked:
    x: list

    def __setstate__(self, state):
        vars(self).update(state, lock=threading.Lock())


def test_an_instance_has_what_its_setstate_restores_or_is_refused():
    value = Cached([1])
    assert vars(read_untrusted(values.dumps(value))) == {"x": [1, "restored"], "cache": {}}
    assert vars(value) == {"x": [1]}
    with pytest.raises(UntrustedResult, match=r"Locked\.__setstate__"):
        read_untrusted(values.dumps(Locked([])))
    as_older_workers_write = values.dumps(value, restore=False)
    assert instances.furnish.__name__.encode() in as_older_workers_write
    with pytest.raises(UntrustedResult, match="cache, which only its __setstate__ computes"):
        read_untrusted(as_older_workers_write)


class Logged(dict):
    def __setitem__(self, key, value):
        super().__setitem__(key, value)
        vars(self).setdefault("log", []).append(key)

    def __getstate__(self):
        return None


class Counted(list):
    count = 0

    def append(self, item):
        super().append(item)
        self.count, self.last = self.count + 1, item

    def extend(self, items):
        for item in items:
            self.append(item)

    def __getstate__(self):
        return {"count": self.count}


class Sized(set):
    def __init__(self, items):
        super().__init__(items)
        self.size = len(self)

    def __reduce__(self):
        return Sized, (sorted(self, reverse=True),)


@dataclasses.dataclass
class Prepared:
    x: int

    def __new__(cls, *_):
        made = super().__new__(cls)
        made.cache = {}
        return made

    def __getstate__(self):
        return {"x": self.x}


def test_an_instance_has_what_its_constructor_and_its_items_restore():
    logged, counted = Logged(), Counted()
    logged["a"] = 1
    counted.extend([[1], [2]])
    for value in (logged, counted, Sized([1, 2]), Prepared(1)):
        sent, real = values.dumps(value), pickle.loads(pickle.dumps(value))
        for found in (read_untrusted(sent, [type(value)]), read_trusted(sent)):
            assert (found, vars(found)) == (real, vars(real))
    found = read_untrusted(values.dumps(counted), [Counted])
    assert found.last is found[-1]


@dataclasses.dataclass
class Viewed:
    x: list

    def __setstate__(self, state):
        vars(self).update(state, views=[state["x"]])


def test_restored_attributes_share_their_parts_with_the_others():
    found = read_untrusted(values.dumps(Viewed([1])))
    assert found.views[0] is found.x


class Kelvin(float):
    def __new__(cls, celsius):
        return super().__new__(cls, celsius + 273)

    def __getnewargs_ex__(self):
        return (self - 273,), {}


class Span(collections.namedtuple("Span", "start stop")):
    def __new__(cls, start, length):
        return super().__new__(cls, start, start + length)

    def __getnewargs__(self):
        return self.start, self.stop - self.start


class Square(collections.namedtuple("Square", "side area")):
    def __new__(cls, side):
        return super().__new__(cls, side, side * side)

    def __getnewargs__(self):
        return (self.side,)


class Lists(dict):
    def __setitem__(self, key, value):
        self.setdefault(key, []).append(value)

    def items(self):
        return [(key, each) for key in self for each in self[key]]


class Keyed(collections.OrderedDict):
    def __init__(self):
        self.key = lambda item: item

    def __reduce__(self):
        return Keyed, ()


class Only:
    def __new__(cls):
        return ONLY


ONLY = object.__new__(Only)


@pytest.mark.parametrize(
    ("value", "part"),
    [
        (Kelvin(20.0), "converted contents"),
        (Span(1, 2), "converted contents"),
        (Lists(a=[1, 2]), "converted contents"),
        (Square(2), "arguments for its __new__"),
        (Keyed(), "the part 'key'"),
        (ONLY, "a singleton's identity"),
    ],
    ids=lambda value: type(value).__name__,
)
def test_an_instance_that_only_its_class_can_build_is_refused_or_unpickled(value, part):
    sent = values.dumps(value)
    with pytest.raises(UntrustedResult, match=f"{type(value).__name__} with {part}"):
        read_untrusted(sent, [type(value)])
    assert read_trusted(sent) == value


@dataclasses.dataclass
class Child:
    parent: object = None

    def __getstate__(self):
        return {"parent": None}


@dataclasses.dataclass
class Parent:
    child: Child

    def __setstate__(self, state):
        vars(self).update(state)
        self.child.parent = self


def test_a_link_that_another_instance_restores_is_refused_or_unpickled():
    parent = Parent(Child())
    parent.child.parent = parent
    sent = values.dumps([parent.child, parent])
    with pytest.raises(UntrustedResult, match=r"Parent\.__setstate__"):
        read_untrusted(sent)
    child, parent = read_trusted(sent)
    assert child.parent is parent


@pytest.mark.parametrize("read", [read_untrusted, read_trusted])
def test_a_record_keeps_its_attributes_and_an_array_of_pandas_its_identity(read):
    assert read(values.dumps(np.rec.array([(1, 2.0)], names="a,b")[0])).b == 2
    for shared in (pd.array(["a"]), pd.date_range("2020", periods=2).array):
        first, second = read(values.dumps([shared, shared]))
        assert first is second


@pytest.fixture
def refused_gauge(monkeypatch):
    monkeypatch.setattr(Gauge, "__del__", lambda self: None, raising=False)


def test_a_refusal_of_several_things_says_why_the_first_is_refused(refused_gauge):
    polynomial = np.poly1d([1, 2])
    polynomial.domain = (0, 1)
    with pytest.raises(UntrustedResult, match=r"part 'domain'.*, and for \S+Gauge"):
        read_untrusted(values.dumps([polynomial, Gauge()]))


def test_a_refusal_is_not_damage_though_a_library_has_replaced_its_module(monkeypatch, refused_gauge):
    """pymoo does that."""
    monkeypatch.setitem(sys.modules, "replaced", object())
    kept = type("Thing", (), {"__module__": "replaced"})
    with pytest.raises(UntrustedResult, match=r"allow=\[Gauge\]|does not help") as refused:
        read_untrusted(values.dumps(Gauge()))
    assert "damaged" not in str(refused.value) and kept


@pytest.mark.parametrize(
    ("first", "second", "where"),
    [
        (np.eye(2), np.eye(2).T, "value.order"),
        ({"a": [1, 0.0]}, {"a": [1, -0.0]}, "value.a.1"),
        (np.dtype("f8"), np.dtype("f8", metadata={"a": 1}), "value.state.8"),
        (pd.Series([1]), pd.Series([1]).set_flags(allows_duplicate_labels=False), "value._flags.allows_"),
    ],
)
def test_state_comparison_sees_what_equality_does_not(first, second, where):
    assert np.all(first == second)
    assert StateComparison().where(first, second).startswith(where)
    assert StateComparison().where(second, pickle.loads(pickle.dumps(second))) is None


def test_generic_warns_once_of_each_difference_and_refusal(caplog):
    check = VolunteerCheck(())
    for value in [[1]] * 50 + [Locked([])] * 2:
        check.check(values.dumps(value), value)
    check.check(values.dumps({"a": 1}), {"a": 2})
    refusal, difference = caplog.messages
    assert "would fail" in refusal and difference.endswith("dict would differ from the real one in value.a")


class Unpicklable:
    def __getstate__(self):
        raise RuntimeError("as a ring of sympy does")


def test_a_part_that_cannot_be_pickled_is_not_a_difference():
    assert StateComparison().where([Unpicklable()], [Unpicklable()]) is None
