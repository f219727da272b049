"""Volunteers can return values of installed libraries, and forged ones do no harm."""

import argparse
import collections
import contextlib
import dataclasses
import enum
import functools
import io
import ipaddress
import os
import pickle
import platform
import random
import re
import statistics
import subprocess
import sys
import time
import types
from collections import namedtuple
from pathlib import Path

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from pymw import UntrustedResult, results
from pymw.boinc.protocol.abilities import Comparison
from pymw.interfaces.boinc import jobs
from pymw.results import read_untrusted
from pymw.results.untrusted import accounting, libraries, stand_ins
from pymw.tasks import ending
from pymw.tasks.agreement import Close
from pymw.tasks.ending import Ending
from pymw_server.comparison.values import are_close
from pymw_worker.formats import outcome
from pymw_worker.pickling import values

from tests.support.soak import only_soaking, rounds

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parent.parent.parent.parent

sparse = pytest.importorskip("scipy.sparse")
special = pytest.importorskip("scipy.special")
interpolate = pytest.importorskip("scipy.interpolate")
stats = pytest.importorskip("scipy.stats")
tree = pytest.importorskip("sklearn.tree")
linear = pytest.importorskip("sklearn.linear_model")
pyarrow = pytest.importorskip("pyarrow")

X = np.arange(8.0)
Point = namedtuple("Pt", "x y")
States = enum.Enum("Moods", "GOOD BAD")
Made = dataclasses.make_dataclass("Made", ["x"])

WHOLE = [
    np.poly1d([1, 2]),
    np.polynomial.Polynomial([1, 2]),
    np.linalg.slogdet(np.eye(2)),
    np.array(["a", "bcd"], dtype=np.dtypes.StringDType()) if hasattr(np.dtypes, "StringDType") else 0,
    np.ma.masked,
    np.float32,
    np.log1p,
    special.erf,
    slice(np.int64(1), None),
    stats.ttest_1samp(X, 3.0),
    stats.linregress(X, X),
    sparse.csr_array(np.eye(3)),
    sparse.coo_array(np.eye(3)),
    linear.LinearRegression().fit(X[:, None], X),
    pyarrow.table({"a": [1, None], "b": ["x", "y"]}),
    pyarrow.int64(),
    ipaddress.ip_address("1.2.3.4"),
    ipaddress.ip_network("10.0.0.0/8"),
    statistics.NormalDist(1, 2),
    time.gmtime(0),
    os.stat_result(range(10)),
    os.times_result([0.5] * 5),
    platform.uname_result(*"abcde"),
    argparse.Namespace(a=1),
    subprocess.CompletedProcess(["a"], 0, b"text"),
    collections.defaultdict(collections.Counter),
    (..., 1),
    Point(1, 2),
    States.GOOD,
    Made(3),
]


@pytest.mark.parametrize("value", WHOLE, ids=lambda value: type(value).__name__)
def test_values_of_libraries_come_back_as_they_were(value):
    for read in (read_untrusted, results.read_trusted):
        found = read(values.dumps(value))
        assert type(found) is type(value)
        assert repr(found) == repr(value)


def test_a_class_that_has_another_name_in_the_program_is_found(monkeypatch):
    """A worker defines the name that its pickle has; the program has never had it."""
    for value in (Point(1, 2), States.GOOD, Made(3)):
        data = values.dumps(value)
        with monkeypatch.context() as patch:
            patch.delattr(sys.modules[type(value).__module__], type(value).__name__)
            assert read_untrusted(data) == results.read_trusted(data) == value


def test_generators_and_models_continue_from_their_state():
    rng, ours = np.random.default_rng(3), random.Random(3)
    for generator, draw in ((rng, "random"), (np.random.RandomState(3), "rand"), (ours, "random")):
        found = read_untrusted(values.dumps(generator))
        assert getattr(found, draw)() == getattr(generator, draw)()
    for file in (io.BytesIO(b"abc"), io.StringIO("abc")):
        file.read(1)
        assert read_untrusted(values.dumps(file)).read() == file.read()
    spline = interpolate.CubicSpline(X, X**2)
    assert read_untrusted(values.dumps(spline))(2.5) == spline(2.5)
    model = tree.DecisionTreeClassifier(random_state=1).fit(X[:, None], X > 3)
    assert (read_untrusted(values.dumps(model)).predict(X[:, None]) == (X > 3)).all()
    normal = read_untrusted(values.dumps(stats.norm(1, 2)))
    assert normal.mean() == 1


