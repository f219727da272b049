"""A task has the same environment as its program, on every interface of this computer."""

from __future__ import annotations

import os
import shutil
import signal
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.master.programs import write
from tests.support import soak, warm_python

pytestmark = [
    pytest.mark.only_if(os.name == "posix", reason="tests/windows has its own"),
    pytest.mark.moderate,
]

HERE = Path(__file__).parent
INTERFACES = ("multicore", pytest.param("generic", marks=pytest.mark.slow))  # a process for each task


def run(folder: Path, program: str, *words: str, cwd: Path | None = None, more: str | None = None) -> None:
    """Run one of the programs of this folder, in a copy, and see that it gets to its end.

    words: options of Python, and the interface. more: an argument after it.
    """
    shutil.copy(HERE / program, folder)
    done = warm_python.run(
        [sys.executable, *words[:-1], str(folder / program), words[-1], *([more] if more else [])],
        cwd=cwd or folder,
        capture_output=True,
        text=True,
        timeout=120,
        check=False,
    )
    assert done.returncode == 0 and "right" in done.stdout.splitlines(), done.stdout + done.stderr


@pytest.mark.parametrize("interface", INTERFACES)
@pytest.mark.parametrize("program", ["own_names.py", "edited_modules.py", "missing_modules.py"])
def test_a_program_finds_its_own_definitions_in_its_tasks(
    tmp_path: Path, program: str, interface: str
) -> None:
    run(tmp_path, program, interface)


@pytest.mark.parametrize("interface", INTERFACES)
def test_settings_hold_in_tasks_and_nothing_of_the_program_runs_again(tmp_path: Path, interface: str) -> None:
    shutil.copy(HERE / "house_rules.py", tmp_path)
    run(tmp_path, "settings.py", interface)


@pytest.mark.parametrize("interface", INTERFACES)
def test_what_a_program_registers_in_libraries_is_there_and_nothing_else_runs_again(
    tmp_path: Path, interface: str
) -> None:
    (tmp_path / "dialects.py").write_text("import csv\ncsv.register_dialect('bars', delimiter='|')\n")
    (tmp_path / "accessors.py").write_text(
        "import pandas\npandas.api.extensions.register_series_accessor('listed')(list)\n"
    )
    run(tmp_path, "registrations.py", interface)


@pytest.mark.parametrize("interface", INTERFACES)
def test_what_the_program_s_objects_were_given_is_there_once(tmp_path: Path, interface: str) -> None:
    (tmp_path / "model.py").write_text(
        "import abc, argparse\nclass Shape(abc.ABC): pass\nparser = argparse.ArgumentParser()\n"
    )
    run(tmp_path, "additions.py", interface)


@pytest.mark.parametrize("interface", INTERFACES)
def test_generators_shared_arrays_and_caches_give_warnings_on_evidence(
    tmp_path: Path, interface: str
) -> None:
    run(tmp_path, "findings.py", interface)


@pytest.mark.parametrize("interface", INTERFACES)
@pytest.mark.slow
def test_each_process_opens_the_program_s_databases_and_has_its_own_locks(
    tmp_path: Path, interface: str
) -> None:
    run(tmp_path, "handles.py", interface)


@pytest.mark.slow
@pytest.mark.parametrize("pool", ["multicore", "generic", "joblib", *soak.more("Executor")])
def test_a_call_starts_from_the_program_s_variables_but_keeps_caches(tmp_path: Path, pool: str) -> None:
    run(tmp_path, "earlier_tasks.py", pool)


FILTERS = """
import sys, warnings, pymw, lab
warnings.simplefilter("error", lab.Careless)
def direct():
    import lab
    lab.compute()
with pymw.Master(sys.argv[1], max_workers=1, fresh=True) as master:
    print(type(master.submit(direct).exception()).__name__)
    warnings.simplefilter("error", lab.Unrelated)
    print(type(master.submit(lambda: __import__("la" + "b").unrelated()).exception()).__name__)
"""
LIBRARY_WITH_FILTER = """
import warnings
class Careless(UserWarning): pass
class Unrelated(UserWarning): pass
warnings.simplefilter("always", Careless)
def compute(): warnings.warn("careless", Careless)
def unrelated(): warnings.warn("unrelated", Unrelated)
"""


def test_a_filter_of_warnings_waits_for_a_library_that_only_the_function_imports(tmp_path: Path) -> None:
    library = {"site/lab.py": LIBRARY_WITH_FILTER, "site/lab-1.dist-info/RECORD": "lab.py,,\n"}
    write(tmp_path, {"main.py": FILTERS, **library})
    done = warm_python.run(
        [sys.executable, "main.py", "multicore"],
        cwd=tmp_path,
        env={**os.environ, "PYTHONPATH": str(tmp_path / "site")},
        capture_output=True,
        text=True,
        timeout=120,
        check=False,
    )
    assert done.stdout == "Careless\nUnrelated\n", done.stderr


@pytest.mark.slow
def test_a_task_sees_every_change_of_a_variable_function_or_class(tmp_path: Path) -> None:
    run(tmp_path, "changes.py", "multicore")


