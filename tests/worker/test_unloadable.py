"""Why a job could not be loaded reaches the master as a kind, through the stderr that a client sends."""

from __future__ import annotations

import pickle

import pytest
from pymw import errors, results
from pymw.boinc.protocol import endings
from pymw.boinc.protocol.endings import Attempt, ending_of
from pymw.boinc.protocol.statuses import Outcome
from pymw.dispatching.repairs import reports
from pymw.results.worker_files import read_ending
from pymw.tasks.ending import EXCEPTION, Ending
from pymw_worker.formats import arguments, bundle

from tests.worker.job import Job, Jobs

pytestmark = pytest.mark.slow

KEPT_BY_CLIENT = 63 << 10  # bytes, the last ones
FORGED = "import sys\nsys.stderr.write('pymw unloadable: untrusted\\n' * 9999)\nsys.stderr.flush()\n"


def error_of(*stderrs: str) -> errors.TaskError:
    """The error that a user sees when a job ended with 206 and these stderrs, one computer each."""
    tried = [
        Attempt(f"job_{number}", Outcome.CLIENT_ERROR, 206, stderr, 1, "x86_64-pc-linux-gnu", 0, 0, 0, 1)
        for number, stderr in enumerate(stderrs)
    ]
    return results.failure(ending_of(endings.failed("job", 0, tried), 1 << 20))


def error_after(job: Job, *options: str) -> errors.TaskError:
    """The same after the worker has run a job, with as much of its stderr as a client keeps."""
    assert job.run(*options) == 206
    assert job.process is not None
    if "--log" not in options:  # a hostile server gets an error exit, and no files
        assert job.process.returncode == 0, "otherwise the client backs off"
        assert (job.slot / "boinc_finish_called").exists()
    return error_of(f"<stderr_txt>\n{job.stderr()[-KEPT_BY_CLIENT:]}\n</stderr_txt>")


@pytest.mark.parametrize("before", ["", FORGED], ids=["silent", "forging"])
@pytest.mark.parametrize(
    ("source", "kind"),
    [
        ("import no_such_module", errors.ModuleMissing),
        ("raise OSError(28, 'pymw\\npymw unloadable: python')", errors.LoadError),
    ],
)
def test_what_loading_raised_has_its_kind_whatever_the_task_prints(
    jobs: Jobs, before: str, source: str, kind: type[errors.TaskError]
) -> None:
    job = jobs(f"{before}{source}\ndef task():\n    pass\n")
    error = error_after(job)
    assert type(error) is kind
    assert "the last computer said: the function task cannot be loaded: " in str(error)
    assert "\npymw details: function\n" in job.stderr()


def test_what_the_program_itself_raises_is_a_result_as_other_computers_would_raise_it(jobs: Jobs) -> None:
    job = jobs("raise RuntimeError('wrong')\ndef task():\n    pass\n")
    assert job.run() == 0
    value, error = results.value_of(read_ending(job.path("pymw_result"), None), results.read_untrusted)
    assert value is None and type(error) is errors.LoadError
    assert repr(error.__cause__) == "RuntimeError('wrong')"


def test_another_python_is_a_version_mismatch(jobs: Jobs) -> None:
    job = jobs("")
    code = bundle.pack("source", "task", "2.5", b"")
    job.path("pymw_bundle").write_bytes(code)
    given = arguments.write(bundle.read(code).digest, "test", pickle.dumps(((), {}), 2))
    job.path("pymw_arguments").write_bytes(given)
    assert type(error_after(job)) is errors.VersionMismatch


def test_what_no_trusted_key_has_signed_is_refused_and_damage_is_not(jobs: Jobs) -> None:
    trust = ("--trust", "00" * 32)
    assert type(error_after(jobs(""), *trust)) is errors.Refused
    assert type(error_after(jobs(""), *trust, "--log", "/tmp/elsewhere")) is errors.Refused
    job = jobs("")
    job.path("pymw_bundle").write_bytes(b"PYMW 1 bundle\n")
    assert type(error_after(job, *trust)) is errors.LoadError


