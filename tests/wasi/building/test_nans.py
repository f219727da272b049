"""In a browser, the module itself gives all NaNs the same bits."""

import struct

import pytest
from pymw_packager.errors import FormatError
from pymw_packager.wasi import nans

wasmtime = pytest.importorskip("wasmtime")

TEXT = """
(module
  (import "host" "nothing" (func))
  (memory (export "memory") 1)
  (func (export "store") (param i32 f64) (local i32 f64)
    local.get 0  local.get 1  f64.store offset=300
    block block local.get 0 br_table 0 1 0 end end
    i32.const 4  local.get 1  f32.demote_f64  f32.store)
  (func (export "bits") (param f64) (result i64) local.get 0  i64.reinterpret_f64)
  (func (export "bits32") (param f32) (result i32) local.get 0  i32.reinterpret_f32)
  (func (export "vector") (result i32) v128.const i64x2 7 9  i32x4.extract_lane 2))"""
NEGATIVE, NAN = struct.unpack("<d", struct.pack("<Q", 0xFFF8 << 48 | 5))[0], 0x7FF8 << 48


@pytest.mark.parametrize("value", [1.5, -0.0, float("inf"), NEGATIVE])
def test_numbers_are_unchanged_and_all_nans_have_the_same_bits(value: float) -> None:
    store = wasmtime.Store()
    module = wasmtime.Module(store.engine, nans.same(bytes(wasmtime.wat2wasm(TEXT))))
    nothing = wasmtime.Func(store, wasmtime.FuncType([], []), lambda: None)
    exports = wasmtime.Instance(store, module, [nothing]).exports(store)
    exports["store"](store, 0, value)
    wanted = NAN if value != value else struct.unpack("<Q", struct.pack("<d", value))[0]  # noqa: PLR0124
    assert exports["bits"](store, value) % 2**64 == wanted
    assert struct.unpack("<Q", exports["memory"].read(store, 300, 308))[0] == wanted
    single = 0x7FC00000 if wanted == NAN else struct.unpack("<I", struct.pack("<f", value))[0]
    assert exports["bits32"](store, value) % 2**32 == single
    assert struct.unpack("<I", exports["memory"].read(store, 4, 8))[0] == single
    assert exports["vector"](store) == 9


def test_an_unknown_instruction_is_refused() -> None:
    module = bytes(wasmtime.wat2wasm("(module (func nop))"))
    with pytest.raises(FormatError, match="unknown instruction: 0xf0"):
        nans.same(module.replace(b"\x01\x0b", b"\xf0\x0b"))
