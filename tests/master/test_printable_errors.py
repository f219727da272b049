"""A rebuilt exception can be printed, even without an attribute that its class needs for that."""

import pickle
import threading

import pytest
from pymw import results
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
