"""Tables and masked arrays from volunteers, and what a stranger might make of their forms."""

import datetime
import itertools
import pickle
import random

import numpy as np
import pandas as pd
import pytest
from dateutil import tz
from dateutil.relativedelta import MO
from hypothesis import given, settings
from hypothesis import strategies as st
from pymw import UntrustedResult
from pymw.results import read_trusted, read_untrusted
from pymw_worker.pickling import tables, values

from tests.master.untrusted.calls import Call
from tests.support.soak import rounds

pytestmark = pytest.mark.slow

DAYS = pd.to_datetime(["2020-01-01", "2021-07-01"])
COLUMNS = {
    "integers": [1, 2],
    "floats": [1.5, None],
    "texts": ["x", None],
    "objects": pd.Series([1, "x"], dtype=object),
    "days": DAYS,
    "moments": DAYS.tz_localize("Europe/Paris"),
    "kinds": pd.Categorical(["u", "v"], ordered=True),
    "Int64": pd.array([1, None], dtype="Int64"),
    "Float32": pd.array([1.5, None], dtype="Float32"),
    "boolean": pd.array([True, None], dtype="boolean"),
    "string": pd.array(["s", None], dtype="string"),
    "delays": pd.to_timedelta([1, 2], unit="s"),
}
TABLE = pd.DataFrame(COLUMNS)
PAIRS = pd.MultiIndex.from_product([["a", "b"], [1, 2]], names=["x", "y"])

FRAMES = [
    TABLE,
    pd.DataFrame(),
    pd.DataFrame(np.ones((4, 2)), index=PAIRS),
    TABLE[["floats", "integers"]].groupby("integers").sum(),
]
TIMES = pd.DataFrame({"day": DAYS, "n": [1, 2]}, index=DAYS)
SERIES = [
    TIMES.iloc[0],
    pd.Series([pd.Timestamp("2020-01-01"), pd.NA, np.int64(3)]),
    pd.Series(pd.period_range("2020", periods=2, freq="M")),
    pd.Series(pd.interval_range(0, 2)),
    pd.Series(pd.arrays.SparseArray([0, 1])),
]
SERIES += [TABLE[name] for name in COLUMNS] + [pd.Series([1, 2], index=["p", "q"], name=("n", 1))]
INDEXES = [
    PAIRS,
    DAYS,
    pd.RangeIndex(3),
    pd.Index([3, 4], name="k"),
    pd.date_range("2020", periods=3, tz="UTC"),
]
OTHERS = [
    pd.Timestamp("2020-01-01 03:04:05.123456789"),
    pd.Timestamp("2020-01-01", tz="Europe/Paris"),
    pd.Timestamp("2020-01-01T00:00:00+02:00"),
    pd.Timedelta("1s"),
    pd.NaT,
    pd.NA,
    pd.Categorical(["a", "b", None]),
    pd.Interval(0, 1),
    pd.Period("2020", "M"),
    pd.offsets.MonthEnd(2),
    pd.offsets.DateOffset(months=2),
    pd.offsets.DateOffset(weekday=MO(1)),
    pd.CategoricalDtype(["a"]),
    pd.array([1, None]),
    pd.arrays.SparseArray([0, 0, 1]),
    pd.to_datetime(["2020-01-01"]).array,
    np.ma.array([1, 2, 3], mask=[0, 1, 0], fill_value=7),
    np.ma.array([1.0, 2]),
]


@pytest.mark.parametrize("read", [read_untrusted, read_trusted])
def test_tables_come_back_as_they_were(read):
    for frame in FRAMES:
        pd.testing.assert_frame_equal(read(values.dumps(frame)), frame)
    for series in SERIES:
        pd.testing.assert_series_equal(read(values.dumps(series)), series)
    for index in INDEXES:
        pd.testing.assert_index_equal(read(values.dumps(index)), index, exact=True)
    for value in OTHERS:
        found = read(values.dumps(value))
        assert (type(found), repr(found)) == (type(value), repr(value))


def random_table(chance):
    """Return a table as programs make them: of matrices in either order, with columns added and moved."""
    numbers = np.random.default_rng(chance.randrange(1000))
    kinds = chance.choices(["f8", "f8", "f4", "i8", "m8[ns]", "O"], k=chance.randint(1, 3))
    matrices = [(numbers.random((40, 9)) * 1e6).astype(kind, chance.choice("CF")) for kind in kinds]
    table = pd.concat([pd.DataFrame(each, copy=False) for each in matrices], axis=1, ignore_index=True)
    for name in range(100, 100 + chance.randrange(3)):
        column = chance.choice([numbers.random(40), numbers.random(40), ["x"] * 40, pd.array(range(40))])
        table.insert(chance.randrange(table.shape[1]), name, column)
    return chance.choice([table, table, table.copy(), table.iloc[:, ::-1], table.iloc[:30], table.T])


