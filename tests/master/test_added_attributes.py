"""Tasks get the attributes that libraries leave out of their pickles."""

import collections
import datetime
import decimal
import fractions
import io
import pathlib
import pickle
import random
import threading
from functools import cached_property
from types import SimpleNamespace

import numpy as np
import pandas as pd
import pymw
import pytest
from pymw import results
from pymw.interfaces.pool import returned
from pymw.programs.changes.key_pickler import Hashing, KeyPickler
from pymw.programs.pickles import pickling
from pymw.results.untrusted import stand_ins
from pymw_worker.pickling import added_attributes, lost_classes, omitted_attributes, returned_parts
from pymw_worker.task_process.contents import Contents

from tests.master.programs import run_program, write

pytestmark = pytest.mark.moderate


class Signal(np.ndarray):
    unit = "m"

    @cached_property
    def peak(self):
        return int(self.max())


class Slotted(np.ndarray):
    __slots__ = ("origin",)


class Selective(np.ndarray):
    def __reduce_ex__(self, protocol):
        return super().__reduce_ex__(protocol)


class Tally(collections.Counter):
    def __init__(self, *counts):
        super().__init__(*counts)
        self.unit = "m"


class Groups(collections.defaultdict): ...


class Day(datetime.date): ...


class Price(decimal.Decimal): ...


class Ratio(fractions.Fraction): ...


class Folder(pathlib.PurePosixPath): ...


class Weighted(pd.DataFrame):
    def weighted_sum(self):
        return int((self.a * self.a).sum())


MAKERS = {
    "frame": lambda: pd.DataFrame({"a": [1, 2]}),
    "series": lambda: pd.Series(["x", "y"], name="a"),
    "index": lambda: pd.Index([3, 4]),
    "dates": lambda: pd.date_range("2020", periods=2),
    "levels": lambda: pd.MultiIndex.from_tuples([(1, "a")]),
    "range": lambda: pd.RangeIndex(2),
    "periods": lambda: pd.period_range("2020", periods=2),
    "durations": lambda: pd.timedelta_range("1s", periods=2),
    "intervals": lambda: pd.interval_range(0, 2),
    "categories": lambda: pd.CategoricalIndex(["a"]),
    "records": lambda: np.rec.array([(1, 2)], names="a,b"),
    "subclass": lambda: np.arange(3).view(Signal),
    "large": lambda: np.arange(500_000).view(Signal),
    "slotted": lambda: np.arange(3).view(Slotted),
    "masked": lambda: np.ma.array([1, 2], mask=[0, 1]),
    "counter": lambda: collections.Counter("aab"),
    "groups": lambda: Groups(list, a=[1]),
    "day": lambda: Day(2020, 1, 2),
    "price": lambda: Price("1.5"),
    "ratio": lambda: Ratio(1, 3),
    "folder": lambda: Folder("a/b"),
}


@pytest.fixture(scope="module")
def master():
    with pymw.Master("multicore", max_workers=1) as opened:
        yield opened


@pytest.mark.parametrize("kind", MAKERS)
def test_an_argument_and_a_variable_have_their_present_attributes(master, kind):
    value = MAKERS[kind]()

    def look(argument=None):
        seen = value if argument is None else argument
        return getattr(seen, "origin", None), repr(seen)

    for origin in (None, "lab", "field"):
        if origin:
            value.origin = origin
        assert master.submit(look).result() == look()
        assert master.submit(lambda each: getattr(each, "origin", None), value).result() == origin


@pytest.mark.parametrize("kind", MAKERS)
def test_the_pickle_of_an_object_without_any_has_no_further_steps(kind):
    value = MAKERS[kind]()
    getattr(value, "str", None)
    assert b"operator" not in pickling.dumps(value)[0]
    assert not added_attributes.of(pickle.loads(pickle.dumps(value)))


def test_a_group_has_its_name(master):
    groups = pd.DataFrame({"site": ["a", "b"], "x": [1, 2]}).groupby("site")[["x"]]
    assert list(groups.apply(lambda group: master.submit(getattr, group, "name").result())) == ["a", "b"]


def test_private_attributes_and_cycles_arrive_and_a_lock_is_named(caplog):
    signal = np.arange(3).view(Signal)
    vars(signal).update(unit="mm", _rate=50, whole=signal, guard=threading.Lock())
    copy = pickle.loads(pickling.dumps(signal)[0])
    assert (copy.unit, copy._rate, copy.whole is copy) == ("mm", 50, True)
    assert "the attribute guard of a Signal" in caplog.text


