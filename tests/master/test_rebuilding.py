"""All kinds of definitions are sent completely: decorated functions, slots, names in annotations."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.master.sent_modules import call

pytestmark = pytest.mark.slow

PROGRAM = '''
from __future__ import annotations
import abc, collections, concurrent.futures, contextvars, dataclasses, enum, functools, operator, sys
import threading, types, typing
import numpy as np
import pymw
if typing.TYPE_CHECKING: from nowhere import Thing

@functools.lru_cache(maxsize=None)
def fib(n): return n if n < 2 else fib(n - 1) + fib(n - 2)

@functools.lru_cache(maxsize=3, typed=True)
def sized(x): return type(x).__name__

@functools.singledispatch
def kind(x): return "other"
@kind.register
def _(x: int): return "int"
@kind.register(list)
def _(x): return [kind(one) for one in x]

class Sim:
    def __init__(self, v=3): self.v = v
    @functools.cached_property
    def double(self): return self.v * 2
    @functools.singledispatchmethod
    def of(self, a): return "other"
    @of.register
    def _(self, a: int): return "int"
    @functools.lru_cache
    def cached(self): return self.v
    def step(self, k): return self.v + k
    def __call__(self, k): return self.v * k
    @classmethod
    def make(cls, k): return cls(k).double
    def sweep(self, xs):
        with pymw.Master() as master: return list(master.map(self.step, xs))

@dataclasses.dataclass(slots=True)
class Point:
    x: int
    near: list[Point] = dataclasses.field(default_factory=list)

class Slotted:
    __slots__ = "a", "__weakref__"
    def __init__(self, a): self.a = a
class Open(Slotted): pass
class Private:
    __slots__ = ("__a",)
    def __init__(self): self.__a = 1
    def get(self): return self.__a
class Options(typing.TypedDict, total=False):
    x: int
class Lost(Exception):
    def __init__(self, code, *, where): super().__init__(code); self.where = where

class Color(enum.Enum): RED = 1
Pair = collections.namedtuple("Pair", "a b")
T = typing.TypeVar("T")
class Box(typing.Generic[T]):
    def __init__(self, v: T): self.v = v
class Base(abc.ABC):
    @abc.abstractmethod
    def f(self): ...
class Derived(Base):
    def f(self): return type(self).__name__

def hints(p: Point, a: "np.ndarray", m: pymw.Master | None, t: typing.Callable) -> Color: ...
def get_hints(): return [one.__name__ for one in list(typing.get_type_hints(hints).values())[:2]]
def get_class_hints(): return sorted(typing.get_type_hints(Point))
lock, local, variable = threading.Lock(), threading.local(), contextvars.ContextVar("v", default=3)
gate, places = threading.Event(), threading.Semaphore(2)
def locked():
    with lock, places: local.x = variable.get()
    return local.x, gate.is_set()
class Counter:
    lock = threading.RLock()
    def count(self):
        with self.lock: return 1
def around():
    lock = threading.Lock()
    def inner():
        with lock: return 1
    return inner
made = types.ModuleType("made")
exec("N = 5\\ndef f(): return N\\nclass C: pass", vars(made))
sys.modules["made"] = made
def opened(a: Thing = 1):
    with concurrent.futures.ThreadPoolExecutor(1) as executor: return executor.submit(abs, -a).result()

sim = Sim()
CALLS = [
    (fib, (30,), 832040), (sized, (1,), "int"), (kind, ([1, "a"],), ["int", "other"]), (sim.step, (1,), 4),
    (lambda s: s.double, (sim,), 6), (lambda s: [s.of(1), s.of("a")], (sim,), ["int", "other"]),
    (sim.cached, (), 3), (sim, (2,), 6), (Sim.make, (2,), 4), (functools.partial(sim.step, 1), (), 4),
    (operator.methodcaller("split", sep=","), ("a,b",), ["a", "b"]), (operator.itemgetter(1), ([1, 2],), 2),
    (np.sin, (0.0,), 0.0), (str.upper, ("a",), "A"), (len, ("ab",), 2), ("a,b".split, (",",), ["a", "b"]),
    (lambda p: p.near[0].x, (Point(1, [Point(2)]),), 2), (lambda o: o.a, (Open(5),), 5),
    (lambda: Color(1).name, (), "RED"), (lambda p: p.b, (Pair(1, 2),), 2), (lambda: Box[int](3).v, (), 3),
    (lambda: Derived().f(), (), "Derived"), (get_hints, (), ["Point", "ndarray"]),
    (get_class_hints, (), ["near", "x"]), (opened, (), 1), (Private.get, (Private(),), 1),
    (lambda: Options(x=1), (), {"x": 1}), (lambda e: (e.args, e.where), (Lost(1, where=2),), ((1,), 2)),
    (locked, (), (3, False)), (Counter().count, (), 1), (around(), (), 1), (made.f, (), 5),
    (lambda: made.f() + len([made.C()]), (), 6),
]

def task(calls=CALLS):
    """Those that went wrong."""
    wrong = []
    for number, (function, args, expected) in enumerate(calls):
        try: value = function(*args)
        except Exception as error: value = repr(error)
        if value != expected: wrong.append((number, value))
    return wrong, len(calls)
'''


def test_definitions_behave_in_a_task_as_in_the_program(tmp_path: Path) -> None:
    assert call(tmp_path, PROGRAM) == ([], 33)


def test_undefined_annotations_do_not_prevent_sending(tmp_path: Path) -> None:
    source = (
        "class Stays:\n    stream = (one for one in ())\n"
        "def task(x: 'Stays' = 42, y: 'nowhere.Thing' = None): return x\n"
    )
    assert call(tmp_path, source) == 42
