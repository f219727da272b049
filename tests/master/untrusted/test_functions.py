"""A stranger's value may hold a function only if `allow=` covers it, and only as data unless it lists it."""

import collections
import contextlib
import copyreg
import dataclasses
import datetime
import functools
import gc
import pickle
import random
import re
import statistics
import sys
import types
from fractions import Fraction
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pandas as pd
import pytest
from pymw import UntrustedResult, results
from pymw.results import read_untrusted, untrusted
from pymw.results.untrusted.libraries import python
from pymw.results.untrusted.limits import Limits
from pymw.tasks import ending
from pymw.tasks.ending import Ending
from pymw_worker.pickling import values
from pymw_worker.pickling.raised import Printable


class Rule:
    @classmethod
    def parse(cls):
        raise AssertionError("it was called")

    @staticmethod
    def double(number):
        return 2 * number

    def apply(self):
        return self


class Strict(Rule): ...


@functools.cache
def cached(): ...


@pytest.mark.parametrize(
    ("function", "wider", "entry"),
    [
        (Fraction.from_float, Fraction, "Fraction.from_float"),
        (Fraction.from_float, "fractions", "Fraction.from_float"),
        (statistics.fmean, "statistics", "fmean"),
        (np.polynomial.Legendre.fit, "numpy", "Legendre.fit"),
        (Strict.parse, Rule, "Strict.parse"),
        (Rule.double, Rule, "Rule.double"),
        (Rule.apply, Rule, "Rule.apply"),
        (cached, None, "cached"),
        (abs, None, "abs"),
        (str.lower, None, "str.lower"),
        (datetime.date.fromisoformat, None, "date.fromisoformat"),
    ],
)
def test_a_function_needs_allow_and_the_refusal_has_the_narrowest_entry(function, wider, entry):
    data = values.dumps({"convert": function})
    with pytest.raises(UntrustedResult, match=re.escape(f"allow=[{entry}]") + ".* harmless") as refused:
        read_untrusted(data, allow=[Strict, "textwrap", Fraction.from_decimal])
    names = {}
    exec("; ".join(re.findall(r"from \S+ import \w+", str(refused.value))), names)
    for allowed in filter(None, [eval(entry, names), wider]):
        assert read_untrusted(data, allow=[allowed]) == {"convert": function}


def test_a_bound_method_needs_its_own_entry_or_the_class_that_defines_it():
    data = values.dumps(Strict().apply)
    with pytest.raises(UntrustedResult, match=re.escape("allow=[Strict.apply]")):
        read_untrusted(data, allow=[Strict, Rule.double])
    for allowed in (Rule, Strict.apply, Rule().apply):
        assert type(read_untrusted(data, allow=[allowed])()) is Strict


@pytest.mark.parametrize(
    "data",
    [
        b"cstatistics\nfmean\n(]I1\natR.",
        b"cbuiltins\ngetattr\n(cfractions\nFraction\nS'from_float'\ntR(F1.5\ntR.",
        b"]cstatistics\nsqrt\na.",
        b"]cstatistics\nmath.sqrt\na.",
        b"]cstatistics\nfmean.__globals__\na.",
        b"]cstatistics\nfmean\nq\x00ah\x00}S'unit'\nNsb.",
    ],
    ids=["a call", "a call of a method", "what it imports", "through a module", "its parts", "a change"],
)
@pytest.mark.parametrize("allow", [["statistics", "fractions"], [statistics.fmean, Fraction.from_float]])
def test_allow_gives_nothing_but_the_functions_themselves(data, allow):
    with pytest.raises(UntrustedResult):
        read_untrusted(data, allow)


class Model:
    def __init__(self, path):
        self.path = str(path)

    def save(self, *args):
        Path(self.path).write_text("overwritten")
        return ""


@pytest.mark.parametrize("allow", [[Model], [Model, Model.__init__]])
def test_a_result_may_not_name_a_special_method(allow):
    for method in (Model.__init__, Model("").__init__):
        with pytest.raises(UntrustedResult, match=r"Model.__init__.*allow= does not help"):
            read_untrusted(values.dumps([method]), allow)


class Formats:
    """Honest code that expects a string in `template`."""

    template = ""

    def text(self):
        return self.template.format()


