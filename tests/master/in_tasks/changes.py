"""A program that changes its variables in many ways, and compares each task's value with its own.

A case has definitions, an expression that a function returns, and changes. It runs once in a module that is
sent by value, like __main__, and once in an imported one. After each change, the task must return what the
program does, without a warning.
"""

import importlib
import sys
import types
import warnings
from pathlib import Path

import pymw

HEADER = """
import abc, array, collections, dataclasses, datetime, enum, functools, io, operator, string, types, typing
import numpy
def add(x=0, y=0): return x + y
class Zone(datetime.tzinfo):
    hours = 1
    def utcoffset(self, _): return datetime.timedelta(hours=self.hours)
"""

CASES = [
    # What looks immutable, but has a dictionary or a mutable part.
    ("P = functools.partial(add, y=1)", "P(1)", "P.keywords['y'] = 5"),
    ("P = functools.partial(add)", "P(1)", "P.keywords['y'] = 5"),
    ("P = functools.partial(add, y=1)", "P(1)", "P.keywords.clear()"),
    ("P = functools.partial(dict, a=1)", "P()", "P.keywords['b'] = P.keywords.pop('a')"),
    ("P = functools.partial(add); P.unit = 'm'", "P.unit", "P.unit = 'km'"),
    ("P = functools.partial(add); P.units = ['m']", "P.units", "P.units.append('km')"),
    ("P = functools.partial(add, 1)", "P(1)", "P.__setstate__((add, (7,), {}, None))"),
    ("P = (1, (functools.partial(add, y=1),))", "P[1][0](1)", "P[1][0].keywords['y'] = 5"),
    ("def f(g=functools.partial(add, y=1)): return g(1)", "f()", "f.__defaults__[0].keywords['y'] = 5"),
    ("class K: p = functools.partial(add, y=1)", "vars(K)['p'](1)", "vars(K)['p'].keywords['y'] = 5"),
    (
        "class K:\n def f(self, y): return y\n p = functools.partialmethod(f, y=1)",
        "K().p()",
        "vars(K)['p'].keywords['y'] = 5",
    ),
    (
        "class K:\n def f(self, y): return y\n p = functools.partialmethod(f, 1)",
        "K().p()",
        "vars(K)['p'].args = (5,)",
    ),
    ("class K:\n @functools.cached_property\n def p(self): return 1", "K().p", "K.p.func = lambda _: 5"),
    ("M = types.MethodType(functools.partial(add, y=1), 1)", "M.__func__(1)", "M.__func__.keywords['y'] = 5"),
    ("T = datetime.datetime(2000, 1, 1, tzinfo=Zone())", "T.utcoffset()", "T.tzinfo.hours = 5"),
    ("T = datetime.time(1, tzinfo=Zone())", "T.utcoffset()", "T.tzinfo.hours = 5"),
    ("D = numpy.dtype([('a', 'f8')])", "D.names", "D.names = ('b',)"),
    ("D = numpy.dtype([('a', [('b', 'f8')])])", "D['a'].names", "D['a'].names = ('c',)"),
    ("R = numpy.zeros(1, [('a', 'f8')]); V = R[0]", "float(V['a'])", "R['a'] = 5"),
    ("S = slice([1], None)", "S.start", "S.start.append(2)"),
    ("G = operator.methodcaller('count', L := [1])", "G([[1], [1, 2], [1, 2]])", "L.append(2)"),
    ("L = [1]; A = L.count", "A(2)", "L.append(2)"),
    ("D = {'a': 1}; V = types.MappingProxyType(D)", "V['a']", "D['a'] = 5"),
    ("D = {'a': 1}; V = D.values()", "list(V)", "D['a'] = 5"),
    ("class N(int): pass\nX = N(1); X.unit = 'm'", "X.unit", "X.unit = 'km'"),
    ("class N(tuple): pass\nX = N(); X.unit = 'm'", "X.unit", "X.unit = 'km'"),
    ("N = collections.namedtuple('N', 'a'); X = N([1])", "X.a", "X.a.append(2)"),
    ("@dataclasses.dataclass(frozen=True)\nclass K: a: int\nX = K(1)", "X.a", "vars(X)['a'] = 5"),
    ("B = bytearray(b'a'); V = memoryview(B).toreadonly()", "bytes(V)", "B[0] = 98"),
    ("A = numpy.zeros(2); V = A[:]; V.flags.writeable = False", "V.sum()", "A[0] = 5"),
    # The state of functions.
    ("f = lambda: 1", "f.__name__", "f.__name__ = 'renamed'"),
    ("def f(): 'one'", "f.__doc__", "f.__doc__ = 'two'"),
    ("def f(): pass", "f.__name__", "f.__name__ = 'renamed'"),
    ("def f(x: int): pass", "f.__annotations__", "f.__annotations__['x'] = str"),
    ("f = (lambda: lambda x: x)()", "f.__annotations__", "f.__annotations__['x'] = str"),
    ("def f(*, x=1): return x", "f()", "f.__kwdefaults__['x'] = 5"),
    ("def f(*, x=1): return x", "f()", "f.__kwdefaults__ = {'x': 5}"),
    ("def f(x=1): return x", "repr(f())", "f.__defaults__ = (1.0,)"),
    ("def f(x=1): return x", "f.__defaults__", "f.__defaults__ = None"),
    ("@functools.cache\ndef f(): pass\nf.unit = 'm'", "f.unit", "f.unit = 'km'"),
    ("f = functools.cache(lambda: 1); f.unit = 'm'", "f.unit", "f.unit = 'km'"),
    ("@functools.singledispatch\ndef f(x): return 1", "f(1)", "f.register(int, lambda x: 5)"),
    ("@functools.singledispatch\ndef f(x): return 1\nf.unit = 'm'", "f.unit", "f.unit = 'km'"),
    (
        "class K:\n @functools.singledispatchmethod\n def f(self, x): return 1",
        "K().f(1)",
        "vars(K)['f'].register(int, lambda self, x: 5)",
    ),
    ("def f(*, x=1): return x", "f.__kwdefaults__", "f.__kwdefaults__ = None"),
    # The state of classes.
    ("class A: n = 1\nclass B: n = 5\nclass K(A): pass\nclass L(K): pass", "L.n", "K.__bases__ = (B,)"),
    ("def make():\n class K: pass\n return K\nK = make()", "K.__name__", "K.__name__ = 'Renamed'"),
    ("class E(enum.Enum): A = types.SimpleNamespace(n=1)", "E.A.value.n", "E.A.value.n = 5"),
    ("class K: 'one'", "K.__doc__", "K.__doc__ = 'two'"),
    ("class K: pass", "K.__name__", "K.__name__ = 'Renamed'"),
    ("class K: __options__ = {'a': 1}", "K.__options__", "K.__options__['a'] = 5"),
    ("class K: options_ = {'a': 1}", "K.options_", "K.options_['a'] = 5"),
    ("class K: a: int", "K.__annotations__", "K.__annotations__['b'] = str"),
    ("class A: n = 1\nclass B: n = 5\nclass K(A): pass", "K.n", "K.__bases__ = (B,)"),
    ("class A: n = 1\nclass B: n = 5\nX = A()", "X.n", "X.__class__ = B"),
    ("class K(typing.Protocol): options = {'a': 1}", "K.options", "K.options['a'] = 5"),
    ("class E(enum.Enum): A = [1]", "E.A.value", "E.A.value.append(2)"),
    ("class E(enum.Enum): A = 1\nE.A.unit = 'm'; X = E.A", "X.unit", "X.unit = 'km'"),
    ("class E(enum.Enum): A = 1\nE.units = ['m']", "E.units", "E.units.append('km')"),
    ("class A(abc.ABC): pass", "isinstance(1, A)", "A.register(int)"),
    ("def make():\n class K: n = 1\n return K\nK = make()", "K.n", "K.n = 5"),
    ("__options__ = {'a': 1}", "__options__", "__options__['a'] = 5"),
    # The state of libraries' objects.
    ("S = io.StringIO('ab')", "S.tell()", "S.read(1)"),
    ("A = array.array('i', [1])", "A[0]", "A[0] = 5"),
    ("T = string.Template('$a')", "T.substitute(a=1)", "T.template = '$a$a'"),
    ("D = collections.defaultdict(int)", "D.default_factory", "D.default_factory = str"),
    ("D = collections.OrderedDict(a=1, b=2)", "list(D)", "D.move_to_end('a')"),
    ("I = iter([1, 2])", "operator.length_hint(I)", "next(I)"),
    ("A = numpy.ma.array([1, 2])", "int(A.sum())", "A[0] = numpy.ma.masked"),
    ("E = ValueError('a')", "E.args", "E.args = ('b',)"),
    ("M = types.ModuleType('loose'); M.n = 1", "M.n", "M.n = 5"),
    ("X = 0.0", "str(X)", "X = -0.0"),
    ("X = 1", "globals().get('X')", "del X"),
]
# Changes that the program undoes: the worker must not keep what it was sent in between.
UNDONE = [
    ("def f(): 'one'", "f.__doc__", "old = f.__doc__; f.__doc__ = 'two'", "f.__doc__ = old"),
    ("def f(x): return x", "f.__defaults__", "f.__defaults__ = (1,)", "f.__defaults__ = None"),
    ("class K: pass", "K.__name__", "old = K.__name__; K.__name__ = 'Renamed'", "K.__name__ = old"),
    ("class K: a: int", "K.__annotations__", "K.__annotations__['b'] = str", "del K.__annotations__['b']"),
    ("class E(enum.Enum): A = [1]", "E.A.value", "E.A.value.append(2)", "E.A.value.pop()"),
    ("class K: __options__ = [1]", "K.__options__", "K.__options__.append(2)", "K.__options__.pop()"),
]


