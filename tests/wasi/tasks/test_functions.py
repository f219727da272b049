"""Functions of this Python in the runtime's: as they are, whatever the program has defined."""

import collections
import gc
import io
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace
from unittest import mock

import cloudpickle
import numpy
import pymw
import pytest
from pymw.programs import code_bundle
from pymw.programs.bundles import runtime_limits
from pymw.programs.own_modules.shipped_modules import needs_compiled
from pymw.programs.pickles import cloudpickle_layout, for_other_python
from pymw_packager.wasi.facts import PYTHON
from pymw_worker import names
from pymw_worker.task_api import progress_file

from tests.support.soak import only_soaking


def test_a_program_s_definitions_work_in_the_runtime() -> None:
    program = Path(__file__).with_name("definitions.py")
    run = subprocess.run([sys.executable, program], capture_output=True, text=True, timeout=300, check=False)
    assert (run.stdout, run.stderr, run.returncode) == ("", "", 0)


@pytest.mark.only_if(sys.version_info[:2] != (3, 13), reason="the runtime's own version needs no source")
def test_a_function_without_source_is_refused_with_what_to_do() -> None:
    names: dict[str, object] = {"__name__": "__main__"}
    exec("def made(x): return x", names)
    with (
        pymw.Master("generic", runtime="wasi") as master,
        pytest.raises(pymw.FunctionError, match="keep functions in a file"),
    ):
        master.submit(names["made"], 1)


def normal_version(text: str) -> str:
    from packaging.version import Version

    return str(Version(text))


def page(text: str) -> str:
    import jinja2  # whose markupsafe is quicker with its compiled part

    return jinja2.Template("<{{ text|e }}>").render(text=text)


def test_installed_packages_travel_if_they_work_without_compiled_parts() -> None:
    with pymw.Master("generic", runtime="wasi") as master:
        assert master.submit(normal_version, "1.02").result(60) == "1.2"
        assert master.submit(page, "a&b").result(60) == "<a&amp;b>"


@pytest.mark.parametrize(
    ("module", "expected"), [("markupsafe", False), ("httptools", True), ("rich", False)]
)
def test_what_needs_compiled_parts_is_known_by_its_imports(module: str, expected: bool) -> None:
    assert needs_compiled(module) == expected


def digest(value: object) -> str:
    import joblib  # which uses numpy and Dask if they are there

    return str(joblib.hash(value))


@only_soaking("reads all of Dask")
def test_numpy_is_not_needed_if_a_package_can_do_without() -> None:
    bundle = code_bundle.pickled(digest, python=PYTHON, sends_installed=True)
    assert {"joblib.numpy_pickle", "dask.array"} <= bundle.modules
    assert runtime_limits.packages(bundle) == ()


def test_numpy_is_needed_if_an_imported_module_always_imports_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def call() -> None:
        import needs_numpy_inside  # type: ignore[import-not-found]  # noqa: F401

    (tmp_path / "needs_numpy_inside.py").write_text("def later():\n    from dask import array\n")
    monkeypatch.syspath_prepend(tmp_path)
    bundle = code_bundle.pickled(call, python=PYTHON, sends_installed=True)
    assert runtime_limits.packages(bundle) == ("numpy",)


def test_numpy_is_not_needed_for_settings_that_the_program_has_made_in_it() -> None:
    made = ((("numpy", "seterr", "setter"), numpy.geterr()),)
    bundle = code_bundle.pickled(normal_version, python=PYTHON, sends_installed=True, settings=made)
    assert runtime_limits.packages(bundle) == ()
    bundle = code_bundle.pickled(numpy.linalg.det, python=PYTHON, sends_installed=True, settings=made)
    assert runtime_limits.packages(bundle) == ("numpy",)


def test_arguments_may_need_numpy() -> None:
    bundle = code_bundle.pickled(normal_version, python=PYTHON, sends_installed=True)
    widened = bundle.with_modules(bundle.pack((numpy.arange(3),)).modules)
    assert runtime_limits.packages(widened) == ("numpy",)


def test_each_call_of_a_map_moves_the_progress(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(names.SLOT_VARIABLE, str(tmp_path))
    monkeypatch.setattr(progress_file, "sys", SimpleNamespace(platform="wasi"))
    monkeypatch.setattr(progress_file, "reports", mock.Mock(host=lambda: None))
    monkeypatch.setattr(progress_file, "_part", [0, 1])
    monkeypatch.setattr(progress_file, "_last_write", [None])
    for number in range(4):
        progress_file.begin_part(number, 4)
        assert progress_file.read_progress(tmp_path / names.PROGRESS) == number / 4


def test_a_named_tuple_loses_its_generated_methods_whenever_garbage_is_collected(monkeypatch) -> None:
    class_attributes = cloudpickle_layout.class_attributes

    def after_collection(reduction):
        gc.collect()
        return class_attributes(reduction)

    monkeypatch.setattr(cloudpickle_layout, "class_attributes", after_collection)
    corner = collections.namedtuple("Corner", "x y")
    by_value = cloudpickle.Pickler(io.BytesIO()).reducer_override(corner)
    assert "__new__" not in class_attributes(for_other_python.reduce_class(corner, by_value))
