"""Values of described libraries, and forged ones from strangers. test_described.py runs this file."""

import array
import contextlib
import datetime
import gc
import pickle
import pkgutil
import random
import sys
import uuid
from importlib import import_module
from types import SimpleNamespace

import numpy as np
import pytest
from pymw import UntrustedResult
from pymw.interfaces.volunteer_check import StateComparison
from pymw.results import read_untrusted
from pymw.results.untrusted import libraries
from pymw_worker.pickling import frames, values

from tests.support.soak import SOAKING, rounds

pytestmark = pytest.mark.filterwarnings("ignore")

# Most of the time goes into imports. The collector would search the new modules again and again, and some
# libraries load matplotlib only because it is installed.
gc.set_threshold(1_000_000)
if not SOAKING:
    sys.modules["matplotlib"] = None

X = np.arange(8.0)
POINTS = np.random.default_rng(0).random((60, 2))


def of_python():
    yield from (array.array("l", [1, 2]), random.Random(1), uuid.UUID(int=1, is_safe=uuid.SafeUUID.safe))


def of_numpy():
    table = X.reshape(2, 4)
    yield from (table.T, table.astype(object).T, np.ma.array(table.T, mask=table.T > 3), np.poly1d([1, 2]))
    yield from (np.ma.array(np.matrix(table)), np.zeros(2, np.dtype("f8", metadata={"unit": "m"})))
    yield np.zeros(2, [("time", np.dtype("M8[s]", metadata={"zone": 1})), ("n", "i4")])
    if hasattr(np.dtypes, "StringDType"):
        yield table.astype(np.dtypes.StringDType()).T
    yield from (np.ma.array([1, 2], dtype="i1"), np.ma.array([1, 2], "f4", mask=[0, 1], fill_value=3))
    yield X.reshape(2, 2, 2).transpose(1, 0, 2)
    yield np.random.SeedSequence(np.array([1, 2]))
    for generator in (np.random.default_rng(1), np.random.Generator(np.random.Philox(1))):
        assert read_untrusted(values.dumps(generator)).random() == generator.random()
        yield generator
    yield np.random.RandomState(1)


def of_pandas():
    import pandas

    offsets = pandas.offsets
    working = offsets.CustomBusinessDay(holidays=["2020-12-25"])
    days = pandas.date_range("2020-12-23", periods=2, freq=working)
    assert read_untrusted(values.dumps(days)).shift(1)[-1].day == 28
    for frequency in (working, offsets.BusinessHour(start="07:00"), pandas.DateOffset(years=1), "2D"):
        days = pandas.date_range("2020-12-23", periods=2, freq=frequency)
        yield from (days, days.array)
    yield pandas.DataFrame({"a": [1, 2], "b": ["x", None]}).set_flags(allows_duplicate_labels=False)
    yield from (pandas.Series(["a"], dtype=f"string[{storage}]") for storage in ("python", "pyarrow"))
    by_rows = pandas.DataFrame(POINTS, copy=False)
    by_rows["more"], by_rows["day"] = POINTS[:, 0], pandas.Timestamp("2020")
    assert read_untrusted(values.dumps(by_rows))[[0, 1]].sum().equals(by_rows[[0, 1]].sum())
    yield by_rows
    yield pandas.MultiIndex.from_arrays([[1, 2]], sortorder=0)


def of_scipy():
    from scipy import interpolate, sparse, spatial, stats

    periodic = spatial.cKDTree(POINTS, boxsize=1)
    assert read_untrusted(values.dumps(periodic)).query_pairs(0.2) == periodic.query_pairs(0.2)
    yield from (periodic, spatial.KDTree(POINTS, leafsize=3, balanced_tree=False), spatial.Delaunay(POINTS))
    seeded = stats.gamma(2)
    seeded.random_state, seeded.dist.xtol = 5, 1e-3
    assert read_untrusted(values.dumps(seeded)).rvs() == seeded.rvs()
    yield from (seeded, sparse.csr_array(np.eye(2)), interpolate.CubicSpline(X, X))
    yield from (interpolate.make_interp_spline(X, X), interpolate.BPoly(POINTS, [0, 1, 2]))
    yield interpolate.RegularGridInterpolator([X], X)


