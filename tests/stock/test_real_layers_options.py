"""Packages together with quorum, runs, cores and GPUs on a real BOINC server: see test_real_layers.py.

Each test has new clients, which the project does not know yet.
"""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pymw
import pytest
from pymw.interfaces.boinc import BOINCInterface

from tests.gpu import devices
from tests.stock.fitter import has_the_right_wheel, nearly_one, report_and_wait, with_variable, word_sizes
from tests.stock.real_conformance import needs_server, nothing_stays
from tests.stock.real_neighbour import LONG, example_application, opened, output_of, started
from tests.stock.real_server import RealServer
from tests.support.chroot import Chroot

pytestmark = [*needs_server, pytest.mark.timeout(3 * LONG)]

WITH_A_RUN = """
import sys, pymw

def bits(number):
    import importlib, time
    time.sleep(3)
    return importlib.import_module("fitter").BITS + number

if __name__ == "__main__":
    with pymw.Master("boinc", project=sys.argv[1], run=sys.argv[2], packages=["fitter"]) as master:
        print(*(future.result() for future in [master.submit(bits, number) for number in range(4)]))
"""
_RESULTS = """
SELECT r.hostid, r.server_state, r.validate_state FROM result r JOIN workunit w ON w.id = r.workunitid
WHERE w.name LIKE %s AND r.outcome = 1"""
_SETTLED_RESULTS = f"{_RESULTS} AND w.transition_time > UNIX_TIMESTAMP()"
_REACH_DEADLINE = "UPDATE workunit SET transition_time = UNIX_TIMESTAMP() WHERE name LIKE %s"


@pytest.fixture
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RealServer]:
    with opened(tmp_path_factory) as made:
        yield made


def install(server: RealServer, request: pytest.FixtureRequest, *options: object) -> list[str]:
    """Set the project up, and return the fixture `fitter`.

    That fixture comes second because it hides PyPI, from which pymw_setup fetches a Python for Windows.
    """
    server.install(*options)
    return request.getfixturevalue("fitter")


def test_a_quorum_agrees_across_platforms_though_the_second_comes_late(
    server: RealServer, request: pytest.FixtureRequest, chroot: Chroot
) -> None:
    fitter = install(server, request, "--quorum", 2, "--agreement")
    server.start_clients(1)
    by_folder, by_url = BOINCInterface(server.home.folder), BOINCInterface(server.home.master_url)
    options = {"packages": fitter, "agreement": pymw.Close(1e-9)}
    # 32-bit Linux has only Debian's Pythons.
    options |= {"portable": True, "dep_funcs": (has_the_right_wheel, word_sizes)}
    with (
        example_application(server),
        pymw.Master(by_folder, **options) as local,
        pymw.Master(by_url, **options) as remote,
    ):
        futures = [master.submit(nearly_one) for master in (local, remote)]
        batches = [(f"{interface._batch}%",) for interface in (by_folder, by_url)]
        server.wait_for(
            lambda: all(server.database.rows(_SETTLED_RESULTS, batch) for batch in batches),
            LONG,
            "the transitioner to see the first results",
        )
        server.start_32_bit_client(chroot)
        assert [future.result(LONG) for future in futures] == [pytest.approx(1)] * 2
        for batch in batches:
            assert (
                len({host for host, _, validity in server.database.rows(_RESULTS, batch) if validity == 1})
                == 2
            )
    # The program by URL has cancelled its job, to submit it again for the second platform. BOINC's abort_jobs
    # does not tell the transitioner, so the first outputs stay until it next looks, days later.
    server.database.change(_REACH_DEADLINE, (f"{by_url._batch}%",))
    outputs = f"{by_url._batch}_*"
    nothing_stays(server, lambda: list(server.home.upload_dir.rglob(outputs)))


def test_runs_and_messages_work_with_several_cores(
    server: RealServer, request: pytest.FixtureRequest, tmp_path: Path
) -> None:
    fitter = install(server, request, "--quorum", 1, "--cores", 2)
    server.start_clients(1, processors=2)
    (tmp_path / "program.py").write_text(WITH_A_RUN)
    jobs = "SELECT COUNT(*), SUM(canonical_resultid <> 0) FROM workunit WHERE LOCATE('pymw', name) = 1"
    with example_application(server):
        for number, address in enumerate((server.home.folder, server.home.master_url)):
            arguments = tmp_path / "program.py", address, tmp_path / f"run{number}"
            ((before, ended),) = server.database.rows(jobs)
            with started(*arguments):  # and killed

                def is_under_way(before: int = before, ended: int | None = ended) -> bool:
                    ((submitted, ended_now),) = server.database.rows(jobs)
                    return bool(submitted == before + 4 and ended_now > (ended or 0))

                server.wait_for(is_under_way, LONG, "a result")
            with started(*arguments) as program:
                assert output_of(program) == "64 65 66 67"
            assert server.database.rows(jobs)[0][0] == before + 4

        interface = BOINCInterface(server.home.folder)
        interface.message_seconds = 1
        with pymw.Master(interface, packages=fitter) as master:
            assert master.submit(with_variable, "OMP_NUM_THREADS").result(LONG) == (True, "2")
            future = master.submit(report_and_wait)
            server.wait_for(lambda: future.reports == [True] and future.progress == 0.5, LONG, "its message")
            future.cancel()


def test_a_task_gets_a_gpu(
    server: RealServer, request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    fitter = install(server, request, "--quorum", 1, "--cores", 1, "--gpu")
    for name, value in devices.install(tmp_path).items():
        monkeypatch.setenv(name, value)
    server.start_clients(1, gpus=True)
    try:
        with example_application(server):
            for address in (server.home.folder, server.home.master_url):
                with pymw.Master("boinc", project=address, packages=fitter, gpu="opencl") as master:
                    is_right, device = master.submit(with_variable, "HIP_VISIBLE_DEVICES").result(LONG)
                assert is_right and device in ("0", "1")
    finally:
        server.setup("--upgrade", "--gpu", "none")
