"""Writes programs by chance that send a thing to calls, and ask the calls what they have got.

A case has a thing, the home that defines it, the way on which it gets to a call or back, and a question.
judge.py makes three calls in one worker, and compares each with that call as the first one of a process. A
case passes if all have that outcome, or PyMW says why not. On multicore, saying so is not enough if a
standard pool gets it right. `python travelling_things.py FOLDER SEED CASES` writes one program.
"""

from __future__ import annotations

import itertools
import random
import sys
from pathlib import Path
from typing import NamedTuple

# The definitions of the script and of its own module. Each case has its own, with its number for NN.
OWN = """\
def functionNN(x): return x
class ShapeNN:
    def area(self): return 1
    @classmethod
    def make(cls): return cls()
    @staticmethod
    def double(x): return 2 * x
class SquareNN(ShapeNN): pass
class ColourNN(enum.Enum):
    RED = 1
    def area(self): return 1
class SignalNN(np.ndarray): pass
class LedgerNN(pd.DataFrame): pass
class TallyNN(collections.Counter): pass
class BagNN(collections.Counter):
    def __init__(self, *counts): super().__init__(*counts); self.__dict__ = self
class CelsiusNN(np.float64): pass
class DigitsNN(int):
    def __new__(cls): return super().__new__(cls, csv.field_size_limit())
    def __reduce__(self): return type(self), ()
from scipy.linalg.blas import ddot as ddotNN
from scipy.special import erf
"""


class Thing(NamedTuple):
    """An object that travels.

    Attributes:
        source: An expression for it.
        is_named: Whether each evaluation of `source` gives the same object, or an equal method.
        member: A name that its class has, if the object can have attributes of its own.
    """

    source: str
    is_named: bool = True
    member: str = ""


def _own_things(prefix: str) -> dict[str, Thing]:
    return {
        "function": Thing(f"{prefix}functionNN", member="__call__"),
        "unbound method": Thing(f"{prefix}ShapeNN.area", member="__call__"),
        "bound method": Thing(f"{prefix}ShapeNN().area", False),
        "class method": Thing(f"{prefix}ShapeNN.make"),
        "inherited class method": Thing(f"{prefix}SquareNN.make"),
        "static method": Thing(f"{prefix}ShapeNN.double", member="__call__"),
        "class": Thing(f"{prefix}SquareNN", member="area"),
        "instance": Thing(f"{prefix}ShapeNN()", False, "area"),
        "member": Thing(f"{prefix}ColourNN.RED", member="area"),
        "compiled routine": Thing(f"{prefix}ddotNN"),
        "universal function": Thing(f"{prefix}erf"),
        "array subclass": Thing(f"np.arange(3).view({prefix}SignalNN)", False, "sum"),
        "table subclass": Thing(f"{prefix}LedgerNN({{'a': [1, 2]}})", False, "mode"),
        "other subclass": Thing(f"{prefix}TallyNN('ab')", False, "total"),
        "its own dictionary": Thing(f"{prefix}BagNN({{'a': -1}})", False),
        "number's subclass": Thing(f"{prefix}CelsiusNN(20)", False),
        "computed when loaded": Thing(f"{prefix}DigitsNN()", False),
    }