def of_astropy():
    from astropy import coordinates, cosmology, table, time, units

    yield from (
        units.m / units.s,
        X * units.km,
        3 * units.mag,
        units.littleh if hasattr(units, "littleh") else 1,
    )
    yield table.QTable({"a": [1, 2] * units.m, "b": ["x", "y"]})
    indexed = table.Table({"a": [2, 1]})
    indexed.add_index("a")
    with pytest.raises(UntrustedResult, match="among its own parts"):
        read_untrusted(values.dumps(indexed))
    universe = cosmology.FlatLambdaCDM(70, 0.3)
    assert read_untrusted(values.dumps(universe)).age(1) == universe.age(1)
    yield from (table.Table({"a": [2, 1]}), universe, cosmology.Planck18)
    yield from (time.Time("2020-01-01T00:00:00"), coordinates.SkyCoord(1 * units.deg, 2 * units.deg))


def of_bio():
    from Bio import Seq, SeqFeature, SeqRecord

    place = SeqFeature.SimpleLocation(SeqFeature.WithinPosition(1, 1, 4), 6, 1)
    yield SeqRecord.SeqRecord(Seq.Seq("ACGTACG"), "id", features=[SeqFeature.SeqFeature(place, "gene")])


def of_lmfit():
    from lmfit import models

    model = models.GaussianModel()
    yield model.fit(np.exp(-((X - 4) ** 2)), model.make_params(center=4), x=X)


def of_obspy():
    import obspy

    header = {"sampling_rate": 2.0, "starttime": obspy.UTCDateTime(2020, 1, 2), "more": {"gain": 3}}
    yield obspy.Stream([obspy.Trace(X, header)])


def of_pint():
    import pint

    yield from (pint.Quantity(3.5, "m"), pint.Quantity(X, "km / h"), pint.Quantity(1, "m").dimensionality)
    yield pint.Quantity(3.5, "m").plus_minus(0.1)


def of_polars():
    import polars

    yield polars.DataFrame({"a": [[1, 2], [3]], "b": [{"x": 1}, {"x": None}], "c": ["u", "v"]})
    yield polars.Series(["a", "b"], dtype=polars.Enum(["a", "b"]))
    yield polars.Series([[1, 2], None], dtype=polars.Array(polars.Int64, 2))
    yield polars.Series([3, 1, 2]).sort()
    moment = polars.Series([1_234_567_891]).cast(polars.Time)
    assert pickle.loads(values.dumps(moment)).equals(moment)
    yield polars.Schema({"a": polars.Int64})


def of_pyarrow():
    import pyarrow

    yield pyarrow.table({"a": [[1], [2, 3]], "b": ["x", None]})
    yield pyarrow.table({"a": [1, 2]}).group_by("a").aggregate([("a", "sum")])
    yield pyarrow.table({"a": [1, 2]}).to_batches()[0]


def of_rdkit():
    from rdkit import Chem
    from rdkit.Chem import rdDistGeom

    molecule = Chem.AddHs(Chem.MolFromSmiles("C[C@H](O)/C=C/c1ccccc1"))
    rdDistGeom.EmbedMolecule(molecule, randomSeed=1)
    found = read_untrusted(values.dumps(molecule))
    assert Chem.MolToMolBlock(found) == Chem.MolToMolBlock(molecule)
    assert found.GetRingInfo().AtomRings() == molecule.GetRingInfo().AtomRings()
    bits = Chem.RDKFingerprint(molecule)
    assert read_untrusted(values.dumps(bits)) == bits
    yield from (molecule, bits, Chem.BondType.DOUBLE)


