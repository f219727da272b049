"""The values of a pool's task share what they have in common."""

import pickle
import sys
from types import ModuleType

import numpy as np
from pymw.interfaces.pool import returned

SCRIPT = """
import dataclasses
@dataclasses.dataclass
class Fit:
    slope: float
"""


def test_many_instances_bring_one_copy_of_their_class(monkeypatch):
    script = ModuleType("__main__")
    monkeypatch.setitem(sys.modules, "__main__", script)
    exec(SCRIPT, vars(script))
    fits = [script.Fit(number) for number in range(100)]
    data = returned.dumps([returned.Pickled(fit, False) for fit in fits])
    assert len(data) < len(returned.dumps(fits[0])) + 200 * len(fits)
    assert pickle.loads(data) == fits
    del script.Fit  # a program that lacks the class gets the copy
    assert [fit.slope for fit in pickle.loads(data)] == list(range(100))


def test_a_value_stays_as_it_was_when_its_call_returned():
    memory = bytes(range(4))
    value = [np.zeros(2), np.frombuffer(memory, "u1"), pickle.PickleBuffer(memoryview(memory)[1:]), memory]
    pickled = returned.Pickled(value, False)
    value[0] += 1
    copies = pickle.loads(returned.dumps(pickled))
    assert list(map(list, copies)) == [[0, 0], [0, 1, 2, 3], [1, 2, 3], [0, 1, 2, 3]]
    assert copies[0].flags.writeable