class Failed(Formats, Exception):
    def __str__(self):
        return self.text()


class Label(Formats):
    def __hash__(self):
        return hash(self.text())


class Handle(Formats):
    def __del__(self):
        with contextlib.suppress(TypeError):  # a refused result's copy has stand-ins
            self.text()


class Renders:
    """Mixed in before those: `render` is not a name that Python calls, so only the holder matters."""

    def text(self):
        return self.template.render() if self.template else ""


class RenderFailed(Renders, Failed): ...


class RenderLabel(Renders, Label): ...


class RenderHandle(Renders, Handle): ...


class Table(dict): ...


class Bunch(dict):
    def __getattr__(self, name):
        try:
            return self[name]
        except KeyError:
            raise AttributeError(name) from None


class Slotted:
    __slots__ = ("write",)


class Wrapper:
    def __call__(self):
        return self.function()


ALLOW = [Model, Label, Handle, RenderLabel, RenderHandle, Bunch]


class Forged:
    """Is pickled as an instance of another class, none of whose code runs until a reader has built it."""

    def __init__(self, cls, **attributes):
        self.reduction = copyreg.__newobj__, (cls,), attributes

    @property
    def __class__(self):
        return self.reduction[1][0]

    def __reduce_ex__(self, protocol):
        return self.reduction


def having(instance, **attributes):
    for name, value in attributes.items():
        setattr(instance, name, value)
    return instance


def in_array(part):
    array = np.empty(1, object)
    array[0] = part
    return array


MISPLACED = {
    "format in an exception": lambda save: having(Failed(), template=SimpleNamespace(format=save)),
    "in an exception": lambda save: having(RenderFailed(), template=SimpleNamespace(render=save)),
    "an exception's argument": lambda save: [ValueError([{"a": (save,)}])],
    "an exception's array": lambda save: ValueError(in_array(save)),
    "an exception's table": lambda save: having(RenderFailed(), template=pd.Series({"render": save})),
    "keys": lambda save: SimpleNamespace(keys=save),
    "a slot": lambda save: having(Slotted(), write=save),
    "a notebook's method": lambda save: SimpleNamespace(_repr_html_=save),
    "a built-in method": lambda save: having(Table(), copy=save),
    "an entry that is an attribute": lambda save: Bunch(__deepcopy__=save),
    "through a callable": lambda save: SimpleNamespace(keys=having(Wrapper(), function=save)),
}
FORGED = {
    "format in a key": lambda save: {Forged(Label, template=SimpleNamespace(format=save))},
    "in a key": lambda save: {(1, Forged(RenderLabel, template=SimpleNamespace(render=save))): 1},
    "a key that would use it later": lambda save: {Forged(Label, other=[save])},
    "format in __del__": lambda save: Forged(Handle, template=SimpleNamespace(format=save)),
    "in __del__": lambda save: Forged(RenderHandle, template=SimpleNamespace(render=save)),
}


@pytest.mark.parametrize("name", [*MISPLACED, *FORGED])
def test_an_unlisted_function_may_not_stand_in_for_a_method(tmp_path, name):
    save = Model(tmp_path / "thesis").save
    data = values.dumps(MISPLACED[name](save)) if name in MISPLACED else pickle.dumps(FORGED[name](save))
    (tmp_path / "thesis").unlink(missing_ok=True)  # the worker has asked an exception for its text
    with pytest.raises(UntrustedResult, match=r"could make it run; .*allow=\[Model.save\]"):
        read_untrusted(data, ALLOW)
    gc.collect(1)
    assert not (tmp_path / "thesis").exists()
    read_untrusted(data, [*ALLOW, Model.save])


class Stuck(Exception):
    """Python makes its text."""


@pytest.mark.parametrize("cls", [ValueError, Stuck, Failed])
def test_a_raised_exception_keeps_its_class_but_not_the_function(tmp_path, cls):
    raised = having(cls(), template="{}")
    raised.args = ("no root", Model(tmp_path / "thesis").save)
    end = Ending(ending.EXCEPTION, values.dumps(raised))
    _, error = results.value_of(end, results.untrusted_reader(ALLOW))
    if cls is Failed:  # only running its own __str__ could show whether that needs the function
        assert type(error).__bases__ == (Printable, Failed)
    else:
        assert type(error) is cls and "Model.save" in str(error)
    assert error.args[0] == "no root" and not callable(error.args[1])