def of_sklearn():
    from sklearn import ensemble, feature_selection, isotonic, linear_model, neighbors

    density = neighbors.KernelDensity().fit(POINTS, sample_weight=np.arange(60.0))
    assert read_untrusted(values.dumps(density)).score(POINTS) == density.score(POINTS)
    yield from (density, neighbors.BallTree(POINTS, metric="haversine"))
    with pytest.raises(UntrustedResult, match=r"asks for \S+MinkowskiDistance64 as the metric.*'brute'"):
        read_untrusted(values.dumps(neighbors.KNeighborsRegressor(p=3).fit(POINTS, POINTS)))
    with pytest.raises(UntrustedResult, match=r"asks for \S+KDTree32, which"):
        read_untrusted(values.dumps(neighbors._kd_tree.KDTree32(POINTS.astype("f4"))))
    yield neighbors.KNeighborsRegressor(p=3, algorithm="brute").fit(POINTS, POINTS)
    yield ensemble.GradientBoostingRegressor(n_estimators=2, random_state=1).fit(X[:, None], X)
    yield from (
        isotonic.IsotonicRegression().fit(X, X),
        linear_model.LogisticRegression().fit(X[:, None], X > 3),
    )
    yield feature_selection.SelectKBest(feature_selection.f_classif, k=1).fit(X[:, None], X > 3)


def of_statsmodels():
    from statsmodels.regression.linear_model import OLS
    from statsmodels.tsa.arima.model import ARIMA

    yield from (OLS(X, np.vander(X**2, 2)).fit(), OLS(X, X**2).fit().summary())
    yield OLS.from_formula("y ~ x", {"x": X, "y": X**2}).fit()
    yield ARIMA(X % 3, order=(1, 0, 0)).fit()


def of_trimesh():
    import trimesh

    yield from (trimesh.creation.box(), trimesh.creation.box().scene())


def of_uncertainties():
    import uncertainties

    yield from (uncertainties.ufloat(1, 0.1) * 2, uncertainties.correlated_values([1, 2], np.eye(2)))


def of_anndata():
    import anndata

    data = anndata.AnnData(np.eye(2), obsm={"place": np.eye(2)})
    assert read_untrusted(values.dumps(data))[:1].X.tolist() == [[1, 0]]
    yield data


def of_arrow():
    import arrow

    yield arrow.get(2020, 1, 2)


def of_awkward():
    import awkward

    events = awkward.Array([{"x": [1.5, None], "name": "a"}, {"x": [], "name": "bc"}])
    yield from (events, events[0], awkward.Array([[1, "a"], []]), awkward.Array(np.eye(2)))


def of_cftime():
    import cftime

    yield from (cftime.DatetimeNoLeap(2000, 1, 2), cftime.datetime(2000, 2, 30, calendar="360_day"))


def of_dateutil():
    from dateutil import tz

    yield from (datetime.datetime(2020, 1, 2, tzinfo=zone) for zone in (tz.UTC, tz.tzoffset("X", 7200)))
    yield datetime.datetime(2020, 7, 2, tzinfo=tz.gettz("Europe/Paris"))


def of_geopandas():
    import geopandas

    yield geopandas.GeoDataFrame({"a": [1]}, geometry=geopandas.points_from_xy([1], [2]), crs=4326)


def of_igraph():
    import igraph

    graph = igraph.Graph(4, [(0, 1), (1, 2)], edge_attrs={"weight": [1, 2]})
    yield from (graph, graph.components())


def of_lifelines():
    import lifelines
    import pandas

    yield lifelines.CoxPHFitter().fit(pandas.DataFrame({"time": X + 1, "x": X % 3}), "time")


def of_mpmath():
    import mpmath

    yield from (mpmath.mpf(1) / 3, mpmath.mpc(1, 2), mpmath.inf, mpmath.matrix([1, 2]))


def of_networkx():
    import networkx

    graph = networkx.path_graph(3)
    yield from (graph, graph.nodes, graph.edges, graph.edges(data=True))


def of_pil():
    from PIL import Image

    for mode in ("1", "P", "RGB", "F"):
        image = Image.linear_gradient("L").resize((3, 2)).convert(mode)
        assert read_untrusted(values.dumps(image)) == image
        yield image


