"""Letters beyond ASCII in the client's folder and in a task's names, under old Pythons and the locale C."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

import pytest
from pymw.files.task_folder import TaskFolders
from pymw.programs import code_bundle
from pymw.tasks.options import Options
from pymw_worker import outputs
from pymw_worker.files import file_watch
from pymw_worker.formats import arguments

from tests.support import old_tasks
from tests.support.soak import more
from tests.worker.job import Jobs
from tests.worker.signing import TASK, TRUST, sign_files

pytestmark = pytest.mark.slow

# Python 2 on Windows starts no process if a variable is not a str.
STRICT_ABOUT_VARIABLES = """
import sys
sys.path[0] = sys.argv.pop(1)
from pymw_worker import __main__ as worker
from pymw_worker.supervisor import process
spawn = process.spawn
def strict_spawn(command, folder, variables):
    assert set(map(type, list(variables) + list(variables.values()) + command)) == set([str]), variables
    return spawn(command, folder, variables)
process.spawn = strict_spawn
worker.main()
"""


@pytest.mark.parametrize("version", ["2.7", *more("3.6")])
def test_a_signed_task_reads_and_returns_files_with_any_letters(
    jobs: Jobs,
    find_python: Callable[[str], Path],
    version: str,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    home = tmp_path / "Данные"
    source = home / "maße" / "λ.txt"
    source.parent.mkdir(parents=True)
    source.write_text("sent")
    monkeypatch.chdir(home)
    monkeypatch.setenv("LC_ALL", "C")
    files = (("λ.txt", "maße/λ.txt"),)
    code = code_bundle.from_source(old_tasks.copy_files, files=dict(files), python="2.5-")
    code = TaskFolders().placed(code, Options(files=files))
    job = jobs("", code=code.data, python=str(find_python(version)))
    call = code.pack((["λ.txt", "maße/λ.txt", str(source), "groß.bin"],), {"to": "σ/ä.txt"})
    job.path("pymw_arguments").write_bytes(
        arguments.write(code.digest, "test", call.pickle, arguments.WorkerOptions(outputs=("σ/*",)))
    )
    sign_files(job)
    (job.slot / "data0").write_text("large")

    job.start(*TRUST, *TASK, "--data=groß.bin=data0", boot=STRICT_ABOUT_VARIABLES)

    assert job.wait() == 0, job.stderr()
    assert job.value() == 17
    outputs.unpack(str(job.slot / "pymw_files"), str(tmp_path / "back"), job.outcome().files)
    assert (tmp_path / "back" / "σ" / "ä.txt").read_text() == "sentsentsentlarge"
    report = [f"{file_watch.ANEW} 0 σ/ä.txt"]
    report += [f"{file_watch.READ} 0 {name}" for name in ("groß.bin", "maße/λ.txt", "λ.txt")]
    assert job.log().stderr.decode() == "".join(f"{file_watch.LINE}{line}\n" for line in report)
