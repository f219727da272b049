"""Pickles pandas' tables in one form for all versions of pandas.

A column is a numpy array, or a tuple of its kind and its parts. pandas is imported only if a value needs it.
"""

import sys

from pymw_worker import old_paths
from pymw_worker.pickling import arrays, instances, state_comparison

__name__ = old_paths.name_in_pickles(__name__)


def _pandas():
    __import__("pandas")
    return sys.modules["pandas"]


def reducer(kind):
    """Return the reducer that pickles a pandas class canonically; None if the class has none."""
    pandas = sys.modules.get("pandas")
    if pandas is None or not hasattr(pandas, "DataFrame"):
        return None
    if kind.__module__.partition(".")[0] != "pandas":
        return _of_subclass if issubclass(kind, (pandas.DataFrame, pandas.Series)) else None
    if kind is type(pandas.NaT):
        return _missing_time
    if kind is type(getattr(pandas, "NA", pandas.NaT)):
        return _missing
    if kind.__name__.endswith("Dtype"):
        return _dtype
    return _REDUCERS.get(kind.__name__)


def _missing_time(value):
    return missing, ("NaT",)


def _missing(value):
    return missing, ("NA",)


def _dtype(dtype):
    """Reduce a dtype without its cache, which depends on how it was used: equal dtypes have equal bytes."""
    getattr(dtype, "__dict__", {}).pop("_cache", None)
    reduce = instances.reducer(dtype.__class__)
    return dtype.__reduce_ex__(2) if reduce is None else reduce(dtype)


def _timestamp(moment):
    zone = None if moment.tzinfo is None else _zone(moment.tzinfo)
    return timestamp, (int(moment.asm8.astype("i8")), getattr(moment, "unit", "ns"), zone)


def _timedelta(delta):
    return timedelta, (int(delta.asm8.astype("i8")), getattr(delta, "unit", "ns"))


def _zone(zone):
    """Return the text by which pandas finds this time zone, or else the zone itself."""
    if type(zone).__name__ == "_FixedOffset":  # of pytz, which pandas 1 uses for "+02:00"
        minutes = int(zone.utcoffset(None).total_seconds()) // 60
        return "UTC%s%02d:%02d" % (("-" if minutes < 0 else "+",) + divmod(abs(minutes), 60))
    try:
        named = _pandas().DatetimeTZDtype("ns", str(zone)).tz
        # datetime.astimezone() names a fixed offset "CET", but the zone of that name has summer time.
        if (str(named), named.utcoffset(None)) == (str(zone), zone.utcoffset(None)):
            return str(zone)
    except Exception:
        pass
    return zone


def _or_as_it_is(reduce):
    """Wrap a reducer so that it falls back to pandas' own pickle if it would lose a part of the value."""

    def reduced(value):
        try:
            form = reduce(value)
            _account(value, lambda: form[0](*form[1]))
            return form
        except _Unknown:
            own = value.__reduce_ex__(2)
            name = "%s with the part %s" % (type(value).__name__, sys.exc_info()[1])
            return (instances.with_unknown_part, (name,) + own[:2]) + own[2:]

    return reduced


class _Unknown(Exception):
    """Raised with the name of a part that the forms do not have."""


def _account(value, build):
    """Raise _Unknown for a part that our form omits, unless `build()` recreates it anyway."""
    parts = _parts(value)
    unknown = [name for name in parts if name not in _IN_FORMS and name not in _metadata(value)]
    rebuilt = unknown and _parts(build())
    for name in unknown:
        if (
            name not in rebuilt
            or state_comparison.Comparison().difference(parts[name], rebuilt[name]) is not None
        ):
            raise _Unknown(repr(name))


def _parts(value):
    """Return the pickled state of a table, an index or an array, by name."""
    if isinstance(value, _pandas().Index):
        return value.__reduce__()[1][1]
    if isinstance(value, (_pandas().DataFrame, _pandas().Series)):
        state = value.__getstate__()
        return dict(state, **state.get("_flags", {}))
    return getattr(value, "__dict__", {})


def _metadata(value):
    """Return the attributes that a table of another library's class has besides its contents."""
    if type(value).__module__.partition(".")[0] == "pandas":
        return []
    names = getattr(value, "_metadata", None) or ()
    return [name for name in names if name not in ("name", "_name")]


def _rest(table):
    """Return a table's attrs, and its flag only if it is set, so that stored runs keep their keys."""
    unique = not getattr(getattr(table, "flags", None), "allows_duplicate_labels", True)
    return (dict(getattr(table, "attrs", {})),) + ((True,) if unique else ())