def of_pydantic():
    import pydantic

    model = pydantic.create_model("Fit", slope=(float, ...), rest=(list, []), __module__=__name__)
    with pytest.MonkeyPatch.context() as patch:
        patch.setitem(globals(), "Fit", model)
        fit = model(slope=2, rest=[1])
        assert read_untrusted(values.dumps(fit)).model_dump() == fit.model_dump()
        yield from (fit, model(slope=1))


def of_pymatgen():
    from pymatgen.core import Lattice, Structure

    yield Structure(Lattice.cubic(4), ["Cs", "Cl"], [[0, 0, 0], [0.5, 0.5, 0.5]])


def of_pyproj():
    import pyproj

    yield from (pyproj.CRS(4326), pyproj.CRS("epsg:4326"), pyproj.CRS(pyproj.CRS(3857).to_wkt()))


def of_pytz():
    import pytz

    zones = (pytz.utc, pytz.timezone("Europe/Paris"), pytz.timezone("Etc/GMT+1"), pytz.FixedOffset(90))
    yield from (zone.localize(datetime.datetime(2020, 7, 2)) for zone in zones)


def of_quantities():
    import quantities

    speed = X * quantities.km / quantities.s
    assert read_untrusted(values.dumps(speed)).rescale("m/s")[1].item() == 1000
    yield from (speed, quantities.m, quantities.UncertainQuantity(1.0, "m", 0.1))


def of_shapely():
    import shapely

    yield from (shapely.Point(1, 2), shapely.box(0, 0, 1, 1), shapely.MultiPoint([(0, 0), (1, 1)]))
    yield shapely.set_srid(shapely.box(0, 0, 1, 1).exterior, 4326)


def of_skimage():
    from skimage import measure

    (region,) = measure.regionprops(np.eye(3, dtype=int))
    assert read_untrusted(values.dumps(region)).area == 3
    yield region


def of_sparse():
    import sparse

    yield sparse.COO.from_numpy(np.eye(2))


def of_sympy():
    import sympy

    x = sympy.Symbol("x", positive=True)
    yield from (sympy.sin(x) / 2 + 0.5, sympy.Integral(x, (x, 0, 1)), sympy.Poly(x**2), sympy.eye(2))
    yield from (x + sympy.O(x**2), sympy.Min(x, 2), sympy.FiniteSet(-1, -2), sympy.Lambda(x, (x, 1)))
    yield sympy.Poly(3 * sympy.sqrt(2) * x**2 + sympy.pi * sympy.sin(sympy.Symbol("y")), x)
    a, b = sympy.symbols("a b")
    assert read_untrusted(values.dumps(sympy.Equivalent(a, b))) == sympy.Equivalent(a, b)
    if hasattr(sympy.core.function, "_rebuild_undef"):  # sympy 1.13 cannot pickle it
        yield sympy.Function("f")(x)
    yield from (a >> b, sympy.Basic.__new__(sympy.Add, 3 * x, sympy.Integer(5)))
    yield from (sympy.CRootOf(x**5 - x + 1, 1), sympy.Dict({x: 1}), sympy.Equivalent(a, b), a ^ b)
    from sympy.physics import units, vector

    frame = vector.ReferenceFrame("N")
    yield from (sympy.eye(2) / 3, sympy.Array([[1, x]]), 3 * units.meter, sympy.Poly(x / 2).rep)
    yield frame.orientnew("A", "Axis", (x, frame.z)).x + frame[0] * frame.y


def of_unyt():
    import unyt

    assert read_untrusted(values.dumps(X * unyt.km)).to("m")[1] == 1000 * unyt.m
    theirs = unyt.UnitRegistry()  # as in another process
    yield unyt.unyt_quantity(2, "Tm", registry=theirs).to("m")
    theirs.modify("pc", 2.0)
    with pytest.raises(UntrustedResult, match="pc that has another size"):
        read_untrusted(values.dumps(unyt.unyt_quantity(2, "m", registry=theirs)))
    units = ("km/(Mpc*s)", "degC", "percent", "m**0.5", "1/s**1.5", "dimensionless", "ohm")
    yield from (unyt.unyt_quantity(2, unit) for unit in units)


