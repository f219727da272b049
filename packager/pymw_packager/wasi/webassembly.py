"""Runs WebAssembly during a build: programs that compile for the finished one, the same anywhere."""

import os
import tempfile
import threading
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from pymw_packager import tools
from pymw_packager.errors import PackagerError

# Bytes for the calls of a program, as many as wasmtime takes; Python's compiler calls itself deeply.
STACK = (2 << 20) - (64 << 10)
THREAD_STACK = 8 << 20


class Program:
    """A program or reactor for WASI, compiled for this machine."""

    def __init__(self, file: Path) -> None:
        """Compile the WebAssembly module."""
        self._wasmtime = tools.load("wasmtime", "wasmtime")
        config = self._wasmtime.Config()
        config.max_wasm_stack = STACK
        self._engine = self._wasmtime.Engine(config)
        self._module = self._wasmtime.Module.from_file(self._engine, str(file))

    def run(
        self,
        arguments: Sequence[str],
        folders: Mapping[str, Path],
        problem: str,
        environment: Mapping[str, str] | None = None,
    ) -> None:
        """Run the program until it exits.

        Args:
            arguments: with the program's name first.
            folders: those that it may read and write, by their names inside the program.
            problem: the beginning of the error's sentence.
            environment: its variables.

        Raises:
            PackagerError: it failed.
        """
        with tempfile.TemporaryDirectory(prefix="pymw-wasi-") as work:
            errors = Path(work, "stderr")
            wasi = self._wasmtime.WasiConfig()
            wasi.argv = list(arguments)
            wasi.env = list((environment or {}).items())
            wasi.stderr_file = str(errors)
            for name, folder in folders.items():
                wasi.preopen_dir(str(folder), name)
            if not self._succeeds(wasi, problem):
                lines = errors.read_text(encoding="utf-8", errors="replace").strip().splitlines()
                raise PackagerError(f"{problem}: {lines[-1] if lines else 'it failed in silence'}.")

    def _succeeds(self, wasi: Any, problem: str) -> bool:
        store = self._wasmtime.Store(self._engine)
        store.set_wasi(wasi)
        linker = self._wasmtime.Linker(self._engine)
        linker.define_wasi()
        instance = linker.instantiate(store, self._module)
        exports = instance.exports(store)
        try:
            if "_start" in exports:
                exports["_start"](store)
                return True
            exports["_initialize"](store)
            return bool(exports["pymw_start"](store) == 0)
        except self._wasmtime.ExitTrap as ended:
            return bool(ended.code == 0)
        except (self._wasmtime.Trap, self._wasmtime.WasmtimeError) as error:
            raise PackagerError(f"{problem}: {str(error).splitlines()[0]}.") from error


@contextmanager
def threads() -> Iterator[ThreadPoolExecutor]:
    """Yield a thread for each processor, with a stack that is large enough for `Program.run`."""
    before = threading.stack_size(THREAD_STACK)
    try:
        with ThreadPoolExecutor(os.cpu_count()) as pool:
            yield pool
    finally:
        threading.stack_size(before)