def _frame(value):
    held = [value.iloc[:, number] for number in range(value.shape[1])]
    parts = (value.columns, value.index, [_column(each) for each in held]) + _rest(value)
    # Most tables are laid out like a new one, and then have the same bytes in all versions of pandas.
    blocks = blocks_of(value)
    if blocks != blocks_of(_pandas().DataFrame(dict(enumerate([each.array[:0] for each in held])))):
        parts = parts[:4] + (len(parts) > 4, blocks)
    return frame, parts


def blocks_of(table):
    """Return the 2-D arrays in which a DataFrame keeps its columns, each as their numbers and its order.

    pandas adds up block by block, and numpy along the memory, so the last digits of sums depend on both.
    """
    numpy = _numpy()
    return [
        (block.mgr_locs.as_array.tolist(), arrays.order_of(numpy.asarray(block.values)))
        for block in table._mgr.blocks
        if isinstance(block.dtype, numpy.dtype)
    ]


def _series(value):
    return series, (_column(value), value.index, value.name) + _rest(value)


def _subclass(value):
    """Reduce a table of another library's class, such as geopandas'."""
    plain = [base for base in (_pandas().DataFrame, _pandas().Series) if isinstance(value, base)][0]
    for name in ("__reduce__", "__reduce_ex__", "__setstate__"):
        if getattr(type(value), name) is not getattr(plain, name) and not _is_geopandas(type(value), name):
            raise _Unknown(name)
    own = dict([(name, getattr(value, name, None)) for name in _metadata(value)])
    return of_subclass, (type(value), plain(value).__finalize__(value), own)


def _is_geopandas(cls, name):
    """Return whether a method is of geopandas, whose __setstate__ only converts pickles of before 2020."""
    return getattr(getattr(cls, name), "__module__", "").startswith("geopandas.")


def _index(value):
    return index, (_column(value), value.name, _frequency(value))


def _frequency(held):
    """Return the frequency of an index or array: its name if that is complete, or else the offset."""
    name = getattr(held, "freqstr", None)
    if name is None or str(held.dtype).startswith("period["):
        return name
    try:
        if not _is_custom(name) and _pandas().tseries.frequencies.to_offset(name) == held.freq:
            return name
    except ValueError:
        pass
    return held.freq


def _is_custom(name):
    """Return whether offsets of this name have holidays or office hours, which the name does not tell."""
    return name.lstrip("-0123456789").upper().startswith(("C", "BH"))


def _range(value):
    return range_index, (int(value.start), int(value.stop), int(value.step), value.name)


def _multi(value):
    codes = [each.astype("i8").to_numpy() for each in map(_pandas().Series, value.codes)]
    order = (int(value.sortorder),) if value.sortorder is not None else ()
    return multi_index, (list(value.levels), codes, list(value.names)) + order


def _categorical(value):
    frequency = (_frequency(value) or None) if value.dtype.kind in "mM" else None
    return categorical, (_column(value),) + ((frequency,) if frequency is not None else ())


def _column(held):
    """Return a Series, Index or array as a numpy array or a tuple. Raises _Unknown."""
    array = getattr(held, "array", held)
    parts = _column_of(array, held.dtype)
    if not isinstance(parts, tuple) or parts[0] != "array":
        _account(array, lambda: column(parts))
    return parts


def _column_of(array, dtype):
    pandas, name = _pandas(), str(dtype)
    if type(array).__module__.partition(".")[0] not in ("pandas", "numpy"):
        return "array", array
    if isinstance(dtype, pandas.CategoricalDtype):
        codes = pandas.Series(array.codes).astype("i8").to_numpy()
        return "category", codes, pandas.Index(dtype.categories), bool(dtype.ordered)
    if isinstance(dtype, pandas.DatetimeTZDtype):
        in_utc = pandas.Series(array).dt.tz_convert("UTC").dt.tz_localize(None)
        return "zone", in_utc.to_numpy(), _zone(dtype.tz)
    if isinstance(dtype, _numpy().dtype) or type(array).__name__ == "NumpyExtensionArray":
        return _numpy().asarray(array)  # a Series would convert objects that happen to be text
    if name in MASKED:
        absent = _numpy().asarray(getattr(array, "_mask", pandas.isna(array)))  # NaN is a number
        return "masked", array.to_numpy(MASKED[name], na_value=name != "boolean" and 0), absent, name
    if isinstance(dtype, pandas.StringDtype):
        absent = pandas.Series(array).isna().to_numpy()
        texts = ["" if gone else str(each) for each, gone in zip(array, absent)]
        is_usual = dtype.storage in (pandas.StringDtype().storage, "pyarrow_numpy")
        return ("text", texts, absent, dtype.na_value is pandas.NA) + (
            (dtype.storage,) if not is_usual else ()
        )
    if name.startswith("period["):
        return "period", _numpy().asarray(array.asi8), array.freqstr
    if name.startswith("interval"):
        return "interval", _column(array.left), _column(array.right), array.closed
    return "array", array


