"""An input that has vanished from the project's folder is reported as damaged, so that it is sent again."""

from collections.abc import Callable

import pytest

from tests.worker.job import Job


@pytest.mark.parametrize("name", ["pymw_bundle", "pymw_arguments"])
def test_a_vanished_input_is_named_and_the_job_is_not_postponed(jobs: Callable[..., Job], name: str) -> None:
    job = jobs("def task():\n    return 1\n")
    job.path(name).unlink()
    assert job.run() == 206
    assert f"the input file {job.path(name).name} is gone" in job.stderr()
    assert job.stderr().endswith("pymw unloadable: damaged\npymw exit status: 206\n")
