"""The option gpu, and this computer's cards on multicore and generic."""

import os
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pymw
import pytest
from pymw.errors import FunctionError, InterfaceError
from pymw_worker import gpu

pytestmark = pytest.mark.slow


def hold(folder: Path) -> str:
    """Hold the card until both have had a task; fail if another task has it meanwhile."""
    card = os.environ["HIP_VISIBLE_DEVICES"]
    (folder / f"busy{card}").touch(exist_ok=False)
    (folder / f"used{card}").touch()
    deadline = time.monotonic() + 60
    while len(list(folder.glob("used*"))) < 2 and time.monotonic() < deadline:
        time.sleep(0.02)
    time.sleep(0.1)
    (folder / f"busy{card}").unlink()
    return card


@pytest.mark.parametrize("interface", ["multicore", "generic"])
def test_each_card_has_one_task_at_a_time(interface: str, cards: Path, tmp_path: Path) -> None:
    with pymw.Master(interface, max_workers=3, gpu="opencl", gpu_memory=1e9) as master:
        futures = [master.submit(hold, tmp_path) for _ in range(3)]
        assert {future.result(120) for future in futures} == {"0", "1"}
        assert [future.log["gpu-device"] for future in futures] == [f"ATI {f.result()}" for f in futures]
        assert master.options(gpu=None, gpu_memory=None).submit(abs, -1).result(60) == 1
        with pytest.raises(InterfaceError, match=r"no graphics card for OpenCL with 8000000000 bytes: T"):
            master.options(gpu_memory=8e9).submit(abs, -1).result(60)


def test_wrong_uses_are_explained() -> None:
    for options, error, words in (
        ({"gpu": True}, TypeError, '"opencl", "webgpu", "cuda"'),
        ({"gpu": "vulkan"}, ValueError, '"opencl", "webgpu", "cuda"'),
        ({"gpu_memory": 1e9}, ValueError, "set gpu="),
        ({"gpu": "cuda", "runtime": "wasi"}, ValueError, "reach no card"),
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


def test_the_example_estimates_pi(cards: Path) -> None:
    from tests.test_examples import run

    done = run("examples/gpu_pi.py", "--tasks", "1", "--rounds", "2")
    assert done.returncode == 0, done.stderr
    assert done.stdout.startswith("pi is about 3.14")
