"""Packages on a real BOINC server, beside its example application: PYMW_BOINC_PROJECT=DIR make soak."""

from __future__ import annotations

import time
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path

import numpy
import pymw
import pytest
from pymw_server.stock import plan_classes

from tests.reach.first_hour import PROGRAM
from tests.stock.fitter import has_the_right_wheel, word_sizes
from tests.stock.real_conformance import needs_server
from tests.stock.real_neighbour import LONG, example_application, opened, output_of, started
from tests.stock.real_server import ROOT, RealServer
from tests.support.chroot import Chroot

pytestmark = [*needs_server, pytest.mark.timeout(3 * LONG)]

VERSION_OF_NUMPY = """
import sys, pymw

def version():
    import numpy
    return numpy.__version__

if __name__ == "__main__":
    with pymw.Master("boinc", project=sys.argv[1], packages=[f"numpy=={sys.argv[2]}"]) as master:
        print(*{future.result() for future in [master.submit(version) for _ in range(3)]})
"""
_ADD_VERSION_WITH_THREADS = """
INSERT INTO app_version (create_time, appid, version_num, platformid, plan_class, xml_doc)
SELECT 0, appid, 1, platformid, 'mt', xml_doc FROM app_version v JOIN app a ON a.id = v.appid
WHERE a.name = 'example_app' LIMIT 1"""


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory, chroot: Chroot) -> Iterator[RealServer]:
    with opened(tmp_path_factory) as made:
        made.install("--quorum", 1)
        made.start_clients(1)
        made.start_32_bit_client(chroot)
        with example_application(made):
            yield made


def test_each_platform_gets_its_own_layers(server: RealServer, fitter: list[str]) -> None:
    """Both clients ask all the time, and the 32-bit one looks like a 64-bit one until it has had a job.

    The 64-bit client can also run the 32-bit application, and may take all jobs of a round.
    """
    sizes = defaultdict[str | None, set[tuple[int, int]]](set)  # by computer
    end = time.monotonic() + LONG
    # Portable, because 32-bit Linux has only Debian's Pythons.
    with pymw.Master("boinc", project=server.home.folder, packages=fitter, portable=True) as master:
        while len(sizes) < 2:
            assert time.monotonic() < end, f"only one computer gets jobs: {sizes}"
            for future in [master.submit(word_sizes) for _ in range(16)]:
                value = future.result(LONG)
                sizes[future.worker].add(value)
    assert {(32, 32)} in sizes.values()
    assert set().union(*sizes.values()) == {(64, 64), (32, 32)}


def test_monte_pi_runs_and_the_check_finds_nothing(server: RealServer) -> None:
    example = ROOT / "examples" / "monte_pi.py"
    with started(example, "-i", "boinc", "-p", server.home.folder, "--num_tests", 400_000) as program:
        assert "pi is about 3.1" in output_of(program)
    report = server.check()
    assert "FAULT" not in report and "layers, by pymw_on_" in report, report


@pytest.mark.parametrize("way", ["url", "folder"])
def test_the_program_of_the_readme_brings_numpy(server: RealServer, tmp_path: Path, way: str) -> None:
    address = server.home.master_url if way == "url" else str(server.home.folder)
    path = tmp_path / "program.py"
    assert '"multicore"' in PROGRAM
    path.write_text(PROGRAM.replace('"multicore"', f'"boinc", project={address!r}'))
    with started(path) as program:
        expected = sum(numpy.random.default_rng(seed).normal() for seed in range(20))
        assert float(output_of(program)) == pytest.approx(expected)


def test_two_programs_have_different_versions_of_numpy_at_once(server: RealServer, tmp_path: Path) -> None:
    path = tmp_path / "program.py"
    path.write_text(VERSION_OF_NUMPY)
    with (
        started(path, server.home.folder, "2.3.5") as one,
        started(path, server.home.master_url, "2.4.6") as other,
    ):
        assert (output_of(one), output_of(other)) == ("2.3.5", "2.4.6")


def test_tasks_with_layers_that_fit_no_computer_delay_no_others(
    server: RealServer, fitter: list[str]
) -> None:
    with pymw.Master("boinc", project=server.home.folder, packages=fitter) as master:
        huge = [master.options(memory=10**12).submit(word_sizes) for _ in range(300)]
        server.wait_for(lambda: "of memory, and no computer" in master.why(), LONG, "the reason")
        assert master.submit(has_the_right_wheel).result(LONG) is True
        for future in huge:
            future.cancel()


def test_a_full_feeder_is_noticed_and_cancelling_frees_it(server: RealServer) -> None:
    with (
        # Otherwise its jobs wait outside the feeder if an app version has another Python than this program.
        pymw.Master("boinc", project=server.home.master_url, environment=False) as clogging,
        pymw.Master("boinc", project=server.home.master_url) as master,
    ):
        # Jobs with much memory would wait outside the feeder, for a 64-bit platform.
        huge = [clogging.options(disk=10**13).submit(abs, number) for number in range(300)]
        server.wait_for(lambda: "slots are full" in server.check(), LONG, "the check to notice")
        waiting = master.submit(abs, -3)
        server.wait_for(lambda: "slots are full" in master.why(), LONG, "the reason")
        for future in huge:
            future.cancel()
        assert waiting.result(LONG) == 3


def test_a_scheduler_that_answers_with_errors_is_noticed(server: RealServer) -> None:
    stop = server.home.folder / "stop_sched"
    stop.touch()
    try:
        with pymw.Master("boinc", project=server.home.master_url) as master:
            waiting = master.submit(abs, -3)
            assert "the scheduler gives no tasks" in server.check()
            server.wait_for(lambda: "the scheduler gives no tasks" in master.why(), LONG, "the reason")
            stop.unlink()
            assert waiting.result(LONG) == 3
    finally:
        stop.unlink(missing_ok=True)


def test_a_plan_class_that_another_application_has_lost_is_noticed(server: RealServer) -> None:
    path = server.home.folder / plan_classes.NAME
    had_classes = path.exists()
    server.database.change(_ADD_VERSION_WITH_THREADS)
    plan_classes.add(server.home.folder, {})
    words = "lacks the plan class mt, so those versions of example_app are never sent"
    try:
        assert words in server.check()
        with server.only_for(None), pymw.Master("boinc", project=server.home.master_url) as master:
            waiting = master.submit(abs, -3)
            server.wait_for(lambda: words in master.why(), LONG, "the note")
            waiting.cancel()
    finally:
        server.database.change("DELETE FROM app_version WHERE plan_class = 'mt' AND version_num = 1")
        if not had_classes:
            path.unlink()