def with_state(value, change):
    """Pickle a value after a change to its attributes, as a stranger would."""
    made = results.read_trusted(values.dumps(value))
    change(made)
    return values.dumps(made)


@pytest.mark.parametrize("fit", [interpolate.make_interp_spline, interpolate.CubicSpline])
def test_a_spline_along_another_axis_is_whole(fit):
    spline = fit(X, np.array([X, X**2]), axis=1)
    assert (read_untrusted(values.dumps(spline))([2.5]) == spline([2.5])).all()


def test_a_spline_cannot_hide_missing_coefficients_behind_its_axis():
    def turn(made):
        made.c, made.axis = made.c.T.copy(), 1

    with pytest.raises(UntrustedResult, match="inconsistent"):
        read_untrusted(with_state(interpolate.make_interp_spline(X, np.array([X, X]).T), turn))


def test_a_spline_cannot_leave_its_work_to_an_unchecked_object():
    """Since scipy 1.18 an inner object has the knots and coefficients."""
    spline = interpolate.make_interp_spline(X, X)
    inner = types.SimpleNamespace(t=spline.t, c=X[:1], k=3)
    data = (
        b"\x80\x03cscipy.interpolate._bsplines\nBSpline\n)\x81" + values.dumps((inner, X[:0]))[2:-1] + b"b."
    )
    with pytest.raises(UntrustedResult, match="BSpline"):
        read_untrusted(data)


@pytest.mark.parametrize("categories", [np.full(1, -1), [-1, -1], np.full(2, -1.0)])
def test_a_tree_needs_a_count_of_categories_for_each_feature(categories):
    arguments = values.dumps((2, np.ones(1, np.intp), 1, categories))[2:-1]
    with pytest.raises(UntrustedResult, match="invalid tree"):
        read_untrusted(b"\x80\x03csklearn.tree._tree\nTree\n" + arguments + b"R.")


@pytest.mark.filterwarnings("error")
def test_an_array_of_a_deprecated_class_is_read_without_a_warning():
    data = pickle.dumps(np.array(["a", "bc"]), 3).replace(b"cnumpy\nndarray\n", b"cnumpy.char\nchararray\n")
    found = read_untrusted(data)
    assert (type(found).__name__, found.tolist()) == ("chararray", ["a", "bc"])


def test_indices_beyond_an_array_are_refused():
    def beyond(made):
        made.indices[0] = 1 << 30

    with pytest.raises(UntrustedResult):
        read_untrusted(with_state(sparse.csr_array(np.eye(3)), beyond))
    state = np.random.RandomState(1).get_state(legacy=False)
    state["state"]["pos"] = 1 << 20
    with pytest.raises(UntrustedResult):
        read_untrusted(
            b"\x80\x03cnumpy.random._pickle\n__randomstate_ctor\ncnumpy.random._pickle\n"
            b"__bit_generator_ctor\ncnumpy.random._mt19937\nMT19937\n\x85R\x85R"
            + values.dumps(state)[2:-1]
            + b"b."
        )


def test_numpy_finds_no_memory_by_an_attribute():
    """`__array_interface__` holds an address, from which numpy would read."""
    names = types.SimpleNamespace(
        __array_interface__={"data": (1, False), "shape": (9,), "typestr": "|u1", "version": 3}
    )
    with pytest.raises(UntrustedResult):
        read_untrusted(values.dumps(names))


@pytest.mark.parametrize("rows", [0, 3000])
@pytest.mark.parametrize("key", ["typestr", np.str_("typestr")])
def test_numpy_finds_no_memory_among_the_contents_of_a_value(rows, key):
    """These classes answer a question for an attribute with an item of that name."""
    pandas, optimize = pytest.importorskip("pandas"), pytest.importorskip("scipy.optimize")
    interface = {"data": b"ab", "shape": (2,), key: "|u1", "version": 3}
    before = ["typestr", *({"n": n} for n in range(rows))]  # rows are read in another way
    for kind in (pandas.Series, optimize.OptimizeResult):
        holder = kind({"__array_interface__": interface})
        assert np.asarray(holder).tolist() == [97, 98]
        for data in (values.dumps(holder), pickle.dumps([*before, interface], 4)):
            with pytest.raises(UntrustedResult, match="__array_interface__"):
                read_untrusted(data)
    assert read_untrusted(values.dumps(before)) == before
    assert stand_ins.describe(values.dumps(interface), {}) == interface  # exports and comparisons


SAMPLES = [
    values.dumps(value)
    for value in [*WHOLE, np.random.default_rng(1), random.Random(1), io.BytesIO(b"ab"), io.StringIO("ab")]
    if value is not Made
]


