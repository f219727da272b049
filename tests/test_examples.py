"""The examples run on every interface that is for them, and print what they should."""

import re
import subprocess
from pathlib import Path

import pytest

from tests.docs.reader import REHEARSED_LIST
from tests.support.examples import ROOT, run
from tests.support.require import require

pytestmark = pytest.mark.slow

EXAMPLES = {
    "monte_pi": (["--num_tests", "200000", "--tasks", "4"], "pi is about 3.1"),
    "prime_finder": (["--max_val", "1000", "--tasks", "8"], "112 primes of the form n*n + 1"),
    "string_counter": (["--words", "1", "tests/test_examples.py"], " words, "),
    "genetic_algorithm": (["--total_generations", "2", "--num_individuals", "8"], "generation   1: best"),
    "null_test": (["--num_tasks", "10"], "tasks: 10, data: 1 KiB each way"),
}


@pytest.mark.parametrize("interface", ["generic", "multicore"])
@pytest.mark.parametrize("name", EXAMPLES)
def test_an_example_prints_its_result(name: str, interface: str) -> None:
    options, words = EXAMPLES[name]
    done = run(f"examples/{name}.py", "-i", interface, "-n", "2", *options)
    assert (done.returncode, REHEARSED_LIST.sub("", done.stderr)) == (0, "")
    assert words in done.stdout


def run_with_plot(name: str, folder: Path, *options: str) -> str:
    """Run an example on generic, where tasks have only the files that they are sent; return its output."""
    libraries = ROOT / "build" / "libraries" / "locked"
    require((libraries / ".pymw-stamp").exists(), "matplotlib and pillow (scripts/libraries locked)")
    command = [libraries / "bin" / "python", ROOT / "examples" / f"{name}.py", "-i", "generic", "-n", "1"]
    done = subprocess.run(
        [*command, *options], cwd=folder, capture_output=True, encoding="utf-8", timeout=300, check=False
    )
    assert done.returncode == 0, done.stderr
    assert (folder / f"{name}.png").read_bytes().startswith(b"\x89PNG")
    return done.stdout


def test_the_nuclei_of_treated_cells_are_fewer_and_larger(tmp_path: Path) -> None:
    control, treated = run_with_plot("count_nuclei", tmp_path, "--images", "2").splitlines()
    (count, area), (treated_count, treated_area) = (
        map(int, re.findall("[0-9]+", line)) for line in (control, treated)
    )
    assert 35 <= count <= 45 and 18 <= treated_count <= 25
    assert 1.4 * area < treated_area < 2 * area


def test_the_fits_find_the_doses_of_the_simulation(tmp_path: Path) -> None:
    output = run_with_plot("dose_response", tmp_path, "--resamples", "5")
    assert list(map(float, re.findall(r"IC50 (\S+)", output))) == pytest.approx([0.02, 0.2, 1, 5], rel=0.2)


@pytest.mark.real_start
def test_the_simulation_compares_policies() -> None:
    done = run("examples/worker_sim.py")
    assert (done.returncode, done.stderr) == (0, "")
    assert "fastest worker first" in done.stdout


@pytest.mark.parametrize("name", [*EXAMPLES, "worker_sim"])
def test_help_tells_the_options(name: str) -> None:
    done = run(f"examples/{name}.py", "--help")
    assert done.returncode == 0
    assert "--interface" in done.stdout and "--num_workers" in done.stdout


def test_an_interface_that_there_is_not_is_named() -> None:
    done = run("examples/monte_pi.py", "-i", "nowhere")
    assert done.returncode == 2
    assert "invalid choice: 'nowhere'" in done.stderr and "grid_simulator" in done.stderr
