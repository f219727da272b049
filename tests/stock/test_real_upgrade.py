"""An upgrade from PyMW 1.1.0 with tasks in flight, on a real BOINC server that has not had PyMW yet."""

from __future__ import annotations

from pathlib import Path

import pytest
from pymw_server.stock import plan_classes, variants

from tests.layers.index import as_only_index
from tests.stock import real_server
from tests.stock.real_conformance import needs_server
from tests.stock.real_neighbour import LONG, example_application, opened, output_of, started
from tests.support.chroot import Chroot

_PROJECT = real_server.wanted()
pytestmark = [
    *needs_server,
    pytest.mark.only_if(
        _PROJECT and not any(_PROJECT.glob("apps/pymw")), reason="the project has not had PyMW"
    ),
    pytest.mark.timeout(3 * LONG),
]

RELEASE = "5fd31074"
# It submits its last task after the upgrade, with the variants that it believes to have written.
PROGRAM = """
import os, sys, time, pymw

def version(seconds, name):
    import importlib, time
    time.sleep(seconds)
    return importlib.import_module(name).__name__

if __name__ == "__main__":
    project, package, upgraded = sys.argv[1:]
    with pymw.Master("boinc", project=project) as master:
        layered = master.options(packages=[package] if package == "fitter" else [])
        futures = [master.submit(version, 30, "json") for _ in range(3)]
        futures += [layered.submit(version, 5, package) for _ in range(6)]
        while not os.path.exists(upgraded):
            time.sleep(0.2)
        futures.append(layered.submit(version, 0, package))
        print(*(future.result() for future in futures))
"""
_IN_FLIGHT = """
SELECT COUNT(*), COALESCE(SUM(r.server_state = 4), 0) FROM result r JOIN app a ON a.id = r.appid
WHERE a.name = 'pymw'"""


def test_tasks_in_flight_survive_and_the_variants_go(
    tmp_path_factory: pytest.TempPathFactory, tmp_path: Path, chroot: Chroot, monkeypatch: pytest.MonkeyPatch
) -> None:
    as_only_index(tmp_path, monkeypatch).add("fitter")
    (tmp_path / "program.py").write_text(PROGRAM)
    with opened(tmp_path_factory) as server:
        release = real_server.environment_of(RELEASE, tmp_path)
        project = server.home.folder
        assert not server.home.facts.exists(), "this test needs a project without PyMW"
        # What 1.1.0 asks of an owner with other applications.
        plan_classes.add(project, {})
        config = project / "config.xml"
        config.write_text(config.read_text().replace("<config>", "<config><prefer_primary_platform/>"))
        server.install(*server.options, release=release)
        package = "fitter" if variants.are_offered(server.home) else "os"
        server.start_clients(1)
        server.start_32_bit_client(chroot)
        arguments = project, package, tmp_path / "upgraded"
        with (
            example_application(server),
            started(tmp_path / "program.py", *arguments, environment=release) as old,
        ):

            def are_in_flight() -> bool:
                ((results, running),) = server.database.rows(_IN_FLIGHT)
                return bool(results == 9 and running)

            server.wait_for(are_in_flight, LONG, "tasks in flight")
            assert bool(variants.folders(server.home)) == (package == "fitter")
            server.setup("--upgrade", *server.options)
            (tmp_path / "upgraded").touch()
            assert output_of(old).split() == ["json"] * 3 + [package] * 7
        assert not variants.are_present(server.home)
        assert "FAULT" not in server.check()