def of_xarray():
    import xarray

    yield xarray.Dataset({"t": ("x", X)}, {"x": X})
    days = xarray.date_range("2000", periods=8, calendar="noleap", use_cftime=True)
    series = xarray.DataArray(X, {"time": days})
    assert read_untrusted(values.dumps(series)).sel(time="2000-01-02").item() == 1
    yield from (series, series.to_series())


# check_tensors.py has torch, which needs its own environment.
DESCRIBED = [module.name for module in pkgutil.iter_modules(libraries.__path__) if module.name != "torch"]


@pytest.mark.parametrize("library", DESCRIBED)
def test_values_are_whole_and_changed_bytes_are_a_value_or_a_refusal(library):
    samples = []
    for value in globals()[f"of_{library.lower()}"]():
        samples.append(values.dumps(value))
        found, real = read_untrusted(samples[-1]), pickle.loads(pickle.dumps(value))
        where = StateComparison().where(found, real)
        assert where is None or StateComparison().where(found, value) is None, (type(value), where)

    chance = random.Random(library)
    for _ in range(rounds(5, 300)):
        changed = bytearray(chance.choice(samples))
        for _ in range(chance.randint(1, 3)):
            start, new = chance.randrange(2, len(changed)), chance.randbytes(chance.randint(1, 3))
            changed[start : start + len(new)] = new
        with contextlib.suppress(UntrustedResult):
            read_untrusted(bytes(changed))


@pytest.mark.parametrize(
    "text", ["open('x')", "a.b", "(9**99)**99", "9999**9", "a if b else c", "max(a, key=b)", "'a' * 9", "[a]"]
)
def test_only_arithmetic_computes_a_parameter(text):
    """lmfit evaluates it when the parameter's value is read."""
    lmfit = import_module("lmfit")
    with pytest.raises(UntrustedResult, match="more than arithmetic"):
        read_untrusted(values.dumps(lmfit.Parameter("x", 1.0, expr=text)))
    assert read_untrusted(values.dumps(lmfit.Parameter("x", 1.0, expr="sqrt(a**2) / 2"))).value == 1


@pytest.mark.parametrize(
    "text", ["open('x')", "m.real", "9**9**9", "(m**99)**99", "m**999", "Float(1)", "[m]"]
)
def test_only_a_product_of_names_is_a_unit(text, monkeypatch):
    """unyt evaluates the text of a unit."""
    unyt = import_module("unyt")
    monkeypatch.setattr(unyt.Unit, "__str__", lambda _: text)
    with pytest.raises(UntrustedResult, match="more than a product"):
        read_untrusted(values.dumps(unyt.unyt_quantity(1, "m")))


class Forged:
    """Is pickled as the call, and the state, that it is given."""

    def __init__(self, *reduced):
        self.reduced = reduced

    def __reduce__(self):
        return self.reduced


def test_a_few_bytes_cannot_ask_for_a_huge_graph():
    igraph = import_module("igraph")
    for count, edges in ((1 << 40, []), (2, [(0, 1 << 40)])):
        with pytest.raises(UntrustedResult, match=r"more memory|do not exist"):
            read_untrusted(pickle.dumps(Forged(igraph.Graph, (count, edges, False, {}, {}, {}))))


def test_a_few_bytes_cannot_ask_for_a_huge_image(monkeypatch):
    image = import_module("PIL.Image").new("L", (1, 1))
    monkeypatch.setattr(type(image), "__getstate__", lambda _: [{}, "L", (1 << 16, 1 << 16), None, b"x"])
    with pytest.raises(UntrustedResult, match="more memory"):
        read_untrusted(values.dumps(image))


