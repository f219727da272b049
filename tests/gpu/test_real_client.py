"""A real client with two software cards, and one without any, on one signed project."""

import glob
import re
from collections.abc import Iterator
from pathlib import Path

import pymw
import pytest
from pymw_packager import task_keys
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.volunteer import Volunteer

from tests.embedded.conftest import Lab, opened
from tests.gpu.devices import NAMES, opencl_squares, webgpu_squares
from tests.support.packages import Packages
from tests.support.soak import only_soaking
from tests.support.waiting import wait_for
from tests.worker.job import alive

pytestmark = pytest.mark.slow

SOON = 240.0
SQUARES = [number * number for number in range(100)]


@pytest.fixture
def lab(boinc_client: None, packages: Packages, cards: Path, tmp_path: Path) -> Iterator[Lab]:
    """A project whose app version has a Python, but neither pyopencl nor wgpu."""
    with opened(tmp_path, packages, signed=True) as created, created.explaining():
        trust = (task_keys.read_public(Layout(created.project.folder).task_key.with_suffix(".pub")),)
        created.project.add_version(packages.get("x86_64-pc-linux-gnu", trust=trust, version="2.00"))
        yield created


def holders(client: Volunteer) -> dict[int, str]:
    """Return the names of the cards that tasks hold, by process id."""
    # Not Path.glob, which fails at a slot's state: a link to no path.
    paths = glob.glob(f"{client.folder}/slots/*/*.tsk/holder")  # noqa: PTH207
    lines = [Path(path).read_text().split("\n") for path in paths]
    return {int(pid): name for pid, name in lines}


@only_soaking("packs two libraries; the other files have scheduler and worker")
def test_tasks_run_on_the_cards_that_the_client_assigns_and_free_them(lab: Lab) -> None:
    """One story, because each computer would spend most of the time on unpacking the packages."""
    plain = lab.add_client()
    with pymw.Master("boinc", project=lab.project.folder, gpu="opencl", outputs=False) as master:
        holding = [master.submit(opencl_squares, 100, wait=True) for _ in NAMES]
        wait_for(lambda: lab.project.counts().results_unsent == 2, "the jobs", SOON, lab.tell)
        # It has asked for work since then, and has got only the task for processors.
        on_processor = master.options(gpu=None).submit(abs, -3)
        assert on_processor.result(SOON) == 3
        assert "gpu" not in on_processor.log and "gpu" not in on_processor.log["sandbox"]
        assert lab.project.counts().results_unsent == 2
        assert master.why() == "2 tasks: no known computer can take it: it needs a GPU for OpenCL"

        client = lab.add_client(ncpus=2, gpus=True)

        def have_ended() -> list[object]:
            return [future.result() for future in holding if future.done()]

        wait_for(lambda: have_ended() or len(holders(client)) == 2, "two tasks at once", SOON, lab.tell)
        held = holders(client)
        assert sorted(name[: len(NAMES[0])] for name in held.values()) == sorted(NAMES)

        client.answer("--set_gpu_mode", "never")
        wait_for(lambda: not any(map(alive, held)), "the tasks to free their cards", 30, lab.tell)
        assert not have_ended()
        client.answer("--project", client.url, "nomorework")
        last = master.options(gpu="webgpu").submit(webgpu_squares, 100)
        asks = "next computer that asks for work for a GPU for WebGPU"
        wait_for(lambda: asks in master.why(), "the reason", SOON, master.why)
        client.answer("--project", client.url, "allowmorework")
        client.answer("--set_gpu_mode", "always")

        for future in holding:
            squares, name, visible, has_continued = future.result(SOON)
            assert (squares, has_continued) == (SQUARES, True)
            assert (future.log["gpu"], future.log["gpu-device"]) == (name, f"ATI {visible}")
            assert future.log["gpu-driver"].startswith("rusticl ")
            assert re.fullmatch(r"landlock \d+, seccomp, gpu, no network", future.log["sandbox"])
        assert last.result(SOON) == (SQUARES, last.log["gpu"])
        assert last.log["gpu-driver"].startswith("Vulkan ")
        assert last.log["sandbox"] == holding[0].log["sandbox"]
    assert plain.log().count("Starting task") == 1
