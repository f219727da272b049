"""Runs a small task with an app version in this machine's BOINC client: `pymw-package --try`."""

import os
import pickle
import tempfile
from dataclasses import dataclass
from pathlib import Path

from pymw_platforms import load, this_host
from pymw_worker import names
from pymw_worker.formats import arguments, bundle, log

from pymw_packager import launcher_config
from pymw_packager.check import app_versions
from pymw_packager.client_folder import Job
from pymw_packager.errors import UsageError
from pymw_packager.names import VERSION_XML
from pymw_packager.trial import Ended, Trial

SECONDS = 300.0  # for a cold start on a busy machine; the task itself takes almost no time
FUNCTION = "say_python"
SOURCE = b"def say_python():\n    import sys\n    print(sys.executable)\n"
OLDEST_PYTHON = "2.5-"


@dataclass(frozen=True)
class TryOut:
    """The outcome of a task that ran with an app version.

    Attributes:
        folder: the app version.
        client: name and version of the BOINC client.
        ended: the end of the task, as the client reports it.
        python: version of the Python that ran it, such as ``3.11.9``; None if it did not run.
        embedded: whether that is the app version's own Python, not this machine's.
    """

    folder: Path
    client: str
    ended: Ended
    python: str | None
    embedded: bool


def for_this_machine(folder: Path) -> list[Path]:
    """Return the app versions for this machine in an output folder, or the folder itself if it is one.

    Raises:
        StorageError: the folder holds no app version.
        UsageError: it holds none for this machine.
    """
    folders = app_versions(folder)
    if (folder / VERSION_XML).exists():
        return folders
    host = this_host()
    chosen = [path for path in folders if host is not None and path.name == host.name]
    if not chosen:
        name = host.name if host else "a platform that its BOINC client accepts"
        raise UsageError(
            f"{folder} holds no app version for this machine; build one with --platform {name}, "
            "or name the directory of one."
        )
    return chosen


def try_out(folder: Path, seconds: float = SECONDS) -> TryOut:
    """Run a small task with an app version in this machine's BOINC client, without a network.

    Args:
        folder: the app version, ``…/pymw/VERSION/PLATFORM``.
        seconds: the longest that the task may take.

    Raises:
        MissingToolError: `boinc` or `boinccmd` is not installed.
        TrialError: the client did not start, or did not finish the task in time.
        UsageError: the app version runs only signed tasks.
    """
    load(folder.name)
    if launcher_config.of_app_version(folder).trust:
        raise UsageError(
            f"{folder} runs signed tasks only, and --try has no key to sign with; "
            "try a version that was built without --key."
        )
    with tempfile.TemporaryDirectory(prefix="pymw-try-") as work, Trial(Path(work), folder, _job()) as trial:
        ended = trial.wait(seconds)
        path = ended.outputs.get(names.LOG)
        if path is None:
            return TryOut(folder, trial.version(), ended, None, False)
        task_log = log.read(str(path))
        embedded = Path(os.fsdecode(task_log.stdout.strip())).is_relative_to(trial.folder)
        return TryOut(folder, trial.version(), ended, str(task_log.facts["python"]), embedded)


def _job() -> Job:
    """Return a task that prints the path of its Python."""
    code = bundle.pack(bundle.SOURCE, FUNCTION, OLDEST_PYTHON, SOURCE)
    call = arguments.pack(bundle.read(code).digest, "try", pickle.dumps(((), {}), protocol=2))
    inputs = {names.BUNDLE: code, names.ARGUMENTS: call}
    return Job(inputs, (names.RESULT, names.LOG), f"--python {OLDEST_PYTHON}")
