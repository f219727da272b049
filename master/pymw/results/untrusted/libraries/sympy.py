"""sympy: an expression is a class and its parts. Its constructors evaluate text, so none is called.

Numbers and symbols are made only of numbers and names; everything else is put together as it was. Nor may
sympy evaluate a part: 9**9**9**9 takes a few bytes.
"""

import math
import re
from functools import partial
from itertools import starmap
from types import MemberDescriptorType
from typing import Any

import sympy
from sympy.combinatorics import Permutation
from sympy.core.basic import Atom
from sympy.core.function import Application
from sympy.core.logic import fuzzy_and
from sympy.core.operations import AssocOp, LatticeOp
from sympy.core.singleton import Singleton
from sympy.core.symbol import Str
from sympy.external.pythonmpq import PythonMPQ
from sympy.polys.domains.domain import Domain
from sympy.polys.matrices import DomainMatrix
from sympy.polys.matrices.ddm import DDM
from sympy.polys.matrices.sdm import SDM

from pymw.results.untrusted.accounting import check_set, set_by
from pymw.results.untrusted.classes import set_attributes
from pymw.results.untrusted.libraries import rebuilds
from pymw.results.untrusted.placeholders import refusal
from pymw.results.untrusted.program_classes import static

_HEXADECIMAL = re.compile(r"[0-9a-f]{1,5000}", re.ASCII)
_MAX_EXPONENT = 1 << 24  # exponent and precision of a number, which is shown with that many digits
_MOST_DIMENSIONS, _MOST_PARTS = 64, 500_000


def _expression(cls: Any, *parts: Any, **options: Any) -> Any:
    if type(cls) is Singleton:
        return cls.__new__(cls)
    if _is_of_physics(cls, parts):
        return cls.__new__(cls, *parts)
    if issubclass(cls, sympy.Symbol | Str):
        return _named(cls, parts, options)
    if issubclass(cls, sympy.Rational) and {int}.issuperset(map(type, parts)):
        return cls.__new__(cls, *parts)
    if issubclass(cls, sympy.Float):
        return _float(cls, *parts, **options)
    if issubclass(cls, Permutation) and type(parts[0]) is list:
        return cls(_places(parts[0]))
    if issubclass(cls, sympy.ImmutableDenseMatrix | sympy.ImmutableSparseMatrix):
        return _matrix(cls, *parts)
    return _compound(cls, parts, options)


def _can_consist_of(cls: Any, parts: tuple[Any, ...]) -> bool:
    if issubclass(cls, Atom):
        return not parts
    return all(isinstance(part, sympy.Basic) for part in parts)


def _compound(cls: Any, parts: tuple[Any, ...], options: dict[str, Any]) -> Any:
    """Return an expression that consists of other expressions, without evaluating it."""
    parts = tuple(sympy.Tuple(*part) if _is_limits(part) else part for part in parts)
    if options or not _can_consist_of(cls, parts):
        name = f"{cls.__module__}.{cls.__qualname__}"
        raise refusal(name, "of something other than expressions", checked=True)
    if issubclass(cls, sympy.Poly):
        return _polynomial(cls, *parts)
    is_operation = issubclass(cls, AssocOp) and not issubclass(cls, LatticeOp | sympy.MatrixExpr)
    # As in Add.flatten, the O(x) of a series does not count.
    counted = [part for part in parts if not (is_operation and part.is_Order)]
    if (is_operation or _asks_parts(cls)) and any(map(_is_undecided, counted)):
        raise refusal(f"{cls.__module__}.{cls.__qualname__}", "of a part that may or may not commute")
    expression = sympy.Basic.__new__(cls, *parts)
    if is_operation:
        expression.is_commutative = all(part.is_commutative for part in counted)
        return expression
    _complete(expression, parts)
    check_set(expression, "__new__")
    return expression


def _is_deduced(cls: Any) -> bool:
    """Return whether `is_commutative` comes from sympy's assumptions; its property is called getit."""
    return getattr(getattr(static(cls, "is_commutative"), "fget", None), "__name__", "") == "getit"


def _asks_parts(cls: Any) -> bool:
    """Return whether it depends on its parts whether an expression commutes."""
    return "commutative" in cls._prop_handler if _is_deduced(cls) else type(cls.is_commutative) is not bool


def _is_undecided(part: Any) -> bool:
    """Return whether sympy would evaluate a part, to deduce from other properties whether it commutes."""
    if not _is_deduced(type(part)) or not part._prop_handler or "commutative" in part._assumptions:
        return False
    rule = part._prop_handler.get("commutative")
    return rule is None or rule(part) is None or part.is_commutative is None  # the last one keeps the answer


