"""Builds values of Python's standard library from the arguments of the calls that pickles write.

Each function checks its arguments: they may be anything.
"""

from __future__ import annotations

import datetime
import re
import sys
import types
import uuid
import zoneinfo
from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Callable
from decimal import Decimal
from fractions import Fraction
from functools import lru_cache, partial
from typing import Any

from pymw_worker.dictionaries import FROZENDICT
from pymw_worker.pickling import reducers as worker_forms

from pymw.errors import UntrustedResult
from pymw.results.untrusted.classes import is_special
from pymw.results.untrusted.hashing import Hashing
from pymw.results.untrusted.limits import Budget
from pymw.results.untrusted.placeholders import Key, Name, refusal

Build = Callable[..., Any]

_DECIMAL = re.compile(r"[+-]?(\d+(\.\d*)?|\.\d+|s?NaN\d*|Infinity)([eE][+-]?\d{1,18})?", re.ASCII)
_FRACTION = re.compile(r"[+-]?\d+(/\d+)?", re.ASCII)
# What limits slices: of tables they may be texts and times.
_BOUNDS = (int, float, str, bool, type(None), tuple, datetime.date, datetime.datetime, datetime.timedelta)
_BOUNDS_OF = ("numpy", "pandas._libs.tslibs.timestamps", "pandas._libs.tslibs.timedeltas")
_KINDS: dict[Key, type] = {
    (kind.__module__, kind.__qualname__): kind
    for kind in (
        *(bool, int, float, complex, str, bytes, list, tuple, dict, set, deque),
        *(frozenset, bytearray, object, type(None), datetime.date, datetime.datetime, datetime.time),
        *(datetime.timedelta, Decimal, Fraction, OrderedDict, Counter),
    )
}
_METHODS = frozenset(dir(OrderedDict))
_SEPARATORS = re.compile(r"[/\\]")
_PART, _DEQUE, _ENTRY = 150, 800, 100  # bytes of memory: of a path's part, a deque, a place in a dictionary


def _exactly(kind: type, *values: Any) -> None:
    for value in values:
        if type(value) is not kind:
            raise TypeError(f"{type(value).__name__} where {kind.__name__} belongs")


def _raw(value: Any) -> bytes:
    """Bytes, which Python 2 and early protocols write as text."""
    if type(value) is str:
        return value.encode("latin-1")
    _exactly(bytes, value)
    return bytes(value)


def _encoded(text: str, encoding: str = "latin1") -> bytes:
    _exactly(str, text, encoding)
    if encoding.lower().replace("-", "") != "latin1":
        raise refusal("_codecs.encode")
    return text.encode("latin-1")


def _bytes(*given: Any) -> bytes:
    return _encoded(*given) if given and type(given[0]) is str else _raw(*given or (b"",))


def _complex(real: float, imag: float) -> complex:
    _exactly(float, real, imag)
    return complex(real, imag)


def _range(*bounds: int) -> range:
    _exactly(int, *bounds)
    return range(*bounds)


def _slice(*bounds: Any) -> slice:
    for bound in bounds:
        if type(bound) not in _BOUNDS and type(bound).__module__ not in _BOUNDS_OF:
            raise refusal("builtins.slice", f"of {type(bound).__name__}", checked=True)
    return slice(*bounds)


def _timedelta(days: int, seconds: int, microseconds: int) -> datetime.timedelta:
    _exactly(int, days, seconds, microseconds)
    return datetime.timedelta(days, seconds, microseconds)


def _timezone(offset: datetime.timedelta, *name: str) -> datetime.timezone:
    _exactly(datetime.timedelta, offset)
    _exactly(str, *name)
    return datetime.timezone(offset, *name)


def _date(packed: Any) -> datetime.date:
    high, low, month, day = _raw(packed)
    return datetime.date(high * 256 + low, month, day)


def _time(packed: Any, *zone: Any) -> datetime.time:
    hour, minute, second, *micro = _raw(packed)
    fold, hour = divmod(hour, 128)
    return datetime.time(hour, minute, second, _micro(micro), *_zone(zone), fold=fold)


def _datetime(packed: Any, *zone: Any) -> datetime.datetime:
    high, low, month, day, hour, minute, second, *micro = _raw(packed)
    fold, month = divmod(month, 128)
    date = high * 256 + low, month, day
    return datetime.datetime(*date, hour, minute, second, _micro(micro), *_zone(zone), fold=fold)


