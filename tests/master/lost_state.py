"""Writes programs like those of whole_programs.py, in which some variables lose their state on purpose.

Such a variable is 2 in the program, but its pickle has the earlier value 1. PyMW cannot see that.
"""

from __future__ import annotations

import random
from pathlib import Path

from tests.master.whole_programs import COMMON, MODULES, PLACES, REACHES, SUBMISSIONS, VALUES

HOLDER = """\
class Holder:
    def __init__(self, value, sent): self.value, self.sent = value, sent
    def __reduce__(self): return Holder, (self.sent, self.sent)
"""
MAIN = """\
import pymw, sim, study.model
from pymw.spot_checks import verdicts
verdicts._MOST_REPETITIONS = 2
def with_mark(f): return f()
def marked(): pass
def last(values): return list(values)[-1]
def same(one, other): return one is other
master = pymw.Master("generic", max_workers=1, spot_check=True)
"""
_KINDS = [kind for kind in VALUES if kind not in ("marker", "of the process")]  # 1 and 2 give other answers


def write(folder: Path, seed: int, cases: int) -> list[int]:
    """Write program.py, whose values begin with "case N:"; return the cases that lose their state."""
    chance = random.Random(seed)
    texts = {"": [COMMON, HOLDER, MAIN], **{module: [COMMON, HOLDER] for module in MODULES}}
    losing = sorted(chance.sample(range(cases), cases // 2))
    for number in range(cases):
        _add_case(chance, number, number in losing, texts)
    texts[""].append("master.shutdown()\n")
    (folder / "study").mkdir()
    (folder / "study" / "__init__.py").touch()
    for module, lines in texts.items():
        (folder / MODULES.get(module, "program.py")).write_text("\n".join(lines), encoding="utf-8")
    return losing


def _add_case(chance: random.Random, i: int, loses: bool, texts: dict[str, list[str]]) -> None:
    make, read, _ = VALUES[chance.choice(_KINDS)]
    is_main, define, name, assign = PLACES[chance.choice([*PLACES])]
    module = "" if is_main else chance.choice([*MODULES])
    prefix = module and f"{module}."
    variable = f"{prefix}{name.format(i=i)}.value"
    words = {"i": i, "m": module, "v": variable, "read": read.format(v=variable)}
    parameters, result, arguments = (text.format(**words) for text in chance.choice([*REACHES.values()]))
    if result == "with_mark(f)":
        result = words["read"]
    texts[module].append(define.format(i=i, x="None"))
    holder = f"Holder({make.format(n=2)}, {make.format(n=1 if loses else 2)})"
    texts[""] += [
        prefix + assign.format(i=i, x=holder),
        f"def read{i}(): return {words['read']}",
        f"class Reader{i}:\n    def read(self): return {words['read']}",
        f"def task{i}({parameters}): return 'case {i}: ' + repr(({result}))",
        f"args = [{arguments}]",
        f"result = {SUBMISSIONS[chance.choice([*SUBMISSIONS])].format(i=i)}",
        "result()",
    ]