THINGS = {
    "script": _own_things(""),
    "own module": _own_things("labNN."),
    "standard library": {
        "function": Thing("textwrap.dedent"),
        "unbound method": Thing("fractions.Fraction.__add__"),
        "bound method": Thing("fractions.Fraction(1, 3).__add__", False),
        "class method": Thing("fractions.Fraction.from_float"),
        "inherited class method": Thing("pathlib.PosixPath.cwd"),
        "static method": Thing("tarfile.TarInfo._create_payload"),
        "class": Thing("fractions.Fraction"),
        "instance": Thing("collections.Counter('ab')", False, "total"),
        "member": Thing("http.HTTPStatus.OK"),
        "compiled routine": Thing("math.hypot"),
        "compiled method": Thing("dict.fromkeys"),
    },
    "package": {
        "function": Thing("pd.merge"),
        "unbound method": Thing("np.ma.MaskedArray.copy"),
        "bound method": Thing("np.ma.array([1, 2]).copy", False),
        "class method": Thing("pd.DataFrame.from_dict"),
        "inherited class method": Thing("np.polynomial.Polynomial.fit"),
        "static method": Thing("np.polynomial.Polynomial._val"),
        "class": Thing("pd.DataFrame"),
        "instance": Thing("np.polynomial.Polynomial([1, 2])", False, "degree"),
        "member": Thing("np._CopyMode.ALWAYS"),
        "compiled routine": Thing("scipy.linalg.blas.dnrm2"),
        "compiled class method": Thing("pd.Timestamp.fromordinal"),
        "universal function": Thing("np.hypot"),
        "array": Thing("np.arange(3)", False),
        "array subclass": Thing("np.ma.array([1, 2])", False, "sum"),
        "table": Thing("pd.DataFrame({'a': [1, 2]})", False, "mode"),
        "column": Thing("pd.Series(['x', 'y'])", False, "plot"),
    },
}


class Way(NamedTuple):
    """How a call gets the thing, which the program has as `thingNN`.

    Attributes:
        definition: Defines `callNN`, which returns `askNN(step, the thing)`.
        arguments: Those of the call, after its step.
    """

    definition: str
    arguments: str = ""


WAYS = {
    "global": Way("def callNN(step): return askNN(step, thingNN)"),
    "module's global": Way("labNN.thingNN = thingNN\ndef callNN(step): return askNN(step, labNN.thingNN)"),
    "closure": Way("def makeNN(held): return lambda step: askNN(step, held)\ncallNN = makeNN(thingNN)"),
    "default": Way("def callNN(step, held=thingNN): return askNN(step, held)"),
    "argument": Way("def callNN(step, held): return askNN(step, held)", "thingNN"),
    "attribute": Way(
        "boxNN = types.SimpleNamespace(held=thingNN)\ndef callNN(step): return askNN(step, boxNN.held)"
    ),
    "item": Way("boxNN = {'held': [thingNN]}\ndef callNN(step): return askNN(step, boxNN['held'][0])"),
    "value": Way("def callNN(step): return buildNN()"),  # the program asks the question
    "argument and value": Way("def callNN(step, held): return held", "thingNN"),
}


class Question(NamedTuple):
    """What is asked about a thing, which is `it`. {source} and {member} are the Thing's.

    Attributes:
        answer: An expression.
        preparation: A statement for the new thing, before it travels.
        change: A statement that the first call runs after it has answered.
    """

    answer: str
    preparation: str = "pass"
    change: str = "pass"


QUESTIONS = {
    "equality": Question("is_equal(it, {source})"),
    "identity": Question("getattr(it, '__func__', it) is (lambda f: getattr(f, '__func__', f))({source})"),
    "isinstance": Question("isinstance(it, type({source}))"),
    "new attribute": Question("getattr(it, 'unitNN', None)", "{it}.unitNN = 'mm'"),
    "attribute with a member's name": Question("it.{member} == 'mm'", "{it}.{member} = 'mm'"),
    "earlier call's attribute": Question("getattr(it, 'scale', 1)", change="it.scale = 1000"),
    "earlier call's, or -1": Question("getattr(it, 'sign', -1)", change="it.sign = 1"),
    "earlier call's, if present": Question("it.gain if hasattr(it, 'gain') else 1", change="it.gain = 9"),
    "earlier call's assignment": Question("it.scale", "it.scale = 1", "it.scale = 1000"),
    "earlier call's change": Question("it.notes[:]", "it.notes = []", "it.notes.append(1)"),
}

