"""Functions and classes that travel as text to another version of Python, as that of the wasi runtime."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import cloudpickle
import pymw_worker
import pytest

pytestmark = pytest.mark.moderate

PROGRAM = """
import dataclasses, pickle, sys
from dataclasses import KW_ONLY, InitVar, dataclass
from typing import ClassVar

made = [[lambda x: x + 1 for _ in "a"], lambda x: x * 2, {1: lambda x: x * 5 for _ in "a"}, lambda x: x - 7]
first, second, third, fourth = made[0][0], made[1], made[2][1], made[3]


@dataclass
class Point:
    x: int
    count: ClassVar[int] = 3
    scale: InitVar[int] = 2
    _: KW_ONLY
    y: int = 9

    def __post_init__(self, scale):
        self.x *= scale


def lambdas():
    return first(10), second(10), third(10), fourth(10)


def points():
    names = [field.name for field in dataclasses.fields(Point)]
    return repr(Point(4)), Point(4) == Point(5), repr(Point(4, 3, y=8)), Point.count, names


if __name__ == "__main__":
    from pymw.programs.pickles import pickling

    packed = [pickling.dumps(function, as_text=True)[0] for function in (lambdas, points)]
    assert packed == [pickling.dumps(function, as_text=True)[0] for function in (lambdas, points)]
    with open("packed", "wb") as file:
        pickle.dump(packed, file)
    print(lambdas(), points())
"""
LOADING = """
import pickle, sys
from pymw_worker.task_process.loading import Loader

main = vars(sys.modules["__main__"])
with open("packed", "rb") as file:
    print(*[Loader(main).load_function(data)() for data in pickle.load(file)])
"""


def run(python: str | Path, program: str, folder: Path) -> str:
    (folder / "program.py").write_text(program)
    (folder / "packages").mkdir(exist_ok=True)
    for package in (cloudpickle, pymw_worker):  # all that another version has
        source = Path(str(package.__file__)).parent
        link = folder / "packages" / source.name
        if not link.exists():
            link.symlink_to(source)
    path = {} if python == sys.executable else {"PYTHONPATH": str(folder / "packages")}
    done = subprocess.run(
        [python, "program.py"], cwd=folder, env=path, capture_output=True, text=True, timeout=60, check=False
    )
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.mark.parametrize("future", ["", "from __future__ import annotations\n"], ids=["objects", "texts"])
def test_lambdas_of_a_line_and_dataclasses_are_the_same_there(
    tmp_path: Path, find_python: Callable[[str], Path], future: str
) -> None:
    here = run(sys.executable, future + PROGRAM, tmp_path)
    assert run(find_python("3.13"), LOADING, tmp_path) == here


@pytest.mark.python311(reason="later versions compile comprehensions as the runtime does")
def test_lambdas_that_another_version_may_swap_are_refused(tmp_path: Path) -> None:
    program = (
        "made = [f for f in map(lambda x: (lambda y: y), [3]) if (lambda x: x)(f)]; again = lambda x: x * 3\n"
        "from pymw.programs.pickles import pickling\n"
        "try:\n    pickling.dumps(again, as_text=True)\n"
        "except Exception as error:\n    print(type(error).__name__, error)\n"
    )
    assert "FunctionError line 1 of" in run(sys.executable, program, tmp_path)
