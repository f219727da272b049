"""Permitted values from strangers are read unchanged."""

from __future__ import annotations

import datetime
import enum
import operator
import pickle
from typing import Any

import pytest
from pymw import UntrustedResult, results
from pymw.results import read_untrusted
from pymw.tasks.ending import Ending
from pymw_worker.pickling import values

from tests.master.untrusted.values import ALLOW, ERRORS, INSTANCES, PLAIN, RECORDS, Plain


def same(found: Any, value: Any) -> bool:
    return type(found) is type(value) and (repr(found) == repr(value) or found == value)


@pytest.mark.parametrize("value", PLAIN + ERRORS, ids=lambda value: f"{type(value).__name__}")
def test_plain_data_comes_back_as_it_was(value: Any) -> None:
    assert same(read_untrusted(values.dumps(value)), value)
    for protocol in range(6):
        assert same(read_untrusted(pickle.dumps(value, protocol)), value)


@pytest.mark.parametrize("value", [datetime.datetime(2020, 10, 25, 2), datetime.time(2)], ids=str)
@pytest.mark.parametrize("fold", [0, 1])
def test_a_time_in_the_repeated_hour_of_autumn_keeps_its_fold(value: Any, fold: int) -> None:
    """Times that differ only in `fold` are equal, so no comparison notices its loss."""
    assert read_untrusted(values.dumps(value.replace(fold=fold))).fold == fold


def test_a_week_comes_back_as_the_tuple_that_pickle_makes_of_it() -> None:
    week = datetime.date(2020, 1, 1).isocalendar()
    assert same(read_untrusted(values.dumps(week)), tuple(week))


@pytest.mark.parametrize("value", INSTANCES + RECORDS, ids=lambda value: type(value).__name__)
def test_instances_of_allowed_classes_come_back_as_they_were(value: Any) -> None:
    assert same(read_untrusted(values.dumps(value), ALLOW), value)
    if isinstance(value, enum.Flag) and value.__reduce_ex__(2)[0] is operator.or_:
        return  # only the first releases of Python 3.11 write this form, and no worker does
    for protocol in range(2, 6):
        assert same(read_untrusted(pickle.dumps(value, protocol), ALLOW), value)


@pytest.mark.parametrize("value", INSTANCES + RECORDS, ids=lambda value: type(value).__name__)
def test_instances_records_and_exceptions_of_the_program_need_no_allowance(value: Any) -> None:
    assert same(read_untrusted(values.dumps(value)), value)


@pytest.mark.parametrize("value", INSTANCES, ids=lambda value: type(value).__name__)
def test_a_refused_value_is_kept_and_names_what_would_read_it(
    value: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    cls = Plain if type(value) is list else type(value)
    monkeypatch.setattr(cls, "__del__", lambda self: None, raising=False)
    with pytest.raises(UntrustedResult, match=r"allow=\[[\w.]+\]") as caught:
        read_untrusted(values.dumps(value))
    assert "tests.master.untrusted.values." in caught.value.asked
    assert same(read_untrusted(caught.value.data, ALLOW), value)


def test_arrays_and_scalars_of_numpy_come_back_as_they_were() -> None:
    np = pytest.importorskip("numpy")
    record = [("a", "f8"), ("b", "i4", (2,)), ("c", "<M8[us]"), ("d", "U3")]
    whole = [
        np.float64(1.5),
        np.int8(-3),
        np.bool_(True),
        np.str_("abc"),
        np.bytes_(b"q"),
        np.datetime64("2020-01-01"),
        np.timedelta64(3, "s"),
        np.complex64(1j),
        np.array([(1, 2.0)], [("x", "i4"), ("y", "f8")])[0],
        np.arange(10),
        np.asfortranarray(np.arange(12.0).reshape(3, 4)),
        np.arange(24).reshape(2, 3, 4).transpose(1, 0, 2),
        np.arange(24).reshape(2, 3, 4).transpose(1, 2, 0),
        np.zeros((0, 3)),
        np.array("x"),
        np.array(["a", "bcd"]),
        np.zeros(3, record),
        np.zeros(2, np.dtype([("a", "i1"), ("b", "f8")], align=True)),
        np.array(["2020-01-01"], "M8[D]"),
        np.arange(3, dtype=">i4"),
        np.array([[1, "a"], [None, 2.5]], dtype=object),
    ]
    for value in whole:
        pickles = [] if value.dtype.hasobject else [pickle.dumps(value, protocol) for protocol in range(6)]
        for data in [values.dumps(value), *pickles]:
            found = read_untrusted(data)
            assert type(found) is type(value)
            assert found.dtype.newbyteorder("=") == value.dtype.newbyteorder("=")  # setstate turns it round
            assert np.array_equal(found, value)
    assert read_untrusted(pickle.dumps(np.arange(3))).flags.writeable
    for value in whole:
        assert same(read_untrusted(values.dumps(value)), value)
    shared = np.arange(3)
    for data in (pickle.dumps([shared, shared]), values.dumps([shared, shared])):
        one, other = read_untrusted(data)
        assert one is other


def test_shared_objects_stay_shared() -> None:
    inner = Plain([])
    inner.x = [inner, inner]
    found = read_untrusted(pickle.dumps(inner), [Plain])
    assert found.x[0] is found.x[1] is found


def test_a_value_of_python_2_is_read() -> None:
    assert read_untrusted(b"\x80\x02U\x03abc.") == "abc"
    assert read_untrusted(b"\x80\x02U\x02\xc3\xa9.") == b"\xc3\xa9", "its encoding is unknown"
    assert read_untrusted(b"\x80\x02c__builtin__\nset\n]K\x01a\x85R.") == {1}
    error = read_untrusted(b"\x80\x02cexceptions\nValueError\nU\x02no\x85R.")
    assert repr(error) == "ValueError('no')"


def test_a_class_that_cannot_be_built_cannot_be_allowed() -> None:
    for cls in (type("Meta", (type,), {}), type({}.keys()), property):
        with pytest.raises(TypeError, match="cannot be allowed"):
            read_untrusted(b"N.", [cls])


def test_an_untrusted_result_is_the_error_of_its_task(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Plain, "__del__", lambda self: None, raising=False)
    end = Ending("value", pickle.dumps(Plain(1)))
    value, error = results.value_of(end, results.untrusted_reader())
    assert value is None
    assert isinstance(error, UntrustedResult)
    assert "Plain" in str(error)
    assert end.status == "unread"


def test_an_exception_that_is_not_read_leaves_its_name_and_text() -> None:
    for raised in (SystemExit(0), StopIteration(1)):
        end = Ending("exception", pickle.dumps(raised), type="Name", message="text")
        _, error = results.value_of(end, results.untrusted_reader())
        assert repr(error) == "TaskError('Name: text')"
