"""Tells a program that is tried on this computer what volunteers' values would lack."""

# mypy: disable-error-code="no-untyped-call"

from __future__ import annotations

import re
import sys
import time
from collections.abc import Callable, Iterable
from typing import Any

from pymw_worker.pickling import state_comparison, tables, tensors

from pymw import results
from pymw.errors import UntrustedResult
from pymw.system import doubts, shared_tables

# What comparisons leave out, by the beginning of a class's full name: attributes, and places in a state. Most
# are caches, which a library fills when it is first asked.
EXCEPTIONS: dict[str, set[str | int]] = {
    "astropy.": {"_hash", "_type_id", "_decomposed_cache", "cache", "_physical_type_id"},
    "lmfit.": {"_asteval", "_expr_eval"},  # its interpreter, which knows when it has started
    "networkx.": {"__networkx_cache__"},
    "pandas.": {"_cache", "_readonly", "_freq"},  # the last is compared in the pickle
    "pymatgen.": {"_diags"},  # which older releases send, and newer ones neither use nor keep
    "scipy.spatial._ckdtree.cKDTree": {0},  # its nodes, with addresses in memory
    "sklearn.": {"_sklearn_version"},
    "statsmodels.base.data.": {  # a formula is not evaluated
        *("model_spec", "restore_model_spec", "design_info", "restore_design_info"),
    },
    "statsmodels.tsa.statespace.": {  # compiled filters
        *("_representations", "_statespaces", "_kalman_filters", "_kalman_smoothers", "_simulators"),
        "_initializations",
    },
    "sympy.": {"_mhash", "_assumptions"},
}
_MOST_READ, _MOST_COMPARED = 16 << 20, 1 << 20  # bytes of a pickle: other results wait during a check
_FREE_SECONDS, _SHARE = 5.0, 0.05  # processor time for checks: at first, and of the time that passes


class StateComparison(state_comparison.Comparison):
    """Compares values by their attributes and by what their pickles have. It leaves out only

    * EXCEPTIONS, properties that keep their value in an attribute of their name, and what cannot be pickled;
    * what is behind the missing values of pandas and polars, and the latter's hints such as "is sorted";
    * sympy's `nargs` and `is_commutative` with their usual values, which only some constructors store;
    * the address of a tensor's storage, and the rest of that storage;
    * unyt's registry, which is the program's own;
    * by which method rdkit has found the rings of a molecule.
    """

    def view(self, value: Any) -> Any:
        if type(value).__name__ == "UndefinedFunction":  # sympy makes a new class for each copy of f in f(x)
            return value.__name__, value._kwargs
        if type(value).__name__ == "MaskedArray" and (ma := sys.modules.get("numpy.ma")):  # both are lazy
            return type(value), {"data": value.data, "mask": ma.getmaskarray(value), "fill": value.fill_value}
        return super().view(value)

    def instance(self, value: Any) -> Any:
        cls, pandas = type(value), shared_tables.imported_module("pandas")
        if pandas is not None and (parts := _of_pandas(value, pandas)) is not None:
            return cls, parts
        if (reduce := tensors.reducer(cls)) is not None:
            _, arguments = reduce(value)
            return cls, dict(enumerate(arguments))
        names = [f"{base.__module__}.{base.__qualname__}" for base in cls.__mro__]
        if "unyt.unit_registry.UnitRegistry" in names:
            return "a registry", {}
        if names[0] in ("polars.series.series.Series", "polars.dataframe.frame.DataFrame"):
            return cls, _of_polars(value)
        if names[0] == "rdkit.Chem.rdchem.Mol":
            sys.modules["rdkit.Chem"].GetSymmSSSR(value := cls(value))
        try:
            itself, parts = super().instance(value)
        except Exception:  # such as a lock among the attributes, or a __getstate__ that fails
            return cls, {}
        left_out = {
            n for start, ns in EXCEPTIONS.items() for name in names if name.startswith(start) for n in ns
        }

        def kept(named: Iterable[tuple[Any, Any]]) -> dict[Any, Any]:
            return {key: part for key, part in named if key not in left_out and _counts(cls, key, part)}

        if type(state := parts.get("state")) in (dict, tuple):
            state = kept(state.items() if type(state) is dict else enumerate(state)) or None
        return itself, parts and {
            **parts,
            "state": state,
            "": kept(state_comparison.attributes(value).items()),
        }

    def where(self, first: Any, second: Any) -> str | None:
        """Return the path to a part that differs, such as "value.tree_.state.12"; None if there is none."""
        names = self.difference(first, second)
        return None if names is None else ".".join(str(name) for name in ["value", *names] if name != "")


def _counts(cls: type, name: Any, part: Any) -> bool:
    if name in ("nargs", "is_commutative") and "sympy.core.basic" in (b.__module__ for b in cls.__mro__):
        return part is not True and not (name == "nargs" and part == getattr(cls, name, None))
    kind = type(getattr(cls, name, None)).__name__ if type(name) is str else ""
    return kind not in ("cached_property", "lazyproperty", "CachedProperty")


def _of_pandas(value: Any, pandas: Any) -> dict[str, Any] | None:
    if isinstance(value, pandas.DataFrame | pandas.Series):
        columns = [value] if value.ndim == 1 else [column for _, column in value.items()]
        arrays = [column.array for column in columns]
        blocks = tables.blocks_of(value) if value.ndim == 2 else None
        return {**value.__getstate__(), "_mgr": blocks, "axes": value.axes, "columns": arrays}
    if isinstance(value, pandas.api.extensions.ExtensionArray) and type(value).__module__[:7] == "pandas.":
        frequency = getattr(value, "freq", None) if value.dtype.kind in "mM" else None
        values = value.codes if isinstance(value, pandas.Categorical) else value.tolist()
        return {"dtype": value.dtype, "freq": frequency, "values": values}
    return None


def _of_polars(value: Any) -> dict[str, Any]:
    if hasattr(value, "get_columns"):
        return {"columns": value.get_columns()}
    held = value.to_physical() if value.dtype.is_temporal() else value  # with its nanoseconds
    return {"name": value.name, "dtype": repr(value.dtype), "values": held.to_list()}


class VolunteerCheck:
    """Reads values as those of volunteers are read, and warns once of each refusal and difference.

    Raises TypeError for what cannot be allowed.
    """

    def __init__(self, allow: Iterable[Callable[..., Any] | str]) -> None:
        self._read = results.untrusted_reader(allow)
        self._warnings = doubts.Doubts()
        self._began, self._seconds = time.monotonic(), 0.0

    def check(self, data: bytes, value: Any) -> None:
        """Check a pickle against its real value, unless checks have taken more than their share of time."""
        allowed = _FREE_SECONDS + _SHARE * (time.monotonic() - self._began)
        if self._seconds > allowed or len(data) > _MOST_READ:
            return
        began = time.thread_time()
        warning = self._warning(data, value)
        self._seconds += time.thread_time() - began
        if warning:
            without_numbers = re.sub(r"\d+", "", warning)
            self._warnings.warn(f"On volunteers' computers {warning}", topic=without_numbers)

    def _warning(self, data: bytes, value: Any) -> str:
        try:
            theirs = self._read(data)
        except UntrustedResult as error:
            return f"this task would fail: {error}"
        # docs/contributors/threats.md says what exceptions lose.
        if isinstance(value, BaseException) or len(data) > _MOST_COMPARED:
            return ""
        try:
            where = StateComparison().where(theirs, value)
        except Exception as error:
            where = f"a part that cannot be compared ({error!r})"
        return (
            f"this task's {type(value).__name__} would differ from the real one in {where}" if where else ""
        )