@pytest.mark.soak
@settings(max_examples=rounds(50, 1000), deadline=None)
@given(st.sampled_from(SAMPLES), st.data())
def test_changed_bytes_are_a_value_or_a_refusal(data, more):
    changed = bytearray(data)
    for _ in range(more.draw(st.integers(1, 3))):
        changed[more.draw(st.integers(2, len(data) - 2))] = more.draw(st.integers(0, 255))
    try:
        value = read_untrusted(bytes(changed))
    except UntrustedResult:
        return
    # An attribute may have another name now, which the library's own code does not find: that is not a crash.
    with contextlib.suppress(Exception):
        repr(value)


class Model:
    """A class of the program's own that needs to be allowed."""

    def __del__(self):
        """Would run although the program does not call it."""


class Other(Model):
    """Another one."""


class SolverError(Exception):
    """An exception with one of them."""


def test_a_refusal_names_all_that_is_missing_and_no_advice_that_does_not_help():
    with pytest.raises(UntrustedResult, match=r"allow=\[Model, Other\]"):
        read_untrusted(values.dumps([Model(), Other()]))
    assert len(read_untrusted(values.dumps([Model(), Other()]), [Model, Other])) == 2
    with pytest.raises(UntrustedResult, match="does not help"):
        read_untrusted(values.dumps(functools.partial(int, 3)))


class Called:
    """Its pickle is a call of its constructor, which has the only copy of the argument."""

    def __init__(self, items):
        self.items = list(items)

    def __reduce__(self):
        return Called, (tuple(self.items),)


class Restored:
    """Only its __setstate__ knows what its state means."""

    def __getstate__(self):
        return [1]

    def __setstate__(self, state):
        pass


class Versioned(Model):
    """A worker writes its attributes, although it has a __setstate__."""

    def __setstate__(self, state):
        pass


@pytest.mark.parametrize(
    "value",
    [Model(), Called([1]), Restored(), Versioned(), collections.UserString("a")],
    ids=lambda value: type(value).__name__,
)
def test_a_class_is_advised_exactly_if_naming_it_helps(value):
    data = values.dumps(value)
    with pytest.raises(UntrustedResult) as refused:
        read_untrusted(data)
    try:
        helps = type(read_untrusted(data, [type(value)])) is type(value)
    except UntrustedResult:
        helps = False
    assert ("allow=[" in str(refused.value)) == helps == (type(value) in (Model, Versioned))


def test_a_class_is_advised_under_a_profiler(monkeypatch):
    """There __main__ is the profiler's module, not the program's."""
    cls = type("Profiled", (Model,), {"__module__": "__main__"})
    data = values.dumps(cls())
    monkeypatch.delattr(sys.modules["__main__"], "Profiled")
    with pytest.raises(UntrustedResult, match=r"allow=\[Profiled\]"):
        read_untrusted(data)
    assert type(read_untrusted(data, [cls])) is type(results.read_trusted(data)) is cls


def test_a_library_that_only_tasks_import_is_advised(monkeypatch):
    url = pytest.importorskip("mdurl").parse("a/b")
    data = values.dumps(url)
    for name in [name for name in sys.modules if name.startswith("mdurl")]:
        monkeypatch.delitem(sys.modules, name)
    with pytest.raises(UntrustedResult, match=r"has not imported mdurl._url: import it there"):
        read_untrusted(data)
    assert "mdurl" not in sys.modules
    assert read_untrusted(data, ["mdurl"]) == url


def test_an_exception_is_itself_though_its_argument_is_refused():
    end = Ending(ending.EXCEPTION, values.dumps(SolverError("no root", Model())))
    error = results.value_of(end, results.untrusted_reader())[1]
    assert type(error) is SolverError
    assert error.args[0] == "no root"


def test_a_long_key_that_many_dictionaries_share_costs_little():
    rows = [{"k" * 1000: number} for number in range(30_000)]
    assert read_untrusted(values.dumps(rows)) == rows


def test_a_library_may_be_allowed_by_its_name():
    with pytest.raises(TypeError, match="not installed"):
        read_untrusted(b"N.", ["no_such_library"])
    assert read_untrusted(b"N.", ["scipy"]) is None


