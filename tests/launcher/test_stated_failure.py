"""A job that the launcher cannot start ends without an error exit, after which a client would back off."""

from pathlib import Path

import pytest
from pymw_packager import native_programs
from pymw_worker.boinc.exit_codes import true_status
from pymw_worker.formats import outcome

from tests.launcher.application import Application


@pytest.fixture
def client(tmp_path: Path) -> Application:
    """An application in a client's folders, whose job has links for its outputs."""
    made = Application(tmp_path, "launcher", folder="projects/lab")
    made.install(native_programs.launcher("x86_64-pc-linux-gnu"))
    made.configure()
    made.under_client()
    for name in ("pymw_result", "pymw_files"):
        (made.slot / name).write_text(f"<soft_link>../../projects/lab/{name}_0</soft_link>\n")
    return made


def test_without_a_suitable_python_it_writes_the_outputs_and_states_the_status(client: Application) -> None:
    done = client.run("--python", "9.9")
    assert (done.returncode, true_status(0, done.stderr)) == (0, 206)
    assert (client.slot / "boinc_finish_called").exists() and (client.project / "pymw_files_0").exists()
    result = outcome.read(str(client.project / "pymw_result_0"))
    assert (result.status, result.type) == (outcome.UNLOADABLE, "python")
    assert result.message.startswith("failed to find a Python")


@pytest.mark.parametrize("target", ["other/file", "lab/../other/file", "../slots/file", "lab/worker.zip"])
def test_a_link_creates_nothing_outside_the_project_and_replaces_nothing(
    client: Application, target: str
) -> None:
    (client.root / "projects" / "other").mkdir()
    archive = (client.project / "worker.zip").read_bytes()
    (client.slot / "pymw_result").write_text(f"<soft_link>../../projects/{target}</soft_link>\n")
    done = client.run("--python", "9.9")
    assert true_status(done.returncode, done.stderr) == 206
    assert not list(client.root.rglob("file")) and (client.project / "worker.zip").read_bytes() == archive