# pandas' types that have a mask, and the numpy types of their contents.
MASKED = {"boolean": "?", "Float32": "f4", "Float64": "f8"}
for _bits in (8, 16, 32, 64):
    MASKED["Int%d" % _bits] = "i%d" % (_bits // 8)
    MASKED["UInt%d" % _bits] = "u%d" % (_bits // 8)

# The parts of tables, indexes and arrays that the forms have, and pandas' caches.
_IN_FORMS = (
    "_mgr _data _typ _metadata attrs _flags allows_duplicate_labels name _name data freq start stop step"
    " levels codes names sortorder left right closed _dtype _ndarray _mask _freq _pa_array _left _right"
    " _cache _readonly"
).split()

# Frequencies that pandas 2.2 has renamed, and pandas 3 knows only by their new names.
_PERIODS = {"A": "Y", "H": "h", "T": "min", "S": "s", "L": "ms", "U": "us", "N": "ns"}
_OFFSETS = dict(_PERIODS, A="YE", AS="YS", Q="QE", M="ME", BA="BYE", BQ="BQE", BM="BME", SM="SME", BH="bh")

_of_subclass = _or_as_it_is(_subclass)
_REDUCERS = {"Timestamp": _timestamp, "Timedelta": _timedelta}
for _reduce, _names in (
    (_frame, "DataFrame"),
    (_series, "Series"),
    (_index, "Index DatetimeIndex TimedeltaIndex PeriodIndex IntervalIndex CategoricalIndex"),
    (_index, "Int64Index UInt64Index Float64Index"),  # of pandas 1
    (_range, "RangeIndex"),
    (_multi, "MultiIndex"),
    (_categorical, "Categorical"),
    (_categorical, "DatetimeArray TimedeltaArray PeriodArray NumpyExtensionArray IntervalArray"),
    (_categorical, "StringArray ArrowStringArray"),
):
    _REDUCERS.update(dict.fromkeys(_names.split(), _or_as_it_is(_reduce)))
CHANGEABLE = [_REDUCERS[name] for name in "DataFrame Series Categorical DatetimeArray StringArray".split()]
CHANGEABLE.append(_of_subclass)


# Pickles call these functions: their names and parameters are part of the format.


def missing(name):
    """Return NaT or NA."""
    return {"NaT": _pandas().NaT, "NA": _pandas().NA}[name]


def timestamp(count, unit, zone):
    """Return a Timestamp: a number of units since 1970, in UTC."""
    pandas = _pandas()
    naive = pandas.Timestamp(_numpy().datetime64(count, unit))
    return naive if zone is None else naive.tz_localize("UTC").tz_convert(zone)


def timedelta(count, unit):
    """Return a Timedelta: a number of units."""
    return _pandas().Timedelta(_numpy().timedelta64(count, unit))


def _numpy():
    __import__("numpy")
    return sys.modules["numpy"]


def column(parts):
    """Return the pandas array for a column as _column returns it."""
    pandas = _pandas()
    if not isinstance(parts, tuple):
        if parts.dtype.kind == "U":  # a Series would convert numpy's texts to objects
            return pandas.array(parts, dtype=parts.dtype)
        # Otherwise pandas 3 converts objects that happen to be text.
        return pandas.Series(parts, dtype=parts.dtype).array
    kind, data = parts[:2]
    if kind == "category":
        return pandas.Categorical.from_codes(data, parts[2], ordered=parts[3])
    if kind == "zone":
        return pandas.Series(data).dt.tz_localize("UTC").dt.tz_convert(parts[2]).array
    if kind == "masked":
        names = {"b": "BooleanArray", "f": "FloatingArray"}  # pandas.array would turn NaN into NA
        return getattr(pandas.arrays, names.get(data.dtype.kind, "IntegerArray"))(data, parts[2])
    if kind == "text":
        return _texts(*parts[1:])
    if kind == "period":
        return pandas.arrays.PeriodArray(data, dtype=_by_frequency(pandas.PeriodDtype, parts[2], _PERIODS))
    if kind == "interval":
        return pandas.arrays.IntervalArray.from_arrays(column(data), column(parts[2]), closed=parts[3])
    if kind == "array":
        return data
    raise ValueError("%s is not a kind of column" % kind)


def _by_frequency(use, frequency, renamed):
    """Call a function with a frequency such as "2A-DEC", under its new name if pandas rejects the old one."""
    try:
        return use(frequency)
    except ValueError:
        name = frequency.lstrip("-0123456789").split("-")[0]
        return use(frequency.replace(name, renamed.get(name, name), 1))


def _texts(texts, absent, has_na, storage=None):
    pandas = _pandas()
    values = [None if gone else each for each, gone in zip(texts, absent)]
    if has_na:
        return pandas.array(values, dtype=pandas.StringDtype(storage))
    return pandas.Series(values, dtype=pandas.StringDtype(storage, _numpy().nan) if storage else "str").array


def frame(columns, rows, data, attrs, unique=False, blocks=None):
    """Return a DataFrame.

    Args:
        columns, rows: Its indexes.
        unique: Whether labels must not repeat.
        blocks: What blocks_of has returned; None for the layout of a new table.
    """
    table = _pandas().DataFrame(
        dict([(n, series(each, rows, None, {})) for n, each in enumerate(data)]), rows
    )
    table.columns = columns
    if blocks is not None:
        _lay_out(table, blocks)
    return _finished(table, attrs, unique)


def _lay_out(table, blocks):
    """Group a table's columns into these blocks. Raises ValueError if they do not fit it."""
    numpy, manager = _numpy(), table._mgr
    others = [block for block in manager.blocks if not isinstance(block.dtype, numpy.dtype)]
    left = dict([(n, manager.iget_values(n)) for places, _ in blocks_of(table) for n in places])

    def block(places, order):
        held = [numpy.asarray(left.pop(n)) for n in places if n in left]
        if len(held) != len(places) or len(set([each.dtype for each in held])) != 1:
            raise ValueError("invalid block of columns")
        # The pickles of pandas call this function, so it stays; the public one came only with pandas 3.
        make = sys.modules["pandas._libs.internals"]._unpickle_block
        return make(arrays.in_order(numpy.stack(held), order), numpy.array(places, numpy.intp), 2)

    own = [block(places, order) for places, order in blocks]
    own += [block([n], "C") for n in sorted(left)]  # texts of pandas 3, which are objects in pandas 2
    table._mgr = type(manager)(tuple(own + others), manager.axes)


def series(data, rows, name, attrs, unique=False):
    """Return a Series."""
    held = column(data)
    return _finished(
        _pandas().Series(held, index=rows, dtype=held.dtype, name=name, copy=True), attrs, unique
    )


def _finished(table, attrs, unique):
    table.attrs.update(attrs)
    if unique:
        table.flags.allows_duplicate_labels = False
    return table


def of_subclass(cls, table, attributes):
    """Return an instance of a subclass of DataFrame or Series, without calling its constructor."""
    instance = object.__new__(cls)
    _pandas().core.generic.NDFrame.__init__(instance, table._mgr)
    for name, value in attributes.items():
        object.__setattr__(instance, name, value)
    if hasattr(table, "name"):
        object.__setattr__(instance, "_name", table.name)
    return _finished(instance, table.attrs, len(_rest(table)) > 1)


def index(data, name, frequency):
    """Return an Index of the class that fits its contents."""
    held = column(data)
    return _with_frequency(_pandas().Index(held, dtype=held.dtype, name=name), frequency)


def _with_frequency(made, frequency):
    if hasattr(frequency, "freqstr"):
        made.freq = frequency
    elif frequency is not None and not _is_custom(frequency):  # stored values may name those: better none
        try:
            _by_frequency(lambda name: setattr(made, "freq", name), frequency, _OFFSETS)
        except (ValueError, AttributeError):  # versions of pandas name them differently; of periods it is set
            pass
    return made


def range_index(start, stop, step, name):
    """Return a RangeIndex."""
    return _pandas().RangeIndex(start, stop, step, name=name)


def multi_index(levels, codes, names, sortorder=None):
    """Return a MultiIndex."""
    return _pandas().MultiIndex(levels=levels, codes=codes, names=names, sortorder=sortorder)


def categorical(parts, frequency=None):
    """Return a Categorical, or another array of pandas."""
    return _with_frequency(column(parts), frequency)