def module_for(number, source, is_imported):
    name = f"case{number}_{'imported' if is_imported else 'by_value'}"
    if is_imported:
        Path(__file__).with_name(f"{name}.py").write_text(source)
        importlib.invalidate_caches()
        return importlib.import_module(name)
    module = sys.modules[name] = types.ModuleType(name)
    exec(source, vars(module))
    return module


def problem_of(master, module, change):
    """Make a change, and return what is wrong with the next task; None if nothing is."""
    before = repr(module.task())
    exec(change, vars(module))
    expected = repr(module.task())
    assert expected != before, f"`{change}` changes nothing"
    try:
        value = repr(master.submit(module.task).result(60))
    except Exception as error:
        return f"raises {error!r}"
    return None if value == expected else f"returns {value} instead of {expected}"


warnings.simplefilter("error")
problems = []
with pymw.Master(1) as master:
    for number, (definitions, expression, *changes) in enumerate(CASES + UNDONE):
        source = f"{HEADER}{definitions}\ndef task(): return {expression}\n"
        for is_imported in (False, True):
            module = module_for(number, source, is_imported)
            master.submit(module.task).result(60)
            for change in changes:
                if problem := problem_of(master, module, change):
                    problems.append(f"{module.__name__}: after `{change}`, `{expression}` {problem}")
print("\n".join(problems) or "right")
