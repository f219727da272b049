"""sympy: an expression is a class and its parts. Its constructors evaluate text, so none is called.

Numbers and symbols are made only of numbers and names; everything else is put together as it was.
"""

import math
import re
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
_MOST_BITS, _MOST_DIMENSIONS = 20_000, 64
_HIGHEST_DEGREE = 10_000  # of a polynomial, which is a list with an entry for each power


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
    parts = tuple(sympy.Tuple(*part) if _is_limits(part) else part for part in parts)
    if (
        options
        or (parts and issubclass(cls, Atom))
        or not all(isinstance(part, sympy.Basic) for part in parts)
    ):
        raise refusal(f"{cls.__module__}.{cls.__qualname__}", "of something other than expressions")
    if issubclass(cls, sympy.Poly):
        return _polynomial(cls, *parts)
    if issubclass(cls, AssocOp) and not issubclass(cls, LatticeOp | sympy.MatrixExpr):
        # As in Add.flatten, the O(x) of a series does not count.
        return cls._from_args(parts, all(part.is_commutative or part.is_Order for part in parts))
    made = sympy.Basic.__new__(cls, *parts)
    _complete(made, parts)
    check_set(made, "__new__")
    return made


def _is_of_physics(cls: Any, parts: tuple[Any, ...]) -> bool:
    """Return whether it is a unit or a frame's coordinate, whose constructors only keep their parts."""
    kinds = tuple(map(type, parts))
    if cls.__module__ == "sympy.physics.units.quantities":
        return kinds == (sympy.Symbol, sympy.Symbol)
    return cls.__module__ == "sympy.physics.vector.frame" and len(kinds) == 3 and kinds[::2] == (str, int)


def _rational(numerator: Any, denominator: Any) -> Any:
    """Build a coefficient of a matrix or polynomial. Reducing it takes quadratic time."""
    if any(type(each) is not int or each.bit_length() > _MOST_BITS for each in (numerator, denominator)):
        raise TypeError("invalid fraction")
    return PythonMPQ(numerator, denominator)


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
        cells, shape = parts
        if not all(type(each) is sympy.Tuple for each in parts) or not all(each.is_Integer for each in shape):
            raise TypeError("invalid array")
        if len(shape) > _MOST_DIMENSIONS or len(cells) != math.prod(map(int, shape)):
            raise ValueError("an array of another shape")
        made._shape, made._array, made._loop_size = shape, list(cells), math.prod(shape)
        setattr(made, "_ndim" if "_ndim" in set_by(cls, "__new__") else "_rank", len(shape))
    elif type(static(cls, "is_commutative")) is MemberDescriptorType:
        made.is_commutative = fuzzy_and(part.is_commutative for part in parts if isinstance(part, sympy.Expr))
    if isinstance(made, Application) and not isinstance(made, sympy.Piecewise):
        made.nargs = cls.nargs


def _is_limits(part: Any) -> bool:
    """Return whether it is a tuple of expressions, as integrals and sums write their limits."""
    return type(part) is tuple and all(isinstance(each, sympy.Basic) for each in part)


def _undefined(name: Any, properties: Any) -> Any:
    """Build a function that has nothing but a name, such as f of f(x)."""
    _named(sympy.Symbol, (name,), properties)
    return sympy.Function(name, **properties)


def _domain_matrix(_cls: Any, cells: Any, shape: Any, domain: Any) -> Any:
    """Build what is in matrices: rows and columns as dictionaries, or lists of lists."""
    if not isinstance(domain, Domain):
        raise TypeError("invalid matrix")
    if (
        type(shape) is not tuple
        or not {int}.issuperset(map(type, shape))
        or not isinstance(cells, dict | list)
    ):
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
    if not whole or not isinstance(cells, tuple | sympy.Tuple) or len(cells) != sizes[0] * sizes[1]:
        raise TypeError("invalid matrix")
    if not all(isinstance(cell, sympy.Basic) for cell in cells):
        raise TypeError("a matrix that does not consist of expressions")
    return cls(*sizes, list(cells))


def _polynomial(cls: Any, expression: Any, *variables: Any) -> Any:
    """Build a polynomial of its terms. It must be expanded already: to do so could take forever."""
    for term in sympy.Add.make_args(expression):
        for factor in sympy.Mul.make_args(term):
            base, power = factor.as_base_exp()
            if isinstance(base, sympy.Add) or (base in variables and not 0 <= power <= _HIGHEST_DEGREE):
                raise refusal("sympy.Poly", "that is not expanded")
    return cls.from_expr(expression, *variables)


@rebuilds(0)  # sympy keeps one polynomial for all names of its variable
def _root(cls: Any, expression: Any, index: Any) -> Any:
    """Build a root of a polynomial, as `solve` returns them, without factoring the polynomial again."""
    if not isinstance(expression, sympy.Expr) or not isinstance(index, sympy.Expr):
        raise TypeError("invalid root")
    powers = (each for term in sympy.Add.make_args(expression) for each in sympy.Mul.make_args(term))
    (variable,) = {each.as_base_exp()[0] for each in powers if not each.is_Integer}
    if not variable.is_Symbol or not index.is_Integer:
        raise TypeError("invalid root")
    polynomial = _polynomial(sympy.Poly, expression, variable)
    if not 0 <= index < polynomial.degree():
        raise ValueError("invalid root")
    return cls._new(polynomial, int(index))


CALLS = {"sympy.core.function._rebuild_undef": _undefined, "sympy.external.pythonmpq.PythonMPQ": _rational}
NEW = {
    "sympy.core.basic.Basic": _expression,
    "sympy.polys.rootoftools.ComplexRootOf": _root,
    "sympy.polys.matrices.domainmatrix.DomainMatrix": _domain_matrix,
    "sympy.polys.polyclasses.DMP_Python": lambda cls, *_: object.__new__(cls),  # its slots follow
}
STATES = {
    "sympy.core.basic.Basic": set_attributes,
    "sympy.matrices.repmatrix.RepMatrix": set_attributes,
}
