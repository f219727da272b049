"""Programs for WASI run while we build, and what goes wrong in them is said."""

from pathlib import Path

import pytest
from pymw_packager.errors import PackagerError
from pymw_packager.wasi import webassembly

wasmtime = pytest.importorskip("wasmtime")

EXIT = '(import "wasi_snapshot_preview1" "proc_exit" (func $exit (param i32)))'


def run(body: str, folder: Path) -> None:
    program = folder / "program.wasm"
    program.write_bytes(
        wasmtime.wat2wasm(f'(module {EXIT} (memory (export "memory") 1) (func (export "_start") {body}))')
    )
    webassembly.Program(program).run(["program"], {}, "it could not be done")


def test_a_program_that_succeeds(tmp_path: Path) -> None:
    run("(call $exit (i32.const 0))", tmp_path)


@pytest.mark.parametrize(
    ("body", "reason"),
    [
        ("(call $exit (i32.const 3))", "it failed in silence"),
        ("unreachable", "unreachable|error while executing"),
    ],
)
def test_a_program_that_fails(body: str, reason: str, tmp_path: Path) -> None:
    with pytest.raises(PackagerError, match=f"it could not be done: .*({reason})"):
        run(body, tmp_path)


def test_threads_of_a_build_can_hold_deep_calls() -> None:
    with webassembly.threads() as pool:
        assert list(pool.map(abs, (-1, -2, -3))) == [1, 2, 3]