def _is_of_physics(cls: Any, parts: tuple[Any, ...]) -> bool:
    """Return whether it is a unit or a frame's coordinate, whose constructors only keep their parts."""
    kinds = tuple(map(type, parts))
    if cls.__module__ == "sympy.physics.units.quantities":
        return kinds == (sympy.Symbol, sympy.Symbol)
    return cls.__module__ == "sympy.physics.vector.frame" and len(kinds) == 3 and kinds[::2] == (str, int)


def _complete(made: Any, parts: tuple[Any, ...]) -> None:
    """Set what constructors add to the parts."""
    cls = type(made)
    if "_argset" in set_by(cls, "__new__"):
        made._argset = frozenset(parts)
        if cls is sympy.Equivalent and "args" in vars(cls):  # before 1.15; == compares this set
            made._args = (_expression(sympy.FiniteSet, *parts),)
    elif isinstance(made, sympy.FiniteSet):
        made._args_set = set(parts)
    elif isinstance(made, sympy.Dict):
        if not all(type(each) is sympy.Tuple for each in parts):
            raise TypeError("invalid dictionary")
        made.elements, made._dict = frozenset(parts), dict(parts)
    elif isinstance(made, sympy.ImmutableDenseNDimArray):
        _complete_array(made, parts)
    elif type(static(cls, "is_commutative")) is MemberDescriptorType:
        made.is_commutative = fuzzy_and(part.is_commutative for part in parts if isinstance(part, sympy.Expr))
    if isinstance(made, Application) and not isinstance(made, sympy.Piecewise):
        made.nargs = cls.nargs


def _complete_array(array: Any, parts: tuple[Any, ...]) -> None:
    cells, shape = parts
    if not all(type(each) is sympy.Tuple for each in parts) or not all(each.is_Integer for each in shape):
        raise TypeError("invalid array")
    if len(shape) > _MOST_DIMENSIONS or len(cells) != math.prod(map(int, shape)):
        raise ValueError("an array of another shape")
    array._shape, array._array, array._loop_size = shape, list(cells), math.prod(shape)
    setattr(array, "_ndim" if "_ndim" in set_by(type(array), "__new__") else "_rank", len(shape))


def _is_limits(part: Any) -> bool:
    """Return whether it is a tuple of expressions, as integrals and sums write their limits."""
    return type(part) is tuple and all(isinstance(each, sympy.Basic) for each in part)


def _undefined(name: Any, properties: Any) -> Any:
    """Build a function that has nothing but a name, such as f of f(x)."""
    _named(sympy.Symbol, (name,), properties)
    return sympy.Function(name, **properties)


def _domain_matrix(_cls: Any, cells: Any, shape: Any, domain: Any) -> Any:
    """Build what is in matrices: rows and columns as dictionaries, or lists of lists."""
    has_shape = type(shape) is tuple and {int}.issuperset(map(type, shape))
    if not has_shape or not isinstance(domain, Domain) or not isinstance(cells, dict | list):
        raise TypeError("invalid matrix")
    if isinstance(cells, SDM | DDM):
        return DomainMatrix.from_rep(cells)
    return DomainMatrix(cells, shape, domain)


def _named(cls: Any, parts: tuple[Any, ...], options: dict[str, Any]) -> Any:
    """Build a symbol of a name, and a number for those that are unlike others of their name."""
    if not {str, int}.issuperset(map(type, parts)) or type(parts[0]) is not str:
        raise TypeError("a symbol without a name")
    if not {bool, type(None)}.issuperset(map(type, options.values())):
        raise TypeError("a symbol with unknown properties")
    return cls.__new__(cls, *parts, **options)


def _float(cls: Any, parts: Any, precision: Any) -> Any:
    sign, digits, exponent, bits = parts
    if type(digits) is not str or not _HEXADECIMAL.fullmatch(digits) or sign not in (0, 1):
        raise TypeError("invalid number")
    if (
        not {int}.issuperset(map(type, (sign, exponent, bits, precision)))
        or not 0 < precision < _MAX_EXPONENT
    ):
        raise TypeError("invalid number")
    # With a wrong count of bits mpmath rounds the number to zero, and then looks for its last 1 forever.
    if abs(exponent) > _MAX_EXPONENT or bits != int(digits, 16).bit_length():
        raise ValueError("invalid number")
    return cls.__new__(cls, (sign, digits, exponent, bits), precision=precision)


def _places(numbers: list[Any]) -> list[int]:
    if not {int}.issuperset(map(type, numbers)) or sorted(numbers) != [*range(len(numbers))]:
        raise ValueError("invalid permutation")
    return numbers


