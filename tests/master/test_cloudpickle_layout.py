"""cloudpickle's private parts are as PyMW expects. If not, adapt cloudpickle_layout.py and loading.py."""

import io
from types import CodeType
from typing import Any, AnyStr

import cloudpickle
import pytest
from pymw.programs.pickles import cloudpickle_layout as layout
from pymw_worker.task_process import loading

SCALE = 2


def test_a_function_is_reduced_to_its_module_and_its_attributes() -> None:
    reduced = layout.of_function(cloudpickle.Pickler(io.BytesIO()), lambda: SCALE)
    assert len(reduced) == 6 and reduced[0] is layout.make_function
    assert layout.function_attributes(reduced)["__globals__"] == {"SCALE": 2}
    assert layout.make_function(compile("", "", "exec"), names := {}, None, None, None).__globals__ is names


def test_a_class_is_reduced_to_its_body_its_number_and_its_attributes() -> None:
    class Local:
        size = 1

    reduced = layout.of_class(Local)
    assert len(reduced) == 6 and layout.class_body(reduced) == {"__module__": __name__}
    assert [one for one in reduced[1] if isinstance(one, str) and layout.CLASS_NUMBER.fullmatch(one)]
    assert layout.class_attributes(reduced)["size"] == 1
    *_, state, _, _, set_state = layout.with_class_attributes(reduced, {"size": 2})
    set_state(Local, state)
    assert Local.size == 2


def test_a_type_variable_is_reduced_to_its_parts_or_to_its_name() -> None:
    make, parts = layout.of_type_variable(AnyStr, by_value=True)
    assert parts[0] == "AnyStr" and make(*parts).__constraints__ == (bytes, str)
    assert layout.of_type_variable(AnyStr, by_value=False)[0] is getattr


def test_it_has_the_functions_that_the_worker_replaces() -> None:
    assert loading._CLOUDPICKLE == layout.MODULE
    assert [name for name in loading._REPLACED if not hasattr(cloudpickle.cloudpickle, name)] == [
        "named_tuple"
    ]


def test_code_keeps_its_file_s_name_whatever_cloudpickle_does(monkeypatch: pytest.MonkeyPatch) -> None:
    taken_apart = cloudpickle.Pickler.dispatch_table[CodeType]

    def as_of_3_1_3(code: CodeType) -> tuple[Any, tuple[Any, ...]]:
        make, parts = taken_apart(code)
        return make, tuple("<dynamic-code>" if part == code.co_filename else part for part in parts)

    monkeypatch.setitem(cloudpickle.Pickler.dispatch_table, CodeType, as_of_3_1_3)
    make, parts = layout.of_code(as_of_3_1_3.__code__)
    assert make(*parts).co_filename == __file__