@pytest.mark.parametrize("cls", [RenderHandle, RenderLabel])
def test_a_pickle_cannot_use_a_function_and_then_remove_it(tmp_path, cls):
    """The holder is hashed or thrown away, and then its namespace gets a harmless attribute."""

    def part(value):
        return pickle.dumps(value, 3)[2:-1]

    namespace = part(SimpleNamespace()) + b"q\xf0"
    fill = b"}Vrender\n" + part(Model(tmp_path / "thesis").save) + b"sb"
    holder = part(cls) + b")\x81}Vtemplate\n" + namespace + fill + b"sb"
    use = b"0" if cls is RenderHandle else b"Ns0"
    with pytest.raises(UntrustedResult, match="could make it run"):
        read_untrusted(b"}" + holder + use + b"h\xf0}Vrender\nNsb.", ALLOW)
    assert not (tmp_path / "thesis").exists()


class Saver(Model):
    __call__ = Model.save


@pytest.mark.parametrize(
    "name", [name for name in [*MISPLACED, *FORGED] if re.search("exception|a key", name)]
)
def test_an_unlisted_callable_object_may_not_be_part_of_an_exception_or_a_key(tmp_path, name):
    saver = Saver(tmp_path / "thesis")
    data = values.dumps(MISPLACED[name](saver)) if name in MISPLACED else pickle.dumps(FORGED[name](saver))
    (tmp_path / "thesis").unlink(missing_ok=True)  # the worker has asked an exception for its text
    with pytest.raises(UntrustedResult, match=r"could make it run; .*allow=\[Saver\].*__call__") as refused:
        read_untrusted(data, [Label, RenderLabel])
    with contextlib.suppress(Exception):
        str(refused.value.raised)
    assert not (tmp_path / "thesis").exists()
    read_untrusted(data, [Label, RenderLabel, Saver])


def test_a_key_cannot_get_a_callable_object_after_it_has_been_checked(tmp_path):
    def part(value):
        return pickle.dumps(value, 3)[2:-1]

    key = part(RenderLabel) + b")\x81q\xf0"
    fill = b"}Vtemplate\n" + part(SimpleNamespace(render=Saver(tmp_path / "thesis"))) + b"sb"
    with pytest.raises(UntrustedResult, match="Saver in a key"):
        read_untrusted(b"}" + key + b"Nsh\xf0" + fill + b"Ns.", [RenderLabel])
    assert not (tmp_path / "thesis").exists()


@pytest.mark.parametrize(("empty", "add"), [(b"]", b"e"), (b"\x8f", b"\x90")], ids=["list", "set"])
def test_a_container_in_a_key_cannot_get_a_callable_object_later(empty, add):
    key = pickle.dumps(Label, 3)[2:-1] + b")\x81}Vparts\n" + empty + b"q\xf0sb"
    saver = pickle.dumps(Saver(""), 3)[2:-1]
    with pytest.raises(UntrustedResult, match="Saver in a key"):
        read_untrusted(b"}" + key + b"Nsh\xf0(" + saver + add + b"0.", [Label])


def test_a_callable_object_may_not_come_before_its_exception_either():
    saver = Saver("")
    with pytest.raises(UntrustedResult, match="Saver in an exception"):
        read_untrusted(pickle.dumps([saver, ValueError(saver)]))


def test_a_callable_object_that_is_data_needs_no_entry():
    value = [{Saver(""): SimpleNamespace(fit=Saver(""))}, ValueError(np.polynomial.Legendre([1])), Label()]
    ((key, fitted),) = read_untrusted(values.dumps(value), [Label])[0].items()
    assert type(key) is type(fitted.fit) is Saver
    assert len(read_untrusted(pickle.dumps([Saver(""), {Label()}], 3), [Label])[1]) == 1
    with pytest.raises(UntrustedResult, match=r"allow=\[Handle\]"):
        read_untrusted(values.dumps([Saver(""), Handle()]))


