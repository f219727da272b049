"""Spot checks find the state of real libraries that tasks lack, and end the forks in which these hang."""

import subprocess
from pathlib import Path

import pytest

from tests.libraries import hidden_state, models
from tests.libraries.hidden_state import PROGRAMS
from tests.master.spot_checks.programs import AGREED, not_compared
from tests.support.require import require
from tests.support.soak import more

pytestmark = pytest.mark.slow

IN_CI = ["a name in a formula", "an attribute that pickling leaves out"]


def messages_of(folder: Path, libraries: str, *words: str) -> str:
    home = models.HOME.with_name(libraries)
    require((home / ".pymw-stamp").exists(), f"some libraries (scripts/libraries {libraries})")
    command = [home / "bin" / "python", "program.py", *words]
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True, timeout=500, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout + done.stderr


@pytest.mark.parametrize("name", [*IN_CI, *more(*(name for name in PROGRAMS if name not in IN_CI))])
def test_a_lack_of_state_is_found(tmp_path, name):
    hidden_state.write_program(tmp_path, name)
    hidden_state.assert_is_found(name, messages_of(tmp_path, PROGRAMS[name].libraries, "generic"))


AFTER_COMPUTING = """
import pymw
{}
function()
with pymw.Master("generic", spot_check=True) as master:
    master.submit(function).result()
"""
WITH_OPENMP = """
from sklearn.cluster import KMeans
def function(): return KMeans(2, n_init=1, random_state=0).fit([[n % 7, n] for n in range(3000)]).inertia_
"""
WITH_TORCH = """
import torch
def function(): return (torch.ones(500, 500) @ torch.ones(500, 500)).exp().isinf().sum().item()
"""
WITH_JAX = """
import jax
def function(): return float((jax.numpy.ones((500, 500)) @ jax.numpy.ones((500, 500))).sum())
"""


@pytest.mark.parametrize(("libraries", "text"), more(("locked", WITH_OPENMP), ("models", WITH_TORCH)))
def test_a_fork_computes_without_the_threads_of_openmp(tmp_path, libraries, text):
    (tmp_path / "program.py").write_text(AFTER_COMPUTING.format(text))
    messages = messages_of(tmp_path, libraries)
    assert AGREED in messages and not not_compared(messages)


@models.needs_models
def test_a_fork_that_waits_for_the_threads_of_jax_is_ended_without_a_warning(tmp_path):
    (tmp_path / "program.py").write_text(AFTER_COMPUTING.format(WITH_JAX))
    messages = messages_of(tmp_path, "models")
    assert AGREED in messages and "Warning" not in messages
    assert not_compared(messages) == {"function": "in a fork, it waits for the program's other threads"}


@models.needs_models
def test_a_task_that_fails_for_unparsed_flags_gets_a_note(tmp_path):
    (tmp_path / "shapes.py").write_text(
        "from absl import flags\n"
        "flags.DEFINE_integer('width', 1, '')\n"
        "def function(): return flags.FLAGS.width\n"
    )
    (tmp_path / "program.py").write_text(
        "import pymw, shapes\n"
        "shapes.flags.FLAGS(['program', '--width=3'])\n"
        "with pymw.Master('generic', spot_check=True) as master:\n"
        "    print(master.submit(shapes.function).exception().__notes__)\n"
    )
    assert "The first call of function works in your program" in messages_of(tmp_path, "models")


IN_A_KERNEL = '''
from jupyter_client.manager import run_kernel
CELL = """
import logging, pymw, signal
logging.basicConfig(force=True)
signal.signal(signal.SIGUSR1, print)
def hidden(): return signal.getsignal(signal.SIGUSR1) is print
def talks(): return print("printed"), logging.error("logged"), 1
with pymw.Master("generic", spot_check=True, progress=False) as master:
    master.submit(hidden), master.submit(talks)
"""
with run_kernel() as kernel:
    for cell in (CELL, "print('alive')"):
        kernel.execute_interactive(cell, timeout=400)
'''


@models.needs_models
def test_it_works_in_a_jupyter_kernel(tmp_path):
    (tmp_path / "program.py").write_text(IN_A_KERNEL)
    messages = messages_of(tmp_path, "models")
    assert "value is False in the task, and True in your program" in messages and "alive" in messages
    assert "1 value agreed (1 from generic), 1 differed" in messages and not not_compared(messages)
    assert "printed" not in messages and "logged" not in messages
