"""Everything in a bundle is watched: a later call gets the present data files of the program's packages."""

import importlib
import random
import sys

import pytest
from pymw.files import data_files
from pymw.programs.user_function import UserFunctions
from pymw.tasks.options import Options
from pymw_worker.formats import bundle

from tests.master.programs import write
from tests.support.soak import rounds

NAMES = "optics/glass.txt", "optics/tables/air.txt", "optics/later.py", "lenses/focus.txt"


@pytest.fixture
def packages(tmp_path, monkeypatch):
    files = {"optics/__init__.py": "def trace(lens=None): pass", "lenses/__init__.py": "class Lens: pass"}
    write(tmp_path, files)
    monkeypatch.syspath_prepend(tmp_path)
    yield importlib.import_module("optics"), importlib.import_module("lenses")
    del sys.modules["optics"], sys.modules["lenses"]


@pytest.mark.soak
@pytest.mark.parametrize("seed", range(rounds(1, 20)))
def test_bundles_that_are_used_again_have_the_files_of_new_ones(packages, tmp_path, seed):
    optics, lenses = packages
    chance = random.Random(seed)
    functions = UserFunctions()
    for number in range(20):
        name = chance.choice(NAMES)
        if chance.random() < 0.7:
            write(tmp_path, {name: str(number)})
        else:
            (tmp_path / name).unlink(missing_ok=True)
        for used in (functions, functions.for_many_calls(shares_jobs=True)):
            code, _ = used.get(optics.trace, Options()).pack((lenses.Lens(),), {})
            sent = bundle.read(code.data)
            present = {name: (tmp_path / name).read_bytes() for name in NAMES if (tmp_path / name).exists()}
            assert {name: sent.module(name) for name in sent.modules() if name in NAMES} == present


def test_a_bundle_is_not_built_again_while_its_files_stay(packages, tmp_path, monkeypatch):
    monkeypatch.setattr(data_files.file_times, "may_change_unnoticed", lambda *_: False)  # as a moment later
    write(tmp_path, {"optics/glass.txt": "1"})
    work = UserFunctions().get(packages[0].trace, Options())
    work.pack((), {})
    first = work._bundles.last_built()
    work.pack((), {})
    assert work._bundles.last_built() is first
    write(tmp_path, {"optics/glass.txt": "1.5"})
    assert bundle.read(work.pack((), {})[0].data).module("optics/glass.txt") == b"1.5"