IMPORTS = """\
import collections, csv, enum, fractions, http, math, pathlib, tarfile, textwrap, types
import numpy as np, pandas as pd, scipy.linalg.blas
"""
COMMON = """\
import sys, warnings
import judge
csv.field_size_limit(999)
warnings.filterwarnings("ignore", "Pandas doesn't allow columns")
def is_equal(one, other):
    if isinstance(one, types.MethodType) and not isinstance(one.__self__, type):
        return one == getattr(one.__self__, other.__name__)  # its owner is a copy
    return bool(np.all(np.asarray(one == other)))
"""
CASE = """\
import labNN
def buildNN():
    it = {source}
    {preparation}
    return it
def askNN(step, it):
    answer = {answer}
    if step == 0:
        {change}
    return answer
thingNN = {thing}
{definition}
CASES.append(judge.Case({title!r}, callNN, [{arguments}], {asked_here}, {topic}))
"""


class Choice(NamedTuple):
    """The keys of one case in THINGS, WAYS and QUESTIONS."""

    home: str
    thing: str
    way: str
    question: str

    def is_promised(self) -> bool:
        """Return whether the question can be asked, and what-travels.md has no exception for it."""
        thing, question = THINGS[self.home][self.thing], QUESTIONS[self.question]
        if self.thing == "number's subclass" and self.question == "isinstance":
            return "argument" in self.way or "value" in self.way  # a standard pool makes a variable anew
        if question.change != "pass":
            return bool(thing.member) and "value" not in self.way
        if question.preparation != "pass":
            is_changed_by_task = thing.is_named and self.way == "value"  # the program never sees that
            takes_it = thing.member or (
                self.question == "new attribute" and self.thing in ("function", "class")
            )
            return bool(takes_it) and not is_changed_by_task
        return self.question != "identity" or thing.is_named or "method" in self.thing


CHOICES = [
    choice
    for home, things in THINGS.items()
    for choice in itertools.starmap(Choice, itertools.product([home], things, WAYS, QUESTIONS))
    if choice.is_promised()
]


def choose(chance: random.Random, count: int) -> list[Choice]:
    """Return cases that ask each question about each home in turn, so that few of them cover much."""
    by_topic: dict[tuple[str, str], list[Choice]] = {}
    for choice in CHOICES:
        by_topic.setdefault((choice.home, choice.question), []).append(choice)
    groups = chance.sample(list(by_topic.values()), len(by_topic))
    return [chance.choice(group) for group in itertools.islice(itertools.cycle(groups), count)]


def write(folder: Path, choices: list[Choice]) -> None:
    """Write program.py, which takes an interface, and prints each case that fails and then "end"."""
    script = [IMPORTS, COMMON, "CASES = []\n"]
    for number, choice in enumerate(choices):
        definitions = OWN.replace("NN", str(number))
        if choice.home == "script":
            script.append(definitions)
        # A doubt about a module's variable concerns all functions that use this module.
        module = IMPORTS + (definitions if choice.home == "own module" else "")
        (folder / f"lab{number}.py").write_text(module, encoding="utf-8")
        script.append(_case(choice).replace("NN", str(number)))
    script.append("if __name__ == '__main__':\n    judge.run(CASES, sys.argv[1])\n")
    (folder / "program.py").write_text("".join(script), encoding="utf-8")
    (folder / "judge.py").write_bytes(Path(__file__).with_name("judge.py").read_bytes())


def _case(choice: Choice) -> str:
    thing, way = THINGS[choice.home][choice.thing], WAYS[choice.way]
    words = {**thing._asdict(), "it": thing.source if thing.is_named else "it"}
    question = {key: text.format(**words) for key, text in QUESTIONS[choice.question]._asdict().items()}
    return CASE.format(
        title=", ".join(choice),
        source=thing.source,
        thing="None" if choice.way == "value" else "buildNN()",
        asked_here="askNN" if "value" in choice.way else None,
        topic=f"'attribute ' + type({thing.source}).__name__ + '.{thing.member} '",
        **way._asdict(),
        **question,
    )


if __name__ == "__main__":
    write(Path(sys.argv[1]), choose(random.Random(int(sys.argv[2])), int(sys.argv[3])))
