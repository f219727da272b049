"""The launcher postpones a job as the worker does: it tells the project, and gives up in the end."""

import re
from pathlib import Path

import pytest
from pymw.boinc.protocol import task_messages
from pymw_worker import names
from pymw_worker.supervisor import postponing, workspace

from tests.launcher.application import Application
from tests.launcher.embedded import VERSION, prefer_payload
from tests.launcher.mounts import mounted, read_only
from tests.launcher.starts import postponed
from tests.launcher.windows import WindowsApplication
from tests.support.fake_client import FakeClient

SOURCES = Path(__file__).parents[2] / "platforms" / "launcher"


def without_room(application: Application) -> Application:
    """Give an application a payload that fits on no disk."""
    prefer_payload(application)
    entry = application.settings["payload"]
    application.settings["payload"] = type(entry)(**{**vars(entry), "size": 10**15})
    application.configure()
    return application


def told(application: Application) -> str:
    """Return the reason in the message for the project."""
    message = (application.slot / "trickle_up.xml").read_text()
    assert message.startswith("<variety>pymw</variety>\n")
    return task_messages.read(message).postponed


@pytest.mark.fault("the disk is full while the runtime is unpacked")
def test_the_project_learns_why_the_job_waits(application: Application) -> None:
    without_room(application)
    client = FakeClient(str(application.slot))
    done = application.run("--python", VERSION)
    assert done.returncode == 0, done.stderr
    assert client.receive("trickle_up") == "<have_new_trickle_up/>\n"
    client.close()
    assert postponed(application).startswith(told(application)) and "MB free" in told(application)


def test_on_windows_too(windows: WindowsApplication, runtime: Path) -> None:
    without_room(windows)
    for name in ("fake_client.py", "waiting.py"):
        source = (Path(__file__).parents[1] / "support" / name).read_text()
        (windows.root / name).write_text(source.replace("tests.support.", ""))
    code = f"""
sys.path.insert(0, os.path.dirname(__file__))
import mmap
from fake_client import FakeClient
client = FakeClient(os.getcwd())
# A client that runs as a service has given the same name to another task.
other = mmap.mmap(-1, 8192, "Global\\\\shm_" + client.fields["comm_obj_name"])
result["status"] = subprocess.call(command + ["--python", "{VERSION}"])
result["message"] = client.receive("trickle_up")
assert not any(other.read()), "the launcher has written to another task's memory"
"""
    assert windows.drive(runtime, code) == {"status": 0, "message": "<have_new_trickle_up/>\n"}
    assert "MB free" in told(windows)


@pytest.mark.fault("the disk is full while the runtime is unpacked")
def test_launcher_and_worker_together_postpone_a_job_only_a_few_times(native: Application) -> None:
    without_room(native)
    (native.slot / (postponing.MARK % 0)).touch()  # by the worker
    for _ in range(postponing.MOST - 1):
        assert native.run("--python", VERSION).returncode == 0
        assert (native.slot / "boinc_temporary_exit").read_text().startswith(f"{postponing.LATER}\n")
        postponed(native)
    done = native.run("--python", VERSION)
    assert done.returncode == 206 and not (native.slot / "boinc_temporary_exit").exists()
    assert f"the task was postponed {postponing.MOST} times: failed to unpack" in done.stderr
    assert done.stderr.endswith("pymw unloadable: busy\n")


@pytest.mark.parametrize(
    "saved",
    [
        names.CHECKPOINT,
        names.OUTCOME,
        f"abcdefgh{workspace._SECRET_CHECKPOINT}",
        f"{names.SAVED}/snapshot",
        f"abcdefgh{workspace._SECRET_SAVED}/{names.SAID}/{names.OUTCOME}",
    ],
)
def test_what_a_task_has_saved_is_worth_waiting_for(native: Application, saved: str) -> None:
    without_room(native)
    for number in range(postponing.MOST):
        (native.slot / (postponing.MARK % number)).touch()
    (native.slot / saved).parent.mkdir(parents=True, exist_ok=True)
    (native.slot / saved).touch()
    assert native.run("--python", VERSION).returncode == 0
    assert "MB free" in postponed(native)


@pytest.mark.fault("the folder for the runtime is read-only")
def test_a_lasting_cause_gives_the_job_back_at_once(embedded: Application) -> None:
    everywhere = [read_only(folder) for folder in (embedded.project, embedded.home, embedded.temporary)]
    done = embedded.run("--python", VERSION, before=mounted(*everywhere))
    assert done.returncode == 206 and not (embedded.slot / "boinc_temporary_exit").exists()
    assert f"{embedded.project}: Read-only file system" in done.stderr


def test_launcher_and_worker_agree_on_the_errors_that_may_pass() -> None:
    posix, windows = (
        re.search(r"fn canPass.*?\n +([^\n]*) => true", (SOURCES / "os" / name).read_text(), re.DOTALL)[1]
        for name in ("files_posix.zig", "files_windows.zig")
    )
    assert posix.replace(".", "E").split(", ") == postponing._PASSING.split()
    assert tuple(map(int, windows.split(", "))) == postponing._PASSING_ON_WINDOWS
