"""Checks that the analyses of bytecode understand the Python that runs this file.

tests/test_pythons.py runs it under each Python that PyMW admits, so it needs no pytest.
"""

import dis
from types import CodeType

from pymw.programs.graph import opcodes, read_only, write_targets
from pymw.programs.graph.names import names_of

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
LOCAL_WRITES = ["rows = []; rows.append({}); return T[x]", "rows = [{}]\n for y in T: rows[0] = T[y]"]
LOOKUPS = ["return sum(y for y in T)", "return sum(x + y for y in T)", "return [x + y for y in T]"]
ESCAPES = ["return (lambda rows: rows.pop())(T)", "return (lambda rows: rows.pop(x))(T)"]


def compiled(body):
    module = compile(f"def f(x):\n {body}", "case", "exec")
    return next(constant for constant in module.co_consts if isinstance(constant, CodeType))


def has_only_local_writes(code):
    return write_targets.are_new(code, frozenset(), write_targets.Assumptions(True, True, True))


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
        code = compiled(body)
        if not names_of(code).may_write or has_only_local_writes(code):
            yield f"excused: {body}"
        if "T" not in read_only.exposed_names(code) and not body.startswith("for"):  # T's items are immutable
            yield f"taken for a lookup: {body}"
    for body in with_constants(LOCAL_WRITES):
        code = compiled(body)
        if not has_only_local_writes(code) or "T" in read_only.exposed_names(code):
            yield f"not excused: {body}"


def problems_with_lookups():
    for body in LOOKUPS + ESCAPES:
        if ("T" in read_only.exposed_names(compiled(body))) != (body in ESCAPES):
            yield f"a lookup and another use are confused: {body}"


if __name__ == "__main__":
    found = [*problems(), *problems_with_lookups()]
    assert not found, "\n".join(found)
