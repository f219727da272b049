"""Writes programs by chance that compare the values of their tasks with those of direct calls.

A case has a value, a place where it lives, a way in which the function reaches it, a way to submit the call,
and changes before and after submissions. Some tasks also change the value and a setting, which the next call
must not see. `python whole_programs.py FOLDER SEED CASES` writes one program.
"""

from __future__ import annotations

import random
import sys
from pathlib import Path

# The value of a number {n}; an expression that reads {v}; a statement that changes {v} in place.
VALUES = {
    "number": ("{n}", "{v}", None),
    "list": ("[0] * 200 + [{n}]", "{v}[-1]", "{v}[-1] = {n}"),
    "deep tuple": ("nested([{n}], 12)", "innermost({v})[0]", "innermost({v})[0] = {n}"),
    "long tuple": ("(*range(150), {{'a': {n}}})", "{v}[-1]['a']", "{v}[-1]['a'] = {n}"),
    "object": ("types.SimpleNamespace(n={n})", "{v}.n", "{v}.n = {n}"),
    "own object": ("Box({n})", "{v}.n", "{v}.n = {n}"),
    "library's object": ("np.polynomial.Polynomial([{n}])", "float({v}(0))", "{v}.coef[0] = {n}"),
    "loaded array": ("pickle.loads(pickle.dumps(np.full(200, {n}), 4))", "int({v}.sum())", "{v}[:] = {n}"),
    "marker": ("object()", "type({v}).__name__", None),
    "lambda": ("(lambda n: lambda: n)({n})", "{v}()", "{v}.__closure__[0].cell_contents = {n}"),
    "of the process": ("os.getpid() + {n}", "{v}", None),
}
# Whether it is in the program's own file; its definition with the value {x}; its name there; an assignment.
PLACES = {
    "global": (True, "V{i} = {x}", "V{i}", "V{i} = {x}"),
    "class": (True, "class C{i}:\n    v = {x}", "C{i}.v", "C{i}.v = {x}"),
    "default": (True, "def d{i}(v={x}): return v", "d{i}()", "d{i}.__defaults__ = ({x},)"),
    "closure": (True, "get{i}, put{i} = holder({x})", "get{i}()", "put{i}({x})"),
    "attribute": (True, "def a{i}(): pass\na{i}.v = {x}", "a{i}.v", "a{i}.v = {x}"),
}
PLACES |= {f"module's {name}": (False, *place[1:]) for name, place in PLACES.items()}
# The function's parameters and result, and its arguments. {read} reads the value; {m} is its module.
REACHES = {
    "by name": ("", "{read}", ""),
    "through a function": ("", "read{i}()", ""),
    "through an argument": ("f", "f()", "read{i}"),
    "through the last of many": ("fs", "fs[-1]['f']()", "[0] * 20 + [{{'f': read{i}}}]"),
    "through a lambda": ("f", "f()", "lambda: {read}"),
    "through a method": ("o", "o.read()", "Reader{i}()"),
    "as an argument, too": ("v", "{read}, same(v, {v})", "{v}"),
    "within an argument, too": ("d", "{read}, same(d['v'], {v})", "{{'v': {v}}}"),
    "with shared globals": ("f", "with_mark(f)", "marked"),
}
OF_MODULES = {
    "in its module": ("", "{m}.read{i}()", ""),
    "imported in the function": ("", "imported{i}()", ""),
    "through a module that only tasks import": ("", "late{i}()", ""),
    "by getattr": ("name", "getattr({m}, name)()", "'read{i}'"),
    "in a module that is an argument": ("m", "m.read{i}()", "{m}"),
}
SUBMISSIONS = {
    "submit": "master.submit(task{i}, *args).result",
    "partial": "master.submit(functools.partial(task{i}, *args)).result",
    "map": "master.map(lambda _, *a: task{i}(*a), [0], *zip(args)).__next__",
    "chunks": "master.map(lambda _, *a: task{i}(*a), [0, 1], *zip(args, args), chunksize=2)"
    "; result = functools.partial(last, result)",
}
# A statement that makes a setting of {n}, and an expression that shows it.
SETTINGS = [
    ("context = decimal.getcontext(); context.prec = {n}", "str(decimal.Decimal(1) / 3)"),
    ("calendar.setfirstweekday({n} % 7)", "calendar.firstweekday()"),
    ("csv.register_dialect('state', delimiter=';|,'[{n} % 3])", "csv.get_dialect('state').delimiter"),
    ("getattr(np, 'set_printoptions')(precision={n})", "repr(np.array([1 / 3]))"),
    ("np.ma.masked_print_option.set_display('-' * {n})", "str(np.ma.masked_all(2))"),
    (
        "np.polynomial.set_default_printstyle(['ascii', 'unicode'][{n} % 2])",
        "str(np.polynomial.Polynomial([1, 2, 3]))",
    ),
    ("sys.argv[2:] = ['{n}']", "sys.argv[2:]"),
]
COMMON = """\
import calendar, csv, decimal, functools, os, pickle, types
import numpy as np
class Box:
    def __init__(self, n): self.n = n
def nested(value, depth): return nested((value,), depth - 1) if depth else value
def innermost(value): return innermost(value[0]) if type(value) is tuple else value
def holder(value):
    def put(new):
        nonlocal value
        value = new
    return lambda: value, put
"""
MAIN = """\
import sys
import pymw, sim, study.model
MARK = 0
def marked(): return MARK
def with_mark(f):
    global MARK
    MARK += 5
    try: return f()
    finally: MARK -= 5
def last(values): return list(values)[-1]
def same(one, other): return one is other or type(one) is int
def compare(case, wanted, result):
    try: found = result()
    except Exception as error: found = error
    if found != wanted: print(f"{case}: {found!r}, not {wanted!r}")
if sys.argv[1] == "joblib":
    import joblib
    class master:
        def submit(f, *args):
            (value,) = joblib.Parallel(2, "pymw")([joblib.delayed(f)(*args)])
            return types.SimpleNamespace(result=lambda: value)
        map = lambda f, *columns, **_: iter([master.submit(f, *next(zip(*columns))).result()])
        shutdown = lambda: None
elif sys.argv[1] == "loky":
    import loky
    master = pymw.Master(loky.get_reusable_executor(1))
else:
    master = pymw.Executor(2) if sys.argv[1] == "Executor" else pymw.Master(sys.argv[1], max_workers=1)
"""
MODULES = {"sim": "sim.py", "study.model": "study/model.py"}