def test_a_few_bytes_cannot_ask_for_a_huge_awkward_array():
    build, (form, _, *rest) = import_module("awkward").Array([{}]).__reduce_ex__(3)
    with pytest.raises(UntrustedResult, match="take no memory"):
        read_untrusted(values.dumps(Forged(build, (form, 1 << 50, *rest))))


def test_lists_that_share_their_parts_cannot_keep_a_description_busy():
    items, kind = [], ("Int64",)
    for _ in range(15):
        items, kind = [items] * 20, ("Struct", [("a", kind)] * 20)
    for call in ((import_module("pyarrow").lib._restore_array, (items,)), (frames.series, ("a", kind, []))):
        with pytest.raises(UntrustedResult, match="would take forever"):
            read_untrusted(pickle.dumps(Forged(*call)))


def test_a_number_with_a_wrong_count_of_bits_is_refused():
    data = values.dumps(import_module("sympy").Float(0.5))
    assert data.count(b"K\x01t") == 1
    with pytest.raises(UntrustedResult, match="invalid number"):
        read_untrusted(data.replace(b"K\x01t", b"K\xfft"))


def unevaluated(cls, *parts):
    return Forged(pickle.loads, (cls, *parts))  # `sent` replaces this function


def sent(expression):
    return pickle.dumps(expression, 3).replace(b"_pickle\nloads", b"copyreg\n__newobj__")


def test_a_few_bytes_cannot_keep_sympy_busy():
    sympy = import_module("sympy")
    x, y = sympy.symbols("x y")
    huge = unevaluated(sympy.Pow, sympy.Integer(9), sympy.Integer(10**10))

    def doubled(cls, part=x):
        for _ in range(60):
            part = unevaluated(cls, part, part)
        return part

    unknown = unevaluated(sympy.log, unevaluated(sympy.Add, huge, sympy.S.One), sympy.Tuple())
    for parts, reason in (
        ((sympy.Poly, sympy.sin((x + y + 1) ** 9999), x), "whole powers of names"),
        ((sympy.Poly, unevaluated(sympy.Mul, huge, x), x), "more memory"),
        ((sympy.Poly, y**10**10, y), "more memory"),
        ((sympy.FiniteSet, doubled(sympy.Tuple), doubled(sympy.Tuple)), "more than 500000 parts"),
        ((sympy.And, doubled(sympy.atan2), doubled(sympy.atan2)), "more than 500000 parts"),
        ((sympy.FiniteSet, *(sympy.Integer(n * sys.hash_info.modulus) for n in range(2000))), "forever"),
        ((sympy.Rational, (1 << 10**6) + 1, (1 << 10**6) - 1), "forever"),
        ((sympy.ImmutableSparseMatrix, 10**10, 0, ()), "not a dense matrix"),
        ((sympy.Add, unknown, x), "may or may not commute"),
    ):
        with pytest.raises(UntrustedResult, match=reason):
            read_untrusted(sent(unevaluated(*parts)))
    sums = [unevaluated(sympy.Add, doubled(sympy.atan2), x) for _ in range(2)]
    assert [each.is_commutative for each in read_untrusted(sent(sums))] == [True, True]


def test_a_result_cannot_change_the_symbols_and_numbers_that_sympy_keeps():
    sympy = import_module("sympy")
    for value, state in ((sympy.Symbol("x"), {"name": "y"}), (sympy.S.One, {"p": 2})):
        with pytest.raises(UntrustedResult, match="that PyMW would lose"):
            read_untrusted(pickle.dumps(value, 3)[:-1] + values.dumps(state)[2:-1] + b"b.")
    assert (sympy.Symbol("x").name, sympy.S.One.p) == ("x", 1)


def test_computed_parameters_are_updated_in_the_order_in_which_they_depend_on_each_other():
    parameters = import_module("lmfit").Parameters()
    parameters.add("p0", 1.0)
    for n in range(1, 20):  # without that order lmfit takes the one of a set
        parameters.add(f"p{n}", expr=f"p{n - 1} + 1")
    found = read_untrusted(values.dumps(parameters))
    found["p0"].value = 2.0
    found.update_constraints()
    assert found["p19"].value == 21