def test_a_class_with_its_own_pickling_decides():
    value = np.arange(3).view(Selective)
    value.cache = 1
    assert not vars(pickle.loads(pickling.dumps(value)[0]))


def test_a_table_s_private_attribute_arrives():
    table = MAKERS["frame"]()
    table._source = "lab"
    assert pickle.loads(pickling.dumps(table)[0])._source == "lab"


@pytest.fixture
def lost(monkeypatch):
    names = []
    monkeypatch.setattr(omitted_attributes, "_receivers", [names.append])
    return names


@pytest.mark.parametrize("portable", [False, True])
@pytest.mark.parametrize("kind", MAKERS)
def test_a_returned_value_reports_only_what_it_loses(kind, portable, lost):
    value = MAKERS[kind]()
    for cached in "str", "peak":
        getattr(value, cached, None)
    returned.dumps(value, portable)
    assert not lost
    value.origin = "lab"
    copy = pickle.loads(returned.dumps({"fits": [SimpleNamespace(data=value)]}, portable))["fits"][0].data
    assert (copy.origin, repr(copy), lost) == ("lab", repr(value), [])
    value.origin = threading.Lock()
    returned.dumps(value, portable)
    assert lost == [f"{type(value).__name__}.origin"]


@pytest.mark.parametrize("kind", [*list(MAKERS)[: list(MAKERS).index("groups")], "number"])
def test_a_stranger_s_value_has_its_class_and_attributes(kind, lost):
    value = Celsius(20) if kind == "number" else MAKERS[kind]()
    object.__setattr__(value, "origin", ["lab"])
    keeps_private = kind in ("subclass", "large", "counter", "number")
    if keeps_private:
        value._scale = 2
    data = returned.dumps(value, portable=True)
    copy = results.read_untrusted(data, [Signal, Slotted])
    assert (type(copy), repr(copy), copy.origin, lost) == (type(value), repr(value), ["lab"], [])
    assert not keeps_private or copy._scale == 2
    stand_ins.describe(data, {})


@pytest.mark.parametrize("unit", [None, "mm"])
def test_a_subclass_of_arrays_needs_allow(unit):
    value = MAKERS["subclass"]()
    vars(value).update({"unit": unit} if unit else {})
    data = returned.dumps(value, portable=True)
    with pytest.raises(pymw.UntrustedResult, match=r"allow=\[.*Signal"):
        results.read_untrusted(data)
    copy = results.read_untrusted(data, [Signal])
    assert (type(copy), list(copy), copy.unit) == (Signal, [0, 1, 2], unit or "m")


@pytest.mark.parametrize("portable", [False, True])
def test_a_returned_table_has_all_attributes_that_can_be_pickled(portable, lost):
    table = MAKERS["frame"]()
    vars(table).update(unit="mm", whole=table, guard=threading.Lock())
    read = results.read_untrusted if portable else results.read_trusted
    data = returned.dumps(table, portable)
    copy = read(data)
    assert (copy.unit, copy.whole is copy, list(copy.a), lost) == ("mm", True, [1, 2], ["DataFrame.guard"])
    assert stand_ins.describe(data, {}).state["unit"] == "mm"


@pytest.mark.parametrize(
    ("make", "attributes"),
    [
        *(
            (MAKERS["frame"], each)
            for each in [{"sum": 1}, {"_mgr": 1}, {"index": 1}, {"f": int}, {1: 1}, [1]]
        ),
        (MAKERS["levels"], {"sortorder": 1}),
        (MAKERS["index"], {"_data": 1}),
        (MAKERS["masked"], {"_mask": 1}),
        (MAKERS["counter"], {"__reduce__": 1}),
        (lambda: np.ma.masked, {"unit": 1}),
        (SimpleNamespace, {"unit": 1}),
    ],
)
def test_a_stranger_adds_only_data(make, attributes):
    class Forged:
        def __reduce__(self):
            return returned_parts.restore, (make(), attributes)

    with pytest.raises(pymw.UntrustedResult):
        results.read_untrusted(returned.dumps(Forged(), portable=True))


class Model:
    def __setstate__(self, state):
        vars(self).update(state)
        self.table.origin = "lab"


def test_an_object_may_restore_the_attributes_of_its_tables(lost):
    model = Model()
    model.__setstate__({"table": MAKERS["frame"]()})
    assert pickle.loads(returned.dumps(model)).table.origin == "lab"
    assert not lost


