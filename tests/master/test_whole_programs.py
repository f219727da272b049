"""A task returns the program's value, or raises, or PyMW says that it may not be that value."""

import random
import re
import subprocess
import sys
from pathlib import Path

import pytest

from tests.master import doubtful_programs, lost_state, travelling_things, whole_programs
from tests.master.programs import RULE_PROGRAMS, copy_rule_program, write
from tests.support import warm_python
from tests.support.soak import rounds

pytestmark = pytest.mark.moderate

CASES = {"multicore": 40, "Executor": 10, "joblib": 10, "loky": 10, "generic": 3}
THINGS = {"multicore": 40, "generic": 6}  # cases in one program
DOUBTS = {"multicore": "{}", "generic": "{'keep_process': True}"}  # with their options


def run(folder: Path, *words: str) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "program.py", *words]
    done = warm_python.run(command, cwd=folder, capture_output=True, text=True, timeout=250, check=False)
    assert done.returncode == 0, done.stderr
    return done


@pytest.mark.soak
@pytest.mark.parametrize("seed", range(rounds(1, 4)))
@pytest.mark.parametrize("interface", CASES)
def test_tasks_of_random_programs_return_what_direct_calls_do(
    tmp_path: Path, interface: str, seed: int
) -> None:
    whole_programs.write(
        tmp_path, seed * len(CASES) + [*CASES].index(interface), CASES[interface] * rounds(1, 3)
    )
    done = run(tmp_path, interface)
    warnings = [line for line in done.stderr.splitlines() if interface != "generic" or "sys.argv" not in line]
    assert (done.stdout, warnings) == ("end\n", [])


@pytest.mark.slow
@pytest.mark.soak
@pytest.mark.parametrize("seed", range(rounds(1, 10)))
@pytest.mark.parametrize("interface", DOUBTS)
def test_a_doubtful_call_has_the_value_and_the_effects_of_a_loop_or_raises(
    tmp_path: Path, interface: str, seed: int
) -> None:
    doubtful_programs.write(tmp_path, seed, 26)
    assert run(tmp_path, interface, DOUBTS[interface]).stdout == "end\n"


@pytest.mark.slow
@pytest.mark.soak
@pytest.mark.parametrize("seed", range(rounds(1, 25)))
@pytest.mark.parametrize("interface", THINGS)
def test_a_thing_that_travels_is_the_same_or_pymw_says_why_not(
    tmp_path: Path, interface: str, seed: int
) -> None:
    chance = random.Random(f"{interface} {seed}")
    travelling_things.write(tmp_path, travelling_things.choose(chance, THINGS[interface]))
    assert run(tmp_path, interface).stdout == "end\n"


@pytest.mark.slow
@pytest.mark.soak
@pytest.mark.parametrize("seed", range(rounds(1, 10)))
def test_a_spot_check_names_exactly_the_calls_whose_variable_has_lost_its_state(
    tmp_path: Path, seed: int
) -> None:
    losing = lost_state.write(tmp_path, seed, rounds(2, 6))
    messages = run(tmp_path).stderr
    named = re.findall(r"value is .case (\d+): .* in the task, and .* in your program", messages)
    assert sorted(map(int, named)) == losing, messages
    assert f", {len(losing)} differed" in messages and "Not compared" not in messages


@pytest.mark.parametrize("interface", ["multicore", pytest.param("generic", marks=pytest.mark.slow)])
@pytest.mark.parametrize("name", RULE_PROGRAMS)
def test_each_rule_holds_in_a_program(tmp_path: Path, name: str, interface: str) -> None:
    copy_rule_program(name, tmp_path)
    run(tmp_path, interface)


IN_A_RUN = """
import sys, pymw, sim
from scipy.spatial import KDTree
def task(tree):
    with open(sys.argv[1], "a") as file: file.write(".")
    return sim.read(), tree.n
with pymw.Executor(1, None, int, (sys.argv[2],), run="./run", outputs=sys.argv[3:]) as master:
    print(master.submit(task, KDTree([[n, -n] for n in range(50)])).result())
"""


@pytest.mark.slow
def test_a_run_repeats_a_task_exactly_if_its_value_may_differ(tmp_path: Path) -> None:
    module = "import json\nDT = json.load(open({!r}))\ndef read():{}\n    return DT\n"
    log, settings = tmp_path / "log", tmp_path / "dt.json"
    write(tmp_path, {"program.py": IN_A_RUN, "log": ""})

    def is_computed(dt: int, *words: str, more: str = "") -> bool:
        write(tmp_path, {"sim.py": module.format(str(settings), more), "dt.json": str(dt)})
        before = log.read_text()
        assert run(tmp_path, str(log), *words).stdout == f"({dt}, 50)\n"
        return log.read_text() != before

    assert is_computed(1, "1")
    assert not is_computed(1, "1", more='  # a comment\n    "A docstring."')
    assert is_computed(2, "1") and is_computed(2, "2") and is_computed(2, "2", "*.csv")
    write(tmp_path, {"program.py": "import json\njson.JSONEncoder.item_separator = '='" + IN_A_RUN})
    said = run(tmp_path, str(log), "2").stderr
    assert "sys.argv, the option outputs and the setting json.JSONEncoder.item_separator have changed" in said
