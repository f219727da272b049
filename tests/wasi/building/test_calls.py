"""What wasm2c writes calls functions in a cheaper way on 32-bit x86."""

from pathlib import Path

import pytest
from pymw_packager.errors import FormatError
from pymw_packager.wasi import calls

HEADER = """#include "py.h"
#define FUNC_PROLOGUE
u32 w2c_py_f1(w2c_py*, u32,
    f64);
void w2c_py_f2(w2c_py*);
"""
FUNCTIONS = """static u32 wrap_w2c_py_f1(void *instance, u32 var_0, f64 var_1) {
  return w2c_py_f1((struct w2c_py*) instance, var_0, var_1);
}
  {RefFunc, w2c_py_t3, (wasm_rt_function_ptr_t)wrap_w2c_py_f1, {NULL}, 0},
u32 w2c_py_f1(w2c_py* instance, u32 var_p0,
    f64 var_p1) {
  w2c_py_f2(instance);
  CALL_INDIRECT(instance->w2c_T0, void (*)(void*, u32), w2c_py_t3, var_i1,
    instance->w2c_T0.data[var_i1].module_instance, var_i0);
"""


def test_functions_get_no_state_and_their_arguments_in_registers(tmp_path: Path) -> None:
    header, file = tmp_path / "py-impl.h", tmp_path / "py_0.c"
    header.write_text(HEADER)
    file.write_text(FUNCTIONS)
    calls.change(header, [file])
    assert "u32 PYMW_CALL w2c_py_f1(u32,\n    f64);\nvoid PYMW_CALL w2c_py_f2(void);" in header.read_text()
    assert file.read_text().splitlines() == [
        "  {RefFunc, w2c_py_t3, (wasm_rt_function_ptr_t)w2c_py_f1, {NULL}, 0},",
        "u32 w2c_py_f1(u32 var_p0,",
        "    f64 var_p1) {",
        "  w2c_py_f2();",
        "  CALL_INDIRECT(instance->w2c_T0, void (PYMW_CALL *)(u32), w2c_py_t3, var_i1, var_i0);",
    ]


def test_calls_of_an_unknown_form_are_refused(tmp_path: Path) -> None:
    header, file = tmp_path / "py-impl.h", tmp_path / "py_0.c"
    header.write_text(HEADER)
    file.write_text("f(instance->w2c_T0.data[var_i1].other);\n")
    with pytest.raises(FormatError, match=r"another wasm2c than expected wrote py_0\.c"):
        calls.change(header, [file])
