"""All Pythons write equal results for equal plain values, so that they agree in a quorum."""

import pickle
import random
import subprocess
import sys
from pathlib import Path

import pymw_worker
import pytest
from pymw_worker import names
from pymw_worker.pickling import values

from tests.support.conda_python import of_conda_forge

WRITER = """
import binascii, collections, sys
sys.path.insert(0, sys.argv[1])
from pymw_worker.pickling import like_python_3, values
for line in sys.stdin:
    value = eval(line)
    data = values.dumps(value)
    if sys.version_info < (3,):
        data = like_python_3.dumps(value, data)
    print(binascii.hexlify(data).decode("ascii"))
"""
LENGTHS = [999, 1000, 1001, 1002, 2000, 2001]  # pickle writes a thousand items at a time


def random_source(chance: random.Random, depth: int = 0) -> str:
    """Return an expression that both Pythons understand."""
    bits = chance.choice([0, 7, 8, 15, 16, 31, 32, 63, 64, 2039, 2040, 3000])
    number = f"{chance.choice('+-')}2**{bits} + {chance.randint(-1, 1)}"
    atoms = [number, "2**70 // 2**69", repr(chance.random()), "None", "True", "False", "-0.0"]
    atoms += [repr("a" * chance.randrange(300)), r"u'\xe4\U0001f600'"]
    if depth == 2 or chance.random() < 0.3:
        return chance.choice(atoms)
    items = "".join(f"{random_source(chance, depth + 1)}, " for _ in range(chance.randrange(6)))
    container = f"{chance.choice(['list', 'dict.fromkeys'])}(range({chance.choice(LENGTHS)}))"
    return chance.choice([f"({items})", f"[{items}]", "{}", f"{{'key': [{items}]}}", container])


def written_by(python: Path, sources: list[str]) -> list[bytes]:
    command = [python, "-EB", "-c", WRITER, Path(pymw_worker.__file__).parents[1]]
    lines = subprocess.check_output(command, input="\n".join(sources), text=True, timeout=60)
    return list(map(bytes.fromhex, lines.split()))


def test_python_2_writes_the_bytes_of_python_3(find_python) -> None:
    sources = [random_source(random.Random(seed)) for seed in range(200)]
    for source, data in zip(sources, written_by(find_python("2.7"), sources), strict=True):
        assert data == values.dumps(eval(source)), source


@pytest.mark.slow
def test_python_3_15_writes_the_bytes_of_earlier_ones(find_python) -> None:
    sources = [random_source(random.Random(seed)) for seed in range(200)]
    others = ["{1}", "[[]] * 2", "b'b'", "1j", "int", "bytearray(2)", "collections.deque(range(1001))"]
    others.append("collections.OrderedDict.fromkeys(range(1000))")
    sources += [f"[{other}, list(range(1001)), dict.fromkeys(range(1000))]" for other in others]
    sources += [f"[{other} for _ in range({length})]" for other in others for length in (60, 1001)]
    sources += [f"[[{source} for _ in range(60)], [0] * 1001]" for source in sources[:30]]
    sources.append("[bytes(1 << 24), *range(1000)]")  # too large for a batch in C
    earlier = written_by(find_python("3.11"), sources)
    for source, old, new in zip(sources, earlier, written_by(of_conda_forge("3.15"), sources), strict=True):
        assert new == old, source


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