def test_a_package_brings_its_own_description(tmp_path):
    files = {
        "tides.py": "class Tide:\n  def __init__(self, m): self.m = m\n"
        "  def __reduce__(self): return tide, (self.m,)\ndef tide(m): raise SystemExit(1)",
        "tides_pymw.py": "import tides; CALLS = {'tides.tide': lambda m: tides.Tide(float(m))}",
        "tides-1.dist-info/METADATA": "Name: tides\nVersion: 1",
        "tides-1.dist-info/entry_points.txt": "[pymw.values]\ntides = tides_pymw",
    }
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text, encoding="ascii")
    try:
        with pytest.MonkeyPatch.context() as patch:
            patch.syspath_prepend(tmp_path)
            libraries.of_packages.cache_clear()
            assert read_untrusted(b"ctides\ntide\nK\x02\x85R.").m == 2.0
    finally:
        libraries.of_packages.cache_clear()


def test_a_description_that_cannot_be_loaded_says_so(tmp_path):
    files = {
        "waves.py": "def wave(m): raise SystemExit(1)",
        "waves_pymw.py": "import waves, absent_helper",
        "waves-1.dist-info/METADATA": "Name: waves\nVersion: 1",
        "waves-1.dist-info/entry_points.txt": "[pymw.values]\nwaves = waves_pymw",
    }
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text, encoding="ascii")
    try:
        with pytest.MonkeyPatch.context() as patch:
            patch.syspath_prepend(tmp_path)
            libraries.of_packages.cache_clear()
            with pytest.raises(
                UntrustedResult, match=r"description of waves cannot be loaded.*absent_helper"
            ):
                read_untrusted(b"cwaves\nwave\nK\x02\x85R.")
    finally:
        libraries.of_packages.cache_clear()


def test_values_with_different_attributes_do_not_agree():
    """A server compares results without the program's classes: it must not leave attributes out."""
    for one, other in (
        (statistics.NormalDist(1, 2), statistics.NormalDist(1, 3)),
        (linear.LinearRegression().fit(X[:, None], X), linear.LinearRegression().fit(X[:, None], X + 1)),
        (stats.ttest_1samp(X, 3.0), stats.ttest_1samp(X, 4.0)),
    ):
        first, same, second = (stand_ins.describe(values.dumps(each), {}) for each in (one, one, other))
        assert are_close(first, same, Close(), 1000)
        assert not are_close(first, second, Close(), 1000)


def test_no_more_computers_are_asked_for_a_value_that_is_refused(tmp_path):
    """The program's own function decides whether results agree, and cannot get these values."""
    files = [tmp_path / name for name in ("one", "two")]
    for file in files:
        outcome.write(str(file), outcome.VALUE, value_bytes=values.dumps(Model()))
    comparison = Comparison("job", "two", files[1], {"one": files[0]})
    assert jobs.agreeing(comparison, lambda a, b: False, 1 << 20, results.untrusted_reader()) == "one"


class TestDocumentation:
    """The values that libraries' own documentation shows."""

    pytestmark = only_soaking("runs all examples of a library")

    @pytest.mark.timeout(3000)
    @pytest.mark.parametrize("library", ["numpy", "pandas", "scipy"])
    def test_no_library_value_differs_and_few_are_refused(self, library, held):
        command = [sys.executable, str(ROOT / "benchmarks" / "library_values.py"), library]
        done = subprocess.run(command, capture_output=True, text=True, timeout=2900, check=True)
        row = re.search(rf"\| {library} \| (.*) \|", done.stdout)[1]
        seen, whole, _refused, differing = map(int, row.replace(",", "").split(" | "))
        held(f"values of {library}", seen)
        assert differing == 0 and whole >= 0.98 * seen, done.stdout


def test_a_result_does_not_import_numpys_old_modules(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delitem(sys.modules, "numpy.core", raising=False)
    with pytest.raises(UntrustedResult, match=r"asks for numpy\.core\.strange\.Thing"):
        read_untrusted(b"cnumpy.core.strange\nThing\n)R.")
    assert "numpy.core" not in sys.modules


def test_a_refused_class_as_a_value_gets_no_advice_to_allow_it() -> None:
    for value in (Made, [Made(1), Made]):
        with pytest.raises(UntrustedResult, match=r"allow= does not help with .*\.Made as a value"):
            read_untrusted(values.dumps(value), allow=[Made])


def test_a_slot_that_a_constant_hides_need_not_be_set() -> None:
    """sympy's Min and Max hide `is_commutative` in this way."""

    class Operation:
        __slots__ = ("commutes", "parts")

        def __setstate__(self, state):
            self.commutes, self.parts = state

    class Minimum(Operation):
        commutes = True

    assert accounting.set_by(Operation, "__setstate__") == {"commutes", "parts"}
    assert accounting.set_by(Minimum, "__setstate__") == {"parts"}
