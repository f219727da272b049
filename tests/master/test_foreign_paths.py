"""Paths between systems, without a second system: tests/windows/test_same_values.py has a real one."""

from __future__ import annotations

import os
import pickle
import subprocess
import sys
from functools import partial
from pathlib import Path, PurePosixPath, PureWindowsPath

import pytest
from pymw import results
from pymw.programs import code_bundle
from pymw.programs.bundles import worker_calls
from pymw.programs.graph import os_functions
from pymw_worker.pickling import reducers
from pymw_worker.task_process import foreign_paths

pytestmark = pytest.mark.moderate


def suffix_of(path):
    return path.suffix


class Returned:
    """What a worker writes for a path."""

    def __init__(self, kind: str, text: str) -> None:
        self.arguments = kind, text

    def __reduce__(self):
        return reducers.make_path, self.arguments


@pytest.mark.parametrize("read", [results.read_untrusted, results.read_trusted])
@pytest.mark.parametrize(
    ("kind", "text", "expected"),
    [
        ("WindowsPath", r"out\a.csv", Path("out/a.csv")),  # as released app versions write it
        ("WindowsPath", r"\data\a.csv", Path("/data/a.csv")),
        ("PosixPath", "out/a.csv", Path("out/a.csv")),
        ("PureWindowsPath", r"out\a.csv", PureWindowsPath("out/a.csv")),
        ("PurePosixPath", "out/a.csv", PurePosixPath("out/a.csv")),
    ],
)
def test_a_result_s_path_is_one_of_this_system_unless_it_was_pure(read, kind, text, expected) -> None:
    path = read(pickle.dumps(Returned(kind, text), 3))
    assert (path, type(path)) == (expected, type(expected))


def test_an_absolute_path_of_another_system_stays_pure() -> None:
    if sys.platform == "win32":
        kind, pure, texts = "PosixPath", PurePosixPath, ["/data/a.csv", r"back\slash"]
    else:
        kind, pure, texts = "WindowsPath", PureWindowsPath, [r"C:\a.csv", r"\\server\share\a.csv", "C:a.csv"]
    for text in texts:
        path = reducers.make_path(kind, text)
        assert (path, type(path)) == (pure(text), pure)


def test_a_task_loads_the_paths_of_a_program_on_the_other_system() -> None:
    system, kind, parts = "nt", "WindowsPath", ("C:\\", "data", "a.csv")
    if sys.platform == "win32":
        system, kind, parts = "posix", "PosixPath", ("C:/data", "a.csv")
    pickled = f"cpathlib\n{kind}\n".encode() + pickle.dumps(parts, 0)[:-1] + b"R."
    check = f"""
import pathlib, pickle
assert pickle.loads({pickled!r}) == pathlib.Path("C:/data/a.csv")
assert type(pathlib.PureWindowsPath("a")).__name__ == "PureWindowsPath"
"""
    subprocess.run(
        [sys.executable, "-c", worker_calls.in_source(foreign_paths.accept, system) + check], check=True
    )


def test_a_subclass_of_the_program_s_paths_is_one_of_the_task_s_system() -> None:
    system, kind, text = (
        ("posix", "Posix", "a/b.csv") if sys.platform == "win32" else ("nt", "Windows", r"a\b.csv")
    )
    program = f"""
import pathlib, pickle
class Table(pathlib.{kind}Path):
    pass
{worker_calls.in_source(foreign_paths.accept, system)}
table = Table({text!r})
assert table == pathlib.Path("a/b.csv") and type(table.parent / "c") is Table and not table.exists()
assert pickle.loads(pickle.dumps(table)) == table
"""
    subprocess.run([sys.executable, "-c", program], check=True)


def test_a_module_that_names_posixpath_or_ntpath_keeps_it() -> None:
    objects = {id(os.path.join): os.path.join}
    assert os_functions.replacements(objects, __name__) == {}
    assert os_functions.replacements(objects, "another").keys() == objects.keys()


@pytest.mark.parametrize("bundled", [code_bundle.pickled, code_bundle.from_source])
def test_the_keys_of_runs_do_not_cover_any_of_this(bundled, monkeypatch: pytest.MonkeyPatch) -> None:
    function = partial(suffix_of, Path("data/a.csv"))
    code = bundled(function)
    monkeypatch.setattr(foreign_paths, "accept", os.fspath)
    without = bundled(function)
    assert code.key == without.key and code.digest != without.digest


def test_their_words_do_not_count_as_names_of_files_that_the_function_needs() -> None:
    mentions = code_bundle.from_source(suffix_of).mentions
    assert "suffix" in mentions and mentions.isdisjoint(["accept", "value"])
