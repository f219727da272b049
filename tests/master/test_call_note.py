"""The exception of a map's call tells which call it was."""

import concurrent.futures
import sys
import traceback

import pymw
import pytest
from pymw.maps import call_note

pytestmark = pytest.mark.moderate


def fit(number, *others):
    if number % 100 == 41:
        raise ValueError("no fit")
    return number


def printed(error):
    return "".join(traceback.format_exception(error))


@pytest.fixture(scope="module")
def master():
    with pymw.Master(pymw.MulticoreInterface(1)) as master:
        yield master


@pytest.mark.parametrize("chunksize", [None, 1, 7])
def test_the_note_names_the_index_and_the_arguments(master, chunksize):
    settings = [{"rate": number / 2} for number in range(90)]
    with pytest.raises(ValueError, match="no fit") as raised:
        list(master.map(fit, range(10, 100), settings, chunksize=chunksize))
    assert printed(raised.value).count("In the map's call at index 31: fit(41, {'rate': 15.5})\n") == 1
    assert raised.value.args == ("no fit",)


@pytest.mark.parametrize("chunksize", [1, 150])
def test_returned_errors_have_their_own_notes_in_any_order(master, chunksize):
    values = master.map(fit, iter(range(150)), errors="return", ordered=False, chunksize=chunksize)
    first, second = sorted(printed(value) for value in values if isinstance(value, ValueError))
    assert "index 141: fit(141)" in first and "index 41: fit(41)" in second


@pytest.mark.parametrize("chunksize", [1, 2])
def test_large_arguments_are_shortened(master, chunksize):
    with pytest.raises(ValueError, match="no fit") as raised:
        master.starmap(fit, [(41, "x" * 10**5, list(range(10**5)), b"y" * 10**5, *range(50))], chunksize)
    (line,) = [line for line in printed(raised.value).splitlines() if line.startswith("In the map's call")]
    assert "fit(41, 'xxx" in line and len(line) < 300


def test_a_call_in_a_thread_is_named_too():
    with concurrent.futures.ThreadPoolExecutor(1) as threads, pymw.Master(threads) as master:
        (error,) = master.map(fit, [41], errors="return")
    assert "index 0: fit(41)" in printed(error)


class Odd:
    def __init__(self, text):
        self.text = text

    def __repr__(self):
        return self.text or sys.exit()


def test_any_repr_gives_one_harmless_line():
    note = call_note.describe("fit", 0, (Odd("a\n  b\x1b[2J"), Odd(""), "two  spaces"))
    assert note == "In the map's call at index 0: fit(a b\\x1b[2J, <Odd>, 'two  spaces')"
