"""Fills the file system of a project that is served, and makes room again: test_full_disk.py runs this.

Arguments: an empty file system, and an app version.
"""

import logging
import sys
from pathlib import Path

import httpx
from pymw.boinc.protocol.jobs import Input, Workunit
from pymw.errors import ProjectError
from pymw_server.cli.project_serve import RepetitionFilter
from pymw_server.embedded.project import Project

from tests.embedded.conftest import served
from tests.embedded.fake_volunteer import FakeVolunteer


def fill(path: Path) -> None:
    """Fill the disk."""
    with path.open("wb", buffering=0) as file:
        try:
            while True:
                file.write(bytes(4096))
        except OSError:
            pass


def main(folder: Path, version: Path) -> None:
    with Project.create(
        folder / "lab", name="Lab", url="http://127.0.0.1:8080/pymw/", unsigned=True, disk_reserve=1
    ) as project:
        project.add_version(version)
        inputs = (Input(project.stage(b"code", "bundle"), "pymw_bundle", sticky=True),)
        project.submit([Workunit(name=f"wu{number}", inputs=inputs) for number in range(2)])
        with (
            served(project) as port,
            httpx.Client(
                base_url=f"http://127.0.0.1:{port}", timeout=30, trust_env=False, verify=False
            ) as http,
        ):
            worker = FakeVolunteer(http, project.volunteer_key(), "f" * 32)
            worker.ask(1)
            (name,) = worker.tasks
            (file, (certificate, limit)) = next(iter(worker.tasks[name].outputs.items()))
            filler = folder / "filler"
            fill(filler)
            refused = FakeVolunteer(http, project.volunteer_key(), "e" * 32)
            for _ in range(10):
                assert worker.upload(file, b"value", certificate, limit) == "1"  # later
                assert http.post("/pymw/cgi", content=refused.request()).status_code == 503
            try:
                project.stage(b"more", "bundle")
            except ProjectError as error:
                assert "disk_reserve" in str(error)
            else:
                raise AssertionError("the reserve was used")
            filler.unlink()
            refused.ask()
            assert refused.tasks, "what could not be handed out is lost"
            worker.finish(name)
            worker.ask(0)
            assert not worker.done


logging.basicConfig(level=logging.INFO)
logging.root.handlers[0].addFilter(RepetitionFilter())
main(Path(sys.argv[1]), Path(sys.argv[2]))