def _micro(packed: list[int]) -> int:
    high, middle, low = packed
    return high << 16 | middle << 8 | low


def _zone(zone: tuple[Any, ...]) -> tuple[Any, ...]:
    # Other than Python's own, only descriptions can build one: tzinfo is a compiled class.
    if not all(issubclass(type(each), datetime.tzinfo) for each in zone):
        raise TypeError("invalid time zone")
    return zone


def _zone_by_name(name: str, _from_cache: Any = True) -> zoneinfo.ZoneInfo:
    _exactly(str, name)
    if name not in zones():
        raise refusal("zoneinfo.ZoneInfo", f"of {name[:40]!r}")
    return zoneinfo.ZoneInfo(name)


@lru_cache(1)
def zones() -> frozenset[str]:
    """Return the names of all time zones: any other would be looked for among files and modules."""
    return frozenset(zoneinfo.available_timezones())


class _Counted:
    """Builds what may cost more than its arguments, for one pickle."""

    def __init__(self, budget: Budget, hashing: Hashing) -> None:
        self._budget = budget
        self._hashing = hashing
        self._sentinels: dict[Key, Any] = {}

    def set(self, *given: Any) -> set[Any]:
        new_set: set[Any] = set()
        for items in given:
            _exactly(list, items)
            self._hashing.fill_set(new_set, items)
        return new_set

    def frozenset(self, *given: Any) -> frozenset[Any]:
        return frozenset(self.set(*given))

    def frozendict(self, kind: Any, items: Any) -> Any:
        _exactly(dict, items)
        copy: dict[Any, Any] = {}
        self._budget.take(_ENTRY * len(items))
        self._hashing.fill_dict(copy, [each for pair in items.items() for each in pair])
        return kind(copy)

    def sentinel(self, module: Any, name: Any) -> Any:
        _exactly(str, module, name)
        if (module, name) not in self._sentinels:  # each search reads a module's globals
            self._sentinels[module, name] = worker_forms.find_sentinel(module, name)
        return self._sentinels[module, name]

    def counter(self, counts: Any) -> Counter[Any]:
        _exactly(dict, counts)
        counter: Counter[Any] = Counter()
        self._budget.take(_ENTRY * len(counts))
        self._hashing.fill_dict(counter, [each for pair in counts.items() for each in pair])
        return counter

    def deque(self, items: Any = (), maxlen: int | None = None) -> deque[Any]:
        if type(items) not in (tuple, list) or (maxlen is not None and type(maxlen) is not int):
            raise TypeError("invalid deque")
        self._budget.take(_DEQUE)
        return deque(items, maxlen)

    def decimal(self, text: str) -> Decimal:
        _exactly(str, text)
        if not _DECIMAL.fullmatch(text):
            raise ValueError("invalid decimal number")
        return Decimal(text)

    def fraction(self, numerator: Any, denominator: int = 1) -> Fraction:
        self._budget.spend(100)  # what an instance costs, beyond its size
        if type(numerator) is str:
            if not _FRACTION.fullmatch(numerator):
                raise ValueError("invalid fraction")
            self._budget.check_digits(len(numerator))
            return Fraction(numerator)
        _exactly(int, numerator, denominator)
        for number in (numerator, denominator):
            self._budget.check_digits(number.bit_length() // 3)  # to reduce it takes quadratic time
        self._budget.spend(numerator.bit_length() + denominator.bit_length())
        return Fraction(numerator, denominator)

    def path(self, kind: str, *parts: str) -> Any:
        """A path. One of another system is a pure one."""
        _exactly(str, kind, *parts)
        self._budget.take(_PART * sum(1 + len(_SEPARATORS.findall(part)) for part in parts))
        whole = worker_forms.make_path(kind, parts[0] if parts else "")
        return whole.joinpath(*parts[1:]) if len(parts) > 1 else whole


def _tuple(items: Any) -> tuple[Any, ...]:
    """Build what `date.isocalendar` returns, which its pickle makes a plain tuple."""
    _exactly(tuple, items)
    return tuple(items)


def _defaultdict(factory: Any = None) -> defaultdict[Any, Any]:
    if isinstance(factory, Name):
        if factory.key not in _KINDS:
            raise refusal(factory.name, "as what makes a defaultdict's values")
        return defaultdict(_KINDS[factory.key])
    if factory is not None:
        raise TypeError("invalid factory of a defaultdict")
    return defaultdict(None)


def kind_of_data(key: Key) -> type | None:
    """Return a class that may itself be a value: a call of it only makes plain data."""
    module, name = key
    if module == "numpy":
        numpy = sys.modules.get("numpy")
        numpy_type = numpy and vars(numpy).get(name)
        return (
            numpy_type
            if numpy and type(numpy_type) is type and issubclass(numpy_type, numpy.generic)
            else None
        )
    return _KINDS.get(key)


def builders(budget: Budget, hashing: Hashing) -> dict[Key, Build]:
    """Return what builds the value of a call for one pickle, by the called name."""
    counted = _Counted(budget, hashing)
    kinds = ("PurePosixPath", "PosixPath", "PureWindowsPath", "WindowsPath")
    return {
        **_BUILDERS,
        ("builtins", "set"): counted.set,
        ("builtins", "frozenset"): counted.frozenset,
        **{("builtins", kind.__name__): partial(counted.frozendict, kind) for kind in FROZENDICT},
        ("pymw_worker.forms", "find_sentinel"): counted.sentinel,
        ("collections", "Counter"): counted.counter,
        ("collections", "deque"): counted.deque,
        ("decimal", "Decimal"): counted.decimal,
        ("fractions", "Fraction"): counted.fraction,
        ("pymw_worker.forms", "make_path"): counted.path,
        **{("pathlib", kind): partial(counted.path, kind) for kind in kinds},
    }


_BUILDERS: dict[Key, Build] = {
    ("_codecs", "encode"): _encoded,
    ("builtins", "bytes"): _bytes,
    ("builtins", "bytearray"): lambda *given: bytearray(_bytes(*given)),
    ("builtins", "complex"): _complex,
    ("builtins", "range"): _range,
    ("builtins", "xrange"): _range,
    ("builtins", "tuple"): _tuple,
    ("builtins", "slice"): _slice,
    ("collections", "OrderedDict"): lambda: OrderedDict(),  # noqa: PLW0108  without arguments
    ("collections", "defaultdict"): _defaultdict,
    ("datetime", "date"): _date,
    ("datetime", "datetime"): _datetime,
    ("datetime", "time"): _time,
    ("datetime", "timedelta"): _timedelta,
    ("datetime", "timezone"): _timezone,
    ("types", "SimpleNamespace"): lambda: types.SimpleNamespace(),  # noqa: PLW0108
    ("zoneinfo", "ZoneInfo"): _zone_by_name,
    ("zoneinfo", "ZoneInfo._unpickle"): _zone_by_name,
}


def complete_attributes(made: types.SimpleNamespace | OrderedDict[Any, Any], state: Any) -> None:
    """Set the attributes of a namespace, or of an OrderedDict such as torch's. Raises UntrustedResult."""
    cls = type(made)
    is_named = type(state) is dict and {str}.issuperset(map(type, state))
    if not is_named or any(map(is_special, state)) or (cls is OrderedDict and _METHODS & state.keys()):
        raise refusal(f"{cls.__module__}.{cls.__name__}.__setstate__")
    made.__dict__.update(state)


def new_uuid() -> uuid.UUID:
    """Make a UUID that is all zeros until it is completed."""
    identifier = uuid.UUID.__new__(uuid.UUID)
    object.__setattr__(identifier, "int", 0)
    object.__setattr__(identifier, "is_safe", uuid.SafeUUID.unknown)
    return identifier


def complete_uuid(made: uuid.UUID, state: Any) -> None:
    """Give a UUID its number. Raises UntrustedResult."""
    number = state.get("int") if type(state) is dict else None
    if type(number) is not int or not 0 <= number < 1 << 128:
        raise UntrustedResult("the result is damaged: a UUID of something other than a number")
    if not state.keys() <= {"int", "is_safe"}:
        raise refusal("uuid.UUID", "with more than its number")
    object.__setattr__(made, "int", number)
    object.__setattr__(made, "is_safe", uuid.SafeUUID(state.get("is_safe")))