def write(folder: Path, seed: int, cases: int) -> None:
    """Write program.py, which takes an interface, and prints each wrong value and then "end"."""
    chance = random.Random(seed)
    texts = {"": [COMMON, MAIN], **{module: [COMMON] for module in MODULES}}
    for number in range(cases):
        _add_case(chance, number, texts)
    (folder / "study").mkdir()
    (folder / "study" / "__init__.py").touch()
    texts[""].append("master.shutdown()\nprint('end')\n")
    for module, lines in texts.items():
        (folder / MODULES.get(module, f"{module or 'program'}.py")).write_text(
            "\n".join(lines), encoding="utf-8"
        )


def _add_case(chance: random.Random, i: int, texts: dict[str, list[str]]) -> None:
    kind, place, submission = (chance.choice([*choices]) for choices in (VALUES, PLACES, SUBMISSIONS))
    (make, read, change), (is_main, define, name, assign) = VALUES[kind], PLACES[place]
    reaches = REACHES if is_main else REACHES | OF_MODULES
    way, module = chance.choice([*reaches]), "" if is_main else chance.choice([*MODULES])
    prefix, name = module and f"{module}.", name.format(i=i)
    setting, shown = chance.choice([*SETTINGS, *[("", "0")] * 7])
    words = {"i": i, "m": module, "v": prefix + name, "read": read.format(v=prefix + name)}
    parameters, result, arguments = (text.format(**words) for text in reaches[way])
    texts[module] += define.format(i=i, x=make.format(n=1)), f"def read{i}(): return {read.format(v=name)}"
    lines = texts[""]
    if module:
        lines.append(f"def read{i}(): return {words['read']}")
        lines.append(f"def imported{i}():\n    import {module} as m\n    return m.read{i}()")
        lines.append(f"def late{i}():\n    import bridge{i}\n    return bridge{i}.VALUE")
        texts[f"bridge{i}"] = [f"import {module} as m", f"VALUE = m.read{i}()"]
    lines.append(f"class Reader{i}:\n    def read(self): return {words['read']}")
    lines.append(f"def plain{i}({parameters}): return {result}, {shown}")
    lines.append(f"def task{i}({parameters}):\n    value = plain{i}({parameters})")
    # An imported module keeps what tasks change.
    if is_main and chance.random() < 0.7:
        lines += [f"    global V{i}"] if place == "global" else []
        spoiling = [assign.format(i=i, x=make.format(n=7))]
        if change:  # also through a module that only tasks import
            spoiling += (
                change.format(v=name, n=7),
                f"import spoiler{i}; value = spoiler{i}.run({name}) or value",
            )
            texts[f"spoiler{i}"] = [f"def run(v): {change.format(v='v', n=7)}"]
        lines += f"    {chance.choice(spoiling)}", f"    {'' if 'argv' in setting else setting.format(n=7)}"
    lines.append("    return value")

    def changes() -> list[str]:
        n = chance.randint(1, 3)
        ways = [prefix + assign.format(i=i, x=make.format(n=n))]
        ways += [change.format(v=prefix + name, n=n)] * 2 if change else []
        return [chance.choice(ways), setting.format(n=n + 10)]

    for step in range(3):
        case = f"case {i}, step {step}: {kind}, {place}, {way}, {submission}"
        lines += changes() if (setting and not step) or chance.random() < 0.6 else []
        lines += f"args = [{arguments}]", f"wanted = plain{i}(*args)", f"sys.modules.pop('bridge{i}', 0)"
        lines.append(f"result = {SUBMISSIONS[submission].format(i=i)}")
        lines += changes() if chance.random() < 0.3 else []
        lines.append(f"compare({case!r}, wanted, result)")


if __name__ == "__main__":
    write(Path(sys.argv[1]), int(sys.argv[2]), int(sys.argv[3]))
