"""lmfit: parameters, some of which an expression computes from others whenever their value is read.

asteval, which does that, can do much more than arithmetic. So only arithmetic is let in.
"""

import ast
from types import FunctionType
from typing import Any

import numpy
from lmfit import lineshapes
from lmfit.minimizer import MinimizerResult, reduce_chisquare
from lmfit.model import Model
from lmfit.parameter import SCIPY_FUNCTIONS, Parameter, Parameters
from pymw_packager.parsing import undisturbed, without_collections

_LONGEST = 1000  # characters of an expression
_LARGEST = 1000  # whole number in one: powers of larger ones can take forever
_FUNCTIONS = {
    *("abs", "max", "min", "real", "imag", "sqrt", "exp", "log", "log10", "log1p", "square"),
    *("sin", "cos", "tan", "arcsin", "arccos", "arctan", "arctan2", "sinh", "cosh", "tanh"),
    *SCIPY_FUNCTIONS,
}
_ARITHMETIC = (
    *(ast.Expression, ast.BinOp, ast.UnaryOp, ast.Name, ast.Load, ast.Call, ast.Constant),
    *(ast.Add, ast.Sub, ast.Mult, ast.Div, ast.Pow, ast.UAdd, ast.USub),
)
_NUMBERS = (bool, int, float, complex, numpy.number)


def _is_arithmetic(text: Any) -> bool:
    if type(text) is not str or len(text) > _LONGEST:
        return False
    tree = undisturbed(ast.parse, text.strip(), mode="eval")
    for node in ast.walk(tree):
        if isinstance(node, ast.Call):
            good = isinstance(node.func, ast.Name) and node.func.id in _FUNCTIONS and not node.keywords
        elif isinstance(node, ast.Constant):
            good = type(node.value) in (float, complex) or node.value in range(_LARGEST + 1)
        elif isinstance(node, ast.BinOp) and isinstance(node.op, ast.Pow):
            good = sum(isinstance(each, ast.Pow) for each in ast.walk(node)) == 1
        else:
            good = isinstance(node, _ARITHMETIC)
        if not good:
            return False
    return True


def _parameter(made: Any, state: Any) -> None:
    name, value, vary, expression, lowest, highest, step, error, _correlations, first, _data = state
    if type(name) is not str or type(vary) not in (bool, numpy.bool_):
        raise TypeError("invalid parameter")
    for number in (value, lowest, highest, step, error, first):
        if number is not None and not isinstance(number, _NUMBERS):
            raise TypeError("a parameter that does not consist of numbers")
    if expression is not None and not _is_arithmetic(expression):
        raise ValueError("a parameter that is computed by more than arithmetic")
    made.__setstate__(state)


def _parameters(made: Any, state: Any) -> None:
    """Put parameters together without computing them."""
    Parameters.__init__(made)
    symbols = made._asteval.symtable
    for name, value in state["unique_symbols"].items():
        if type(name) is str and isinstance(value, _NUMBERS):
            symbols.setdefault(name, value)
    for parameter in state["params"]:
        if type(parameter) is not Parameter:
            raise TypeError("something other than a parameter")
        dict.__setitem__(made, parameter.name, parameter)
        parameter._expr_eval = made._asteval
        symbols[parameter.name] = parameter._val
        if parameter._expr_ast is None:
            # This parses it, and so finds the parameters that must be updated before it.
            # asteval would hide the error of a disturbed parse.
            without_collections(setattr, parameter, "expr", parameter._expr)


DATA = {"lmfit.parameter.Parameters"}
CALLS = {"lmfit.parameter.Parameters": lambda: dict.__new__(Parameters)}
COSTS = {"lmfit.parameter.Parameters": 24_000}
STATES = {"lmfit.parameter.Parameter": _parameter, "lmfit.parameter.Parameters": _parameters}
_FITTED = [function for function in vars(lineshapes).copy().values() if isinstance(function, FunctionType)]
_USED = (Model._residual, MinimizerResult.show_candidates, reduce_chisquare)
VALUES = {f"{function.__module__}.{function.__qualname__}": function for function in (*_FITTED, *_USED)}