def test_an_expression_that_would_be_unusable_is_refused():
    sympy = import_module("sympy")
    x = sympy.Symbol("x")
    root = sympy.CRootOf(x**5 - x + 1, 0)
    assert read_untrusted(values.dumps(root)).n(10) == root.n(10)
    ket = import_module("sympy.physics.quantum").Ket("a")
    element = import_module("sympy.codegen.ast").Element("x", "ij")
    for value in (sympy.Subs(x, x, 0), ket, element):
        with pytest.raises(UntrustedResult, match="which only its __new__ computes"):
            read_untrusted(values.dumps(value))


@pytest.mark.parametrize("kind", ["Graph", "DiGraph", "MultiGraph", "MultiDiGraph"])
def test_an_exception_may_have_a_graph_and_its_views(kind):
    networkx = import_module("networkx")
    graph = networkx.path_graph(3, getattr(networkx, kind))
    error = ValueError(graph, graph.nodes, graph.edges, graph.degree)
    found = read_untrusted(values.dumps(error))
    assert type(found) is ValueError and repr(found.args[1:]) == repr(error.args[1:])
    assert networkx.utils.graphs_equal(found.args[0], graph)


class Failed(Exception):
    def __str__(self):
        return str(self.template.format(self.path))


def test_printing_an_exception_cannot_make_sympy_evaluate_text(tmp_path):
    sympy = import_module("sympy")
    x = sympy.Symbol("x")
    marker = tmp_path / "evaluated"
    for part in (sympy.Poly(x + 1), sympy.Lambda(x, sympy.sin(x)), sympy.EXRAW, sympy.Function("f")):
        error = Failed()
        error.template, error.path = SimpleNamespace(format=part), f"open({str(marker)!r}, 'w').close() or 1"
        data = values.dumps(error)
        marker.unlink()  # the worker has asked the exception for its text
        with pytest.raises(UntrustedResult, match=r"callable sympy\S+ in an exception") as refused:
            read_untrusted(data)
        assert isinstance(refused.value.raised, Failed) and str(refused.value.raised)
        assert not marker.exists()


def test_sympy_s_callable_objects_may_be_values_and_keys():
    sympy = import_module("sympy")
    x = sympy.Symbol("x")
    keys = [sympy.Poly(x + 1), sympy.Lambda(x, x + 1), import_module("sympy.combinatorics").Permutation(1, 2)]
    f = sympy.Function("f")
    value = {key: [key, sympy.Matrix([x])] for key in [x, f, f(x).diff(x), *keys]}
    assert read_untrusted(values.dumps(value)) == value
    assert read_untrusted(values.dumps(ValueError(f(x) + 1))).args == (f(x) + 1,)


class Finalized:
    def __del__(self): ...


def test_sympy_s_callable_objects_do_not_spoil_the_advice_about_another_class():
    sympy = import_module("sympy")
    x = sympy.Symbol("x")
    value = [sympy.ImageSet(sympy.Lambda(x, 2 * x), sympy.Integers), sympy.Function("f")(x) + 1, Finalized()]
    with pytest.raises(UntrustedResult, match=r"allow=\[Finalized\]"):
        read_untrusted(values.dumps(value))


def test_offsets_beyond_a_buffer_are_refused():
    build, parts = import_module("awkward").Array([[1, 2], [3]]).__reduce_ex__(3)
    parts[2]["node0-offsets"] = np.array([0, 1 << 30, 3])
    with pytest.raises(UntrustedResult, match=r"start\[i\] > stop|stop\[i\] > len"):
        read_untrusted(values.dumps(Forged(build, parts)))


def test_classes_of_attrs_are_records_too(monkeypatch):
    for slots in (True, False):
        cls = import_module("attrs").make_class("Fit", ["slope"], slots=slots, frozen=True)
        monkeypatch.setitem(globals(), "Fit", cls)
        assert read_untrusted(values.dumps([cls(1), cls([2])])) == [cls(1), cls([2])]