@pytest.mark.soak
@pytest.mark.parametrize("seed", range(rounds(1, 20)))
def test_sums_of_a_table_have_the_same_digits_as_after_pickle(seed):
    chance = random.Random(seed)
    for _ in range(25):
        table = random_table(chance)
        found, real = read_untrusted(values.dumps(table)), pickle.loads(pickle.dumps(table))
        pd.testing.assert_frame_equal(found, real)
        assert tables.blocks_of(found) == tables.blocks_of(real)
        for axis in (0, 1):
            ours, theirs = (each.select_dtypes("floating").sum(axis=axis) for each in (found, real))
            assert ours.tolist() == theirs.tolist()


def test_a_table_with_the_usual_layout_has_the_form_that_older_programs_read():
    assert len(tables.reducer(pd.DataFrame)(pd.DataFrame(COLUMNS))[1]) == 4


@pytest.mark.parametrize("read", [read_untrusted, read_trusted])
@pytest.mark.parametrize("axes", list(itertools.permutations(range(3))))
def test_an_array_keeps_the_order_of_its_axes_in_memory(read, axes):
    for kind in ("f8", "O"):
        array = np.arange(24).astype(kind).reshape(2, 3, 4).transpose(axes)
        found = read(values.dumps(array))
        assert (found.strides, found.tolist()) == (array.strides, array.tolist())


def test_missing_values_and_types_stay_what_they_are():
    """pandas 2 tells NaN from NA; pandas 3 makes text of a Series of objects that are text."""
    ratios = pd.Series(pd.arrays.FloatingArray(np.array([np.nan, 1.0]), np.array([False, True])))
    texts = pd.Series(["a", None], dtype=object)
    for read in (read_untrusted, read_trusted):
        found = read(values.dumps(ratios)).array
        assert list(found._mask) == [False, True]
        assert np.isnan(found._data[0])
        again = read(values.dumps(texts))
        assert again.dtype == object
        assert again[1] is None


def test_a_type_comes_back_after_it_was_used():
    """pandas keeps its classes of indexes, and hashes, in types that have been used."""
    for dtype in (pd.Int64Dtype(), pd.CategoricalDtype(["a"]), pd.interval_range(0, 2).dtype):
        before = values.dumps(dtype)
        assert hash(dtype) == hash(dtype)
        assert issubclass(dtype.index_class, pd.Index)
        assert values.dumps(dtype) == before
        assert read_untrusted(before) == dtype


@pytest.mark.parametrize(("old", "new"), [("A-DEC", "Y-DEC"), ("2H", "2h"), ("T", "min")])
def test_periods_of_pandas_1_are_read_under_their_new_names(old, new):
    periods = pd.period_range("2020", periods=2, freq=new)
    assert tables.index(("period", periods.asi8, old), None, old).equals(periods)
    months = pd.date_range("2020", periods=3, freq="ME")
    assert tables.index(months.to_numpy(), None, "M").freq == months.freq


def test_an_index_comes_back_though_its_frequency_has_no_name():
    days = pd.date_range("2020", periods=3, freq=pd.DateOffset(years=1))
    assert read_untrusted(values.dumps(days)).equals(days)


def call(name, *parts):
    """The pickle of a call of a form's builder."""
    module, _, function = name.partition(".")
    body = pickle.dumps(parts, 3)[2:-1]
    return b"\x80\x03cpymw_worker." + module.encode() + b"\n" + function.encode() + b"\n" + body + b"R."


ENDLESS = "<f8"
for _ in range(60):
    ENDLESS = (["a", "b"], [ENDLESS, ENDLESS], [0, 0], 1 << 30, False)
