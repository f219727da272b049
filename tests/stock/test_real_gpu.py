"""A graphics card on a real BOINC server, with Mesa's software device: PYMW_BOINC_PROJECT=DIR make soak."""

from __future__ import annotations

from pathlib import Path

import pymw
import pytest
from pymw.boinc.remote.account_key import VARIABLE

from tests.gpu import devices
from tests.stock.real_conformance import SOON, needs_server, opener, served

pytestmark = needs_server


def card_of_the_task() -> str:
    import os

    return os.environ["HIP_VISIBLE_DEVICES"]


def test_only_tasks_with_gpu_wait_for_a_card(
    tmp_path_factory: pytest.TempPathFactory, tmp_path: Path
) -> None:
    with served(tmp_path_factory) as (server, patch):
        server.setup("--upgrade", "--gpu", *server.options)
        assert "FAULT" not in server.check()
        server.database.change("UPDATE host SET rpc_time = 0")  # forget the cards of earlier runs
        patch.setenv(VARIABLE, server.database.rows("SELECT authenticator FROM user ORDER BY id")[0][0])
        with (
            pymw.Master(opener(server.home.folder)(), gpu="opencl") as local,
            pymw.Master(opener(server.home.master_url)(), gpu="opencl") as remote,
        ):
            squares = local.submit(devices.opencl_squares, 4)
            by_url = remote.submit(card_of_the_task)
            crowd = [local.submit(card_of_the_task) for _ in range(120)]  # more than the feeder holds
            ordinary = [master.options(gpu=None).submit(abs, -3) for master in (local, remote)]
            assert [future.result(2 * SOON) for future in ordinary] == [3, 3]
            assert local.why() == "121 tasks: no known computer can take it: it needs a GPU for OpenCL"
            for future in crowd:
                future.cancel()

            for name, value in devices.install(tmp_path).items():
                patch.setenv(name, value)
            server.start_clients(1, gpus=True)
            values, name, visible, _ = squares.result(2 * SOON)
            assert values == [0, 1, 4, 9] and name.startswith(devices.NAMES)
            assert squares.log["gpu-device"] == f"ATI {visible}"
            assert by_url.result(SOON) in ("0", "1")
        server.setup("--upgrade", "--gpu", "none", *server.options)
