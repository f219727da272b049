"""The option gpu, and this computer's cards on multicore and generic."""

import os
import re
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pymw
import pytest
from pymw.errors import FunctionError, InterfaceError
from pymw_worker import gpu

from tests.support import examples
from tests.support.soak import only_soaking
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow


def hold(folder: Path) -> str:
    """Hold the card until the other one and an ordinary task were used; fail if a task shares it."""
    card = os.environ["HIP_VISIBLE_DEVICES"]
    (folder / f"busy{card}").touch(exist_ok=False)
    (folder / f"used{card}").touch()
    wait_for_three(folder, "used*")
    time.sleep(0.1)
    (folder / f"busy{card}").unlink()
    return card


def meet(folder: Path, number: int) -> str | None:
    """Wait until each worker has such a task; return the card that it sees."""
    (folder / f"met{number}").touch()
    wait_for_three(folder, "met*")
    return os.environ.get("HIP_VISIBLE_DEVICES")


def wait_for_three(folder: Path, pattern: str) -> None:
    wait_for(lambda: len(list(folder.glob(pattern))) >= 3, f"three files {pattern}", 100)


@pytest.mark.parametrize("interface", ["multicore", "generic"])
def test_each_card_has_one_task_at_a_time(interface: str, cards: Path, tmp_path: Path) -> None:
    with pymw.Master(interface, max_workers=3, gpu="opencl", gpu_memory=1e9) as master:
        futures = [master.submit(hold, tmp_path) for _ in range(3)]
        assert master.options(gpu=None).submit((tmp_path / "used by none").touch).result(120) is None
        assert {future.result(120) for future in futures} == {"0", "1"}
        ordinary = [master.options(gpu=None).submit(meet, tmp_path, number) for number in range(3)]
        assert [future.result(120) for future in ordinary] == [None] * 3
        assert [future.log["gpu-device"] for future in futures] == [f"ATI {f.result()}" for f in futures]
        assert not any("gpu" in future.log for future in ordinary)
        with pytest.raises(InterfaceError, match=r"no GPU for OpenCL with 8000000000 bytes: T"):
            master.options(gpu_memory=8e9).submit(abs, -1).result(60)


def test_wrong_uses_are_explained() -> None:
    for options, error, words in (
        ({"gpu": True}, TypeError, '"opencl", "webgpu", "cuda"'),
        ({"gpu": "vulkan"}, ValueError, '"opencl", "webgpu", "cuda"'),
        ({"gpu": "cuda", "gpu_memory": 4096}, ValueError, "must be in bytes"),
        ({"gpu_memory": 1e9}, ValueError, "set gpu="),
        ({"gpu": "cuda", "runtime": "wasi"}, ValueError, "have no GPU"),
    ):
        with pytest.raises(error, match=words):
            pymw.Master(**options)  # type: ignore[arg-type]
    with pytest.raises(ValueError, match='gpu="opencl"'):
        gpu.opencl_context()
    with (
        ThreadPoolExecutor() as threads,
        pymw.Master(threads, gpu="cuda") as master,
        pytest.raises(FunctionError, match="the option gpu is for"),
    ):
        master.submit(abs, 1)


@only_soaking("the other tests compile kernels, too")
def test_a_mistake_in_a_kernel_shows_the_compiler_s_message(cards: Path) -> None:
    def build() -> None:
        context = gpu.opencl_context()
        sys.modules["pyopencl"].Program(context, "kernel void f() { misspelt(); }").build()

    with pymw.Master(max_workers=1, gpu="opencl") as master:
        assert re.search("(?s)BUILD_PROGRAM_FAILURE.*misspelt", str(master.submit(build).exception(120)))


def test_pymw_map_gives_a_command_a_card(cards: Path) -> None:
    command = [Path(sys.executable).with_name("pymw"), "map", "--gpu", "opencl", "--raw", "--"]
    done = subprocess.run(
        [*command, "printenv", ":::", "HIP_VISIBLE_DEVICES"], capture_output=True, check=True
    )
    assert done.stdout in (b"0\n", b"1\n")


def test_the_example_estimates_pi(cards: Path) -> None:
    done = examples.run("examples/gpu_pi.py", "--tasks", "1", "--rounds", "2")
    assert done.returncode == 0, done.stderr
    assert done.stdout.startswith("pi is about 3.14")