def _matrix(cls: Any, rows: Any, columns: Any, cells: Any) -> Any:
    sizes = int(rows), int(columns)
    whole = isinstance(rows, int | sympy.Integer) and isinstance(columns, int | sympy.Integer)
    is_dense = issubclass(cls, sympy.ImmutableDenseMatrix) and isinstance(cells, tuple | sympy.Tuple)
    if not whole or not is_dense or len(cells) != sizes[0] * sizes[1]:
        raise TypeError("not a dense matrix")
    if not all(isinstance(cell, sympy.Basic) for cell in cells):
        raise TypeError("a matrix that does not consist of expressions")
    return cls(*sizes, list(cells))


def _powers(term: Any) -> list[tuple[Any, Any]]:
    """Return the factors of a term, each as base and exponent."""
    return [each.args if each.is_Pow else (each, sympy.S.One) for each in sympy.Mul.make_args(term)]


def _is_simple(base: Any, power: Any) -> bool:
    """Return whether it is a number, a square root, or a whole power of a name or of a function of names."""
    if base.is_Number:
        return power == 1 or (power is sympy.S.Half and base.is_Integer and 0 < base.p < 1 << 64)
    is_name = base.is_Atom or (base.is_Function and all(each.is_Symbol for each in base.args))
    return bool(is_name and power.is_Integer and power.p > 0)


def _polynomial(cls: Any, expression: Any, *variables: Any) -> Any:
    """Build a polynomial of its terms. sympy multiplies their factors, so these must be simple."""
    for powers in map(_powers, (*sympy.Add.make_args(expression), *variables)):
        if not variables or sum(b.is_Number for b, _ in powers) > 2 or not all(starmap(_is_simple, powers)):
            raise refusal("sympy.Poly", "of more than numbers, square roots and whole powers of names")
    return cls.from_expr(expression, *variables, expand=False)


@rebuilds(0)  # sympy keeps one polynomial for all names of its variable
def _root(cls: Any, expression: Any, index: Any) -> Any:
    """Build a root of a polynomial, as `solve` returns them, without factoring the polynomial again."""
    if not isinstance(expression, sympy.Expr) or not isinstance(index, sympy.Integer):
        raise TypeError("invalid root")
    (variable,) = {b for term in sympy.Add.make_args(expression) for b, _ in _powers(term) if b.is_Symbol}
    polynomial = _polynomial(sympy.Poly, expression, variable)
    if not 0 <= index < polynomial.degree():
        raise ValueError("invalid root")
    return cls._new(polynomial, int(index))


def _size(parts: Any, known: dict[int, int]) -> int:
    """Count parts as sympy hashes and compares them: shared ones each time that they occur."""
    for part in parts:
        if id(part) not in known:
            known[id(part)] = 1 + _size(getattr(part, "_args", ()), known)
    if (size := sum(known[id(part)] for part in parts)) > _MOST_PARTS:
        raise ValueError(f"more than {_MOST_PARTS} parts")
    return size


def _cost(cls: Any, *parts: Any) -> int:
    """Return the bytes that could be made in the time that sympy takes to reduce, multiply or compare."""
    if issubclass(cls, sympy.Rational):  # raises TypeError for text, which its constructor would parse
        return math.prod(int.bit_length(part) for part in parts) >> 12
    if issubclass(cls, sympy.Poly | sympy.CRootOf):  # lists in lists, with an entry for each power
        powers = (power for term in sympy.Add.make_args(parts[0]) for _, power in _powers(term))
        return len(parts) ** 2 * (100 * _size(parts, {}) + sum(abs(int(n)) for n in powers if n.is_Integer))
    if issubclass(cls, sympy.FiniteSet | sympy.Dict) or "_argset" in set_by(cls, "__new__"):
        keys = [part[0] for part in parts] if issubclass(cls, sympy.Dict) else parts
        return 32 * _size(parts, {}) * (1 + len(keys) - len(set(map(hash, keys))))  # equal hashes collide
    return 0


_FRACTION = "sympy.external.pythonmpq.PythonMPQ"  # a coefficient of a matrix or polynomial
COSTS = {"sympy.core.basic.Basic.__new__": _cost, _FRACTION: partial(_cost, sympy.Rational)}
CALLS = {"sympy.core.function._rebuild_undef": _undefined, _FRACTION: PythonMPQ}
NEW = {
    "sympy.core.basic.Basic": _expression,
    "sympy.polys.rootoftools.ComplexRootOf": _root,
    "sympy.polys.matrices.domainmatrix.DomainMatrix": _domain_matrix,
    "sympy.polys.polyclasses.DMP_Python": lambda cls, *_: object.__new__(cls),  # its slots follow
}
STATES = {
    # sympy sends no state. One would change the program's own symbols and numbers, which sympy keeps.
    "sympy.core.basic.Basic": lambda made, state: None,
    "sympy.matrices.repmatrix.RepMatrix": set_attributes,
}
