"""Checks that the analyses of bytecode, and the comparison of containers, understand this Python.

tests/test_pythons.py runs it under each Python that PyMW admits, so it needs no pytest.
"""

import collections
import contextlib
import dis
import itertools
import random
from types import CodeType

from pymw.programs.graph import opcodes
from pymw.programs.graph.names import names_of
from pymw_worker.task_process import memory_images
from pymw_worker.task_process.elements import Elements

# Pythons differ in how they load each of these.
CONSTANTS = [
    "-1",
    "0",
    "1",
    "2",
    "255",
    "256",
    "-2",
    "1.5",
    "True",
    "''",
    "'a'",
    "b''",
    "()",
    "(1, 2)",
    "...",
]
WITHOUT_CACHE = [
    "return x * getattr(BOX, 'sign', {})",
    "sign = getattr(BOX, 'sign', {}); BOX.sign = x; return sign",
    "sign = getattr(BOX, 'sign', {})\n if x: BOX.sign = x\n return sign",
    "x, sign = x, getattr(BOX, 'sign', {}); BOX.sign = x; return sign",
    "T['sign'] = getattr(BOX, 'scale', {})",
]
CACHES = [
    "if BOX.sign is None: BOX.sign = load()",
    "if BOX.sign is False: BOX.sign = load()",
    "is_missing = BOX.sign is None\n if is_missing: BOX.sign = load()",
    "if not hasattr(BOX, 'sign'): BOX.sign = load()",
    "if getattr(BOX, 'sign', None) is None: BOX.sign = load()",
    "sign = getattr(BOX, 'sign', None); y = sign\n if y is None: BOX.sign = load()",
]
WRITES = ["T[x] = {}", "T[:] = [{}]", "T[x:] = [{}]", "T[x] += {}", "T.append({})", "y = T; y += [{}]"]
WRITES += ["for row in T: row[0] = {}", "T.insert(0, x, key={})", "T.append(*x, {})"]


def compiled(body):
    module = compile(f"def f(x):\n {body}", "case", "exec")
    return next(constant for constant in module.co_consts if isinstance(constant, CodeType))


def with_constants(bodies):
    return [body.format(constant) for body in bodies for constant in CONSTANTS]


def problems():
    """Yield what the analyses get wrong."""
    for name, number in dis.opmap.items():
        is_in_code = number < 256 and not name.startswith("INSTRUMENTED_")  # `dis` never shows the others
        if is_in_code and name not in opcodes.KNOWN:
            yield f"{name} is not classified in opcodes.py"
    for body in with_constants(WITHOUT_CACHE):
        if "sign" in names_of(compiled(body)).tested:
            yield f"taken for a cache: {body}"
    for body in CACHES:
        if "sign" not in names_of(compiled(body)).tested:
            yield f"not taken for a cache: {body}"
    for body in with_constants(WRITES):
        if not names_of(compiled(body)).may_write:
            yield f"no write is seen: {body}"


def problems_with_elements():
    """Yield the changes that the quick comparison of containers misses. Each Python lists them in its way."""

    class Point:
        def __init__(self):
            self.x = 1

    changes = ["d['y'] = d.pop('x')", "d['x'] = 1.0", "d.clear()", "d[0] = 0"]
    for change in changes:
        for size, is_of_instance in itertools.product([0, 1000], [False, True]):
            point = Point()
            d = vars(point) if is_of_instance else {"x": 1}
            elements = Elements([d, list(range(size))], [])
            was_same = elements.are_same()
            exec(change, {"d": d})
            if not was_same or elements.are_same():
                yield f"not found: {change}"


class Star:
    def __init__(self):
        self.x, self.y = 1, 2


class Planet(Star):
    pass


class Slotted:
    __slots__ = ("x",)


# What makes a row of a table, and the statements that change it as `v`.
ROWS = [
    (lambda: [1, 2], ["v[1] = 2.0", "v.reverse()", "v.pop()", "v.clear()", "v += range(999)"]),
    (lambda: list(range(300)), ["v[-1] = 0"]),
    (lambda: {"x": 1, "y": 2}, ["v['y'] = 2.0", "v['z'] = v.pop('y')", "v['x'] = v.pop('x')", "v.clear()"]),
    (lambda: dict.fromkeys(range(50)), ["v[49] = 0", "v.popitem()"]),
    (lambda: {1}, ["v.add(2)", "v.clear(); v.add(1.0)"]),
    (lambda: set(range(50)), ["v.remove(49); v.add(49.0)"]),
    (lambda: collections.defaultdict(list, x=1), ["v[0]", "v['x'] = 2", "v.default_factory = set"]),
    (lambda: collections.Counter(x=1), ["v['x'] += 1", "v.__dict__ = {}"]),
    (Star, ["v.y = 2.0", "v.z = 0", "del v.x; v.x = 1", "v.__dict__ = {}", "v.__class__ = Planet"]),
    (Slotted, ["v.x = 0"]),
]


def compared_often(rows):
    """Return the Elements of some rows, after so many comparisons that it has images of their memory."""
    rows += [vars(row) for row in rows if hasattr(row, "__dict__")]  # a lost reference would spoil the images
    elements = Elements([*rows, list(range(300))], [])
    assert all(elements.are_same() for _ in range(20))
    return elements


def problems_with_images():
    """Yield the changes that an image of the memory hides. Each Python has its own layout."""
    for make, changes in ROWS:
        for change, position in itertools.product(changes, [0, 150, 299]):
            rows = [make() for _ in range(300)]
            elements = compared_often(rows)
            names = {"Planet": Planet}
            exec(f"def change(v): {change}", names)
            for other in [make() for _ in range(100)]:  # Python takes short cuts in code that runs often
                hasattr(other, "__dict__")  # this makes it, as for the rows
                names["change"](other)
            names["change"](rows[position])
            if elements.are_same():
                yield f"not found in an image: {change}"


# Statements that may change a container `v`. `k` is a small number, and `new` an object.
RANDOM_CHANGES = {
    list: ["v[k] = new", "v[k] = v[k]", "v.insert(k, v.pop())", "v[k:] = [new] * k", "v += [new] * k * k"],
    dict: [
        "v[k] = new",
        "v[k] = v.pop(k)",
        "v[k * 1.0] = v.pop(k)",
        "del v[k]",
        "v.update(v.fromkeys(range(k)))",
    ],
    set: [
        "v.add(k)",
        "v.remove(k); v.add(k * 1.0)",
        "v.pop(); v.add(new)",
        "v.update(range(k * k))",
        "v.clear()",
    ],
}


def problems_with_random_images(seed=0):
    """Yield the changes that a plain list of the elements shows, and an image does not."""
    chance = random.Random(seed)
    for kind, changes in RANDOM_CHANGES.items():
        container = kind()
        for _ in range(1000):
            change, names = (
                chance.choice(changes),
                {"v": container, "k": chance.randrange(12), "new": object()},
            )
            before = [*container, *(container.values() if kind is dict else ())]
            image = memory_images.of([container])
            if image is None:  # this Python's layouts are unknown
                return
            assert image.is_current()
            with contextlib.suppress(LookupError):
                exec(change, names)
            after = [*container, *(container.values() if kind is dict else ())]
            if image.is_current() and list(map(id, before)) != list(map(id, after)):
                yield f"not found in an image of a {kind.__name__} of {len(before)}: {change}"


if __name__ == "__main__":
    found = [*problems(), *problems_with_elements(), *problems_with_images(), *problems_with_random_images()]
    assert not found, "\n".join(found)