ATTACKS = {
    "too few bytes": call("arrays.make", "<f8", (2,), bytes(8)),
    "a shape that overflows": call("arrays.make", "<f8", (1 << 32, 1 << 32), b""),
    "a shape below zero": call("arrays.make", "|b1", (-1, -1), b"1"),
    "elements without a size": call("arrays.make", "|S0", (1 << 30,), b""),
    "objects as bytes": call("arrays.make", "|O", (1,), bytes(8)),
    "objects in a field": call("arrays.make", (["a"], ["|O"], [0], 8, False), (1,), bytes(8)),
    "too few objects": call("arrays.make", "|O", (1 << 40,), [1]),
    "a dtype by a name": call("arrays.make", "object", (1,), bytes(8)),
    "a dtype of several": call("arrays.make", "f8,O", (1,), bytes(16)),
    "a dtype that is endless": call("arrays.make_dtype", ENDLESS),
    "a field beyond the end": call("arrays.make", (["a"], ["<f8"], [4], 8, False), (1,), bytes(8)),
    "another class of arrays": call("arrays.make", "<f8", (1,), bytes(8), "memmap"),
    "a scalar of objects": call("arrays.make_scalar", "|O", bytes(8)),
    "a mask of another shape": call("arrays.masked", np.ones(2), np.ones(3, bool), 1.0),
    "a path of another kind": call("forms.make_path", "Path", "x"),
    "an error of something else": call("raised.build_by_name", "builtins", "ValueError", "x", [1], {}, None),
    "a traceback": call(
        "raised.build_by_name", "builtins", "ValueError", "x", (), {"__traceback__": 1}, None
    ),
    "a cause that is none": call(
        "raised.build_by_name", "builtins", "ValueError", "x", (), {}, (1, None, True)
    ),
    "a column of another kind": call("tables.categorical", ("eval", "1")),
    "codes beyond the categories": call("tables.categorical", ("category", np.array([9]), [1], False)),
    "a frequency of nonsense": call("tables.index", np.ones(1), None, "__import__('os')"),
    "a zone of nonsense": call("tables.timestamp", 1, "ns", "../../etc/passwd"),
    "a unit of nonsense": call("tables.timestamp", 1, "years", None),
    "a frame without indexes": call("tables.frame", 1, 2, [], {}),
    "axes that repeat": call("arrays.make", "<f8", (1, 1, 1), bytes(8), None, (0, 0, 1)),
    "a helper": call("tables.column", np.ones(1)),
    "a helper of arrays": call("arrays.import_numpy"),
}


@pytest.mark.parametrize("name", ATTACKS)
def test_a_form_with_invalid_parts_is_refused(name):
    with pytest.raises(UntrustedResult):
        read_untrusted(ATTACKS[name])


@pytest.mark.parametrize("places", [[0, 0], [0, 1], [2], [-1], [], ["0"]])
def test_a_block_of_columns_that_do_not_fit_is_refused(places):
    parts = pd.RangeIndex(2), pd.RangeIndex(1), [np.ones(1), np.ones(1, int)], {}, False, [(places, "F")]
    with pytest.raises(UntrustedResult, match="invalid block"):
        read_untrusted(values.dumps(Call(tables.frame, parts)))


def test_one_array_cannot_fill_the_memory_as_many_columns():
    parts = pd.RangeIndex(2000), pd.RangeIndex(100_000), [np.zeros(100_000)] * 2000, {}
    with pytest.raises(UntrustedResult, match="more memory"):
        read_untrusted(values.dumps(Call(tables.frame, parts)))


HOUR = datetime.timedelta(hours=1)
ZONES = [*(datetime.timezone(HOUR, name) for name in ("CET", "lab")), tz.gettz("Europe/Paris"), tz.tzutc()]


@pytest.mark.parametrize("zone", ZONES)
def test_times_keep_a_zone_that_its_name_does_not_find(zone):
    days = DAYS.tz_localize(zone)
    index, moment, column = read_untrusted(values.dumps([days, days[1], pd.Series(days)]))
    for found in (index[1], moment, column[1]):
        assert (found.isoformat(), found.tzinfo) == (days[1].isoformat(), zone)


def nested(depth):
    value = 1
    for _ in range(depth):
        inner, value = value, np.empty(1, object)
        value[0] = inner
    return values.dumps(value)


def test_deeply_nested_arrays_are_refused():
    assert read_untrusted(nested(40)).shape == (1,)
    with pytest.raises(UntrustedResult, match="in each other"):
        read_untrusted(nested(60))


def test_a_frame_from_the_memo_does_not_take_forever():
    one = values.dumps(pd.DataFrame({"a": [1]}))
    called = one.index(b"tR.")
    parts = one[2 : called + 1].replace(b"cpymw_worker.tables\nframe\n", b"", 1)
    data = (
        b"\x80\x03cpymw_worker.tables\nframe\nq\x00" + parts + b"q\x010(" + b"h\x00h\x01R" * 100_000 + b"l."
    )
    with pytest.raises(UntrustedResult, match="forever"):
        read_untrusted(data)


seeds = st.sampled_from([values.dumps(value) for value in [*FRAMES, *SERIES, *INDEXES, *OTHERS]])


@given(seeds, st.lists(st.tuples(st.integers(0, 3000), st.binary(max_size=3)), max_size=4))
@settings(max_examples=rounds(100, 1000), deadline=None)
@pytest.mark.soak
def test_altered_tables_are_a_value_or_refused(data, changes):
    made = bytearray(data)
    for place, new in changes:
        start = place % len(made)
        made[start : start + len(new)] = new
    try:
        read_untrusted(bytes(made))
    except UntrustedResult as error:
        assert "\n" not in str(error)


def test_an_array_of_numpys_texts_keeps_their_type():
    found = read_untrusted(values.dumps(pd.array(["a", "bc"], dtype=np.dtype("<U2"))))
    assert (np.asarray(found).dtype, found.tolist()) == (np.dtype("<U2"), ["a", "bc"])
