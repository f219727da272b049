"""Checks that the analyses of bytecode, and the comparison of containers, understand this Python.

tests/test_pythons.py runs it under each Python that PyMW admits, so it needs no pytest.
"""

import dis
import itertools
from types import CodeType

from pymw.programs.graph import opcodes
from pymw.programs.graph.names import names_of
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


if __name__ == "__main__":
    found = [*problems(), *problems_with_elements()]
    assert not found, "\n".join(found)
