"""The program's own classes: which come back from strangers, and that nothing of theirs runs."""

import contextlib
import dataclasses
import enum
import pickle
import types
from collections import namedtuple

import pytest
from hypothesis import given
from hypothesis import strategies as st
from pymw import UntrustedResult
from pymw.results import read_untrusted
from pymw.results.untrusted import program_classes as program
from pymw_worker.pickling import values

ran = []


class Descriptor:
    def __get__(self, instance, owner):
        ran.append("get")

    def __set__(self, instance, value):
        ran.append("set")


@dataclasses.dataclass
class Watched:
    x: object
    y: object = Descriptor()

    def __new__(cls, *args):
        ran.append("new")
        return object.__new__(cls)

    def __post_init__(self):
        ran.append("post_init")

    def __setattr__(self, name, value):
        ran.append("setattr")

    @property
    def total(self):
        ran.append("property")


@dataclasses.dataclass(frozen=True)
class Key:
    x: object


@dataclasses.dataclass(frozen=True)
class OwnHash:
    x: object

    def __hash__(self):
        ran.append("hash")
        return 1


@dataclasses.dataclass
class Deleting:
    x: object

    def __del__(self):
        ran.append("del")


@dataclasses.dataclass
class Proxy:
    x: object

    def __getattribute__(self, name):
        ran.append("getattribute")


class Meta(type):
    def __getattribute__(cls, name):
        ran.append("meta")
        return super().__getattribute__(name)


@dataclasses.dataclass
class OfMeta(metaclass=Meta):
    x: object


class Registering(enum.EnumMeta):
    """Acts when a class is made or called, not when it is looked at."""

    def __call__(cls, *args):
        ran.append("call")


class Counting(type):
    def __call__(cls, *args):
        ran.append("call")


@dataclasses.dataclass
class Counted(metaclass=Counting):
    x: object


class Switch(enum.Flag, metaclass=Registering):
    ONE = 1
    TWO = 2


class Ordinary:
    def __new__(cls):
        ran.append("new")

    def __init__(self):
        ran.append("init")

    def __setattr__(self, name, value):
        ran.append("setattr")


class Forwarding:
    def __getattr__(self, name):
        ran.append("getattr")


class Exit(SystemExit):
    pass


class Finder(enum.Flag):
    ONE = 1

    @classmethod
    def _missing_(cls, value):
        ran.append("missing")


Pair = namedtuple("Pair", "a b")


def new(name, state=b"}X\x01\x00\x00\x00xK\x01X\x01\x00\x00\x00yK\x02u"):
    """The pickle of an instance with these attributes."""
    return b"\x80\x03c" + __name__.encode() + b"\n" + name.encode() + b"\n)\x81" + _marked(state) + b"b."


def _marked(state):
    return state[:1] + b"(" + state[1:]


@pytest.fixture(autouse=True)
def nothing_ran():
    ran.clear()
    yield
    assert ran == []


def test_a_dataclass_is_built_without_running_a_line_of_it():
    found = read_untrusted(new("Watched"))
    assert type(found) is Watched
    assert object.__getattribute__(found, "__dict__") == {"x": 1, "y": 2}


def test_a_plain_class_is_built_in_the_same_way():
    found = read_untrusted(new("Ordinary"))
    assert (type(found), vars(found)) == (Ordinary, {"x": 1, "y": 2})


def test_a_function_s_plain_class_is_found_unless_another_has_its_name():
    def make():
        class Local:
            pass

        return Local

    classes = [make()]
    data = b"\x80\x04c" + f"{__name__}\n{classes[0].__qualname__}\n".encode() + b")\x81."
    assert type(read_untrusted(data)) is classes[0]
    classes.append(make())
    with pytest.raises(UntrustedResult, match="Local"):
        read_untrusted(data)


def test_python_s_own_classes_are_not_taken_for_those_that_a_call_has_made():
    with pytest.raises(UntrustedResult, match="DynamicClassAttribute"):
        read_untrusted(b"\x80\x03ctypes\nDynamicClassAttribute\n)\x81.")


@pytest.mark.parametrize("name", ["Deleting", "Proxy", "OfMeta", "Forwarding", "Exit", "pytest", "new"])
def test_classes_that_would_run_something_are_refused(name):
    with pytest.raises(UntrustedResult):
        read_untrusted(new(name))
    ran.clear()  # Meta is asked by pytest


