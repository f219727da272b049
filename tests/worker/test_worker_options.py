"""Each field of WorkerOptions travels in the arguments file, and each runner says what it does with it."""

import errno

import pytest
from pymw.spot_checks import treatments
from pymw.tasks.options import Options
from pymw_worker import names
from pymw_worker.formats import arguments, container, outcome
from pymw_worker.formats.arguments import WorkerOptions
from pymw_worker.formats.shared_disk import Wish
from pymw_worker.supervisor import job_options, python_process, wasi_process

from tests.master.interfaces.options import EXAMPLES as USES
from tests.worker.job import RETURN

FIELDS = sorted(name for name in vars(WorkerOptions) if not name.startswith("_"))
RUNNERS = {
    "TREATMENT in supervisor/python_process.py": python_process.TREATMENT,
    "TREATMENT in supervisor/wasi_process.py": wasi_process.TREATMENT,
    "REPETITION in spot_checks/treatments.py": treatments.REPETITION,
    "FORK in spot_checks/treatments.py": treatments.FORK,
}
EXAMPLES = {
    "run": "study",
    "network": True,
    "agreement": "portable",
    "live": arguments.Live(60, True),
    "outputs": ("*.csv", "σ/*"),
    "most": 2000,
    "most_returned": 1000,
    "timeout": 1.5,
    "gpu": ("opencl", 4096),
    "keep": "program",
    "map_name": "map",
    "isolation": ("windows_intelx86",),
    "wish": Wish("python", "3.11", [], "/", "", ["call"], [], True),
}
# The fields that do not come from a task's options alone. Spot checks never see them, so cannot refuse them.
OF_INTERFACES = {"run", "agreement", "live", "most", "most_returned", "keep", "map_name", "wish", "isolation"}


def file_with(**options):
    return arguments.write("0" * 64, "task", b"", WorkerOptions(**options))


@pytest.mark.parametrize("runner", RUNNERS)
def test_each_runner_implements_refuses_or_ignores_each_option(runner):
    treatment = RUNNERS[runner]
    named = sorted([*treatment.implements, *treatment.refuses, *treatment.ignores])
    assert named == FIELDS, f"{runner} must name each field of WorkerOptions once"
    assert all([*treatment.refuses.values(), *treatment.ignores.values()]), "give a reason"


@pytest.mark.parametrize("name", FIELDS)
def test_each_option_is_read_as_it_was_written(name):
    assert name in EXAMPLES, "add a value that is not the default to EXAMPLES"
    value = getattr(arguments.read_options(file_with(**EXAMPLES)), name)
    if name == "live":
        assert vars(value) == vars(EXAMPLES[name])
    else:
        assert value == (arguments.UNREAD if name == "wish" else EXAMPLES[name])
    assert getattr(arguments.read_options(file_with()), name) == getattr(WorkerOptions, name)


def test_the_task_s_process_accepts_a_file_with_all_options():
    """If this fails, list the new member in arguments.read."""
    assert arguments.read(file_with(**EXAMPLES)).task == "task"


@pytest.mark.parametrize("name", sorted(set(FIELDS) - OF_INTERFACES))
def test_the_master_passes_each_option_on(name):
    values = [getattr(Options(**use).for_worker(), name) for use in USES.values()]
    assert any(value != getattr(WorkerOptions, name) for value in values), (
        f"Options.for_worker must set {name} for one of the EXAMPLES in tests/master/interfaces/options.py"
    )


@pytest.mark.parametrize("fact", ["0", "-1", "nan", "soon"])
def test_a_limit_that_is_not_a_positive_number_is_no_limit(fact):
    options = arguments.read_options(container.pack(arguments.KIND, {"timeout": fact, "disk": fact}, {}))
    assert (options.timeout, options.most) == (None, None)


def test_the_supervisor_knows_of_output_files_whose_patterns_are_damaged(tmp_path):
    (tmp_path / "file").write_bytes(file_with(outputs=["*.csv"]).replace(b"*.csv", b"*.tsv"))
    assert job_options.read(str(tmp_path / "file")).outputs


def test_a_job_waits_instead_of_losing_options_that_cannot_be_read_now(tmp_path):
    def fail(*_):
        raise OSError(errno.EIO, "held")

    path = tmp_path / "file"
    assert job_options.read(str(path)).timeout is None  # the task's process reports a missing file
    path.write_bytes(file_with(timeout=1))
    with pytest.MonkeyPatch.context() as patch, pytest.raises(OSError, match="held"):
        patch.setattr("builtins.open", fail)
        job_options.read(str(path))


@pytest.mark.parametrize("name", sorted(wasi_process.TREATMENT.refuses))
def test_the_wasi_runtime_is_not_started_for_an_option_that_it_refuses(jobs, name):
    job = jobs(RETURN, client=False)
    job.path(names.ARGUMENTS).write_bytes(file_with(**{name: EXAMPLES[name]}))
    job.run("--runtime", "missing")
    assert job.outcome().status == outcome.UNLOADABLE
    assert job.outcome().message == wasi_process.TREATMENT.refuses[name]
