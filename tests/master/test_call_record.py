"""Each form in which a call comes back gives the same record, whatever a volunteer has written."""

import pickle
from decimal import Decimal
from fractions import Fraction

import numpy
import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st
from pymw import results
from pymw.boinc.protocol.abilities import StoredPiece
from pymw.interfaces.packing import call_endings, job
from pymw.interfaces.packing.parts import Parts
from pymw.programs.bundles import several_calls
from pymw.results import call_record, grouped_calls, pickled_items
from pymw.results.call_record import CallLog, CallRecord
from pymw.tasks import ending
from pymw.tasks.ending import Ending
from pymw_worker.formats import log, parts
from pymw_worker.pickling import values
from pymw_worker.task_process.call_checks import REPORT
from pymw_worker.wrappers.calls import fixed

pytestmark = pytest.mark.moderate

OBJECTS = [Decimal(1), Fraction(1, 3), numpy.arange(3), numpy.float32(2), KeyError("k"), {1, 2}]
VALUES = st.recursive(
    st.none() | st.integers() | st.text(max_size=3) | st.binary(max_size=3) | st.sampled_from(OBJECTS),
    lambda inner: (
        st.lists(inner, max_size=5).map(tuple)
        | inner.map(lambda each: [each, each])
        | st.dictionaries(st.integers(), inner, max_size=3)
    ),
    max_leaves=6,
)


@settings(derandomize=True, deadline=None, max_examples=60)
@given(st.lists(VALUES, max_size=5), st.integers(0, 5))
@example(list(range(2000)), 5)
@example(OBJECTS * 2, 0)
def test_the_values_beside_a_refused_one_are_those_of_single_calls(returned, place):
    returned = list(map(fixed, [*returned[:place], print, *returned[place:]]))
    read = results.untrusted_reader()
    result = grouped_calls.result_of(Ending(ending.VALUE, values.dumps((7, returned, {}))), read)
    for position, expected in enumerate(returned, 7):
        value, error = results.value_of(call_record.ending_of(result.record(position), {}), read)
        assert error.asked if expected is print else repr(value) == repr(expected)
    assert result.record(6) is result.record(7 + len(returned)) is None


@pytest.mark.parametrize("failure", [(10**5000, "", None), ("E", [[]], None), ("E", "", 10**5000)])
def test_a_failure_that_is_not_text_is_refused_in_each_form(failure):
    read, result = results.untrusted_reader(), ([None], {0: failure})
    assert grouped_calls.result_of(Ending(ending.VALUE, pickle.dumps(result)), read) is None
    assert grouped_calls.of_part(parts.Record(parts.FAILURE, pickle.dumps((*failure, ""))), read) is None
    assert not several_calls.is_result(result, 1)
    assert not job.each_agrees(lambda *_: True)(result, result)


def test_values_that_share_an_object_are_not_cut_apart():
    shared = [1]
    assert pickled_items.of_first_list(values.dumps(([shared, shared], {}))) is None


@settings(derandomize=True, deadline=None, max_examples=300)
@given(
    st.integers(0, 70), st.integers(0, 3), st.binary(max_size=3) | st.sampled_from([b"(", b"0", b"2", b"e"])
)
def test_a_damaged_pickle_raises_nothing_and_does_not_grow_much(offset, size, damage):
    data = pickle.dumps(([print, [1, (2, 3)], {"a": b"b"}], {}), 3)
    data = data[:offset] + damage + data[offset + size :]
    assert len(pickled_items.of_first_list(data) or b"") <= 9 * len(data)


def test_a_log_supplies_no_fact_of_the_project_or_the_program():
    forged = (
        "host",
        "quorum",
        "boinc-platform",
        "join-script",
        "fpops",
        "processors",
        "modules",
        "changed_input",
    )
    record = CallRecord(ending.VALUE, log=CallLog(dict.fromkeys((*forged, "python"), "3")))
    assert call_record.ending_of(record, {"host": "7"}).facts == {"host": "7", "python": "3"}


@pytest.mark.parametrize("is_old_worker", [False, True])
def test_output_and_findings_of_parts_arrive_once(is_old_worker):
    printed = [b"one \xff\n", b"", b"two\n", b"three\n"]
    found = [f"{REPORT}loaded-module m{number}:1\n".encode() for number in range(4)]
    of_job, stream = Parts(), b""
    for number in range(3):
        written = log.Log({"stderr-cut": str(len(stream))}, b"", printed[number] + found[number], "")
        data = parts.Part(number, [parts.Record(parts.VALUE, b"N.")], written).pack()
        of_job.add(StoredPiece("job", number + 1, str(number), True, 1, data))
        stream += written.stderr if is_old_worker else printed[number]
    stream += printed[3] + (found[3] if is_old_worker else b"".join(found))
    final = CallLog.of_file(log.Log({"stderr-cut": "0"}, b"", stream, ""))
    of_job.add_final_log(call_record.ending_of(CallRecord(ending.VALUE, log=final), {}))
    end = call_record.ending_of(
        CallRecord(ending.VALUE, log=of_job.with_unshown(CallLog(findings=of_job.findings))), {}
    )
    assert end.stderr == b"".join(printed).decode(errors="replace")
    assert (end.findings.take(), end.findings.take()) == (b"".join(found).decode(), "")
    assert end.facts["modules"] == "m0:1 m1:1 m2:1 m3:1"


@pytest.mark.parametrize("status", [ending.UNRETURNABLE, ending.UNLOADABLE])
def test_a_job_s_findings_come_first_with_a_call_whose_files_are_reported(status):
    statuses = [status, ending.EXCEPTION, ending.VALUE]
    finished = [
        call_endings.FinishedCall(number, CallRecord(each), {}, None) for number, each in enumerate(statuses)
    ]
    ends = call_endings.endings_of(Parts(), finished)
    assert [end.status for _, end in ends] == [ending.EXCEPTION, ending.VALUE, status]


def test_a_failure_in_an_older_worker_s_part_has_its_traceback():
    record = parts.Record(parts.FAILURE, pickle.dumps(("KeyError", "7", None, "in solve")))
    assert grouped_calls.of_part(record, pickle.loads).traceback == "in solve"