def test_a_field_that_is_a_descriptor_may_be_kept_under_another_name():
    found = read_untrusted(new("Watched", b"}X\x01\0\0\0xK\x01X\x02\0\0\0_yK\x02u"))
    assert vars(found) == {"x": 1, "_y": 2}
    with pytest.raises(UntrustedResult, match="without its field x"):
        read_untrusted(new("Watched", b"}X\x01\0\0\0yK\x02u"))


def test_a_metaclass_that_only_makes_classes_is_not_called():
    assert vars(read_untrusted(new("Counted"))) == {"x": 1, "y": 2}
    assert read_untrusted(b"\x80\x03c" + __name__.encode() + b"\nSwitch\nK\x03\x85R.").value == 3


def test_a_property_or_method_cannot_be_replaced():
    for name in (b"total", b"__class__", b"__post_init__"):
        attributes = b"}X\x01\x00\x00\x00xK\x01X" + bytes([len(name), 0, 0, 0]) + name + b"K\x02u"
        if name == b"total":  # Python asks a property before an attribute of its name
            assert read_untrusted(new("Watched", attributes)).total is None
            assert ran.pop() == "property"
            continue
        with pytest.raises(UntrustedResult, match=name.decode()):
            read_untrusted(new("Watched", attributes))


def test_a_dataclass_is_a_key_unless_its_hash_is_its_own():
    assert read_untrusted(pickle.dumps({Key(1): Key((2,))})) == {Key(1): Key((2,))}
    one = new("OwnHash")[2:-1]
    for data in (
        b"\x80\x03}" + one + b"Ns.",
        b"\x80\x03}" + one + b"\x85Ns.",
        b"\x80\x04\x8f(" + one + b"\x90.",
    ):
        with pytest.raises(UntrustedResult, match="as a key"):
            read_untrusted(data)


@dataclasses.dataclass(eq=False)
class Node:
    neighbours: dict


def test_a_key_that_is_hashed_by_identity_may_contain_itself():
    one, other = Node({}), Node({})
    one.neighbours[other], other.neighbours[one] = 1, 2
    found, weights = read_untrusted(values.dumps((one, {one: 3})))
    assert weights[found] == 3
    assert [each.neighbours[found] for each in found.neighbours] == [2]


def test_flags_that_define_missing_are_refused():
    with pytest.raises(UntrustedResult):
        read_untrusted(b"\x80\x03c" + __name__.encode() + b"\nFinder\nK\x07\x85R.")


def test_only_classes_of_the_program_are_found():
    assert program.find((__name__, "Pair")) is Pair
    for key in [
        ("dataclasses", "Field"), ("ast", "AST"), ("subprocess", "Popen"),
        ("urllib.error", "HTTPError"),
        ("pymw.tasks.options", "Options"), ("no_such_module", "X"), (__name__, "dataclasses.Field"),
        (__name__, "Pair._make"), (__name__, "UntrustedResult"),
    ]:  # fmt: skip
        assert program.find(key) is None


def test_a_module_that_makes_its_names_when_asked_is_not_asked(monkeypatch):
    lazy = types.ModuleType("lazy")
    lazy.__getattr__ = ran.append
    monkeypatch.setitem(__import__("sys").modules, "lazy", lazy)
    assert program.find(("lazy", "Thing")) is None


names = st.sampled_from(["Watched", "Key", "Pair", "Deleting", "Proxy", "OwnHash", "Finder", "Ordinary"])
pieces = st.sampled_from(
    [
        b")\x81",
        b"\x85R",
        b"}",
        b"b",
        b"K\x01",
        b"\x86\x81",
        b"X\x01\x00\x00\x00x",
        b"s",
        b"\x94",
        b"h\x00",
        b"(",
    ]
)


@given(names, st.lists(pieces, max_size=12), st.lists(pieces, max_size=12))
def test_no_pickle_runs_code_of_the_program_s_classes(name, before, after):
    one = b"c" + __name__.encode() + b"\n" + name.encode() + b"\n"
    with contextlib.suppress(UntrustedResult):
        read_untrusted(b"\x80\x03" + b"".join(before) + one + b"".join(after) + b".")
    assert ran == []