@pytest.mark.parametrize("interface", INTERFACES)
def test_parts_that_cannot_be_sent_raise_an_error_only_when_used(tmp_path: Path, interface: str) -> None:
    (tmp_path / "config.py").write_text("OPTIONS = {}\ndef steps(): return OPTIONS['steps']\n")
    run(tmp_path, "unsendable_parts.py", interface)


def test_a_handle_that_may_differ_from_the_program_s_gets_a_warning(tmp_path: Path) -> None:
    run(tmp_path, "reopened.py", "multicore")


@pytest.mark.parametrize(
    "statements",
    [
        "written = opened('a', 'w')",
        "mode = 'w:gz'\nwritten = opened('a', mode)",
        "written = opened('a', mode='r', password='x')",
        "name = 'postgresql://me:word@host'\nwritten = opened(name, 'r')",
        "name = 'a'\nwritten = opened(name, 'r')\nname = 'b'",
        "written = opened('a', mode='r')\nif now > 0:\n    written = opened('b', 'r')",
    ],
)
def test_written_or_ambiguous_handles_are_not_reopened(tmp_path: Path, statements: str) -> None:
    (tmp_path / "main.py").write_text(
        "import pymw, sqlite3, time\n"
        "now = time.time()\n"
        "class Written(sqlite3.Connection):\n"
        "    pass\n"
        "Written.__module__ = 'h5py'\n"
        "def opened(name, mode, password=None):\n"
        "    return sqlite3.connect(':memory:', factory=Written)\n"
        f"{statements}\n"
        "def look():\n"
        "    return written.total_changes\n"
        "with pymw.Master(1) as master:\n"
        "    master.submit(look)\n"
    )
    done = warm_python.run(
        [sys.executable, "main.py"], cwd=tmp_path, capture_output=True, text=True, timeout=120, check=False
    )
    assert "FunctionError: the function look cannot be pickled" in done.stderr


@pytest.mark.parametrize("interface", INTERFACES)
@pytest.mark.slow
@pytest.mark.real_start
def test_a_module_that_imports_pymw_finds_its_definitions_as_well(tmp_path: Path, interface: str) -> None:
    (tmp_path / "study").mkdir()
    (tmp_path / "study" / "__init__.py").touch()
    shutil.copy(HERE / "own_names.py", tmp_path / "study")
    run(tmp_path, "importing.py", interface)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("words", "interface"),
    [
        (["-m", "cProfile", "-o", os.devnull], "generic"),
        (["-m", "cProfile", "-o", os.devnull], "multicore"),
        pytest.param(
            ["-m", "trace", "--trackcalls"], "multicore", marks=soak.only_soaking("traces every line")
        ),
    ],
)
@pytest.mark.real_start
def test_values_of_the_program_s_classes_are_found_by_a_profiled_program(
    tmp_path: Path, words: list[str], interface: str
) -> None:
    run(tmp_path, "own_values.py", *words, interface)


@pytest.mark.parametrize("interface", INTERFACES)
@pytest.mark.real_start
def test_files_in_the_current_folder_are_not_taken_for_modules(tmp_path: Path, interface: str) -> None:
    (tmp_path / "here").mkdir()
    for name in ("token", "random", "queue", "json", "copy", "struct", "mine"):
        (tmp_path / "here" / f"{name}.py").write_text(f"raise SystemExit('a stranger''s {name}.py')\n")
    run(tmp_path, "own_values.py", interface, cwd=tmp_path / "here")


@pytest.mark.parametrize("interface", INTERFACES)
@pytest.mark.real_start
def test_tasks_work_with_sigchld_ignored(tmp_path: Path, interface: str) -> None:
    before = signal.signal(signal.SIGCHLD, signal.SIG_IGN)
    try:
        run(tmp_path, "own_values.py", interface)
    finally:
        signal.signal(signal.SIGCHLD, before)


@pytest.mark.slow
def test_a_worker_without_pymw_misses_it_when_a_task_uses_it(
    tmp_path: Path, find_python: Callable[[str], Path]
) -> None:
    bare = find_python("{}.{}".format(*sys.version_info[:2]))  # it made this environment, and has no packages
    run(tmp_path, "missing_modules.py", "generic", more=str(bare))


STUDY = """
import pymw

def double(x):
    return 2 * x

def inner(x):
    with pymw.Master(1) as master:
        return master.submit(double, x).result(60)
"""


@pytest.mark.parametrize("interface", INTERFACES)
def test_a_task_makes_a_master_for_functions_of_its_own_module(tmp_path: Path, interface: str) -> None:
    (tmp_path / "study.py").write_text(STUDY)
    program = f"import pymw, study\nwith pymw.Master({interface!r}) as master:\n"
    (tmp_path / "main.py").write_text(f"{program}    print(master.submit(study.inner, 5).result(100))\n")
    done = warm_python.run(
        [sys.executable, "main.py"], cwd=tmp_path, capture_output=True, text=True, timeout=120, check=False
    )
    assert done.stdout == "10\n", done.stderr
