"""Every test belongs to a gate or to the soak."""

import subprocess
import sys

import pytest

from tests.support import census, selection


@pytest.mark.slow
def test_every_test_belongs_to_a_gate_or_to_the_soak(request):
    root = request.config.rootpath
    if not census.has_collected_all(request.config):  # CI has, and so spends no time on this
        command = [sys.executable, "-m", "pytest", "-q", "-k", request.node.name]
        done = subprocess.run(command, cwd=root, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout
        return
    # Other tests run the files check_*.py, under other Pythons.
    files = [path for path in sorted(root.glob("tests/**/*.py")) if not path.name.startswith("check_")]
    faults = census.never_run(request.config, files)
    assert not faults, "\n".join(faults)


TESTS = """
import pytest

SOAKING, rounds = False, max  # as from soak.py
SEEDS = range(rounds(1, 2))

class Suite:
    stops = False

    def test_inherited(self): pass

    @pytest.mark.needs("stops")
    def test_never_promised(self): pass

class TestOne(Suite): pass

class Forgotten:
    def test_without_a_class(self): pass

@pytest.mark.only_if(SOAKING, reason="takes long")
def test_unmarked(): pass

@pytest.mark.parametrize("seed", SEEDS)
def test_unmarked_seeds(seed): pass

@pytest.mark.soak
@pytest.mark.only_if(SOAKING, reason="takes long")
def test_marked(): pass

def test_calling(): rounds(1, 2)

def test_own_variable():
    for rounds in range(2): print(rounds)
"""


def test_each_way_to_lose_a_test_is_found(pytester):
    pytester.makeini("[pytest]\nmarkers = soak")
    files = [pytester.makepyfile(test_some=TESTS), pytester.mkdir("build") / "test_ignored.py"]
    files[1].write_text("def test_in_build(): pass")
    run = pytester.inline_run("--collect-only", plugins=[selection, census])
    faults = census.never_run(run.getcall("pytest_collection_finish").session.config, files)
    assert [fault.split()[1] for fault in faults] == [
        "Suite.test_never_promised",
        "Forgotten.test_without_a_class",
        "test_unmarked",
        "test_unmarked_seeds",
        "test_in_build",
    ]
