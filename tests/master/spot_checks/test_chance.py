"""Which calls count as having drawn unseeded random numbers."""

import subprocess
import sys

import pytest

pytestmark = pytest.mark.slow

UNSEEDED = [
    "random.random() < 0.02",
    "random.random(); random.seed(1)",
    "random.seed(1); random.seed(); random.gauss(0, 1)",
    "state = random.getstate(); random.seed(1); random.setstate(state); random.random()",
    "random.Random().choice('ab')",
    "random.SystemRandom().random()",
    "numpy.random.rand()",
    "numpy.random.rand(); numpy.random.seed(1)",
    "numpy.random.seed(1); numpy.random.seed(None); numpy.random.rand()",
    "numpy.random.default_rng().random()",
    "numpy.random.RandomState().rand()",
    "numpy.random.Generator(numpy.random.Philox()).random()",
    "numpy.random.default_rng(numpy.random.SeedSequence().spawn(2)[1]).random()",
    "random.random(); import drawing",
    "import drawing; numpy.random.rand()",
]
SEEDED = [
    "tempfile.TemporaryDirectory().cleanup()",
    "random.seed(0); random.random()",
    "state = random.getstate(); random.seed(1); random.random(); random.setstate(state)",
    "own = random.Random(); own.seed(1); own.random()",
    "copy.deepcopy(random.Random(1)).random()",
    "numpy.random.seed(seed=0); numpy.random.rand()",
    "numpy.random.RandomState(1).rand()",
    "copy.deepcopy(numpy.random.default_rng(1)).random()",
    "copy.deepcopy(numpy.random.RandomState(1)).rand()",
    "import pandas, scipy.stats",
    "import drawing",
]

PROGRAM = """
import copy, os, random, sys, tempfile
import numpy
from pymw.spot_checks import chance

for text in sys.argv[1:]:
    if not os.fork():
        watch = chance.Watch()
        exec(text)
        print(watch.has_drawn(), flush=True)
        os._exit(0)
    os.wait()
"""


def test_only_draws_without_a_seed_count(tmp_path, monkeypatch):
    installed = tmp_path / "site-packages"
    installed.mkdir()
    (installed / "drawing.py").write_text("import numpy, random\nnumpy.random.rand(), random.random()")
    monkeypatch.setenv("PYTHONPATH", str(installed), prepend=":")
    texts = UNSEEDED + SEEDED
    answers = subprocess.check_output([sys.executable, "-c", PROGRAM, *texts], text=True, timeout=280).split()
    assert [text for text, answer in zip(texts, answers, strict=True) if answer == "True"] == UNSEEDED