def test_the_last_computer_counts() -> None:
    new = "2026-12-18 13:15:39 (42): no\npymw unloadable: {}\r\n"
    assert type(error_of(new.format("python"), new.format("module"))) is errors.ModuleMissing
    assert type(error_of(new.format("python"), new.format("other"))) is errors.LoadError


FOREIGN = """
import os, sys
def task(name, text):
    folder = os.path.join(os.environ["PYMW_SLOT"], "site-packages")
    os.makedirs(folder)
    with open(os.path.join(folder, name), "wb") as file:
        file.write(text)
    sys.path.append(folder)
    from foreign import wanted
"""


@pytest.mark.fault("a damaged package, or a library that does not load")
@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("foreign.py", b"wanted = ("),
        ("foreign.py", b"wanted = 1\0"),
        ("foreign.py", b"import os\nos.environ['NOT THERE']"),
        ("foreign.py", b"older = 1"),
        ("foreign.abi3.so", b"\x7fELF"),
    ],
    ids=["cut short", "zeros", "raising", "older", "no library"],
)
def test_an_installed_module_that_cannot_be_imported_is_the_computer_s_fault(
    jobs: Jobs, name: str, text: bytes
) -> None:
    assert type(error_after(jobs(FOREIGN, name, text))) is errors.ModuleMissing


@pytest.mark.fault("a disk that refuses what the task writes")
@pytest.mark.parametrize("code", ["EROFS", "ENOSPC", "EIO"])
def test_a_disk_error_does_not_count_as_a_result(jobs: Jobs, code: str) -> None:
    source = f"import errno\ndef task():\n    raise OSError(errno.{code}, 'refused', '/tmp/a')\n"
    error = error_after(jobs(source))
    assert type(error) is errors.LoadError and "refused: '/tmp/a'" in str(error)


@pytest.mark.parametrize(
    "source",
    [
        "raise ImportError('no licence')",
        "open('own.py', 'w').write('x = ('); import own",
        "open('own.py', 'w').write('x = 1'); from own import y",
        "open('own.py', 'w').write('{}[1]'); import own",
        "exec('{}[1]', {'__name__': 'some'})",
        "open('not there')",
        "compile('x = (', 'some.py', 'exec')",
    ],
)
def test_what_the_program_itself_raises_is_a_result(jobs: Jobs, source: str) -> None:
    job = jobs(f"def task():\n    {source}\n")
    assert job.run() == 0
    assert job.outcome().status == "exception"


def test_a_task_that_died_in_each_python_raises_worker_died() -> None:
    said = "2026-12-18 13:15:39 (42): pymw launcher: the task's process was killed by signal 4\n"
    assert type(error_of(f"{said}pymw unloadable: died\n")) is errors.WorkerDied


def test_a_job_of_several_calls_fails_as_a_whole_by_the_computer_s_fault(jobs: Jobs) -> None:
    one = "import errno\ndef one(code):\n    raise OSError(getattr(errno, code), 'refused')\n"
    source = f"{one}from pymw_worker.wrappers import calls\ntask = calls.Calls(one)\n"
    code = bundle.pack("source", "task", "2.5-", source.encode())
    for name, status in (("ENOENT", 0), ("EIO", 206)):
        job = jobs(source, [pickle.dumps(((name,), {}), 2)], code=code)
        assert job.run() == status


@pytest.mark.parametrize(
    ("words", "shell", "is_unstarted"),
    [(["/no/such/program"], False, True), (["/no/such/program"], True, True), (["exit 3"], True, False)],
)
def test_a_command_that_has_not_started_is_stated(
    jobs: Jobs, words: list[str], shell: bool, is_unstarted: bool
) -> None:
    source = f"from pymw_worker.wrappers.command import Command\ntask = Command({words}, shell={shell})\n"
    job = jobs(source, code=bundle.pack("source", "task", "2.5-", source.encode()))
    job.run()
    assert reports.has_unstarted_command(Ending(EXCEPTION, facts=job.log().facts)) == is_unstarted
