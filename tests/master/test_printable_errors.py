"""A rebuilt exception can be printed, even without an attribute that its class needs for that."""

import pickle
import threading

import pytest
from pymw import TaskError, results
from pymw.interfaces.pool import returned
from pymw.results.untrusted import program_classes
from pymw.tasks import ending
from pymw_worker.pickling import values

SUBCLASSES = []


class Registered(Exception):
    def __init_subclass__(cls, code):
        SUBCLASSES.append(cls)


class Busy(Registered, code=1):
    def __init__(self):
        self.lock, self.step = threading.Lock(), 17

    def __str__(self):
        return f"locked: {self.lock.locked()}"

    def __repr__(self):
        return f"Busy({self.lock.locked()})"


class Guarded(Exception):
    """Its message does not need the attribute."""


ROADS = {
    "pool": lambda value: results.read_trusted(returned.dumps(value)),
    "trusted": lambda value: results.read_trusted(values.dumps(value)),
    "volunteer": lambda value: results.read_untrusted(values.dumps(value)),
}


@pytest.mark.parametrize("road", ROADS)
def test_an_exception_shows_the_worker_s_message(road):
    error, (returned_error,) = ROADS[road](Busy()), ROADS[road]([Busy()])
    for each in (error, returned_error, pickle.loads(pickle.dumps(error)), ROADS[road](error)):
        assert isinstance(each, Busy) and each.step == 17
        assert (str(each), repr(each)) == ("locked: False", "Busy('locked: False')")
    assert [Busy] == SUBCLASSES and program_classes.all_own()[__name__, "Busy"] is Busy


@pytest.mark.parametrize("road", ROADS)
def test_an_exception_that_can_be_printed_keeps_exactly_its_class(road):
    original = Guarded("stuck")
    original.lock = threading.Lock()
    error = ROADS[road](original)
    assert (type(error), vars(error), str(error)) == (Guarded, {}, "stuck")


def test_the_exception_of_an_earlier_release_s_worker_shows_its_message():
    bare = Busy()
    del bare.lock
    end = ending.Ending(ending.EXCEPTION, values.dumps(bare), "Busy", "locked: True")
    _, error = results.value_of(end)
    assert isinstance(error, Busy) and str(error) == "locked: True"


class Net:
    def __init__(self):
        self.name = "small\x1b"

    def __call__(self):
        raise AssertionError("a stranger has made it run")

    def step(self):
        return self.name


class Study:
    """Like a matrix of sympy or a graph of networkx, it needs a callable part for its text."""

    def __init__(self, part):
        self.part = part

    def __repr__(self):
        return self.part.name if isinstance(self.part, Net) else self.part.__self__.name


class Diverged(Exception):
    def __init__(self, net):
        self.net, self.step = net, 17

    def __str__(self):
        return self.net.name


def from_volunteer(error, allow=()):
    end = ending.Ending(ending.EXCEPTION, values.dumps(error))
    return results.value_of(end, results.untrusted_reader(allow))[1]


@pytest.mark.parametrize(
    ("original", "allow"),
    [(Diverged(Net()), []), (ValueError(Study(Net())), []), (KeyError(Study(Net().step)), [Net])],
    ids=["its own text", "the text of an argument", "a function"],
)
def test_an_exception_that_arrives_without_a_callable_part_shows_the_worker_s_message(original, allow):
    original.step, original.__cause__ = 17, OSError(2, "gone", "data.txt")
    error = from_volunteer(original, allow)
    assert isinstance(error, type(original)) and error.step == 17
    assert str(error) == r"small\x1b" and repr(error).startswith(type(original).__name__)
    assert (type(error.__cause__), error.__cause__.filename) == (FileNotFoundError, "data.txt")


def test_it_keeps_exactly_its_class_if_its_text_cannot_need_that_part():
    original = Guarded("stuck")
    original.net = Net()
    error = from_volunteer(original)
    assert (type(error), str(error)) == (Guarded, "stuck") and not callable(error.net)


@pytest.mark.parametrize("cls", [ValueError, Guarded])
def test_it_keeps_exactly_its_class_if_a_stand_in_can_show_that_part(cls):
    error = from_volunteer(cls("stuck", {"nets": [Net(), Net()]}, (1, 2)))
    assert type(error) is cls and str(error).count("Net(name=") == 2


def test_it_shows_the_worker_s_message_if_a_stand_in_cannot_be_shown():
    cyclic, nested = Net(), Net()
    cyclic.root, nested.study = cyclic, Study(Net())
    for net in (cyclic, nested):
        assert str(from_volunteer(ValueError(net))) == f"<{__name__}.Net object>"


class Final(type):
    def mro(cls):
        for base in cls.__bases__:
            if isinstance(base, Final):
                raise base.objection("it is final")
        return super().mro()


class Sealed(Diverged, metaclass=Final):
    objection = TypeError


class Closed(Diverged, metaclass=Final):
    objection = RuntimeError


@pytest.mark.parametrize("cls", [Sealed, Closed])
def test_a_class_that_forbids_subclasses_gives_way_to_a_task_error_and_the_chain_stays(cls):
    original = KeyError("outer")
    original.__cause__ = cls(Net())
    original.__cause__.__cause__ = OSError(2, "gone")
    error = from_volunteer(original)
    assert type(error) is KeyError and type(error.__cause__) is TaskError
    assert str(error.__cause__) == rf"{__name__}.{cls.__name__}: small\x1b"
    assert type(error.__cause__.__cause__) is FileNotFoundError