@pytest.mark.parametrize("name", ["mode", "sum", "plot", "_reduce"])
def test_an_attribute_that_hides_a_member_arrives(name):
    table = MAKERS["frame"]()
    setattr(table, name, "mm")
    assert getattr(pickle.loads(pickling.dumps(table)[0]), name) == "mm"


def test_a_method_in_the_place_of_another_arrives_and_its_loss_is_reported(master, lost):
    table = Weighted({"a": [1, 2, 3]})
    table.sum = table.weighted_sum
    assert master.submit(lambda: table.sum()).result() == 14  # noqa: PLW0108  the table must be a variable
    assert pickle.loads(returned.dumps(table)).sum() == 14
    returned.dumps(table, portable=True)
    assert lost == ["Weighted.sum"]


def test_only_what_an_accessor_has_cached_belongs_to_pandas(monkeypatch):
    class CachedAccessor:  # as in pandas 2
        def __get__(self, obj, cls):
            return pd.plotting.PlotAccessor

    monkeypatch.setattr(pd.DataFrame, "plot", CachedAccessor())
    table = MAKERS["frame"]()
    table.plot = pd.plotting.PlotAccessor(table)
    assert not added_attributes.of(table)
    table.plot = "north"
    assert added_attributes.of(table) == {"plot": "north"}


def test_an_attribute_that_the_constructor_sets_again_is_not_lost(lost):
    tally = Tally("aab")
    returned.dumps(tally, portable=True)
    assert not lost
    tally.unit = "mm"
    assert pickle.loads(returned.dumps(tally, portable=True)).unit == "mm"
    assert pickle.loads(pickling.dumps(tally)[0]).unit == "mm"


class Copying:
    def __reduce__(self):
        table = MAKERS["frame"]()
        table.weights = datetime.timedelta(1)
        return id, (table,)


@pytest.mark.parametrize("kind", MAKERS)
def test_a_comparison_finds_a_change_of_an_added_attribute_and_no_other(kind):
    value, inner = MAKERS[kind](), MAKERS["frame"]()
    if kind == "periods" and pd.__version__.startswith("2."):
        getattr(value, "str", None)  # the first read fills a cache, which pandas 2 includes in its pickle
    value.origin = SimpleNamespace(table=inner)
    contents = Contents([("value", value), ("other", Copying())], [__name__] * (kind == "groups"), True)
    getattr(value, "peak", None), getattr(value, "str", None)
    assert not contents.changes(())
    inner.scale = 1000
    assert contents.changes(()) == {"added"}
    value.origin = None
    assert "overwritten" in contents.changes(())


class Bag(collections.Counter):
    def __init__(self, *counts):
        super().__init__(*counts)
        self.__dict__ = self


class Amount(decimal.Decimal):
    __slots__ = ("unit",)

    def __setattr__(self, name, value):
        raise AttributeError("an amount is immutable")


def test_attributes_are_restored_without_the_operators_and_the_setattr_of_a_subclass():
    amount = Amount(3)
    object.__setattr__(amount, "unit", "EUR")
    bag, amount = pickle.loads(pickling.dumps((Bag({"a": 1, "b": 0, "c": -2, 4: -1}), amount))[0])
    assert (dict(bag), bag.c, amount.unit) == ({"a": 1, "b": 0, "c": -2, 4: -1}, -2, "EUR")


def test_the_key_of_an_object_with_attributes_is_that_of_release_1_10():
    counts = collections.Counter("a")
    counts.unit = "mm"
    assert Hashing(KeyPickler).hash(counts).hex()[:16] == "4db5adbd74e9ca1b"


def test_the_key_of_an_object_with_slots_has_the_step_of_release_1_10():
    amount = Amount(3)
    object.__setattr__(amount, "unit", "EUR")
    (step,) = KeyPickler(io.BytesIO(), Hashing(KeyPickler))._default_reduction(amount)[2]
    assert step.__reduce__()[0] is setattr


class Vocabulary:
    pickles = 0

    def __reduce__(self):
        Vocabulary.pickles += 1
        return Vocabulary, ()


@pytest.mark.parametrize("held", [lambda shared: shared, lambda shared: {"words": shared}])
def test_what_many_attributes_share_is_tried_once(held, monkeypatch):
    monkeypatch.setattr(Vocabulary, "pickles", 0)
    shared, tallies = Vocabulary(), [Tally() for _ in range(10)]
    for tally in tallies:
        tally.vocabulary = held(shared)
    pickling.dumps(tallies)
    assert Vocabulary.pickles == 2


