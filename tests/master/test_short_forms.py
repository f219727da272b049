"""Users' names for interfaces work, or the error says what to type."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pymw
import pytest
from pymw_server.embedded.project import Project

pytestmark = pytest.mark.moderate


def double(x: int) -> int:
    return 2 * x


@pytest.mark.slow
@pytest.mark.parametrize(
    ("arguments", "options", "workers"),
    [
        ((2,), {}, 2),
        (("multicore", 2), {}, 2),
        (("Multicore",), {"max_workers": 2}, 2),
        (("generic", 2), {}, 2),
        (("generic",), {"max_workers": 3}, 3),
        ((pymw.MulticoreInterface,), {"max_workers": 2}, 2),
        ((pymw.GenericInterface(2),), {}, 2),
    ],
)
def test_workers_can_be_given_in_every_way(
    arguments: tuple[Any, ...], options: dict[str, Any], workers: int
) -> None:
    with pymw.Master(*arguments, **options) as master:
        assert master.submit(double, 21).result() == 42
        assert master.status()["interface"]["num_total_workers"] == workers


def test_an_executor_s_workers_stay_its_own() -> None:
    """Programs that pass the two arguments still work."""
    with ThreadPoolExecutor(3) as threads, pymw.Executor(2, interface=threads) as executor:
        assert executor.submit(double, 1).result() == 2
    with pymw.Executor(2, interface="generic") as executor:
        assert executor.status()["interface"]["num_total_workers"] == 2


@pytest.mark.parametrize(
    ("arguments", "options"),
    [
        (("boinc",), {"project": "lab"}),
        (("BOINC", "lab"), {}),
        ((), {"project": "lab"}),
        ((pymw.BOINCInterface, "lab"), {}),
    ],
)
def test_a_project_can_be_given_in_every_way(
    arguments: tuple[Any, ...], options: dict[str, Any], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    Project.create(tmp_path / "lab", name="lab", url="http://127.0.0.1:1/lab/").close()
    with pymw.Master(*arguments, **options) as master:
        assert master.status()["interface"]["jobs"] == 0


@pytest.mark.parametrize(
    ("arguments", "options", "words"),
    [
        (("boinc",), {}, r'needs a project: .* pymw.Master\("boinc", project=DIR\)'),
        (("http://127.0.0.1/lab/",), {}, r'write pymw.Master\("boinc", "http://127.0.0.1/lab/"\)'),
        ((Path("lab"),), {}, r'write pymw.Master\("boinc", "lab"\)'),
        (("treads",), {}, "unknown interface treads; known interfaces: generic, multicore"),
        ((0,), {}, "the number of workers is 0"),
        ((2.5,), {}, "2.5 is not an interface: give a name such as"),
        ((pymw.GenericInterface(2), 4), {}, "already has its arguments"),
        (("generic",), {"project": "lab"}, 'project= is only for the interface "boinc"'),
        (("boinc", "lab"), {"max_workers": 2}, "max_workers= is only for multicore, generic, mpi"),
        ((), {"num_workers": 2}, "unknown option num_workers; did you mean max_workers?"),
        ((), {"time_out": 2}, "unknown option time_out; did you mean timeout?"),
    ],
)
def test_what_cannot_work_says_what_to_type(
    arguments: tuple[Any, ...],
    options: dict[str, Any],
    words: str,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.chdir(tmp_path)
    (tmp_path / "lab").mkdir()
    with pytest.raises((pymw.InterfaceError, TypeError), match=words):
        pymw.Master(*arguments, **options)


def test_a_project_in_the_place_of_an_interface_is_explained(tmp_path: Path) -> None:
    for project in (str(tmp_path), "http://127.0.0.1/lab/"):
        with pytest.raises(pymw.InterfaceError, match="for a project write"):
            pymw.Master(project)


def test_the_wasi_runtime_is_refused_where_tasks_run_in_the_program_s_python() -> None:
    with (
        pymw.Master("multicore", runtime="wasi") as master,
        pytest.raises(pymw.FunctionError, match="generic"),
    ):
        master.submit(double, 1)
