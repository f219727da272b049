"""Python 2 and 3 write equal results for equal plain values, so that they agree in a quorum."""

import pickle
import random
import subprocess
import sys
from pathlib import Path

import pymw_worker
import pytest
from pymw_worker import names
from pymw_worker.pickling import values

WRITER = """
import binascii, sys
sys.path.insert(0, sys.argv[1])
from pymw_worker.pickling import like_python_3, values
for line in sys.stdin:
    value = eval(line)
    print(binascii.hexlify(like_python_3.dumps(value, values.dumps(value))))
"""


def random_source(chance: random.Random, depth: int = 0) -> str:
    """Return an expression that both Pythons understand."""
    bits = chance.choice([0, 7, 8, 15, 16, 31, 32, 63, 64, 2039, 2040, 3000])
    number = f"{chance.choice('+-')}2**{bits} + {chance.randint(-1, 1)}"
    atoms = [number, "2**70 // 2**69", repr(chance.random()), "None", "True", "False", "-0.0"]
    atoms += [repr("a" * chance.randrange(300)), r"u'\xe4\U0001f600'"]
    if depth == 2 or chance.random() < 0.3:
        return chance.choice(atoms)
    items = "".join(f"{random_source(chance, depth + 1)}, " for _ in range(chance.randrange(6)))
    long_list = f"list(range({chance.choice([999, 1000, 1001, 2001])}))"
    return chance.choice([f"({items})", f"[{items}]", "{}", f"{{'key': [{items}]}}", long_list])


def written_by(python: Path, sources: list[str]) -> list[bytes]:
    command = [python, "-EB", "-c", WRITER, Path(pymw_worker.__file__).parents[1]]
    lines = subprocess.check_output(command, input="\n".join(sources), text=True, timeout=60)
    return list(map(bytes.fromhex, lines.split()))


@pytest.mark.xfail(sys.version_info >= (3, 15), reason="it ends lists of 1,001 items differently: formats.md")
def test_python_2_writes_the_bytes_of_python_3(find_python) -> None:
    sources = [random_source(random.Random(seed)) for seed in range(200)]
    for source, data in zip(sources, written_by(find_python("2.7"), sources), strict=True):
        assert data == values.dumps(eval(source)), source


def test_other_values_keep_the_form_of_python_2(find_python) -> None:
    shared, *others = written_by(find_python("2.7"), ["[[1]] * 2", r"['\xe4']", "{1}"])
    first, second = pickle.loads(shared)
    assert first is second
    assert [pickle.loads(data, encoding="latin-1") for data in others] == [["\xe4"], {1}]


def test_the_result_files_are_equal(jobs, find_python) -> None:
    results = set()
    for python in (str(find_python("2.7")), sys.executable):
        job = jobs("def task(n):\n    return [n, n ** 30, 'text']", 7, python=python)
        assert job.run() == 0 and job.value() == [7, 7**30, "text"]
        results.add((job.slot / names.RESULT).read_bytes())
    assert len(results) == 1