def test_a_description_that_trusts_its_arguments_calls_no_unlisted_function(tmp_path, monkeypatch):
    monkeypatch.setitem(python.CALLS, "textwrap.dedent", lambda text: text.strip().lower())
    argument = pickle.dumps((SimpleNamespace(strip=Model(tmp_path / "thesis").save),), 3)[2:-1]
    with pytest.raises(UntrustedResult, match=r"where reading would call it.*allow=\[Model.save\]"):
        read_untrusted(b"ctextwrap\ndedent\n" + argument + b"R.", ALLOW)
    assert not (tmp_path / "thesis").exists()


@dataclasses.dataclass(frozen=True)
class Step:
    convert: object = Fraction.from_float


def test_a_function_that_is_data_needs_no_entry_of_its_own():
    convert = Fraction.from_float
    value = {
        "keys": [convert, SimpleNamespace(convert=convert, update=convert), Step(), Bunch(fun=convert)],
        convert: {Step(), (1, convert)},
    }
    data = values.dumps([value, ValueError("beside it"), Label()])
    assert read_untrusted(data, [*ALLOW, Fraction])[0] == value


class Solver:
    @functools.cached_property
    def mean(self):
        return statistics.fmean


def test_the_value_of_a_cached_property_hides_no_method():
    solver = Solver()
    assert solver.mean is statistics.fmean
    assert vars(read_untrusted(values.dumps(solver), ["statistics"])) == {"mean": statistics.fmean}


def test_checking_a_function_costs_the_value_none_of_its_memory():
    data = values.dumps([Rule.double, *(SimpleNamespace(x=[1]) for _ in range(100))])

    def fits(memory, allowed):
        with contextlib.suppress(UntrustedResult):
            return untrusted.reader([allowed], Limits(memory=memory))(data)

    least = next(memory for memory in range(0, 1 << 20, 10_000) if fits(memory, Rule.double))
    assert fits(least, Rule)


def test_whether_an_exception_reaches_a_function_in_random_graphs():
    for seed in range(150):
        chance = random.Random(seed)
        nodes = [chance.choice([list, dict, collections.deque, SimpleNamespace, Table])() for _ in range(6)]
        edges = [(chance.randrange(6), chance.randrange(7)) for _ in range(7)]
        for number, (start, end) in enumerate(edges):
            holder, part = nodes[start], [*nodes, Rule.double][end]
            if isinstance(holder, list | collections.deque):
                holder.append(chance.choice([part, (part,)]))
            else:
                (holder if isinstance(holder, dict) else vars(holder))[f"part{number}"] = part
        reached = {0}
        for _ in edges:
            reached |= {end for start, end in edges if start in reached}
        data = pickle.dumps([nodes, ValueError(nodes[0])])
        if 6 in reached:
            with pytest.raises(UntrustedResult, match="in an exception"):
                read_untrusted(data, [Rule])
        else:
            assert len(read_untrusted(data, [Rule])) == 2


LIBRARY = """
import functools, os
class Scratch:
    def __del__(self): os.remove(self.path)
class Inherits(Scratch):
    def __del__(self): super().__del__()
class Closure:
    def __del__(self): (lambda: os.remove(self.path))()
class Decorated:
    @functools.wraps(Scratch.__del__)
    def __del__(*args): Scratch.__del__(*args)
class Counted:
    alive = 0
    def __del__(self): Counted.alive -= 1
"""


@pytest.fixture
def library(monkeypatch):
    module = types.ModuleType("scratchlib")
    module.__spec__ = type(sys.__spec__)("scratchlib", None)
    exec(LIBRARY, vars(module))
    monkeypatch.setitem(sys.modules, "scratchlib", module)
    return module


@pytest.mark.parametrize("name", ["Scratch", "Inherits", "Closure", "Decorated"])
def test_a_library_s_name_does_not_cover_a_finalizer_that_uses_attributes(tmp_path, library, name):
    (path := tmp_path / "thesis").touch()
    data = pickle.dumps(Forged(getattr(library, name), path=str(path)))
    with pytest.raises(UntrustedResult, match=rf"allow=\[{name}\].*__del__ of such a class"):
        read_untrusted(data, ["scratchlib"])
    assert path.exists()
    read_untrusted(data, [getattr(library, name)])
    assert not path.exists()


def test_a_library_s_name_covers_a_finalizer_that_ignores_its_instance(library):
    assert type(read_untrusted(pickle.dumps(library.Counted()), ["scratchlib"])) is library.Counted