def test_a_part_of_a_refused_attribute_is_not_taken_for_tried():
    first, second, locks = Tally(), Tally(), [threading.Lock()]
    first.guards, second.guards = [locks], [locks]
    assert [vars(copy) for copy in pickle.loads(pickling.dumps([first, second])[0])] == [{"unit": "m"}] * 2


class Celsius(np.float64): ...


class Label(np.str_): ...


class Moment(pd.Timestamp): ...


class Dice(np.random.RandomState): ...


class Kelvin(np.float64):
    def __reduce__(self):
        return Kelvin, (float(self),)


class Coin(random.Random): ...


class Row(np.void): ...


SUBCLASSES = {
    **MAKERS,
    "number": lambda: Celsius(20),
    "text": lambda: Label("a"),
    "moment": lambda: Moment("2020"),
    "dice": lambda: Dice(1),
    "own pickle": lambda: Kelvin(20),
    "coin": lambda: Coin(1),
    "class in a dtype": lambda: np.zeros(1, (Row, [("a", "i4")]))[0],
}


@pytest.mark.parametrize("kind", SUBCLASSES)
def test_a_copy_has_its_class_or_is_reported(kind, lost):
    value = SUBCLASSES[kind]()
    data, references = pickling.dumps(value)
    is_lost = type(pickle.loads(data)) is not type(value)
    assert is_lost == (type(value) in references.lost_classes)
    assert lost_classes.is_lost(value) == (is_lost or kind in ("number", "text"))
    for portable in (False, True):
        returned.dumps([value], portable)
        assert set(lost) == ({f"{type(value).__name__}.__class__"} if is_lost else set())
        lost.clear()


@pytest.mark.parametrize("portable", [False, True])
def test_a_returned_subclass_of_a_number_keeps_its_class(portable):
    data = returned.dumps({Celsius(20.5): Label("a")}, portable)
    ((number, label),) = (results.read_untrusted if portable else results.read_trusted)(data).items()
    assert (type(number), number, type(label), label) == (Celsius, 20.5, Label, "a")
    assert stand_ins.describe(data, {}) == {20.5: "a"}


def test_a_returned_number_may_refer_to_its_owner():
    owner = [Celsius(20)]
    owner[0].owner = owner
    number = pickle.loads(returned.dumps(owner[0], portable=True))
    assert number.owner[0] is number


class Reduced:
    times = 0

    def __reduce__(self):
        Reduced.times += 1
        return Reduced, ()


@pytest.mark.parametrize("portable", [False, True])
def test_what_the_attributes_of_a_returned_value_share_is_not_pickled_for_each(portable, monkeypatch):
    monkeypatch.setattr(Reduced, "times", 0)
    counters, shared = [collections.Counter() for _ in range(50)], Reduced()
    for counter in counters:
        counter.origin = {"source": shared}
    copies = pickle.loads(returned.dumps(counters, portable))
    assert type(copies[-1].origin["source"]) is Reduced
    assert Reduced.times < len(counters)


def test_a_task_gets_the_class_and_the_attributes_of_a_number(master):
    warmth = Celsius(20)
    warmth.place = "lab"
    looking = master.submit(
        lambda label: (type(warmth).__name__, warmth.place, type(label).__name__), Label("a")
    )
    assert looking.result() == ("Celsius", "lab", "Label")
    assert len({Hashing(KeyPickler).hash(each) for each in (warmth, Celsius(20), np.float64(20))}) == 3


def test_a_lost_class_is_a_doubt_on_each_way(master):
    with pytest.warns(UserWarning, match="each Dice as an instance of its base class"):
        master.submit(repr, Dice(1)).result()
    with pytest.warns(UserWarning, match="each Dice in the value of .* arrives as an instance of its base"):
        master.submit(lambda: [Dice(1)]).result()


IN_A_MODULE = """
import collections, pickle, pymw, lab
class Bag(collections.Counter):
    def __init__(self, *counts): super().__init__(*counts)
lab.BAG = Bag("a")
def is_bag(value): return isinstance(value, type(Bag()))
with pymw.Master(1) as master, open("result", "wb") as file:
    pickle.dump(master.submit(lambda: is_bag(lab.BAG)).result(), file)
"""


@pytest.mark.slow
def test_a_constructor_that_calls_super_can_load_a_module_s_variable(tmp_path):
    write(tmp_path, {"lab.py": "BAG = None"})
    assert run_program(tmp_path, IN_A_MODULE)
